// A forward always has a connection to the server, and ends or dials again when that has closed. So
// every end, good or bad, closes the connection and continues in on_closed.
#include "runtime/http/http_forward.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/address.h"
#include "runtime/http/http_forward_fields.h"

enum {
    OPEN_TIMEOUT_MS = 5000,
    SILENCE_MS = 300000,
    CONTINUE_WAIT_MS = 1000,  // A server that ignores Expect gets the body after this time.
    OUT_HIGH_BYTES = 256 << 10,
    OUT_SPARE_BYTES = 64 << 20
};

static struct rt_http_forward *forward_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct rt_http_forward, conn);
}

// `status` is for the client, unless its reply has begun.
static void forward_fail(struct rt_http_forward *forward, rt_err err, int status,
                         const char *problem) {
    if (forward->failure) return;
    forward->failure = err;
    forward->problem = problem;
    if (!forward->is_replying) forward->status = status;
    rt_conn_close(&forward->conn, err);
}

static void silence_restart(struct rt_http_forward *forward) {
    if (forward->is_upgraded) return;
    rt_timer_after(&forward->silence, forward->options.silence_ms * RT_NS_PER_MS);
}

// Does not time out while the client is not reading: the HTTP server has its own limit for that.
static void on_silence_timeout(struct rt_timer *timer) {
    struct rt_http_forward *forward = rt_container_of(timer, struct rt_http_forward, silence);
    if (!forward->is_client_full) forward_fail(forward, RT_ETIMEDOUT, 504, NULL);
}

// THE BODY OF THE REQUEST

static bool is_chunked(const struct rt_http_forward *forward) {
    return rt_http_body_size(forward->request) == RT_HTTP_SIZE_UNKNOWN;
}

static struct rt_budget *budget_of(const struct rt_http_forward *forward) {
    return &rt_loop_machine(rt_http_loop(forward->request))->budget;
}

static void replay_buffer_drop(struct rt_http_forward *forward) {
    if (forward->replay.size) rt_budget_release(budget_of(forward), forward->replay.size);
    rt_buf_fini(&forward->replay);
    forward->is_replay_lost = true;
}

// Drops the replay buffer if it gets too large, or half of the machine's budget is in use.
static void replay_buffer_append(struct rt_http_forward *forward, struct rt_bytes bytes) {
    struct rt_budget *budget = budget_of(forward);
    if (forward->is_replay_lost) return;
    if (bytes.size > forward->options.replay_size_max - forward->replay.size ||
        rt_budget_used(budget) > budget->limit_bytes / 2)
        return replay_buffer_drop(forward);
    rt_budget_charge(budget, bytes.size);
    rt_buf_append(&forward->replay, bytes);
}

// An empty piece ends a chunked body.
static void piece_send(struct rt_http_forward *forward, struct rt_bytes bytes) {
    char line[24];
    if (!is_chunked(forward)) return rt_conn_send(&forward->conn, bytes);
    int size = snprintf(line, sizeof(line), "%zx\r\n", bytes.size);
    rt_conn_send(&forward->conn, RT_BYTES(line, (size_t)size));
    rt_conn_send(&forward->conn, bytes);
    rt_conn_send(&forward->conn, RT_BYTES_LITERAL("\r\n"));
}

static void on_request_body_piece(struct rt_http_body_reader *reader, struct rt_bytes bytes) {
    struct rt_http_forward *forward = rt_container_of(reader, struct rt_http_forward, reader);
    assert(forward->is_sending_body && bytes.size);
    replay_buffer_append(forward, bytes);
    piece_send(forward, bytes);
    silence_restart(forward);
    if (rt_conn_is_full(&forward->conn)) rt_http_body_pause(forward->request);
}

static void on_body_ended(struct rt_http_body_reader *reader, rt_err err) {
    struct rt_http_forward *forward = rt_container_of(reader, struct rt_http_forward, reader);
    if (err == RT_ECLOSED) return;  // on_client_gone follows
    if (err == RT_ETIMEDOUT)
        return forward_fail(forward, err, 408, "the body did not arrive in time");
    if (err) return forward_fail(forward, err, 400, "the chunks of the body are malformed");
    forward->has_body_ended = true;
    piece_send(forward, RT_BYTES(NULL, 0));
}

static void on_client_gone(struct rt_http_body_reader *reader) {
    rt_http_forward_cancel(rt_container_of(reader, struct rt_http_forward, reader));
}

static void body_start(struct rt_http_forward *forward) {
    if (forward->is_sending_body) return;
    forward->is_sending_body = true;
    rt_timer_cancel(&forward->continue_wait);
    if (forward->replay.size) piece_send(forward, rt_buf_bytes(&forward->replay));
    if (forward->has_body_ended) piece_send(forward, RT_BYTES(NULL, 0));
    if (!rt_conn_is_full(&forward->conn)) rt_http_body_resume(forward->request);
}

static void body_stop(struct rt_http_forward *forward) {
    forward->is_sending_body = false;
    rt_timer_cancel(&forward->continue_wait);
    rt_http_body_pause(forward->request);
}

static void on_100_continue_timeout(struct rt_timer *timer) {
    body_start(rt_container_of(timer, struct rt_http_forward, continue_wait));
}

// THE HEAD OF THE REQUEST

static void framing_print(const struct rt_http_forward *forward, struct rt_buf *head) {
    if (is_chunked(forward))
        rt_buf_print(head, "Transfer-Encoding: chunked\r\n");
    else if (rt_http_header(forward->request, "Content-Length"))
        rt_buf_print(head, "Content-Length: %" PRIu64 "\r\n", rt_http_body_size(forward->request));
    rt_buf_print(head, forward->response.may_upgrade
                           ? "Connection: Upgrade\r\nUpgrade: websocket\r\n"
                           : "Connection: close\r\n");
}

static const char *server_of(const struct rt_http_forward *forward) {
    const char *slashes = strstr(forward->address, "//");
    return slashes ? slashes + 2 : forward->url;
}

static void on_open(struct rt_conn *conn) {
    struct rt_http_forward *forward = forward_of(conn);
    bool expects = forward->options.follows_redirects &&
                   rt_http_body_size(forward->request) > forward->options.replay_size_max;
    struct rt_buf head = {0};
    rt_buf_print(&head, "%s %s HTTP/1.1\r\nHost: %s\r\n%s", rt_http_method(forward->request),
                 forward->target, server_of(forward), forward->fields);
    framing_print(forward, &head);
    rt_buf_print(&head, "%s\r\n", expects ? "Expect: 100-continue\r\n" : "");
    rt_conn_send(conn, rt_buf_bytes(&head));
    rt_buf_fini(&head);
    forward->is_head_sent = true;
    silence_restart(forward);
    if (!expects) return body_start(forward);
    rt_timer_after(&forward->continue_wait, CONTINUE_WAIT_MS * RT_NS_PER_MS);
}

// WEBSOCKETS

static void on_client_bytes(struct rt_http_upgrade *upgrade, struct rt_bytes bytes) {
    struct rt_http_forward *forward = rt_container_of(upgrade, struct rt_http_forward, upgrade);
    rt_conn_send(&forward->conn, bytes);
    if (rt_conn_is_full(&forward->conn)) rt_conn_pause(rt_http_upgraded_stream(forward->request));
}

static void on_upgrade_drained(struct rt_http_upgrade *upgrade) {
    rt_conn_resume(&rt_container_of(upgrade, struct rt_http_forward, upgrade)->conn);
}

static void on_upgrade_gone(struct rt_http_upgrade *upgrade) {
    rt_conn_finish(&rt_container_of(upgrade, struct rt_http_forward, upgrade)->conn);
}

static void upgraded_bytes_pass(struct rt_http_forward *forward, struct rt_bytes bytes) {
    struct rt_conn *client = rt_http_upgraded_stream(forward->request);
    rt_conn_send(client, bytes);
    if (rt_conn_is_full(client)) rt_conn_pause(&forward->conn);
}

static void upgrade_begin(struct rt_http_forward *forward) {
    forward->is_upgraded = true;
    rt_timer_cancel(&forward->silence);
    forward->upgrade = (struct rt_http_upgrade){
        .received = on_client_bytes, .drained = on_upgrade_drained, .gone = on_upgrade_gone};
    rt_http_upgrade(forward->request, "websocket", &forward->upgrade);
}

// THE RESPONSE

static void redirect_follow(struct rt_http_forward *forward) {
    struct rt_arena *arena = rt_http_arena(forward->request);
    struct rt_buf url = {0};
    const char *problem =
        rt_http_redirect_resolve(&forward->response, forward->address, forward->redirects++, &url);
    forward->url = rt_arena_text(arena, rt_bytes_of((const char *)url.data));
    rt_buf_fini(&url);
    body_stop(forward);
    if (!problem && forward->is_replay_lost)
        problem = "it came after more of the body than the replay buffer holds";
    if (problem)
        return forward_fail(forward, RT_EPROTO, 502,
                            rt_arena_print(arena, "a redirect was not followed: %s", problem));
    forward->target = rt_http_url_target(forward->url);
    forward->hosts_tried = 0;
    forward->is_redirected = true;
    rt_conn_close(&forward->conn, RT_OK);
}

static void reply_begin(struct rt_http_forward *forward) {
    const struct rt_http_response *response = &forward->response;
    if (response->status > 599) return forward_fail(forward, RT_EPROTO, 502, NULL);
    forward->is_replying = true;
    forward->status = response->status;
    replay_buffer_drop(forward);
    http_forward_reply_fields(forward->request, response);
    if (response->status == 101) return upgrade_begin(forward);
    // A server that refuses a request before its body does not want the body.
    if (response->status >= 300) rt_timer_cancel(&forward->continue_wait);
    if (response->has_length)
        rt_http_reply_begin_sized(forward->request, response->status, NULL, response->length);
    else
        rt_http_reply_begin(forward->request, response->status, NULL);
}

static void reply_piece_pass(struct rt_http_forward *forward) {
    struct rt_buf *body = &forward->response.body;
    if (body->size && !rt_http_reply_chunk(forward->request, rt_buf_bytes(body))) {
        forward->is_client_full = true;
        rt_conn_pause(&forward->conn);
    }
    rt_buf_clear(body);
    if (forward->response.state == RT_HTTP_RESPONSE_COMPLETE) rt_conn_close(&forward->conn, RT_OK);
}

static void on_client_drained(struct rt_http_drain *drain) {
    struct rt_http_forward *forward = rt_container_of(drain, struct rt_http_forward, drain);
    forward->is_client_full = false;
    silence_restart(forward);
    rt_conn_resume(&forward->conn);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct rt_http_forward *forward = forward_of(conn);
    struct rt_http_response *response = &forward->response;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    if (forward->is_upgraded) return upgraded_bytes_pass(forward, bytes);
    silence_restart(forward);
    rt_err err = rt_http_response_consume(response, &bytes);
    if (err) return forward_fail(forward, err, 502, "its response is not valid HTTP");
    if (response->has_continued) body_start(forward);
    if (response->state <= RT_HTTP_RESPONSE_FIELDS) return;
    if (!forward->is_replying && forward->options.follows_redirects &&
        rt_http_is_redirect(response, rt_http_method(forward->request)))
        return redirect_follow(forward);
    if (!forward->is_replying) reply_begin(forward);
    if (forward->is_upgraded)
        upgraded_bytes_pass(forward, bytes);
    else if (forward->is_replying)
        reply_piece_pass(forward);
}

// THE CONNECTION

static void dial(struct rt_http_forward *forward);

static void on_drained(struct rt_conn *conn) {
    struct rt_http_forward *forward = forward_of(conn);
    silence_restart(forward);
    if (forward->is_upgraded)
        rt_conn_resume(rt_http_upgraded_stream(forward->request));
    else if (forward->is_sending_body)
        rt_http_body_resume(forward->request);
}

static const char *failure_text(struct rt_http_forward *forward, rt_err err) {
    if (forward->status < 502 || forward->status == 503) return forward->problem;
    return rt_arena_print(rt_http_arena(forward->request), "forwarding to %s failed: %s",
                          server_of(forward),
                          forward->problem ? forward->problem : rt_dial_err_text(err));
}

// `done` may free the forward, and the end of the reply frees the request's arena.
static void forward_finish(struct rt_http_forward *forward, rt_err err) {
    struct rt_http_request *request = forward->request;
    bool is_replying = forward->is_replying, is_upgraded = forward->is_upgraded;
    if (!forward->status) forward->status = err == RT_ETIMEDOUT ? 504 : 502;
    int status = forward->status;
    const char *reason = is_replying ? NULL : failure_text(forward, err);
    rt_timer_cancel(&forward->silence);
    replay_buffer_drop(forward);
    rt_http_response_fini(&forward->response);
    forward->done(forward, err);
    if (is_upgraded)
        rt_http_upgrade_end(request);
    else if (!is_replying)
        rt_http_reply_reason(request, status, reason);
    else if (err)
        rt_http_reply_abort(request);
    else
        rt_http_reply_end(request);
}

// Accepts a complete response even if the connection ends in an error.
static void on_closed(struct rt_conn *conn, rt_err why) {
    struct rt_http_forward *forward = forward_of(conn);
    body_stop(forward);
    if (forward->is_replying && forward->response.state == RT_HTTP_RESPONSE_COMPLETE)
        return forward_finish(forward, RT_OK);
    if (forward->failure) return forward_finish(forward, forward->failure);
    bool has_more_hosts = forward->hosts_tried < rt_http_url_host_count(forward->url);
    if (forward->is_redirected || (!forward->is_head_sent && has_more_hosts)) return dial(forward);
    forward_finish(forward, why ? why : rt_http_response_end(&forward->response));
}

// An invalid URL is dialed as an empty address, so that the failure comes in a later turn.
static void dial(struct rt_http_forward *forward) {
    static const struct rt_conn_events events = {.name = "http.forward",
                                                 .on_open = on_open,
                                                 .on_frame = on_frame,
                                                 .on_closed = on_closed,
                                                 .on_drained = on_drained};
    const struct rt_http_forward_options *given = &forward->options;
    const struct rt_stream_options options = {.framing = RT_FRAMES_RAW,
                                              .out_high_bytes = OUT_HIGH_BYTES,
                                              .out_bytes_max =
                                                  given->replay_size_max + OUT_SPARE_BYTES,
                                              .open_timeout_ms = given->open_timeout_ms,
                                              .stall_timeout_ms = given->silence_ms,
                                              .tls = given->tls};
    uint64_t index =
        given->first_host % rt_http_url_host_count(forward->url) + forward->hosts_tried++;
    if (forward->failure || !rt_http_url_address(forward->url, index, forward->address))
        forward->address[0] = '\0';
    forward->is_head_sent = forward->is_redirected = false;
    rt_timer_cancel(&forward->silence);
    rt_http_response_fini(&forward->response);
    rt_conn_dial(&forward->conn, rt_http_loop(forward->request), forward->address, &events,
                 &options);
}

// THE FORWARD

static void target_and_headers_build(struct rt_http_forward *forward, const char *path) {
    struct rt_arena *arena = rt_http_arena(forward->request);
    const char *query = rt_http_query_text(forward->request);
    struct rt_buf fields = {0};
    forward->url = rt_arena_text(arena, rt_bytes_of(forward->options.url));
    const char *prefix = rt_http_url_target(forward->url);
    size_t size = strlen(prefix);
    while (size && prefix[size - 1] == '/') size--;
    forward->target = rt_arena_print(arena, "%.*s%s%s%s", (int)size, prefix,
                                     size || *path ? path : "/", *query ? "?" : "", query);
    http_forward_request_fields(forward->request, &forward->options, &fields);
    forward->fields = rt_arena_text(arena, rt_buf_bytes(&fields));
    rt_buf_fini(&fields);
}

void rt_http_forward_start(struct rt_http_forward *forward, struct rt_http_request *request,
                           const struct rt_http_forward_options *options) {
    struct rt_loop *loop = rt_http_loop(request);
    assert(forward->done && options->url);
    *forward = (struct rt_http_forward){
        .done = forward->done,
        .options = *options,
        .request = request,
        .response = {.body_size_max = SIZE_MAX,
                     .answers_head = strcmp(rt_http_method(request), "HEAD") == 0,
                     .may_upgrade =
                         options->allows_websocket && rt_http_asks_for_websocket(request)},
        .reader = {.piece = on_request_body_piece, .ended = on_body_ended, .gone = on_client_gone},
        .drain.drained = on_client_drained};
    if (!options->open_timeout_ms) forward->options.open_timeout_ms = OPEN_TIMEOUT_MS;
    if (!options->silence_ms) forward->options.silence_ms = SILENCE_MS;
    if (!options->follows_redirects) forward->options.replay_size_max = 0;
    rt_timer_init(&forward->silence, loop, on_silence_timeout, "http.forward.silence");
    rt_timer_init(&forward->continue_wait, loop, on_100_continue_timeout, "http.forward.continue");
    target_and_headers_build(forward, options->path ? options->path : rt_http_path(request));
    if (rt_http_path_has_dots(rt_http_path(request), rt_http_arena(request))) {
        forward->failure = RT_EINVAL;
        forward->status = 400;
        forward->problem = "a path with the segment . or .. is not forwarded";
    }
    rt_http_on_drained(request, &forward->drain);
    rt_http_body_pause(request);
    rt_http_body_read(request, &forward->reader);
    dial(forward);
}

void rt_http_forward_cancel(struct rt_http_forward *forward) {
    forward_fail(forward, RT_ECANCELED, 503, "the server is stopping");
}
