#include "broker/listeners/mqtt/front/input.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/requests.h"
#include "broker/listeners/mqtt/front/room.h"
#include "broker/listeners/mqtt/front/websocket.h"
#include "runtime/login/login_budget.h"

enum {
    TYPE_SHIFT = 4,
    VERSION_END_MAX = 14,  // a CONNECT has its version within this many bytes
    PROGRESS_MIN = 512,    // such a part of a large packet is a sign of life
    RESERVED_MIN = 4 << 10,
    UNTIMED_PACKETS = 32  // between two looks at the clock
};

// PACKETS

static void ping_answer(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet) {
    (void)packet;
    (void)mqtt_output_packet(conn, &(struct proto_mqtt_packet){.type = PROTO_MQTT_PINGRESP}, 0);
}

typedef void handler_fn(struct mqtt_conn *conn, const struct proto_mqtt_packet *packet);
static handler_fn *const handlers[PROTO_MQTT_TYPE_COUNT] = {
    [PROTO_MQTT_PUBLISH] = mqtt_requests_publish,
    [PROTO_MQTT_PUBACK] = mqtt_requests_acknowledge,
    [PROTO_MQTT_PUBREC] = mqtt_requests_acknowledge,
    [PROTO_MQTT_PUBREL] = mqtt_requests_release,
    [PROTO_MQTT_PUBCOMP] = mqtt_requests_acknowledge,
    [PROTO_MQTT_SUBSCRIBE] = mqtt_requests_subscribe,
    [PROTO_MQTT_UNSUBSCRIBE] = mqtt_requests_unsubscribe,
    [PROTO_MQTT_PINGREQ] = ping_answer,
    [PROTO_MQTT_DISCONNECT] = mqtt_requests_disconnect,
    [PROTO_MQTT_AUTH] = mqtt_connect_reauthenticate,
};

static void packet_handle(struct mqtt_conn *conn, struct rt_bytes encoded) {
    struct proto_mqtt_packet packet;
    uint8_t fault = proto_mqtt_decode_from_client(encoded, conn->version, &packet);
    if (conn->state == MQTT_CONN_NEW) conn->version = (uint8_t)packet.version;
    conn->since_ns = rt_loop_now(conn->front->loop);
    if (fault) return mqtt_conn_reject(conn, fault, packet.problem);
    if (packet.type == PROTO_MQTT_CONNECT) return mqtt_connect_begin(conn, &packet, encoded);
    assert(handlers[packet.type]);
    handlers[packet.type](conn, &packet);
}

static bool connect_is_v5(struct rt_bytes head) {
    struct rt_reader r = rt_reader_over(rt_bytes_skip(head, 1));
    proto_mqtt_read_varint(&r);
    return rt_bytes_equal(proto_mqtt_read_binary(&r), RT_BYTES_LITERAL("MQTT")) &&
           rt_read_u8(&r) == PROTO_MQTT_V5;
}

static void large_packet_reject(struct mqtt_conn *conn, struct rt_bytes head) {
    if (conn->state == MQTT_CONN_NEW) {
        if (connect_is_v5(head))
            conn->version = PROTO_MQTT_V5;
        else if (head.size < VERSION_END_MAX)
            return;
    }
    mqtt_conn_reject(conn, PROTO_MQTT_PACKET_TOO_LARGE, "a packet exceeds mqttMessageMaxLength");
}

// Returns the first packet's size, or 0 if its header is incomplete or was rejected.
static size_t packet_measure(struct mqtt_conn *conn, struct rt_bytes bytes) {
    size_t size = 0;
    if (conn->state == MQTT_CONN_NEW && bytes.data[0] != PROTO_MQTT_CONNECT << TYPE_SHIFT)
        mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR,
                         "the first packet is not CONNECT; TLS and WebSocket have their own ports");
    else if (proto_mqtt_measure(bytes, &size))
        mqtt_conn_reject(conn, PROTO_MQTT_MALFORMED_PACKET, "the length of a packet is invalid");
    else if (size > (size_t)conn->front->settings->packet_bytes_max)
        large_packet_reject(conn, bytes);
    else
        return size;
    return 0;
}

// Whether the next packet may be handled now. Acknowledgements and pings never wait for memory,
// since they free some or need none.
static bool packet_may_be_handled_now(struct mqtt_conn *conn, uint8_t type, size_t handled) {
    bool has_filters = type == PROTO_MQTT_SUBSCRIBE || type == PROTO_MQTT_UNSUBSCRIBE;
    if (conn->state != MQTT_CONN_OPEN) return true;
    if (handled && (has_filters || handled % UNTIMED_PACKETS == 0) &&
        !mqtt_room_continue_or_await_turn(conn))
        return false;
    return (type != PROTO_MQTT_PUBLISH && !has_filters) || mqtt_room_admits_request(conn);
}

// Handles the complete packets, and returns the remaining bytes, which the caller keeps.
static struct rt_bytes packets_handle(struct mqtt_conn *conn, struct rt_bytes bytes) {
    for (size_t handled = 0; bytes.size && mqtt_conn_accepts_packets(conn); handled++) {
        size_t size = packet_measure(conn, bytes);
        if (size > bytes.size && size >= RESERVED_MIN && conn->state == MQTT_CONN_OPEN)
            (void)mqtt_room_reserve(conn, size);
        if (!size || size > bytes.size ||
            !packet_may_be_handled_now(conn, bytes.data[0] >> TYPE_SHIFT, handled))
            break;
        mqtt_room_end_reservation(conn);
        packet_handle(conn, RT_BYTES(bytes.data, size));
        bytes = rt_bytes_skip(bytes, size);
    }
    if (conn->state > MQTT_CONN_OPEN) bytes.size = 0;
    conn->has_backlog = bytes.size && !mqtt_conn_accepts_packets(conn);
    return bytes;
}

// INPUT

static void buffered_packets_handle(struct mqtt_conn *conn) {
    struct rt_bytes rest = packets_handle(conn, rt_buf_bytes(&conn->input));
    struct rt_buf kept = {0};
    if (rest.size == conn->input.size) return;
    if (rest.size) rt_buf_append(&kept, rest);
    rt_buf_fini(&conn->input);
    conn->input = kept;
}

static void lost_conn_close(struct mqtt_conn *conn) {
    mqtt_conn_close_channel_and_stream(
        conn, &(struct mqtt_disconnect){.code = PROTO_MQTT_UNSPECIFIED_ERROR});
}

// Counts the CONNECT twice, since the login check has a copy of its credentials.
static size_t memory_used_before_login(const struct mqtt_conn *conn) {
    return conn->input.capacity + 2 * conn->connect.capacity +
           mqtt_websocket_handshake_bytes(conn->websocket);
}

// Updates the memory charges after input. A connection that still takes packets leaves its timer as
// it is.
static void on_input_handled(struct mqtt_conn *conn) {
    if (rt_conn_awaits_login(&conn->net.stream))
        rt_conn_login_charge(&conn->net.stream, memory_used_before_login(conn));
    else
        mqtt_room_charge_input(conn);
    if (conn->has_left && !conn->has_backlog) lost_conn_close(conn);
    if (!mqtt_conn_accepts_packets(conn)) mqtt_conn_update_timer_and_reading(conn);
}

void mqtt_input_continue(struct mqtt_conn *conn) {
    buffered_packets_handle(conn);
    on_input_handled(conn);
}

void mqtt_input_resume(struct mqtt_conn *conn) {
    conn->since_ns = rt_loop_now(conn->front->loop);
    mqtt_input_continue(conn);
    mqtt_conn_update_timer_and_reading(conn);
}

static void websocket_feed(struct mqtt_conn *conn, struct rt_bytes bytes) {
    const char *problem = mqtt_websocket_feed(conn, bytes);
    if (problem) {
        mqtt_count(conn->front->server, MQTT_STATISTIC_INVALID_PACKETS, 1);
        mqtt_conn_log(conn, "closed a WebSocket", problem);
    }
    mqtt_input_continue(conn);
}

void mqtt_input_feed(struct mqtt_conn *conn, struct rt_bytes bytes) {
    if (conn->state > MQTT_CONN_OPEN) return;
    if (conn->state == MQTT_CONN_OPEN && bytes.size >= PROGRESS_MIN)
        conn->since_ns = rt_loop_now(conn->front->loop);
    if (conn->websocket) return websocket_feed(conn, bytes);
    if (conn->input.size) {
        mqtt_conn_keep(conn, bytes);
        return mqtt_input_continue(conn);
    }
    struct rt_bytes rest = packets_handle(conn, bytes);
    if (rest.size) mqtt_conn_keep(conn, rest);
    on_input_handled(conn);
}

void mqtt_input_end(struct mqtt_conn *conn) {
    rt_list_remove(&conn->waiting);
    if (conn->state == MQTT_CONN_OPEN) buffered_packets_handle(conn);
    lost_conn_close(conn);
    mqtt_room_leave(conn);
}
