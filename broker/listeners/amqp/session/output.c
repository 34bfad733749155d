#include "broker/listeners/amqp/session/output.h"

#include "broker/listeners/amqp/core/deaths.h"

enum { ONE_PIECE_MAX = 16 << 10, OVERFLOW_BYTES = 8 << 20 };

static struct rt_writer output_reserve(struct amqp_conn *conn, size_t size) {
    conn->spoke_ns = amqp_conn_now(conn);
    return rt_writer_over(rt_conn_reserve(&conn->net.stream, size), size);
}

// Counts output other than deliveries while the socket is full. That output is limited by pausing
// the input; deliveries are limited by credit.
static void unread_bytes_add(struct amqp_conn *conn, uint32_t method_id, size_t size) {
    if (method_id != PROTO_AMQP_BASIC_DELIVER && rt_conn_is_full(&conn->net.stream))
        conn->unread_bytes += size;
}

void amqp_output_method(struct amqp_conn *conn, uint16_t channel,
                        const struct proto_amqp_method *method) {
    if (conn->net.is_closed) return;
    size_t size = proto_amqp_method_size(method);
    struct rt_writer w = output_reserve(conn, size);
    proto_amqp_method_encode(&w, channel, method);
    unread_bytes_add(conn, method->id, size);
}

static void large_content_write(const struct amqp_channel *channel, struct rt_bytes properties,
                                struct rt_slice body) {
    struct amqp_conn *conn = channel->conn;
    const size_t piece_max = conn->frame_max - PROTO_AMQP_FRAME_OVERHEAD;
    struct rt_buf header = {0};
    struct rt_writer w = rt_writer_into(&header);
    proto_amqp_content_header_encode(&w, channel->number, body.size, properties);
    rt_conn_send(&conn->net.stream, rt_buf_bytes(&header));
    rt_buf_fini(&header);
    for (size_t at = 0; at < body.size; at += piece_max) {
        size_t size = body.size - at < piece_max ? body.size - at : piece_max;
        w = output_reserve(conn, PROTO_AMQP_FRAME_HEAD_SIZE);
        proto_amqp_frame_head_encode(&w, PROTO_AMQP_FRAME_BODY, channel->number, size);
        rt_conn_send(&conn->net.stream, RT_BYTES(body.data + at, size));
        *rt_conn_reserve(&conn->net.stream, 1) = PROTO_AMQP_FRAME_END;
    }
}

// The body is copied, so that a client that does not read pins no storage buffer, and its output
// counts in the sockets' budget.
void amqp_output_message(const struct amqp_channel *channel, const struct proto_amqp_method *method,
                         const struct amqp_message *message, uint32_t delivery_count) {
    struct amqp_conn *conn = channel->conn;
    if (conn->net.is_closed) return;
    struct rt_bytes properties =
        amqp_message_delivery_properties(message, delivery_count, &conn->sessions->scratch);
    size_t size = PROTO_AMQP_HEADER_FRAME_OVERHEAD + properties.size +
                  proto_amqp_body_frames_size(message->body.size, conn->frame_max);
    amqp_output_method(conn, channel->number, method);
    unread_bytes_add(conn, method->id, size);
    if (size > ONE_PIECE_MAX) return large_content_write(channel, properties, message->body);
    struct rt_writer w = output_reserve(conn, size);
    proto_amqp_content_header_encode(&w, channel->number, message->body.size, properties);
    proto_amqp_body_encode(&w, channel->number, rt_slice_bytes(message->body), conn->frame_max);
}

void amqp_output_heartbeat(struct amqp_conn *conn) {
    if (conn->net.is_closed) return;
    struct rt_writer w = output_reserve(conn, PROTO_AMQP_FRAME_OVERHEAD);
    proto_amqp_heartbeat_encode(&w);
}

bool amqp_output_overflows(const struct amqp_conn *conn) {
    if (!rt_conn_is_full(&conn->net.stream)) return false;
    return rt_conn_queued_bytes(&conn->net.stream) > OVERFLOW_BYTES ||
           amqp_tenant_is_tight(conn->tenant, AMQP_POOL_FLIGHT);
}
