#include "broker/listeners/mqtt/front/conn.h"

#include <assert.h>

#include "broker/listeners/mqtt/front/output.h"
#include "broker/listeners/mqtt/front/websocket.h"

enum {
    RULES_WAIT_MS = 10000,
    FINISH_MS = 2000,
    LINGER_MS = 500,
    CLOSE_MS = 5000,
    SILENCE_MS_PER_S = 1500,  // of the keep-alive
    UNREAD_BYTES_MAX = 64 << 10
};

// READING AND TIME

static bool waits_for_server(const struct mqtt_conn *conn) {
    return conn->is_throttled || conn->login || rt_list_is_linked(&conn->waiting) ||
           broker_connection_is_pending(&conn->net.admission);
}

// A full output socket alone does not stop the reading, since a slow device still pings and
// publishes.
bool mqtt_conn_accepts_packets(const struct mqtt_conn *conn) {
    if (conn->state != MQTT_CONN_OPEN && conn->state != MQTT_CONN_NEW) return false;
    return !waits_for_server(conn) && conn->unread_bytes < UNREAD_BYTES_MAX;
}

static uint64_t deadline_after(const struct mqtt_conn *conn, uint64_t limit_ms) {
    return conn->since_ns + limit_ms * RT_NS_PER_MS;
}

static uint64_t keep_alive_deadline(const struct mqtt_conn *conn) {
    if (!conn->keep_alive_s || waits_for_server(conn)) return UINT64_MAX;
    return deadline_after(conn, (uint64_t)conn->keep_alive_s * SILENCE_MS_PER_S);
}

// Returns UINT64_MAX while waiting for CONNECT, a login or a link: these have their own timeouts.
static uint64_t deadline_of(const struct mqtt_conn *conn) {
    switch ((enum mqtt_conn_state)conn->state) {
    case MQTT_CONN_AWAITS_RULES: return deadline_after(conn, RULES_WAIT_MS);
    case MQTT_CONN_NEW:
    case MQTT_CONN_AWAITS_LOGIN:
    case MQTT_CONN_AWAITS_SESSION: break;
    case MQTT_CONN_OPEN: return keep_alive_deadline(conn);
    case MQTT_CONN_FINISHING: return deadline_after(conn, FINISH_MS);
    case MQTT_CONN_LINGERING: return deadline_after(conn, LINGER_MS);
    case MQTT_CONN_CLOSING: return deadline_after(conn, CLOSE_MS);
    }
    return UINT64_MAX;
}

// After the connection has ended, input is read and dropped, since closing with unread input causes
// a TCP reset. During a login, reading detects a device that has given up, so that its password is
// not hashed.
static bool should_read_stream(const struct mqtt_conn *conn) {
    if (conn->state > MQTT_CONN_OPEN) return true;
    if (conn->has_backlog) return false;
    return conn->state == MQTT_CONN_AWAITS_LOGIN || mqtt_conn_accepts_packets(conn);
}

static uint64_t next_output_check_ns(const struct mqtt_conn *conn) {
    const uint64_t gap_ns = MQTT_OUTPUT_CHECK_MS * RT_NS_PER_MS,
                   now_ns = rt_loop_now(conn->front->loop);
    return now_ns + gap_ns - (now_ns - conn->output_ns) % gap_ns;
}

void mqtt_conn_update_timer_and_reading(struct mqtt_conn *conn) {
    uint64_t deadline_ns =
        conn->has_backlog && mqtt_conn_accepts_packets(conn) ? 0 : deadline_of(conn);
    if (conn->watches_output && next_output_check_ns(conn) < deadline_ns)
        deadline_ns = next_output_check_ns(conn);
    broker_net_conn_set_reading(&conn->net, should_read_stream(conn));
    if (deadline_ns == UINT64_MAX) return rt_timer_cancel(&conn->timer);
    rt_timer_at(&conn->timer, deadline_ns);
}

void mqtt_conn_set_state(struct mqtt_conn *conn, enum mqtt_conn_state state) {
    assert(state >= conn->state);
    if (state > MQTT_CONN_OPEN) rt_list_remove(&conn->waiting);
    conn->state = (uint8_t)state;
    conn->since_ns = rt_loop_now(conn->front->loop);
    mqtt_conn_update_timer_and_reading(conn);
}

static void stream_finish(struct mqtt_conn *conn) {
    rt_conn_finish(&conn->net.stream);
    mqtt_conn_set_state(conn, MQTT_CONN_CLOSING);
}

static void keep_alive_expire(struct mqtt_conn *conn) {
    if (mqtt_conn_is_parked(conn)) return mqtt_conn_set_state(conn, MQTT_CONN_OPEN);
    mqtt_count(conn->front->server, MQTT_STATISTIC_KEEP_ALIVE_TIMEOUTS, 1);
    mqtt_conn_end_with_code(conn, PROTO_MQTT_KEEP_ALIVE_TIMEOUT, NULL);
}

void mqtt_conn_check_time(struct mqtt_conn *conn) {
    if (rt_loop_now(conn->front->loop) < deadline_of(conn))
        return mqtt_conn_update_timer_and_reading(conn);
    switch ((enum mqtt_conn_state)conn->state) {
    case MQTT_CONN_AWAITS_RULES:
    case MQTT_CONN_AWAITS_LOGIN:
    case MQTT_CONN_AWAITS_SESSION:
        return mqtt_conn_end_with_code(conn, PROTO_MQTT_SERVER_UNAVAILABLE,
                                       "the rules of the namespace cannot be read");
    case MQTT_CONN_OPEN: return keep_alive_expire(conn);
    case MQTT_CONN_FINISHING:
        return mqtt_conn_end_with_code(conn, conn->end_code, conn->end_reason);
    case MQTT_CONN_LINGERING: return stream_finish(conn);
    case MQTT_CONN_NEW:
    case MQTT_CONN_CLOSING: return rt_conn_close(&conn->net.stream, RT_ETIMEDOUT);
    }
}

// ENDING

// Returns the client id, which is empty if no CONNECT has come.
static struct rt_bytes client_of(const struct mqtt_conn *conn) {
    struct proto_mqtt_packet packet;
    if (conn->channel) return mqtt_channel_device(conn->channel)->client;
    if (!conn->connect.size ||
        proto_mqtt_decode_from_client(rt_buf_bytes(&conn->connect), PROTO_MQTT_NO_VERSION, &packet))
        return RT_BYTES(NULL, 0);
    return packet.connect.client;
}

void mqtt_conn_log(struct mqtt_conn *conn, const char *event, const char *reason) {
    broker_net_conn_log(&conn->net, event, reason, client_of(conn));
}

void mqtt_conn_close_channel_and_stream(struct mqtt_conn *conn,
                                        const struct mqtt_disconnect *disconnect) {
    if (conn->state > MQTT_CONN_FINISHING) return;
    if (conn->login) broker_login_check_abandon(conn->login);
    if (conn->channel) mqtt_channel_close(conn->channel, disconnect);
    conn->login = NULL;
    conn->channel = NULL;
    if (conn->websocket) mqtt_websocket_send_close(conn);
    if (disconnect->code == PROTO_MQTT_PACKET_TOO_LARGE)
        return mqtt_conn_set_state(conn, MQTT_CONN_LINGERING);
    stream_finish(conn);
}

static void reason_code_packet_send(struct mqtt_conn *conn, enum proto_mqtt_type type, uint8_t code,
                                    const char *reason) {
    struct rt_buf properties = {0};
    struct rt_writer w = rt_writer_into(&properties);
    if (reason && proto_mqtt_string_is_valid(rt_bytes_of(reason)))
        proto_mqtt_put_bytes(&w, PROTO_MQTT_REASON_STRING, rt_bytes_of(reason));
    struct proto_mqtt_packet packet = {
        .type = type, .code = code, .properties = rt_buf_bytes(&properties)};
    (void)mqtt_output_packet(conn, &packet, properties.size);  // the close follows in any case
    rt_buf_fini(&properties);
}

void mqtt_conn_end_with_code(struct mqtt_conn *conn, uint8_t code, const char *reason) {
    bool was_accepted = conn->state >= MQTT_CONN_OPEN;
    if (conn->state > MQTT_CONN_FINISHING) return;
    if (reason)
        mqtt_conn_log(conn, was_accepted ? "closed a connection" : "refused a connection", reason);
    if (was_accepted && conn->version == PROTO_MQTT_V5)
        reason_code_packet_send(conn, PROTO_MQTT_DISCONNECT, code, reason);
    if (!was_accepted && conn->version) {
        assert(proto_mqtt_code_is_failure(code));
        mqtt_count(conn->front->server, MQTT_STATISTIC_REFUSED_CONNECTS, 1);
        reason_code_packet_send(conn, PROTO_MQTT_CONNACK, code, reason);
    }
    mqtt_conn_close_channel_and_stream(conn, &(struct mqtt_disconnect){.code = code});
}

void mqtt_conn_end_after_answers(struct mqtt_conn *conn, uint8_t code, const char *reason) {
    if (conn->state >= MQTT_CONN_FINISHING) return;
    if (!conn->unanswered) return mqtt_conn_end_with_code(conn, code, reason);
    conn->end_code = code;
    conn->end_reason = reason;
    mqtt_conn_set_state(conn, MQTT_CONN_FINISHING);
}

void mqtt_conn_reject(struct mqtt_conn *conn, uint8_t code, const char *reason) {
    mqtt_count(conn->front->server, MQTT_STATISTIC_INVALID_PACKETS, 1);
    mqtt_conn_end_after_answers(conn, code, reason);
}
