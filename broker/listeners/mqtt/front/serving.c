#include "broker/listeners/mqtt/front/serving.h"

#include "broker/listeners/mqtt/front/conn.h"
#include "broker/listeners/mqtt/front/connect.h"
#include "broker/listeners/mqtt/front/input.h"
#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/requests.h"
#include "broker/listeners/mqtt/front/room.h"
#include "broker/listeners/mqtt/front/websocket.h"

// While its tenant's memory is used up, a device that leaves output unread for this long loses its
// next delivery, or its connection. If the memory is only tight, that happens after
// MQTT_OUTPUT_CHECK_MS.
enum { FULL_TIMEOUT_MS = 250, WATCHED_BYTES = 2 << 10 };

static void output_queue_watch_if_large(struct mqtt_conn *conn) {
    if (conn->watches_output || rt_conn_queued_bytes(&conn->net.stream) < WATCHED_BYTES) return;
    conn->watches_output = true;
    mqtt_conn_update_timer_and_reading(conn);
}

static void slow_conn_close(struct mqtt_conn *conn) {
    mqtt_conn_end_with_code(conn, PROTO_MQTT_SERVER_BUSY,
                            "the client reads slowly, and its tenant's memory is used up");
    rt_conn_close(&conn->net.stream, RT_EBUSY);
}

// THE CHANNEL

// Checks the memory here, since a shard in another process does not see this process's memory.
static bool on_deliver(void *owner, const struct mqtt_delivery *delivery) {
    struct mqtt_conn *conn = owner;
    if (!mqtt_output_is_older_than(conn, FULL_TIMEOUT_MS) ||
        rt_budget_admits(mqtt_conn_budget(conn), MQTT_USAGE_STEP)) {
        bool is_sent = mqtt_output_delivery(conn, delivery);
        output_queue_watch_if_large(conn);
        return is_sent;
    }
    if (delivery->qos || delivery->retain)
        slow_conn_close(conn);
    else
        mqtt_front_count(conn->front, &conn->front->dropped);
    return false;
}

static void on_pubrel_to_send(void *owner, uint16_t packet_id, uint8_t code) {
    mqtt_output_ack(owner, PROTO_MQTT_PUBREL, packet_id, code);
}

// Restarts the keep-alive time, since the device was not read while it was throttled.
static void on_channel_has_capacity(void *owner) {
    struct mqtt_conn *conn = owner;
    conn->is_throttled = false;
    if (conn->state == MQTT_CONN_OPEN) mqtt_conn_set_state(conn, MQTT_CONN_OPEN);
}

static void on_channel_closed(void *owner, uint8_t code) {
    struct mqtt_conn *conn = owner;
    conn->channel = NULL;
    mqtt_conn_end_with_code(
        conn, conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE : code, NULL);
}

const struct mqtt_channel_events mqtt_serving_events = {.connected = mqtt_connect_on_answered,
                                                        .answered = mqtt_requests_on_answered,
                                                        .deliver = on_deliver,
                                                        .release = on_pubrel_to_send,
                                                        .has_room = on_channel_has_capacity,
                                                        .closed = on_channel_closed};

// THE STREAM

static struct mqtt_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct mqtt_conn, net.stream);
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    mqtt_input_feed(conn_of(stream), rt_frame_bytes(frame, 0, frame->size));
}

static void on_full(struct rt_conn *stream) {
    struct mqtt_conn *conn = conn_of(stream);
    if (conn->channel) mqtt_channel_set_blocked(conn->channel, true);
    output_queue_watch_if_large(conn);
}

static void on_drained(struct rt_conn *stream) {
    struct mqtt_conn *conn = conn_of(stream);
    conn->unread_bytes = 0;
    if (conn->channel) mqtt_channel_set_blocked(conn->channel, false);
    mqtt_conn_update_timer_and_reading(conn);
}

static void on_closed(struct broker_net_conn *net, rt_err why) {
    struct mqtt_conn *conn = mqtt_conn_of(net);
    if (why == RT_ETIMEDOUT && conn->state == MQTT_CONN_OPEN)
        mqtt_conn_log(conn, "closed a connection", "the client has stopped reading");
    mqtt_input_end(conn);
    mqtt_aliases_free(conn->aliases_in);
    mqtt_aliases_free(conn->aliases_out);
    rt_free(conn->unreleased);
    mqtt_websocket_free(conn->websocket);
    broker_expiry_stop(&conn->expiry);
    rt_timer_cancel(&conn->timer);
    rt_buf_fini(&conn->connect);
    rt_free(conn);
}

// Sends no refusal yet: that has to wait for CONNECT, which tells the MQTT version.
static void on_admission_decided(struct broker_net_conn *net) {
    mqtt_conn_update_timer_and_reading(mqtt_conn_of(net));
}

// The states after CONNECT have their own timeouts.
static bool has_sent_connect(const struct broker_net_conn *net) {
    return rt_container_of(net, const struct mqtt_conn, net)->state > MQTT_CONN_NEW;
}

static void on_conn_timer(struct rt_timer *timer) {
    struct mqtt_conn *conn = rt_container_of(timer, struct mqtt_conn, timer);
    if (!rt_conn_queued_bytes(&conn->net.stream)) conn->watches_output = false;
    if (conn->watches_output && mqtt_output_is_older_than(conn, MQTT_OUTPUT_CHECK_MS) &&
        rt_budget_is_tight(mqtt_conn_budget(conn)))
        return slow_conn_close(conn);
    if (conn->has_backlog && mqtt_conn_accepts_packets(conn)) mqtt_room_await_turn(conn);
    mqtt_conn_check_time(conn);
}

static void on_incoming_conn(const struct broker_net_incoming *incoming) {
    struct mqtt_front *front = incoming->home->owner;
    struct mqtt_conn *conn = RT_NEW(struct mqtt_conn);
    conn->front = front;
    conn->packet_size_max = PROTO_MQTT_PACKET_SIZE_MAX;
    if (front->server->endpoints->items[incoming->endpoint].has_websocket)
        conn->websocket = mqtt_websocket_new();
    rt_list_init(&conn->reserving);
    rt_list_init(&conn->waiting);
    broker_expiry_init(&conn->expiry, front->loop, front->server->auth,
                       mqtt_connect_on_credentials_expired);
    rt_timer_init(&conn->timer, front->loop, on_conn_timer, "mqtt.connection");
    broker_net_conn_accept(&conn->net, incoming);
}

// STOPPING

static uint8_t shutdown_reason_code(const struct mqtt_conn *conn) {
    return conn->state < MQTT_CONN_OPEN ? PROTO_MQTT_SERVER_UNAVAILABLE : PROTO_MQTT_SHUTTING_DOWN;
}

static void on_conn_dismissed(struct broker_net_conn *net) {
    mqtt_conn_end_with_code(mqtt_conn_of(net), shutdown_reason_code(mqtt_conn_of(net)),
                            broker_stepped_aside);
}

static void on_conn_stop_requested(struct broker_net_conn *net, bool is_graceful) {
    (void)is_graceful;
    mqtt_conn_end_after_answers(mqtt_conn_of(net), shutdown_reason_code(mqtt_conn_of(net)), NULL);
}

static void links_drain(struct broker_net_loop *home, struct rt_task *done) {
    const struct mqtt_front *front = home->owner;
    mqtt_front_end_drain(front->links, done);
}

const struct broker_net_protocol mqtt_serving_protocol = {.key = "mqttListeners",
                                                          .on_incoming = on_incoming_conn,
                                                          .on_frame = on_frame,
                                                          .on_full = on_full,
                                                          .on_drained = on_drained,
                                                          .on_closed = on_closed,
                                                          .on_admission = on_admission_decided,
                                                          .on_dismissed = on_conn_dismissed,
                                                          .is_busy = has_sent_connect,
                                                          .on_stop = on_conn_stop_requested,
                                                          .drain_end = links_drain};
