#include "broker/listeners/amqp/session/input.h"

#include "broker/listeners/amqp/session/commands.h"
#include "broker/listeners/amqp/session/handshake.h"
#include "broker/listeners/amqp/session/pressure.h"
#include "runtime/exact_slab.h"

enum {
    // While its tenant has no memory, a connection's incomplete messages may take
    // 1/CROWDING_DIVISOR of the tenant's budget.
    CROWDING_DIVISOR = 64,
    SPARE_CHANNELS = 2048  // beyond the limit, for channels that are closing
};

// CONTENT

static void large_bodies_refuse(struct amqp_conn *conn) {
    amqp_conn_fail(conn, PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_RESOURCE_ERROR,
                   "too many channels are sending large messages at once");
}

static void incoming_bytes_append(struct amqp_channel *channel, struct rt_bytes bytes) {
    struct amqp_conn *conn = channel->conn;
    const struct rt_budget *flight = conn->tenant->budgets[AMQP_POOL_FLIGHT];
    amqp_pressure_charge_incoming(channel, bytes.size);
    rt_buf_append(&channel->incoming.bytes, bytes);
    size_t of_others = conn->held_bytes[AMQP_MEMORY_INCOMPLETE] - channel->incoming.charged_bytes;
    if (of_others > AMQP_LARGE_BYTES && rt_budget_used(flight) > rt_budget_room(flight) &&
        of_others > rt_budget_room(flight) / CROWDING_DIVISOR)
        large_bodies_refuse(conn);
}

// Stores a piece of the body. A large body is charged already, and gets its own slab, which the
// message takes over.
static void body_piece_append(struct amqp_channel *channel, struct rt_bytes piece) {
    struct amqp_incoming *incoming = &channel->incoming;
    if (incoming->body_size <= AMQP_LARGE_BYTES) return incoming_bytes_append(channel, piece);
    if (!incoming->large_body)
        incoming->large_body =
            rt_slab_get_exact(rt_loop_slabs(channel->conn->server->loop), incoming->body_size);
    if (piece.size)
        memcpy(incoming->large_body->data + incoming->body_size - incoming->missing, piece.data,
               piece.size);
}

// `body` is the whole body if it has come in one frame, and empty otherwise.
static void incoming_command_submit(struct amqp_channel *channel, struct rt_bytes body) {
    const struct amqp_incoming *incoming = &channel->incoming;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&incoming->bytes));
    struct amqp_command command = {.body_size = incoming->body_size};
    command.payload = rt_read_bytes(&r, incoming->method_size);
    command.properties = rt_read_bytes(&r, incoming->properties_size);
    if (!body.size) body = rt_read_rest(&r);
    struct rt_slab *slab = incoming->large_body;
    command.body = slab ? (struct rt_slice){slab, slab->data, incoming->body_size}
                        : (struct rt_slice){NULL, body.data, body.size};
    amqp_commands_submit(channel, command);
}

static void method_receive(struct amqp_channel *channel, struct rt_bytes payload) {
    struct rt_reader r = rt_reader_over(payload);
    if (rt_read_be32(&r) != PROTO_AMQP_BASIC_PUBLISH)
        return amqp_commands_submit(channel, (struct amqp_command){.payload = payload});
    if (channel->state != AMQP_CHANNEL_CLOSING || !rt_list_is_empty(&channel->commands))
        amqp_pressure_on_publish(channel->conn);
    channel->incoming.expects = AMQP_EXPECTS_HEADER;
    channel->incoming.method_size = payload.size;
    incoming_bytes_append(channel, payload);
}

// A body above the limit is refused before it arrives, and then skipped.
static void header_receive(struct amqp_channel *channel, struct rt_bytes payload) {
    struct amqp_incoming *incoming = &channel->incoming;
    struct proto_amqp_content_header header;
    rt_err err = proto_amqp_content_header_decode(payload, &header);
    if (err)
        return amqp_conn_fail(channel->conn, PROTO_AMQP_BASIC_PUBLISH,
                              err == RT_EUNSUPPORTED ? PROTO_AMQP_UNEXPECTED_FRAME
                                                     : PROTO_AMQP_FRAME_ERROR,
                              "expected content header for class 60");
    incoming->expects = AMQP_EXPECTS_BODY;
    incoming->properties_size = header.properties.size;
    incoming->body_size = incoming->missing = header.body_size;
    incoming->is_skipped = header.body_size > amqp_body_size_max(channel->conn->server);
    incoming_bytes_append(channel, header.properties);
    if (!incoming->is_skipped && header.body_size > AMQP_LARGE_BYTES &&
        !amqp_pressure_on_body(channel))
        return large_bodies_refuse(channel->conn);
    if (incoming->is_skipped || !incoming->missing)
        incoming_command_submit(channel, RT_BYTES(NULL, 0));
    if (!incoming->missing) amqp_pressure_clear_incoming(channel);
}

static void body_receive(struct amqp_channel *channel, struct rt_bytes payload) {
    struct amqp_incoming *incoming = &channel->incoming;
    bool is_whole = payload.size == incoming->body_size;
    if (payload.size > incoming->missing)
        return amqp_conn_fail(channel->conn, PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_FRAME_ERROR,
                              "the body is larger than its content header says");
    if (!incoming->is_skipped && !is_whole) body_piece_append(channel, payload);
    incoming->missing -= payload.size;
    if (incoming->missing) return;
    if (!incoming->is_skipped)
        incoming_command_submit(channel, is_whole ? payload : RT_BYTES(NULL, 0));
    amqp_pressure_clear_incoming(channel);
}

static void channel_frame_receive(struct amqp_conn *conn, const struct proto_amqp_frame *frame) {
    static const struct expectation {
        enum proto_amqp_frame_type type;
        void (*take)(struct amqp_channel *channel, struct rt_bytes payload);
        uint32_t cause;
        const char *fault;
    } expectations[] = {
        [AMQP_EXPECTS_METHOD] = {PROTO_AMQP_FRAME_METHOD, method_receive, 0,
                                 "method frame, got non method"},
        [AMQP_EXPECTS_HEADER] = {PROTO_AMQP_FRAME_HEADER, header_receive, PROTO_AMQP_BASIC_PUBLISH,
                                 "content header for class 60, got non content header"},
        [AMQP_EXPECTS_BODY] = {PROTO_AMQP_FRAME_BODY, body_receive, PROTO_AMQP_BASIC_PUBLISH,
                               "content body, got non content body"},
    };
    struct amqp_channel *channel = amqp_commands_channel_ensure(conn, frame->channel);
    const struct expectation *expected = &expectations[channel->incoming.expects];
    if (HASH_COUNT(conn->channels) > (unsigned)conn->channel_max + SPARE_CHANNELS)
        return amqp_conn_fail(conn, 0, PROTO_AMQP_NOT_ALLOWED,
                              "too many channels are not closed yet");
    if (frame->type == expected->type) return expected->take(channel, frame->payload);
    if (channel->state != AMQP_CHANNEL_CLOSING)
        return amqp_conn_fail(conn, expected->cause, PROTO_AMQP_UNEXPECTED_FRAME,
                              "expected %s frame instead", expected->fault);
    // Discards the incomplete message, since a client may stop sending it when its channel is
    // closed.
    amqp_pressure_clear_incoming(channel);
    if (frame->type == PROTO_AMQP_FRAME_METHOD) method_receive(channel, frame->payload);
}

// FRAMES

static void frame_receive(struct amqp_conn *conn, const struct proto_amqp_frame *frame) {
    struct proto_amqp_method method;
    if (!frame->channel && frame->type == PROTO_AMQP_FRAME_METHOD) {
        if (amqp_commands_decode(conn, frame->payload, &method))
            amqp_handshake_method(conn, &method);
        return;
    }
    bool is_heartbeat = frame->type == PROTO_AMQP_FRAME_HEARTBEAT;
    if (conn->state == AMQP_CONN_FINISHING && frame->channel && !conn->owes_close_ok)
        conn->has_discarded_frames = true;
    if (conn->state > AMQP_CONN_OPEN || (is_heartbeat && !frame->channel)) return;
    if (conn->state == AMQP_CONN_OPEN && frame->channel && !is_heartbeat)
        return channel_frame_receive(conn, frame);
    amqp_conn_fail(conn, 0, PROTO_AMQP_UNEXPECTED_FRAME, "type %u on channel %u",
                   (unsigned)frame->type, frame->channel);
}

// Like RabbitMQ, this accepts clients that leave the overhead out of frame_max.
static bool frame_fits(const struct amqp_conn *conn, size_t size) {
    return size <= (size_t)conn->frame_max + PROTO_AMQP_FRAME_OVERHEAD;
}

// For a frame that is too large, returns only the size of its head.
size_t amqp_input_measure(const struct amqp_conn *conn, struct rt_bytes have) {
    if (conn->has_lost_framing) return have.size;
    if (conn->state == AMQP_CONN_AWAITS_HEADER) return PROTO_AMQP_PROTOCOL_HEADER_SIZE;
    size_t size = proto_amqp_frame_measure(have);
    return frame_fits(conn, size) ? size : PROTO_AMQP_FRAME_HEAD_SIZE;
}

void amqp_input_receive(struct amqp_conn *conn, struct rt_bytes piece) {
    struct proto_amqp_frame frame;
    if (conn->has_lost_framing) return;
    if (conn->state == AMQP_CONN_AWAITS_HEADER) return amqp_handshake_begin(conn, piece);
    if (piece.size == PROTO_AMQP_FRAME_HEAD_SIZE) {
        conn->has_lost_framing = true;
        return amqp_conn_fail(conn, 0, PROTO_AMQP_FRAME_ERROR,
                              "frame_too_large: %zu bytes, and frame_max is %u",
                              proto_amqp_frame_measure(piece), conn->frame_max);
    }
    rt_err err = proto_amqp_frame_decode(piece, &frame);
    if (!err) return frame_receive(conn, &frame);
    conn->has_lost_framing = err != RT_EUNSUPPORTED;
    amqp_conn_fail(conn, 0, PROTO_AMQP_FRAME_ERROR, "type %u: %s", (unsigned)frame.type,
                   err == RT_EUNSUPPORTED ? "unknown_frame" : "invalid_frame_end_marker");
}
