#include "broker/listeners/mqtt/front/output.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/websocket.h"

enum { ALIASES_MAX = 32, ALIASED_NAME_MAX = 256 };
enum { ALIAS_GROWTH_MAX = 5 };  // the property, and one more byte in each of two lengths

static void answer_send(struct mqtt_conn *conn, struct rt_bytes packet) {
    if (!packet.size) return;
    if (rt_conn_is_full(&conn->net.stream)) conn->unread_bytes += (uint32_t)packet.size;
    if (conn->websocket) mqtt_websocket_begin_frame(conn, packet.size);
    rt_conn_send(&conn->net.stream, packet);
}

bool mqtt_output_packet(struct mqtt_conn *conn, struct proto_mqtt_packet *packet,
                        size_t optional_size) {
    struct rt_buf encoded = {0};
    struct rt_writer w = rt_writer_into(&encoded);
    packet->version = conn->version;
    if (proto_mqtt_encoded_size(packet) > conn->packet_size_max)
        packet->properties.size -= optional_size;
    proto_mqtt_encode(&w, packet);
    bool fits = encoded.size <= conn->packet_size_max;
    if (fits) answer_send(conn, rt_buf_bytes(&encoded));
    rt_buf_fini(&encoded);
    return fits;
}

void mqtt_output_ack(struct mqtt_conn *conn, enum proto_mqtt_type type, uint16_t id, uint8_t code) {
    uint8_t encoded[PROTO_MQTT_ACK_SIZE_MAX];
    struct rt_writer w = rt_writer_over(encoded, sizeof(encoded));
    proto_mqtt_encode_ack(&w, conn->version, type, id, code);
    answer_send(conn, RT_BYTES(encoded, w.written));
}

// Returns a shared copy of the payload, so that a large message for many devices, such as a
// firmware, is not copied for each.
static struct rt_slice payload_share(const struct mqtt_conn *conn, struct rt_bytes payload) {
    struct mqtt_front *front = conn->front;
    for (size_t i = 0; i < MQTT_FRONT_PAYLOADS; i++) {
        if (rt_bytes_equal(rt_slice_bytes(front->payloads[i]), payload)) return front->payloads[i];
    }
    struct rt_slice *oldest = &front->payloads[front->payload_count++ % MQTT_FRONT_PAYLOADS];
    rt_slice_drop(oldest);
    *oldest = rt_slice_copy(rt_loop_slabs(front->loop), mqtt_conn_budget(conn), payload);
    return *oldest;
}

static void large_publish_send(struct mqtt_conn *conn, const struct proto_mqtt_delivery *publish) {
    struct rt_buf head = {0};
    struct rt_writer w = rt_writer_into(&head);
    proto_mqtt_encode_delivery_head(&w, publish, conn->version);
    rt_conn_send(&conn->net.stream, rt_buf_bytes(&head));
    rt_conn_send_slice(&conn->net.stream, payload_share(conn, publish->payload));
    rt_buf_fini(&head);
}

static void publish_send(struct mqtt_conn *conn, const struct proto_mqtt_delivery *publish,
                         size_t size) {
    if (conn->websocket) mqtt_websocket_begin_frame(conn, size);
    if (size > MQTT_COPIED_PAYLOAD_MAX) return large_publish_send(conn, publish);
    struct rt_writer w = rt_writer_over(rt_conn_reserve(&conn->net.stream, size), size);
    proto_mqtt_encode_delivery_head(&w, publish, conn->version);
    rt_write_bytes(&w, publish->payload);
    assert(w.written == size);
}

// Aliases go to the first names sent to a device, and are never reassigned.
static void topic_alias_apply(struct mqtt_conn *conn, struct proto_mqtt_delivery *publish) {
    if (publish->topic.size > ALIASED_NAME_MAX) return;
    uint16_t alias = mqtt_aliases_find(conn->aliases_out, publish->topic);
    if (alias > conn->aliases_out_max || alias > ALIASES_MAX) return;
    publish->alias = alias;
    if (mqtt_aliases_name(conn->aliases_out, alias).size)
        publish->topic.size = 0;
    else
        mqtt_aliases_define(&conn->aliases_out, alias, publish->topic);
}

// Whether to shed output because very many sockets are full at once. For a single full socket, the
// shard stops sending by itself.
static bool must_shed_output(const struct mqtt_conn *conn) {
    const struct rt_budget *budget = mqtt_conn_budget(conn);
    if (!rt_conn_is_full(&conn->net.stream)) return false;
    return rt_budget_is_tight(budget) ||
           rt_budget_used(budget) > (size_t)conn->front->settings->buffer_bytes;
}

bool mqtt_output_is_older_than(struct mqtt_conn *conn, uint64_t age_ms) {
    const struct rt_conn *stream = &conn->net.stream;
    if (stream->stats.out_bytes >= conn->output_end) {
        conn->output_ns = rt_loop_now(conn->front->loop);
        conn->output_end = stream->stats.out_bytes + rt_conn_queued_bytes(stream);
    }
    return rt_loop_now(conn->front->loop) - conn->output_ns >= age_ms * RT_NS_PER_MS;
}

bool mqtt_output_delivery(struct mqtt_conn *conn, const struct mqtt_delivery *delivery) {
    struct mqtt_front *front = conn->front;
    const struct mqtt_message *message = delivery->message;
    struct proto_mqtt_delivery publish =
        mqtt_message_delivery(message, message->expires ? mqtt_front_wall_ms(front) : 0);
    publish.qos = delivery->qos;
    publish.retain = delivery->retain;
    publish.dup = delivery->dup;
    publish.id = delivery->packet_id;
    publish.identifiers = delivery->identifiers;
    publish.identifier_count = delivery->identifier_count;
    size_t size = proto_mqtt_delivery_size(&publish, conn->version);
    if (size > conn->packet_size_max) return false;
    if (!delivery->qos && !delivery->retain && must_shed_output(conn)) {
        mqtt_front_count(front, &front->dropped);
        return false;
    }
    if (conn->aliases_out_max && size + ALIAS_GROWTH_MAX <= conn->packet_size_max) {
        topic_alias_apply(conn, &publish);
        size = proto_mqtt_delivery_size(&publish, conn->version);
    }
    publish_send(conn, &publish, size);
    mqtt_front_count(front, &front->sent);
    return true;
}
