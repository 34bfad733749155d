#include "cli/bookie/bookie_wire.h"

#include <stdio.h>

#include "cli/shared/machine.h"
#include "runtime/address.h"
#include "runtime/stream.h"
#include "runtime/tls/tls_failure.h"

struct query {
    struct rt_task start;
    struct rt_conn conn;
    struct rt_timer limit;
    struct rt_loop *loop;
    struct rt_latch *done;
    const char *address;
    uint64_t timeout_ms;
    const struct proto_bk_request *request;
    struct rt_buf *packet;
    struct rt_tls_context *tls;  // NULL: plain
    bool is_secure, has_answer;
    rt_err err;
    const char *reason;
};

static struct query *query_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct query, conn);
}

static void request_send(struct rt_conn *conn, const struct proto_bk_request *request) {
    struct rt_buf packet = {0};
    struct rt_writer w = rt_writer_into(&packet);
    size_t body_behind = 0;
    uint8_t length[4];
    rt_err err = proto_bk_request_encode(request, &w, &body_behind);
    struct rt_writer head = rt_writer_over(length, sizeof(length));
    rt_write_be32(&head, (uint32_t)packet.size);
    if (err) {
        rt_conn_close(conn, err);
    } else {
        rt_conn_send(conn, RT_BYTES(length, sizeof(length)));
        rt_conn_send(conn, rt_buf_bytes(&packet));
    }
    rt_buf_fini(&packet);
}

static void on_open(struct rt_conn *conn) {
    static const struct proto_bk_request start_tls = {
        .form = PROTO_BK_V3, .kind = PROTO_BK_START_TLS, .version = PROTO_BK_V3};
    const struct query *query = query_of(conn);
    request_send(conn, query->tls ? &start_tls : query->request);
}

static void tls_start(struct query *query, struct rt_bytes answer) {
    struct proto_bk_response response;
    struct rt_address address;
    rt_err err = proto_bk_response_decode(answer, &response);
    if (!err) err = rt_address_parse(query->address, &address, NULL);
    if (!err && (response.kind != PROTO_BK_START_TLS || response.code != PROTO_BK_OK)) {
        query->reason = "the bookie has no TLS";
        err = RT_ETLS;
    }
    if (err) return rt_conn_close(&query->conn, err);
    query->is_secure = true;
    rt_conn_start_tls(&query->conn, query->tls, address.host);
    request_send(&query->conn, query->request);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct query *query = query_of(conn);
    if (query->tls && !query->is_secure)
        return tls_start(query, rt_frame_bytes(frame, 0, frame->size));
    if (query->has_answer) return;
    query->has_answer = true;
    rt_buf_append(query->packet, rt_frame_bytes(frame, 0, frame->size));
    rt_conn_close(conn, RT_OK);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct query *query = query_of(conn);
    query->err = why;
    if (!why && !query->has_answer) query->err = RT_ERESET;
    if (!query->reason)
        query->reason = why == RT_ETLS ? rt_tls_last_reason() : rt_err_text(query->err);
    rt_timer_cancel(&query->limit);
    rt_latch_open(query->done);
}

static void on_request_timeout(struct rt_timer *timer) {
    rt_conn_close(&rt_container_of(timer, struct query, limit)->conn, RT_ETIMEDOUT);
}

static void request_start(struct rt_task *task) {
    static const struct rt_conn_events events = {
        .name = "bookie", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    struct query *query = rt_container_of(task, struct query, start);
    const struct rt_stream_options options = {.framing = RT_FRAMES_BE32,
                                              .frame_size_max = PROTO_BK_FRAME_LIMIT};
    rt_timer_init(&query->limit, query->loop, on_request_timeout, "bookie.limit");
    rt_timer_after(&query->limit, query->timeout_ms * RT_NS_PER_MS);
    rt_conn_dial(&query->conn, query->loop, query->address, &events, &options);
}

rt_err bookie_wire_ask(const struct bookie_tool *tool, const char *address,
                       const struct proto_bk_request *request, struct bookie_wire_answer *answer,
                       struct rt_why *why) {
    char whole[320];
    const struct rt_tls *tls = bookie_config_client_tls(&tool->config);
    struct query query = {.address = whole,
                          .timeout_ms = tool->flags.timeout_ms,
                          .request = request,
                          .packet = &answer->packet,
                          .loop = rt_machine_loop(tool->machine, 0)};
    rt_err err = tls ? rt_tls_context_open(tls, false, &query.tls, why) : RT_OK;
    if (err) return err;
    snprintf(whole, sizeof(whole), "tcp://%.300s", address);
    rt_buf_clear(&answer->packet);
    cli_run_and_wait(query.loop, &query.start, request_start, &query.done);
    if (query.tls) rt_tls_context_free(query.tls);
    if (query.err) return rt_why_set(why, query.err, "%s", query.reason);
    err = proto_bk_response_decode(rt_buf_bytes(&answer->packet), &answer->response);
    return err ? rt_why_set(why, err, "%s", rt_err_text(err)) : RT_OK;
}
