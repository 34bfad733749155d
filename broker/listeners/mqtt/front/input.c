#include "broker/listeners/mqtt/front/input.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/requests.h"
#include "broker/listeners/mqtt/front/websocket.h"
#include "runtime/login/login_budget.h"

enum {
    TYPE_SHIFT = 4,
    VERSION_END_MAX = 14,  // a CONNECT has its version within this many bytes
    PROGRESS_MIN = 512,    // such a part of a large packet is a sign of life
    HOARD_MIN = 4 << 10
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
    [PROTO_MQTT_AUTH] = mqtt_connect_renew,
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

// Returns 0 if the first packet is incomplete, or if its header has ended the connection.
static size_t packet_measure(struct mqtt_conn *conn, struct rt_bytes bytes) {
    size_t size = 0;
    if (conn->state == MQTT_CONN_NEW && bytes.data[0] != PROTO_MQTT_CONNECT << TYPE_SHIFT)
        mqtt_conn_reject(conn, PROTO_MQTT_PROTOCOL_ERROR,
                         "the first packet is not CONNECT; TLS and WebSocket have their own ports");
    else if (proto_mqtt_measure(bytes, &size))
        mqtt_conn_reject(conn, PROTO_MQTT_MALFORMED_PACKET, "the length of a packet is invalid");
    else if (size > (size_t)conn->front->settings->packet_bytes_max)
        large_packet_reject(conn, bytes);
    else if (size <= bytes.size)
        return size;
    return 0;
}

// Returns the bytes that have to be kept.
static struct rt_bytes packets_handle(struct mqtt_conn *conn, struct rt_bytes bytes) {
    while (bytes.size && mqtt_conn_takes_packets(conn)) {
        size_t size = packet_measure(conn, bytes);
        if (!size) break;
        packet_handle(conn, RT_BYTES(bytes.data, size));
        bytes = rt_bytes_skip(bytes, size);
    }
    if (conn->state > MQTT_CONN_OPEN) bytes.size = 0;
    conn->has_backlog = bytes.size && !mqtt_conn_takes_packets(conn);
    return bytes;
}

// INCOMPLETE PACKETS. When they exceed the budget, the device that has been sending its packet for
// the longest time is disconnected. Waiting for memory would let silent devices block the others.

static void hoard_forget(struct mqtt_conn *conn) {
    conn->front->hoarded_bytes -= conn->hoarded_bytes;
    conn->hoarded_bytes = 0;
    rt_list_remove(&conn->hoarder);
}

static void input_drop(struct mqtt_conn *conn) {
    hoard_forget(conn);
    rt_buf_fini(&conn->input);
}

static void hoard_note(struct mqtt_conn *conn) {
    struct mqtt_front *front = conn->front;
    if (conn->has_backlog || conn->input.size < HOARD_MIN) return;
    if (!conn->hoarded_bytes) rt_list_push_back(&front->hoarders, &conn->hoarder);
    front->hoarded_bytes += conn->input.size - conn->hoarded_bytes;
    conn->hoarded_bytes = (uint32_t)conn->input.size;
    while (front->hoarded_bytes - conn->hoarded_bytes > front->home->budget->limit_bytes) {
        struct mqtt_conn *oldest = rt_container_of(front->hoarders.next, struct mqtt_conn, hoarder);
        input_drop(oldest);
        mqtt_conn_end(oldest, PROTO_MQTT_SERVER_BUSY,
                      "incomplete packets exceed geminga.mqttBufferBytes");
    }
}

// INPUT

static void kept_packets_handle(struct mqtt_conn *conn) {
    struct rt_bytes rest = packets_handle(conn, rt_buf_bytes(&conn->input));
    struct rt_buf kept = {0};
    if (rest.size == conn->input.size) return;
    if (rest.size) rt_buf_append(&kept, rest);
    input_drop(conn);
    conn->input = kept;
}

static void lost_conn_leave(struct mqtt_conn *conn) {
    mqtt_conn_leave(conn, &(struct mqtt_disconnect){.code = PROTO_MQTT_UNSPECIFIED_ERROR});
}

// The check of a login has a copy of the credentials in CONNECT.
static size_t bytes_before_login(const struct mqtt_conn *conn) {
    return conn->input.capacity + 2 * conn->connect.capacity +
           mqtt_websocket_handshake_bytes(conn->websocket);
}

// A connection that goes on as before does not move its timer.
static void input_settle(struct mqtt_conn *conn) {
    if (rt_conn_awaits_login(&conn->net.stream))
        rt_conn_login_charge(&conn->net.stream, bytes_before_login(conn));
    else
        hoard_note(conn);
    if (conn->has_left && !conn->has_backlog) lost_conn_leave(conn);
    if (!mqtt_conn_takes_packets(conn)) mqtt_conn_steer(conn);
}

void mqtt_input_continue(struct mqtt_conn *conn) {
    kept_packets_handle(conn);
    input_settle(conn);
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
        rt_buf_append(&conn->input, bytes);
        return mqtt_input_continue(conn);
    }
    struct rt_bytes rest = packets_handle(conn, bytes);
    if (rest.size) rt_buf_append(&conn->input, rest);
    input_settle(conn);
}

void mqtt_input_end(struct mqtt_conn *conn) {
    if (conn->state == MQTT_CONN_OPEN) kept_packets_handle(conn);
    lost_conn_leave(conn);
    input_drop(conn);
}
