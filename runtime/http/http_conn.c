#include "runtime/http/http_conn.h"

#include <assert.h>
#include <string.h>

#include "runtime/login/login_budget.h"

static void conn_phase_set(struct http_conn *conn, enum http_phase next) {
    static const unsigned legal_moves[] = {
        [HTTP_IDLE] = 1u << HTTP_READING | 1u << HTTP_LEAVING,
        [HTTP_READING] = 1u << HTTP_ANSWERING | 1u << HTTP_LEAVING,
        [HTTP_ANSWERING] = 1u << HTTP_IDLE | 1u << HTTP_LEAVING,
        [HTTP_LEAVING] = 0,
    };
    assert(legal_moves[conn->phase] & 1u << next);
    conn->phase = next;
}

static struct rt_budget *conn_budget(const struct http_conn *conn) {
    return &rt_loop_machine(conn->shard->loop)->budget;
}

// REQUESTS

static void request_start(struct http_conn *conn) {
    struct rt_http_request *request = rt_alloc(sizeof(*request));
    *request = (struct rt_http_request){.conn = conn, .since_ns = rt_loop_now(conn->shard->loop)};
    rt_http_parser_init(&request->parser, conn->shard->server->options.body_size_max);
    request->parser.stops_at_body = conn->shard->server->options.streams_body != NULL;
    conn->request = request;
    conn_phase_set(conn, HTTP_READING);
}

static void request_free(struct rt_http_request *request) {
    rt_charge_end(&request->charge);
    rt_conn_login_charge(&request->conn->stream, 0);
    rt_conn_login_unreserve(&request->conn->stream);
    rt_http_parser_fini(&request->parser);
    rt_arena_fini(&request->arena);
    rt_buf_fini(&request->reply_fields);
    request->conn->request = NULL;
    rt_free(request);
}

// Charges an untrusted large body to the login budget. It may still await a password check after
// its peer has left, which ends its reservation.
static bool request_memory_charge(struct rt_http_request *request) {
    size_t held = sizeof(*request) + request->parser.head.capacity + request->parser.body.capacity;
    const struct rt_conn *stream = &request->conn->stream;
    struct rt_budget *budget = rt_flight_budget(stream->loop, stream->account);
    if (request->body_room >= HTTP_BODY_AWAITS_ROOM) {
        budget = &rt_loop_machine(stream->loop)->login_budget;
        if (rt_budget_used(budget) > 2 * rt_budget_room(budget)) return false;
    } else if (held > HTTP_SMALL_REQUEST) {
        return rt_charge_try_set(&request->charge, budget, held);
    }
    rt_charge_set(&request->charge, budget, held);  // probes are answered when memory is short, too
    return true;
}

// May free the request.
static void request_route(struct rt_http_request *request, const struct rt_http_router *router) {
    const struct rt_http_parser *p = &request->parser;
    struct rt_http_match match = rt_http_router_find(router, rt_http_parser_method(p),
                                                     rt_http_parser_path(p), &request->arena);
    request->route = match.route;
    if (match.route) {
        match.route->run(request);
        return;
    }
    if (match.allow) rt_http_reply_header(request, "Allow", match.allow);
    rt_http_reply_reason(request, match.status,
                         match.status == 404 ? "there is no such path"
                                             : "this path does not support the method");
}

void rt_http_hand_over(struct rt_http_request *request, struct rt_http_owner *owner,
                       const struct rt_http_route *routes, size_t route_count) {
    struct rt_http_router *router = rt_http_router_new(routes, route_count);
    request->owner = owner;
    request_route(request, router);
    rt_http_router_free(router);
}

static void request_run(struct rt_http_request *request) {
    struct http_conn *conn = request->conn;
    const struct rt_http_parser *p = &request->parser;
    conn_phase_set(conn, HTTP_ANSWERING);
    request->is_head = strcmp(rt_http_parser_method(p), "HEAD") == 0;
    request->keep_alive = rt_http_parser_keeps_alive(p) && !request->overruns;
    request->lingers = request->overruns;
    request_route(request, conn->shard->server->router);
}

// Answers a request that could not be read, and accepts no further request on this connection. If
// the peer may still be sending, we wait for it to close: closing first would make the kernel reset
// the connection, which can destroy the reply before the peer has read it.
static void request_refuse(struct rt_http_request *request, int status, const char *reason) {
    const struct rt_http_parser *p = &request->parser;
    conn_phase_set(request->conn, HTTP_ANSWERING);
    request->is_head = p->has_method && strcmp(rt_http_parser_method(p), "HEAD") == 0;
    request->keep_alive = false;
    request->lingers = p->has_head || (status != 400 && status != 408);
    rt_log_debug("http", "request refused peer=%s status=%d reason=\"%s\"",
                 rt_conn_peer(&request->conn->stream), status, reason);
    rt_http_reply_reason(request, status, reason);
}

// Decides at the end of the head whether the handler takes the body in pieces.
static bool body_streaming_choose(struct rt_http_request *request) {
    struct rt_http_parser *p = &request->parser;
    const struct rt_http_server *server = request->conn->shard->server;
    if (!p->has_head || !p->stops_at_body) return false;
    if (p->state != RT_HTTP_COMPLETE)
        request->route = rt_http_router_find(server->router, rt_http_parser_method(p),
                                             rt_http_parser_path(p), &request->arena)
                             .route;
    bool streams = request->route && server->options.streams_body(request);
    rt_http_parser_limit(p, streams ? SIZE_MAX : server->options.body_size_max);
    return streams;
}

static void http_100_continue_send(struct rt_http_request *request) {
    const struct rt_http_parser *p = &request->parser;
    if (!p->has_head || !p->expects_continue || request->continued) return;
    request->continued = true;
    if (p->body.size || request->reply != HTTP_REPLY_NONE) return;
    rt_conn_send(&request->conn->stream, RT_BYTES_LITERAL("HTTP/1.1 100 Continue\r\n\r\n"));
}

// REQUESTS WITHOUT A LOGIN. Credentials are checked by the handler, when the request is complete.

static void on_body_memory_reserved(struct rt_conn *stream) {
    struct http_conn *conn = rt_container_of(stream, struct http_conn, stream);
    conn->request->body_room = HTTP_BODY_RESERVED;
    http_conn_pump_later(conn);
}

// Charges an incomplete request to the budget for connections without a login. Returns false if it
// is trusted.
static bool request_charge_pre_login(struct rt_http_request *request) {
    const struct rt_http_options *options = &request->conn->shard->server->options;
    const struct rt_http_parser *p = &request->parser;
    struct rt_conn *stream = &request->conn->stream;
    bool is_large = p->has_head && (p->chunked ? p->body.size : p->length) > RT_LOGIN_SMALL_BYTES;
    bool is_undecided = is_large && request->body_room == HTTP_BODY_SMALL;
    if (is_undecided && options->trusts_head && options->trusts_head(request))
        request->body_room = HTTP_BODY_TRUSTED;
    if (request->body_room == HTTP_BODY_TRUSTED) return false;
    // A body that no budget can hold is refused as it arrives.
    if (is_large && p->length > rt_budget_room(conn_budget(request->conn))) return false;
    rt_conn_await_login(stream);
    if (!rt_conn_awaits_login(stream)) return false;
    if (is_undecided) {
        request->body_room = HTTP_BODY_AWAITS_ROOM;
        rt_conn_login_reserve(stream, p->chunked ? options->body_size_max : (size_t)p->length,
                              on_body_memory_reserved);
    }
    size_t body_bytes = request->body_room == HTTP_BODY_RESERVED ? 0 : p->body.capacity;
    rt_conn_login_charge(stream, sizeof(*request) + p->head.capacity + body_bytes);
    return true;
}

static void request_advance_after_parse(struct rt_http_request *request) {
    const struct rt_http_parser *p = &request->parser;
    bool streams = body_streaming_choose(request);
    bool is_ready = p->state == RT_HTTP_COMPLETE || streams;
    if (p->state == RT_HTTP_FAILED) return request_refuse(request, p->status, p->problem);
    if (!is_ready && request_charge_pre_login(request)) return http_100_continue_send(request);
    rt_conn_logged_in(&request->conn->stream);
    if (!request_memory_charge(request)) {
        request_refuse(request, 503, "the server is out of memory for requests; retry later");
    } else if (is_ready) {
        request_run(request);
    } else {
        http_100_continue_send(request);
    }
}

// BODIES IN PIECES. Each call of the reader may end the reply, which frees the request.

static bool body_is_wanted(const struct http_conn *conn) {
    const struct rt_http_request *request = conn->request;
    return conn->phase == HTTP_ANSWERING && request->reader && !request->upgrade &&
           !request->is_body_paused && !request->has_body_ended;
}

static bool body_needs_input(const struct http_conn *conn) {
    return body_is_wanted(conn) && conn->request->parser.state < RT_HTTP_COMPLETE;
}

// Whether the parser has a piece or the end of the body for the reader.
static bool body_has_piece_to_deliver(const struct http_conn *conn) {
    return body_is_wanted(conn) && (conn->request->parser.body.size || !body_needs_input(conn));
}

static void body_end(struct rt_http_request *request, rt_err err) {
    if (!request || !request->reader || request->has_body_ended) return;
    request->has_body_ended = true;
    if (request->overruns) request->keep_alive = false;
    request->reader->ended(request->reader, err);
}

static void body_deliver(struct rt_http_request *request) {
    struct rt_http_parser *p = &request->parser;
    struct rt_bytes piece = rt_buf_bytes(&p->body);
    if (!piece.size) return body_end(request, p->state == RT_HTTP_FAILED ? RT_EPROTO : RT_OK);
    rt_buf_clear(&p->body);
    request->reader->piece(request->reader, piece);
}

// INPUT

static bool conn_takes_input(const struct http_conn *conn) {
    if (conn->gone) return false;
    if (body_needs_input(conn)) return true;
    if (rt_conn_is_full(&conn->stream)) return false;
    return conn->phase == HTTP_IDLE || conn->phase == HTTP_READING;
}

// Whether `in` can be the start of a request. Some clients send a body with DELETE without
// announcing its length; the reply then tells them to use another connection for the next request.
static bool begins_request(struct rt_bytes in) {
    uint8_t c = in.size ? in.data[0] : '\n';
    return c == '\r' || c == '\n' || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

// Parses and runs requests until a handler has one that is not answered yet. Returns the rest of
// the input.
static struct rt_bytes conn_input_consume(struct http_conn *conn, struct rt_bytes in) {
    assert(!conn->consuming);
    conn->consuming = true;  // replies call http_conn_replied from inside this function
    for (unsigned count = 0; count < HTTP_REQUESTS_PER_TURN; count++) {
        if (body_has_piece_to_deliver(conn)) {
            body_deliver(conn->request);
            continue;
        }
        if (in.size == 0 || !conn_takes_input(conn)) break;
        if (conn->phase == HTTP_IDLE) request_start(conn);
        struct rt_http_request *request = conn->request;
        in = rt_bytes_skip(in, rt_http_parser_feed(&request->parser, in));
        request->overruns = request->parser.state == RT_HTTP_COMPLETE && !begins_request(in);
        if (conn->phase == HTTP_READING) request_advance_after_parse(request);
    }
    conn->consuming = false;
    return in;
}

static void pending_input_clear(struct http_conn *conn) {
    if (conn->pending_charged) rt_budget_release(conn_budget(conn), conn->pending_charged);
    rt_buf_fini(&conn->pending);
    conn->pending_at = conn->pending_charged = 0;
}

static void pending_input_add(struct http_conn *conn, struct rt_bytes bytes) {
    struct rt_buf *pending = &conn->pending;
    if (conn->pending_at) {
        pending->size -= conn->pending_at;
        memmove(pending->data, pending->data + conn->pending_at, pending->size);
        conn->pending_at = 0;
    }
    rt_buf_append(pending, bytes);
    // Input that was read must be kept, so this may exceed the budget; the stream then stops
    // reading.
    rt_budget_charge(conn_budget(conn), pending->capacity - conn->pending_charged);
    conn->pending_charged = pending->capacity;
}

static struct rt_bytes pending_input_bytes(const struct http_conn *conn) {
    return rt_bytes_skip(rt_buf_bytes(&conn->pending), conn->pending_at);
}

static bool conn_is_upgraded(const struct http_conn *conn) {
    return conn->phase == HTTP_ANSWERING && conn->request->upgrade;
}

void http_conn_pump_later(struct http_conn *conn) {
    if (conn->pump_queued) return;
    conn->pump_queued = true;
    rt_defer(conn->shard->loop, &conn->pump);
}

// TIME

static void conn_deadline_set(struct http_conn *conn, uint64_t deadline_ns) {
    conn->deadline_ns = deadline_ns;
    if (deadline_ns == UINT64_MAX)
        return;  // an armed timer finds this deadline when it fires, and is not armed again
    if (rt_timer_is_armed(&conn->timer) && conn->timer_ns <= deadline_ns) return;
    conn->timer_ns = deadline_ns;
    rt_timer_at(&conn->timer, deadline_ns);
}

// Called when no more input is needed: the connection closes once the queued output has been sent.
static void conn_finish(struct http_conn *conn) {
    assert(conn->phase == HTTP_LEAVING);
    conn_deadline_set(conn, UINT64_MAX);
    rt_conn_finish(&conn->stream);
}

// Called after every step: sets the time limit for the peer's next step.
static void conn_deadline_update(struct http_conn *conn) {
    uint64_t now = rt_loop_now(conn->shard->loop);
    switch (conn->phase) {
    case HTTP_IDLE:
        conn_deadline_set(conn, now + conn->shard->server->options.idle_timeout_ms * RT_NS_PER_MS);
        break;
    case HTTP_READING:
        conn_deadline_set(
            conn,
            HTTP_PROGRESS_NS + (conn->request->parser.has_head ? now : conn->request->since_ns));
        break;
    case HTTP_ANSWERING:
        conn_deadline_set(conn, body_needs_input(conn) ? now + HTTP_PROGRESS_NS : UINT64_MAX);
        break;
    case HTTP_LEAVING: conn_deadline_set(conn, now + HTTP_LINGER_NS); break;
    }
}

static void on_deadline_timer(struct rt_timer *timer) {
    struct http_conn *conn = rt_container_of(timer, struct http_conn, timer);
    uint64_t now = rt_loop_now(conn->shard->loop);
    assert(!conn->gone);
    if (conn->phase == HTTP_READING && rt_conn_is_full(&conn->stream)) {
        // The connection is not being read, so the peer is not late.
        conn->deadline_ns = now + HTTP_PROGRESS_NS;
    }
    if (now < conn->deadline_ns) {
        conn_deadline_set(conn, conn->deadline_ns);
    } else if (conn->phase == HTTP_READING) {
        request_refuse(conn->request, 408, "the request did not arrive in time");
    } else if (conn->phase == HTTP_ANSWERING) {
        // If the body was resumed in this turn, the queued pump restarts its time limit.
        if (body_needs_input(conn) && !conn->pump_queued) body_end(conn->request, RT_ETIMEDOUT);
    } else {
        if (conn->phase == HTTP_IDLE) conn_phase_set(conn, HTTP_LEAVING);
        conn_finish(conn);
    }
}

// Called after input was consumed or a reply was sent: pauses or resumes reading, and continues
// with pending input.
static void conn_flow_control_update(struct http_conn *conn) {
    size_t waiting = pending_input_bytes(conn).size;
    if (waiting == 0) pending_input_clear(conn);
    bool pause = waiting > HTTP_PENDING_MAX ||
                 (conn->phase == HTTP_READING && conn->request->body_room == HTTP_BODY_AWAITS_ROOM);
    if (pause != conn->paused) {
        conn->paused = pause;
        if (pause) {
            rt_conn_pause(&conn->stream);
        } else {
            rt_conn_resume(&conn->stream);
        }
    }
    bool has_input = waiting && (conn_takes_input(conn) || conn_is_upgraded(conn));
    if (!conn->gone && (has_input || body_has_piece_to_deliver(conn))) http_conn_pump_later(conn);
    if (body_needs_input(conn)) http_100_continue_send(conn->request);
    conn_deadline_update(conn);
}

void http_conn_upgraded(struct http_conn *conn) {
    http_server_conn_uncount(conn);
    if (!conn->consuming) conn_flow_control_update(conn);
}

// LIFE

static void conn_free_if_unused(struct http_conn *conn) {
    assert(conn->gone);
    if (conn->phase == HTTP_ANSWERING || conn->pump_queued || conn->is_reporting_end) return;
    struct http_shard *shard = conn->shard;
    if (conn->request) request_free(conn->request);
    pending_input_clear(conn);
    rt_list_remove(&conn->link);
    http_server_conn_uncount(conn);
    rt_free(conn);
    http_server_conn_freed(shard);
}

static void request_notify_drained(struct rt_http_request *request) {
    if (!request || !request->waits_for_drain) return;
    request->waits_for_drain = false;
    // The handler may reply, which frees the request.
    if (request->drain) request->drain->drained(request->drain);
}

static void request_notify_peer_gone(struct rt_http_request *request) {
    if (!request || !request->reader || request->is_gone_reported) return;
    request->is_gone_reported = true;
    if (request->reader->gone) request->reader->gone(request->reader);
}

// Tells the handler that the peer is gone. Frees the connection unless the handler has yet to
// reply.
static void conn_notify_peer_gone(struct http_conn *conn) {
    if (conn->phase == HTTP_ANSWERING && !conn->request->upgrade) {
        conn->is_reporting_end = true;
        body_end(conn->request, RT_ECLOSED);
        request_notify_drained(conn->request);
        request_notify_peer_gone(conn->request);
        conn->is_reporting_end = false;
    }
    conn_free_if_unused(conn);
}

static void pending_input_process(struct rt_task *task) {
    struct http_conn *conn = rt_container_of(task, struct http_conn, pump);
    conn->pump_queued = false;
    if (conn->gone) return conn_notify_peer_gone(conn);
    struct rt_bytes in = pending_input_bytes(conn);
    if (conn_is_upgraded(conn)) {
        // From now on only the upgrade's handler pauses and resumes the stream.
        if (conn->paused) rt_conn_resume(&conn->stream);
        conn->paused = false;
        if (in.size) conn->request->upgrade->received(conn->request->upgrade, in);
        pending_input_clear(conn);
        if (conn->phase != HTTP_LEAVING) conn_flow_control_update(conn);
        return;
    }
    size_t left = conn_input_consume(conn, in).size;
    conn->pending_at += in.size - left;
    if (conn->phase == HTTP_LEAVING) {
        pending_input_clear(conn);
    } else {
        conn_flow_control_update(conn);
    }
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct http_conn *conn = rt_container_of(stream, struct http_conn, stream);
    for (unsigned i = 0; i < frame->piece_count && conn->phase != HTTP_LEAVING; i++) {
        struct rt_bytes bytes = rt_slice_bytes(frame->pieces[i]);
        if (conn_is_upgraded(conn) && pending_input_bytes(conn).size == 0) {
            conn->request->upgrade->received(conn->request->upgrade, bytes);
            continue;
        }
        if (pending_input_bytes(conn).size == 0) bytes = conn_input_consume(conn, bytes);
        if (bytes.size && conn->phase != HTTP_LEAVING) pending_input_add(conn, bytes);
    }
    if (conn->phase != HTTP_LEAVING)
        conn_flow_control_update(conn);
    else if (rt_loop_now(conn->shard->loop) < conn->discards_until_ns)
        conn_deadline_update(conn);
}

static void on_drained(struct rt_conn *stream) {
    struct http_conn *conn = rt_container_of(stream, struct http_conn, stream);
    if (conn_is_upgraded(conn)) return conn->request->upgrade->drained(conn->request->upgrade);
    request_notify_drained(conn->request);
    if (conn->phase != HTTP_LEAVING) conn_flow_control_update(conn);
}

static void on_closed(struct rt_conn *stream, rt_err why) {
    struct http_conn *conn = rt_container_of(stream, struct http_conn, stream);
    if (why) {
        rt_log_debug("http", "connection lost peer=%s err=%s", rt_conn_peer(stream),
                     rt_err_name(why));
    }
    assert(!conn->consuming);
    rt_timer_cancel(&conn->timer);
    conn->gone = true;
    // The handler may end the upgrade, which frees request and connection.
    if (conn_is_upgraded(conn)) return conn->request->upgrade->gone(conn->request->upgrade);
    conn_notify_peer_gone(conn);
}

void http_conn_accept(struct http_shard *shard, struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "http", .on_frame = on_frame, .on_closed = on_closed, .on_drained = on_drained};
    struct rt_stream_options options = {.framing = RT_FRAMES_RAW,
                                        .frame_size_max = HTTP_RECEIVE_MAX,
                                        .frame_timeout_ms = RT_NO_TIMEOUT,
                                        .tls = shard->server->options.tls};
    struct http_conn *conn = RT_NEW(struct http_conn);
    conn->shard = shard;
    conn->phase = HTTP_IDLE;
    conn->is_counted = true;
    rt_list_push_back(&shard->conns, &conn->link);
    rt_task_init(&conn->pump, pending_input_process, "http pump");
    rt_timer_init(&conn->timer, shard->loop, on_deadline_timer, "http timer");
    rt_conn_accept(&conn->stream, shard->loop, incoming, &events, &options);
    rt_conn_await_login(&conn->stream);
    conn_deadline_update(conn);
}

void http_conn_leave(struct http_conn *conn) {
    // http_conn_replied closes the connection after the reply.
    if (conn->gone || conn->phase == HTTP_ANSWERING) return;
    if (conn->request) request_free(conn->request);
    if (conn->phase != HTTP_LEAVING) conn_phase_set(conn, HTTP_LEAVING);
    pending_input_clear(conn);
    conn_finish(conn);
}

void http_conn_replied(struct rt_http_request *request) {
    struct http_conn *conn = request->conn;
    bool lingers = request->lingers && !conn->shard->closing;
    bool stays = request->keep_alive && !conn->shard->closing;
    if (lingers && request->parser.state < RT_HTTP_COMPLETE && request->route)
        conn->discards_until_ns = rt_loop_now(conn->shard->loop) + HTTP_PROGRESS_NS;
    request_free(request);
    conn_phase_set(conn, stays ? HTTP_IDLE : HTTP_LEAVING);
    if (conn->gone) {
        conn_free_if_unused(conn);
        return;
    }
    if (stays) {
        rt_list_remove(&conn->link);
        rt_list_push_back(&conn->shard->conns, &conn->link);
        if (!conn->consuming) conn_flow_control_update(conn);
        return;
    }
    if (!conn->consuming) pending_input_clear(conn);
    if (!lingers) {
        conn_finish(conn);
        return;
    }
    if (conn->paused) rt_conn_resume(&conn->stream);
    conn->paused = false;
    conn_deadline_update(conn);
}
