#include "cli/bookie/bookie_wire.h"

#include <stdio.h>

#include "runtime/address.h"
#include "runtime/latch.h"
#include "runtime/stream.h"
#include "runtime/tls/tls_failure.h"

struct question {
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

static struct question *question_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct question, conn);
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
    const struct question *question = question_of(conn);
    request_send(conn, question->tls ? &start_tls : question->request);
}

static void tls_start(struct question *question, struct rt_bytes answer) {
    struct proto_bk_response response;
    struct rt_address address;
    rt_err err = proto_bk_response_decode(answer, &response);
    if (!err) err = rt_address_parse(question->address, &address, NULL);
    if (!err && (response.kind != PROTO_BK_START_TLS || response.code != PROTO_BK_OK)) {
        question->reason = "the bookie has no TLS";
        err = RT_ETLS;
    }
    if (err) return rt_conn_close(&question->conn, err);
    question->is_secure = true;
    rt_conn_start_tls(&question->conn, question->tls, address.host);
    request_send(&question->conn, question->request);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct question *question = question_of(conn);
    if (question->tls && !question->is_secure)
        return tls_start(question, rt_frame_bytes(frame, 0, frame->size));
    if (question->has_answer) return;
    question->has_answer = true;
    rt_buf_append(question->packet, rt_frame_bytes(frame, 0, frame->size));
    rt_conn_close(conn, RT_OK);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct question *question = question_of(conn);
    question->err = why;
    if (!why && !question->has_answer) question->err = RT_ERESET;
    if (!question->reason)
        question->reason = why == RT_ETLS ? rt_tls_last_reason() : rt_err_text(question->err);
    rt_timer_cancel(&question->limit);
    rt_latch_open(question->done);
}

static void limit_fire(struct rt_timer *timer) {
    rt_conn_close(&rt_container_of(timer, struct question, limit)->conn, RT_ETIMEDOUT);
}

static void question_start(struct rt_task *task) {
    static const struct rt_conn_events events = {
        .name = "bookie", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    struct question *question = rt_container_of(task, struct question, start);
    const struct rt_stream_options options = {.framing = RT_FRAMES_BE32,
                                              .frame_size_max = PROTO_BK_FRAME_LIMIT};
    rt_timer_init(&question->limit, question->loop, limit_fire, "bookie.limit");
    rt_timer_after(&question->limit, question->timeout_ms * RT_NS_PER_MS);
    rt_conn_dial(&question->conn, question->loop, question->address, &events, &options);
}

rt_err bookie_wire_ask(const struct bookie_tool *tool, const char *address,
                       const struct proto_bk_request *request, struct bookie_wire_answer *answer,
                       struct rt_why *why) {
    char whole[320];
    const struct rt_tls *tls = bookie_config_client_tls(&tool->config);
    struct question question = {.address = whole,
                                .timeout_ms = tool->flags.timeout_ms,
                                .request = request,
                                .packet = &answer->packet,
                                .loop = rt_machine_loop(tool->machine, 0)};
    rt_err err = tls ? rt_tls_context_open(tls, false, &question.tls, why) : RT_OK;
    if (err) return err;
    snprintf(whole, sizeof(whole), "tcp://%.300s", address);
    rt_buf_clear(&answer->packet);
    question.done = rt_latch_new();
    rt_task_init(&question.start, question_start, "bookie.ask");
    rt_post(question.loop, &question.start);
    rt_latch_wait(question.done);
    rt_latch_free(question.done);
    if (question.tls) rt_tls_context_free(question.tls);
    if (question.err) return rt_why_set(why, question.err, "%s", question.reason);
    err = proto_bk_response_decode(rt_buf_bytes(&answer->packet), &answer->response);
    return err ? rt_why_set(why, err, "%s", rt_err_text(err)) : RT_OK;
}
