#include "broker/listeners/amqp/session/conn.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "runtime/digest/siphash.h"

enum { CLOSE_MS = 30000, BRIEF_CLOSE_MS = 500 };

void amqp_sessions_wake(struct amqp_sessions *sessions) {
    if (!sessions->has_turn) rt_defer(sessions->server->loop, &sessions->turn);
    sessions->has_turn = true;
}

void amqp_conn_wake(struct amqp_conn *conn) {
    if (rt_list_is_linked(&conn->wake_link)) return;
    rt_list_push_back(&conn->sessions->woken, &conn->wake_link);
    amqp_sessions_wake(conn->sessions);
}

void amqp_channel_wake(struct amqp_channel *channel) {
    if (rt_list_is_linked(&channel->wake_link)) return;
    rt_list_push_back(&channel->conn->woken_channels, &channel->wake_link);
    amqp_conn_wake(channel->conn);
}

void amqp_conn_check_by(struct amqp_conn *conn, uint64_t deadline_ns) {
    if (deadline_ns >= conn->timer_ns) return;
    conn->timer_ns = deadline_ns;
    rt_timer_at(&conn->timer, deadline_ns);
}

void amqp_conn_set_state(struct amqp_conn *conn, enum amqp_conn_state state, uint64_t limit_ms) {
    assert(state >= conn->state);
    conn->state = state;
    conn->state_deadline_ns =
        limit_ms == AMQP_NEVER ? AMQP_NEVER : amqp_conn_now(conn) + limit_ms * RT_NS_PER_MS;
    amqp_conn_check_by(conn, conn->state_deadline_ns);
    for (struct amqp_channel *at = conn->channels; at; at = at->hh.next) amqp_channel_wake(at);
    amqp_conn_wake(conn);
    if (state <= AMQP_CONN_OPEN) return;
    broker_principal_stop(&conn->principal);
    amqp_rights_abandon(&conn->opening);
}

bool amqp_conn_should_yield(const struct amqp_conn *conn) {
    return rt_account_should_yield(conn->tenant->account, conn->server->loop);
}

unsigned amqp_conn_hash(const struct amqp_conn *conn, struct rt_bytes key) {
    return (unsigned)rt_siphash(conn->sessions->hash_secret, 0, key);
}

// ENDING

void amqp_conn_log_close(struct amqp_conn *conn, const char *reason) {
    broker_net_conn_log(&conn->net, "closed a connection", reason, RT_BYTES(NULL, 0));
}

void amqp_conn_hang_up(struct amqp_conn *conn, const char *reason) {
    // After an orderly close, leave it to the client to close the socket. Go's client reports an
    // error otherwise.
    bool lingers = conn->state == AMQP_CONN_FINISHING && !conn->sessions->is_draining;
    if (reason) amqp_conn_log_close(conn, reason);
    if (conn->owes_close_ok)
        amqp_output_method(conn, 0, AMQP_METHOD(PROTO_AMQP_CONNECTION_CLOSE_OK));
    conn->owes_close_ok = false;
    if (!conn->net.is_closed && !lingers) rt_conn_finish(&conn->net.stream);
    amqp_conn_set_state(conn, AMQP_CONN_CLOSING, CLOSE_MS);
}

// The socket stays open until close-ok, since closing it with unread input could keep the error
// from reaching the client.
void amqp_conn_refuse(struct amqp_conn *conn, uint32_t cause,
                      const struct proto_amqp_error *error) {
    bool is_stopping = conn->sessions->is_draining;
    bool is_brief = is_stopping || conn->has_lost_framing || conn->state < AMQP_CONN_OPEN;
    if (conn->state == AMQP_CONN_CLOSING) return;
    if (!is_stopping) {
        amqp_conn_log_close(conn, error->text);
        amqp_count(conn->server, AMQP_STATISTIC_CONNECTION_ERRORS, 1);
    }
    amqp_output_method(conn, 0,
                       AMQP_METHOD(PROTO_AMQP_CONNECTION_CLOSE, .code = (uint16_t)error->code,
                                   .text = rt_bytes_of(error->text), .cause = cause));
    if (conn->owes_close_ok) return amqp_conn_hang_up(conn, NULL);
    amqp_conn_set_state(conn, AMQP_CONN_CLOSING, is_brief ? BRIEF_CLOSE_MS : CLOSE_MS);
}

void amqp_conn_fail(struct amqp_conn *conn, uint32_t cause, enum proto_amqp_code code,
                    const char *format, ...) {
    struct proto_amqp_error error;
    char text[sizeof(error.text)];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    proto_amqp_error_set(&error, code, "%s", text);
    amqp_conn_refuse(conn, cause, &error);
}

void amqp_conn_conclude(struct amqp_conn *conn) {
    bool is_complete =
        conn->owes_close_ok && !conn->channels && !conn->orphans && !conn->has_discarded_frames;
    if (is_complete || conn->net.is_closed) return amqp_conn_hang_up(conn, NULL);
    amqp_conn_fail(conn, 0, PROTO_AMQP_CONNECTION_FORCED,
                   "broker forced connection closure with reason 'shutdown'");
}
