#include "broker/listeners/rocketmq/core/conn.h"

void rocketmq_conn_advance_later(struct rocketmq_conn *conn) {
    if (conn->is_advance_queued) return;
    conn->is_advance_queued = true;
    rt_defer(conn->server->loop, &conn->advance);
}

void rocketmq_conn_throttle(struct rocketmq_conn *conn, uint64_t wait_ns) {
    const uint64_t until_ns = rt_loop_now(conn->server->loop) + wait_ns;
    if (!wait_ns || conn->is_closed || until_ns <= conn->throttled_until_ns) return;
    conn->throttled_until_ns = until_ns;
    rt_timer_at(&conn->throttle, until_ns);
    broker_net_conn_set_reading(&conn->net, false);
}

void rocketmq_conn_close(struct rocketmq_conn *conn, const char *why) {
    if (conn->is_closed) return;
    if (why) broker_net_conn_log(&conn->net, "closing a connection", why, RT_BYTES(NULL, 0));
    conn->is_closed = true;
    rt_conn_finish(&conn->net.stream);
    rocketmq_conn_advance_later(conn);
}

void rocketmq_conn_send(struct rocketmq_conn *conn, const struct proto_rocketmq_header *header,
                        struct rt_bytes body) {
    struct rt_buf *encoded = &conn->server->encoded;
    if (conn->is_closed) return;
    rt_buf_clear(encoded);
    proto_rocketmq_header_encode(header, body.size, encoded);
    rt_conn_send(&conn->net.stream, rt_buf_bytes(encoded));
    if (body.size) rt_conn_send(&conn->net.stream, body);
}

// REQUESTS TO THE CLIENT

static void call_end(struct rocketmq_call *call) {
    rt_list_remove(&call->link);
    rt_timer_cancel(&call->timer);
}

static void on_call_timeout(struct rt_timer *timer) {
    struct rocketmq_call *call = rt_container_of(timer, struct rocketmq_call, timer);
    call_end(call);
    call->done(call, NULL, RT_BYTES(NULL, 0));
}

bool rocketmq_conn_call(struct rocketmq_conn *conn, struct proto_rocketmq_header header,
                        struct rt_bytes body, struct rocketmq_call *call) {
    if (conn->is_closed || rt_conn_is_full(&conn->net.stream)) return false;
    header.opaque = conn->next_opaque;
    conn->next_opaque = conn->next_opaque == INT32_MAX ? 0 : conn->next_opaque + 1;
    header.flags = call ? 0 : PROTO_ROCKETMQ_IS_ONE_WAY;
    header.is_binary = conn->is_binary;
    rocketmq_conn_send(conn, &header, body);
    if (!call) return true;
    call->opaque = header.opaque;
    rt_list_push_back(&conn->calls, &call->link);
    rt_timer_init(&call->timer, conn->server->loop, on_call_timeout, "rocketmq.call");
    rt_timer_after(&call->timer, call->timeout_ms * RT_NS_PER_MS);
    return true;
}

void rocketmq_conn_end_calls(struct rocketmq_conn *conn, const struct proto_rocketmq_header *answer,
                             struct rt_bytes body) {
    for (struct rt_list *node = conn->calls.next; node != &conn->calls; node = node->next) {
        struct rocketmq_call *call = rt_container_of(node, struct rocketmq_call, link);
        if (answer && answer->opaque != call->opaque) continue;
        call_end(call);
        call->done(call, answer, body);
        if (answer) return;
        node = &conn->calls;
    }
}
