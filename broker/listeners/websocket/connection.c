#include "broker/listeners/websocket/connection.h"

#include <string.h>

#include "runtime/machine.h"

enum { REASON_SIZE_MAX = WEBSOCKET_CONTROL_MAX - 2, FIN = 0x80 };
enum { KEPT_BYTES_MAX = 4 << 10 };  // a larger buffer is freed after its message
#define CLOSE_NS (5 * RT_NS_PER_S)  // time for the peer's close frame

const char *websocket_handshake_problem(const struct rt_http_request *request) {
    char accept[WEBSOCKET_ACCEPT_SIZE];
    const char *version = rt_http_header(request, "Sec-WebSocket-Version");
    if (!websocket_list_has(rt_http_header(request, "Upgrade"), "websocket") ||
        !websocket_list_has(rt_http_header(request, "Connection"), "upgrade"))
        return "This path takes WebSocket connections only";
    if (!version || strcmp(version, "13") != 0) return "The WebSocket version must be 13";
    if (!websocket_accept_key(rt_http_header(request, "Sec-WebSocket-Key"), accept))
        return "Sec-WebSocket-Key is not valid";
    return NULL;
}

static struct rt_conn *stream_of(const struct websocket_connection *conn) {
    return rt_http_upgraded_stream(conn->request);
}

// THE END. A connection always ends in a separate turn, so callers may use it until they return.

static void finished_conn_release(struct rt_task *task) {
    struct websocket_connection *conn = rt_container_of(task, struct websocket_connection, later);
    rt_charge_end(&conn->charge);
    rt_http_upgrade_end(conn->request);
    websocket_parser_fini(&conn->parser);
    rt_buf_fini(&conn->held);
    conn->events->closed(conn);
}

static void conn_finish(struct websocket_connection *conn) {
    if (conn->is_over) return;
    conn->is_over = true;
    rt_timer_cancel(&conn->idle);
    rt_timer_cancel(&conn->ping);
    // A resume may already have posted the task, which will then end the connection.
    if (!conn->is_later) rt_defer(conn->loop, &conn->later);
    conn->is_later = true;
}

// OUTPUT

static void fragment_send(struct websocket_connection *conn, enum websocket_opcode opcode,
                          struct rt_bytes payload, bool is_last) {
    uint8_t header[WEBSOCKET_HEADER_MAX];
    if (conn->is_over || conn->sent_close) return;
    size_t size = websocket_header_write(opcode, payload.size, header);
    if (!is_last) header[0] &= (uint8_t)~FIN;
    rt_conn_send(stream_of(conn), RT_BYTES(header, size));
    rt_conn_send(stream_of(conn), payload);
    conn->active_ns = rt_loop_now(conn->loop);
}

static void frame_send(struct websocket_connection *conn, enum websocket_opcode opcode,
                       struct rt_bytes payload) {
    fragment_send(conn, opcode, payload, true);
}

void websocket_connection_send(struct websocket_connection *conn, struct rt_bytes text) {
    fragment_send(conn, conn->is_in_message ? WEBSOCKET_CONTINUATION : WEBSOCKET_TEXT, text, true);
    conn->is_in_message = false;
}

void websocket_connection_send_part(struct websocket_connection *conn, struct rt_bytes text) {
    fragment_send(conn, conn->is_in_message ? WEBSOCKET_CONTINUATION : WEBSOCKET_TEXT, text, false);
    conn->is_in_message = true;
}

bool websocket_connection_may_send(const struct websocket_connection *conn) {
    return !conn->is_over && !conn->sent_close;
}

bool websocket_connection_is_full(const struct websocket_connection *conn) {
    return !conn->is_over && rt_conn_is_full(stream_of(conn));
}

bool websocket_connection_is_lost(const struct websocket_connection *conn) {
    return conn->is_lost;
}

void websocket_connection_send_close(struct websocket_connection *conn,
                                     enum websocket_status status, const char *reason) {
    uint8_t payload[WEBSOCKET_CONTROL_MAX];
    struct rt_writer w = rt_writer_over(payload, sizeof(payload));
    size_t size = strlen(reason);
    if (conn->is_over || conn->sent_close) return;
    rt_write_be16(&w, (uint16_t)status);
    rt_write_bytes(&w, RT_BYTES(reason, size < REASON_SIZE_MAX ? size : REASON_SIZE_MAX));
    frame_send(conn, WEBSOCKET_CLOSE,
               status == WEBSOCKET_NO_STATUS ? RT_BYTES("", 0) : RT_BYTES(payload, w.written));
    conn->sent_close = true;
    rt_timer_cancel(&conn->ping);
    rt_timer_after(&conn->idle, CLOSE_NS);
    websocket_connection_resume(conn);  // to read the peer's close frame
}

void websocket_connection_end(struct websocket_connection *conn, enum websocket_status status,
                              const char *reason) {
    websocket_connection_send_close(conn, status, reason);
    conn_finish(conn);
}

// INPUT

static void on_control_frame(struct websocket_connection *conn,
                             const struct websocket_event *event) {
    if (event->opcode == WEBSOCKET_PING) frame_send(conn, WEBSOCKET_PONG, event->data);
    if (event->opcode != WEBSOCKET_CLOSE) return;
    conn->is_lost = !conn->sent_close &&
                    (event->status == WEBSOCKET_SERVER_ERROR || event->status == WEBSOCKET_TOO_BIG);
    websocket_connection_end(conn, event->status, "");
}

static void on_parser_event(struct websocket_connection *conn,
                            const struct websocket_event *event) {
    switch (event->type) {
    case WEBSOCKET_NOTHING: return;
    case WEBSOCKET_CONTROL: return on_control_frame(conn, event);
    case WEBSOCKET_MESSAGE:
        if (event->opcode == WEBSOCKET_TEXT && !conn->sent_close)
            conn->events->text(conn, event->data);
        return;
    case WEBSOCKET_FAILED:
        // The peer may still be sending. Closing now could destroy the close frame before it is
        // read.
        return websocket_connection_send_close(conn, event->status, event->problem);
    }
}

static bool memory_charge(struct websocket_connection *conn) {
    if (conn->parser.has_message && conn->parser.message.capacity > KEPT_BYTES_MAX)
        rt_buf_fini(&conn->parser.message);
    size_t holds = conn->parser.message.capacity + conn->held.capacity;
    struct rt_budget *share = rt_flight_budget(conn->loop, conn->account);
    size_t more = holds > conn->charge.bytes ? holds - conn->charge.bytes : 0;
    // A socket is closed only as a last resort: before that, its tenant's other connections are
    // made to wait.
    if (more && holds > 2 * (size_t)KEPT_BYTES_MAX && !rt_budget_admits(share, more) &&
        !rt_budget_admits(rt_flight_budget(conn->loop, NULL), more))
        return false;
    rt_charge_set(&conn->charge, share, holds);
    return true;
}

// Returns the input that is left when the connection is paused.
static struct rt_bytes frames_parse(struct websocket_connection *conn, struct rt_bytes in) {
    struct websocket_event event;
    while (in.size && !conn->is_paused && !conn->is_over && !conn->parser.has_failed) {
        in = rt_bytes_skip(in, websocket_parser_feed(&conn->parser, in, &event));
        on_parser_event(conn, &event);
    }
    return conn->is_over || conn->parser.has_failed ? RT_BYTES(NULL, 0) : in;
}

static void on_received(struct rt_http_upgrade *upgrade, struct rt_bytes bytes) {
    struct websocket_connection *conn =
        rt_container_of(upgrade, struct websocket_connection, upgrade);
    conn->active_ns = rt_loop_now(conn->loop);
    if (!conn->held.size) bytes = frames_parse(conn, bytes);
    rt_buf_append(&conn->held, bytes);
    if (conn->is_over || memory_charge(conn)) return;
    websocket_connection_end(conn, WEBSOCKET_TRY_LATER, "The broker has no memory left");
}

// Continues with input that was held back. Also runs when the connection is over.
static void held_input_resume(struct rt_task *task) {
    struct websocket_connection *conn = rt_container_of(task, struct websocket_connection, later);
    struct rt_buf held = conn->held;
    if (conn->is_over) return finished_conn_release(task);
    conn->is_later = false;
    conn->held = (struct rt_buf){0};
    rt_buf_append(&conn->held, frames_parse(conn, rt_buf_bytes(&held)));
    rt_buf_fini(&held);
    (void)memory_charge(conn);  // what was held is charged already
}

void websocket_connection_pause(struct websocket_connection *conn) {
    if (conn->is_paused || conn->is_over || conn->sent_close) return;
    conn->is_paused = true;
    rt_conn_pause(stream_of(conn));
}

void websocket_connection_resume(struct websocket_connection *conn) {
    if (!conn->is_paused || conn->is_over) return;
    conn->is_paused = false;
    rt_conn_resume(stream_of(conn));
    if (!conn->is_later) rt_defer(conn->loop, &conn->later);
    conn->is_later = true;
}

static void on_drained(struct rt_http_upgrade *upgrade) {
    struct websocket_connection *conn =
        rt_container_of(upgrade, struct websocket_connection, upgrade);
    if (!conn->is_over && !conn->sent_close) conn->events->drained(conn);
}

static void on_peer_gone(struct rt_http_upgrade *upgrade) {
    struct websocket_connection *conn =
        rt_container_of(upgrade, struct websocket_connection, upgrade);
    conn->is_lost |= !conn->sent_close;
    conn_finish(conn);
}

// TIME

static void on_ping_timer(struct rt_timer *timer) {
    struct websocket_connection *conn = rt_container_of(timer, struct websocket_connection, ping);
    frame_send(conn, WEBSOCKET_PING, RT_BYTES_LITERAL("PING"));
    rt_timer_after(timer, conn->limits->ping_ns);
}

static void on_idle_timer(struct rt_timer *timer) {
    struct websocket_connection *conn = rt_container_of(timer, struct websocket_connection, idle);
    uint64_t end_ns = conn->active_ns + conn->limits->idle_ns;
    if (conn->sent_close) return conn_finish(conn);
    if (end_ns > rt_loop_now(conn->loop)) return rt_timer_at(timer, end_ns);
    conn->is_lost = true;  // unless it answers
    websocket_connection_send_close(conn, WEBSOCKET_GOING_AWAY, "Idle Timeout");
}

void websocket_connection_accept(struct websocket_connection *conn, struct rt_http_request *request,
                                 const struct websocket_limits *limits,
                                 const struct websocket_connection_events *events) {
    char accept[WEBSOCKET_ACCEPT_SIZE] = "";
    *conn = (struct websocket_connection){
        .upgrade = {.received = on_received, .drained = on_drained, .gone = on_peer_gone},
        .request = request,
        .events = events,
        .limits = limits,
        .loop = rt_http_loop(request),
        .parser = {.message_size_max = limits->message_size_max}};
    conn->active_ns = rt_loop_now(conn->loop);
    rt_task_init(&conn->later, held_input_resume, "websocket");
    rt_timer_init(&conn->idle, conn->loop, on_idle_timer, "websocket.idle");
    rt_timer_init(&conn->ping, conn->loop, on_ping_timer, "websocket.ping");
    if (limits->idle_ns) rt_timer_after(&conn->idle, limits->idle_ns);
    if (limits->ping_ns) rt_timer_after(&conn->ping, limits->ping_ns);
    RT_IGNORE(websocket_accept_key(rt_http_header(request, "Sec-WebSocket-Key"), accept));
    rt_http_reply_header(request, "Sec-WebSocket-Accept", accept);
    rt_http_upgrade(request, "websocket", &conn->upgrade);
    if (rt_http_peer_is_gone(request)) conn_finish(conn);  // `gone` is not called for it any more
}
