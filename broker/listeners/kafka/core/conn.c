#include "broker/listeners/kafka/core/conn.h"

#include <assert.h>

void kafka_conn_advance_later(struct kafka_conn *conn) {
    if (conn->is_advance_queued) return;
    conn->is_advance_queued = true;
    rt_defer(conn->server->loop, &conn->advance);
}

void kafka_conn_ref(struct kafka_conn *conn) {
    conn->refs++;
}

void kafka_conn_unref(struct kafka_conn *conn) {
    assert(conn->refs > 0);
    if (--conn->refs == 0 && conn->is_closed) kafka_conn_advance_later(conn);
}

void kafka_conn_mark_logged_in(struct kafka_conn *conn) {
    if (conn->is_closed) return;
    broker_net_conn_logged_in(&conn->net);
    broker_principal_charge_stream(&conn->principal, &conn->net.stream);
}

struct rt_bytes kafka_conn_host(struct kafka_conn *conn) {
    const char *peer = rt_conn_peer(&conn->net.stream), *colon = strrchr(peer, ':');
    return RT_BYTES(peer, colon ? (size_t)(colon - peer) : strlen(peer));
}

void kafka_conn_throttle(struct kafka_conn *conn, uint64_t wait_ns) {
    uint64_t until_ns = rt_loop_now(conn->server->loop) + wait_ns;
    if (!wait_ns || conn->is_closed || until_ns <= conn->throttled_until_ns) return;
    conn->throttled_until_ns = until_ns;
    rt_timer_at(&conn->throttle, until_ns);
}

void kafka_conn_close(struct kafka_conn *conn, const char *why) {
    if (conn->is_closed) return;
    if (why && rt_log_allows(&conn->server->log_limit, KAFKA_LISTENER))
        rt_log_warn(KAFKA_LISTENER, "closing a connection peer=%s why=\"%s\"",
                    rt_conn_peer(&conn->net.stream), why);
    conn->is_closed = true;
    if (conn->endpoint) rt_conn_finish(&conn->net.stream);
    kafka_conn_advance_later(conn);
}
