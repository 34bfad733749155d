#include "broker/listeners/mqtt/front/serving.h"

#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/input.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/requests.h"
#include "broker/listeners/mqtt/front/websocket.h"

enum { READ_BYTES_MAX = 64 << 10, STALL_MS = 10 * 60 * 1000 };

// THE CHANNEL

static bool on_deliver(void *owner, const struct mqtt_delivery *delivery) {
    return mqtt_output_delivery(owner, delivery);
}

static void on_release(void *owner, uint16_t packet_id, uint8_t code) {
    mqtt_output_ack(owner, PROTO_MQTT_PUBREL, packet_id, code);
}

// The keep-alive begins anew, since the device was not read.
static void on_room(void *owner) {
    struct mqtt_conn *conn = owner;
    conn->is_throttled = false;
    if (conn->state == MQTT_CONN_OPEN) mqtt_conn_become(conn, MQTT_CONN_OPEN);
}

static void on_channel_closed(void *owner, uint8_t code) {
    struct mqtt_conn *conn = owner;
    conn->channel = NULL;
    mqtt_conn_end(conn, conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE : code, NULL);
}

const struct mqtt_channel_events mqtt_serving_events = {.connected = mqtt_connect_answered,
                                                        .answered = mqtt_requests_answered,
                                                        .deliver = on_deliver,
                                                        .release = on_release,
                                                        .has_room = on_room,
                                                        .closed = on_channel_closed};

// THE STREAM

static struct mqtt_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct mqtt_conn, stream);
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    mqtt_input_feed(conn_of(stream), rt_frame_bytes(frame, 0, frame->size));
}

static void on_full(struct rt_conn *stream) {
    struct mqtt_conn *conn = conn_of(stream);
    if (conn->channel) mqtt_channel_set_blocked(conn->channel, true);
}

static void on_drained(struct rt_conn *stream) {
    struct mqtt_conn *conn = conn_of(stream);
    conn->unread_bytes = 0;
    if (conn->channel) mqtt_channel_set_blocked(conn->channel, false);
    mqtt_conn_steer(conn);
}

static void on_closed(struct rt_conn *stream, rt_err why) {
    struct mqtt_conn *conn = conn_of(stream);
    if (why == RT_ETIMEDOUT && conn->state == MQTT_CONN_OPEN)
        mqtt_conn_log(conn, "closed a connection", "the client has stopped reading");
    mqtt_input_end(conn);
    mqtt_aliases_free(conn->aliases_in);
    mqtt_aliases_free(conn->aliases_out);
    rt_free(conn->unreleased);
    mqtt_websocket_free(conn->websocket);
    broker_connection_end(&conn->admission);
    rt_timer_cancel(&conn->timer);
    rt_buf_fini(&conn->connect);
    rt_list_remove(&conn->link);
    conn->front->conn_count--;
    rt_free(conn);
}

static void on_admission(struct broker_connection *admission) {
    mqtt_conn_steer(rt_container_of(admission, struct mqtt_conn, admission));
}

static void on_dismissed(struct broker_connection *admission) {
    struct mqtt_conn *conn = rt_container_of(admission, struct mqtt_conn, admission);
    mqtt_conn_end(conn,
                  conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE
                                               : PROTO_MQTT_SHUTTING_DOWN,
                  broker_stepped_aside);
}

// A refusal is the answer to CONNECT, which tells the version.
static void on_peer(struct rt_conn *stream) {
    struct mqtt_conn *conn = conn_of(stream);
    conn->admission.decided = on_admission;
    conn->admission.dismissed = on_dismissed;
    (void)broker_connection_admit(&conn->admission, conn->front->server->listener,
                                  conn->front->loop, rt_conn_peer(stream));
}

static void on_timer(struct rt_timer *timer) {
    struct mqtt_conn *conn = rt_container_of(timer, struct mqtt_conn, timer);
    if (conn->has_backlog) mqtt_input_continue(conn);
    mqtt_conn_check_time(conn);
}

void mqtt_serving_accept(struct mqtt_front *front, size_t endpoint, struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {.name = MQTT_LISTENER,
                                                 .on_frame = on_frame,
                                                 .on_closed = on_closed,
                                                 .on_full = on_full,
                                                 .on_drained = on_drained,
                                                 .on_peer = on_peer};
    // The credit of the channel and `unread_bytes` limit the output.
    const struct rt_stream_options options = {.framing = RT_FRAMES_RAW,
                                              .frame_size_max = READ_BYTES_MAX,
                                              .out_high_bytes =
                                                  (size_t)front->settings->output_bytes_max,
                                              .out_bytes_max = SIZE_MAX,
                                              .open_timeout_ms = RT_NO_TIMEOUT,
                                              .stall_timeout_ms = STALL_MS,
                                              .budget = &front->stream_budget,
                                              .is_mostly_idle = true};
    if (front->is_stopping) return rt_incoming_refuse(incoming);
    struct mqtt_conn *conn = RT_NEW(struct mqtt_conn);
    conn->front = front;
    conn->endpoint = (uint8_t)endpoint;
    conn->packet_size_max = PROTO_MQTT_PACKET_SIZE_MAX;
    if (mqtt_conn_endpoint(conn)->has_websocket) conn->websocket = mqtt_websocket_new();
    rt_list_init(&conn->hoarder);
    rt_list_push_back(&front->conns, &conn->link);
    front->conn_count++;
    rt_timer_init(&conn->timer, front->loop, on_timer, "mqtt.connection");
    rt_conn_accept(&conn->stream, front->loop, incoming, &events, &options);
    if (!rt_conn_awaits_peer(&conn->stream)) on_peer(&conn->stream);
    mqtt_conn_become(conn, MQTT_CONN_NEW);
}
