// Accepts connections, logs them in, and starts their requests.
#include <assert.h>

#include "broker/listeners/rocketmq/core/access.h"
#include "runtime/login/login_budget.h"

enum {
    LENGTH_BYTES = 4,
    HEAD_BYTES = LENGTH_BYTES + PROTO_ROCKETMQ_KIND_BYTES,
    LOGIN_MS = 30000,
    IDLE_MS = 120000,  // four heartbeats
    DRAIN_MS = 2000,
    // A connection whose running requests exceed these limits is not read. A consumer has one
    // request for each queue.
    RUNNING_MAX = 16384,
    RUNNING_BYTES_MAX = 16 << 20,
    OUTPUT_HIGH_BYTES = 4 << 20,
    OUTPUT_BYTES_MAX = 256 << 20,
    ARENA_BYTES = 2048,
    GO_AWAY_SINCE = 477,  // version 5.3.2
    COMMON_NAME_SIZE = 256
};

static struct rocketmq_conn *conn_of_net(const struct broker_net_conn *net) {
    return rt_container_of(net, struct rocketmq_conn, net);
}

static struct rocketmq_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct rocketmq_conn, net.stream);
}

static struct rocketmq_request *request_of(struct rt_list *node) {
    return rt_container_of(node, struct rocketmq_request, link);
}

static void conn_pause_or_resume_reading(struct rocketmq_conn *conn) {
    const bool is_full = broker_principal_is_logging_in(&conn->principal) || conn->postponed ||
                         conn->request_count >= RUNNING_MAX ||
                         conn->request_bytes > RUNNING_BYTES_MAX ||
                         rt_timer_is_armed(&conn->throttle) || rt_conn_is_full(&conn->net.stream);
    broker_net_conn_set_reading(&conn->net, conn->is_closed || !is_full);
}

// STARTING REQUESTS

static const struct rocketmq_handler *handler_find(const struct rocketmq_server *server,
                                                   int32_t code) {
    for (const struct rocketmq_handler *each = server->handlers; each->handle; each++)
        if (each->code == code) return each;
    return NULL;
}

static void request_handle(struct rocketmq_request *request) {
    const struct rocketmq_handler *handler = request->handler;
    if (!handler->needs) return handler->handle(request);
    if (!handler->group)
        return rocketmq_cluster_authorize(request, handler->needs, handler->handle);
    rocketmq_group_permit(request, rocketmq_field(request, handler->group), handler->needs,
                          handler->handle);
}

static void request_start(struct rocketmq_request *request) {
    struct rocketmq_conn *conn = request->conn;
    struct rt_loop *loop = conn->server->loop;
    if (conn->server->is_stopping && conn->version >= GO_AWAY_SINCE)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_GO_AWAY, "The broker is stopping");
    if (conn->server->is_stopping) return rocketmq_fail_for_now(request, "The broker is stopping");
    if (!request->handler) {
        broker_listener_count(conn->server->listener, ROCKETMQ_STATISTIC_INVALID_REQUESTS, 1);
        return rocketmq_refuse(request, PROTO_ROCKETMQ_UNKNOWN_REQUEST,
                               "Geminga does not support the request %d", request->header.code);
    }
    rocketmq_request_charge(request, 0);
    if (broker_principal_is_superuser(&conn->principal)) return request_handle(request);
    const uint64_t began_ns = rt_loop_clock(loop);
    request_handle(request);
    rocketmq_conn_throttle(conn, broker_principal_charge_time(&conn->principal, began_ns,
                                                              rt_loop_clock(loop) - began_ns));
}

// LOGINS. Each request has the client's AccessKey. A token stands for itself, and a password is
// "USER:PASSWORD". The signature needs a plain secret on the server, and is ignored.

static void on_login(struct broker_principal *principal, rt_err err, const char *why) {
    struct rocketmq_conn *conn = rt_container_of(principal, struct rocketmq_conn, principal);
    struct rocketmq_request *request = conn->waiting;
    if (err || !conn->body_size) conn->waiting = NULL;
    rocketmq_conn_advance_later(conn);
    if (!err) {
        rt_buf_clear(&conn->key);
        if (broker_service_authenticates(principal->service))
            rt_buf_append(&conn->key, rocketmq_field(request, "AccessKey"));
        if (!conn->net.is_logged_in) {
            broker_net_conn_logged_in(&conn->net);
            broker_principal_charge_stream(principal, &conn->net.stream);
        }
        if (!conn->waiting) request_start(request);
        return;
    }
    broker_listener_count(conn->server->listener, ROCKETMQ_STATISTIC_FAILED_LOGINS, 1);
    if (err == RT_EACCESS || err == RT_EREFUSED)
        rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED, "The AccessKey is refused: %s", why);
    else
        rocketmq_fail_for_now(request, why);
    rocketmq_conn_close(conn, why);
}

static void login_start(struct rocketmq_request *request, struct rt_bytes key) {
    struct rocketmq_conn *conn = request->conn;
    char name[COMMON_NAME_SIZE];
    struct rt_why why = {{0}};
    const bool is_certified = rt_conn_certified_name(&conn->net.stream, name, sizeof(name)) > 0;
    const bool is_password =
        !rt_bytes_strip(&key, "token:") && key.size && memchr(key.data, ':', key.size);
    const char *method = is_password ? "basic" : "token";
    const struct broker_login login = {.method = rt_bytes_of(key.size ? method : ""),
                                       .data = key,
                                       .certificate = is_certified ? name : NULL,
                                       .peer = rt_conn_peer(&conn->net.stream),
                                       .protocol = ROCKETMQ_LISTENER,
                                       .done = on_login};
    conn->waiting = request;
    const rt_err err = conn->principal.is_known
                           ? broker_principal_renew(&conn->principal, &login, &why)
                           : broker_principal_login(&conn->principal, &login, &why);
    if (err != RT_EAGAIN) on_login(&conn->principal, err, why.text);
}

static void request_accept(struct rocketmq_request *request) {
    struct rocketmq_conn *conn = request->conn;
    struct rt_bytes key = {0};
    conn->version = request->header.version;
    conn->is_binary = request->header.is_binary;
    request->handler = handler_find(conn->server, request->header.code);
    broker_listener_count(conn->server->listener, ROCKETMQ_STATISTIC_REQUESTS, 1);
    if (broker_service_authenticates(conn->server->service))
        key = rocketmq_field(request, "AccessKey");
    if (conn->principal.is_known && (!key.size || rt_bytes_equal(key, rt_buf_bytes(&conn->key))))
        return request_start(request);
    login_start(request, key);
}

// FRAMES

// The largest send may be the first request, and the memory before a login is small. So such a
// request is read as two frames: its header, which has the login, and then its body.
static rt_err frame_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    const struct rocketmq_conn *conn = conn_of(stream);
    struct rt_reader reader = rt_reader_over(have);
    const size_t length = rt_read_be32(&reader);
    bool is_binary;
    *size = conn->body_size;
    if (*size || rt_reader_failed(&reader)) return RT_OK;
    if (length > PROTO_ROCKETMQ_FRAME_BYTES_MAX) return RT_ETOOBIG;
    if (conn->principal.is_known || length <= RT_LOGIN_SMALL_BYTES) {
        *size = LENGTH_BYTES + length;
    } else if (have.size >= HEAD_BYTES) {
        if (!proto_rocketmq_kind_decode(rt_read_rest(&reader), length, &is_binary, size))
            return RT_ETOOBIG;
        *size += HEAD_BYTES;
    }
    return RT_OK;
}

// A request without a body keeps nothing of the stream's memory, since it may wait for long.
static bool request_decode(struct rocketmq_request *request, const struct rt_frame *frame) {
    struct rt_reader length = rt_reader_over(rt_frame_bytes(frame, 0, LENGTH_BYTES));
    const size_t unread = LENGTH_BYTES + rt_read_be32(&length) - frame->size;
    bool is_binary;
    size_t size;
    if (frame->size < HEAD_BYTES ||
        !proto_rocketmq_kind_decode(rt_frame_bytes(frame, LENGTH_BYTES, PROTO_ROCKETMQ_KIND_BYTES),
                                    frame->size - LENGTH_BYTES, &is_binary, &size) ||
        !size ||
        !proto_rocketmq_header_decode(rt_frame_bytes(frame, HEAD_BYTES, size), is_binary,
                                      &request->arena, &request->header))
        return false;
    if (frame->size > HEAD_BYTES + size)
        request->body = rt_frame_slice(frame, HEAD_BYTES + size, frame->size - HEAD_BYTES - size);
    request->conn->body_size = unread;
    return !unread || !(request->header.flags & PROTO_ROCKETMQ_IS_ANSWER);
}

static void body_receive(struct rocketmq_conn *conn, const struct rt_frame *frame) {
    struct rocketmq_request *request = conn->waiting;
    assert(frame->size == conn->body_size);
    conn->waiting = NULL;
    conn->body_size = 0;
    request->body = rt_frame_slice(frame, 0, frame->size);
    request->frame_size += frame->size;
    conn->request_bytes += frame->size;
    request_start(request);
    conn_pause_or_resume_reading(conn);
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct rocketmq_conn *conn = conn_of(stream);
    if (conn->is_closed) return;
    broker_net_conn_touch(&conn->net);
    if (conn->waiting) return body_receive(conn, frame);
    struct rocketmq_request *request = RT_NEW(struct rocketmq_request);
    request->conn = conn;
    request->server = conn->server;
    request->arena.chunk_size = ARENA_BYTES;
    request->frame_size = frame->size;
    rt_list_init(&request->check_link);
    rt_list_push_back(&conn->running, &request->link);
    conn->request_count++;
    conn->request_bytes += frame->size;
    if (!request_decode(request, frame)) {
        broker_listener_count(conn->server->listener, ROCKETMQ_STATISTIC_INVALID_REQUESTS, 1);
        rocketmq_end_silently(request);
        rocketmq_conn_close(conn, "a frame is malformed");
    } else if (request->header.flags & PROTO_ROCKETMQ_IS_ANSWER) {
        rocketmq_conn_end_calls(conn, &request->header, rt_slice_bytes(request->body));
        rocketmq_end_silently(request);
    } else {
        request_accept(request);
    }
    conn_pause_or_resume_reading(conn);
}

// ENDING

// Takes the requests off the list one by one, since a handler may end any request of its
// connection.
static void running_requests_cut_waits(struct rocketmq_conn *conn) {
    struct rt_list left;
    rt_list_init(&left);
    rt_list_splice(&left, &conn->running);
    for (struct rt_list *node; (node = rt_list_pop_front(&left));) {
        struct rocketmq_request *request = request_of(node);
        rocketmq_step_fn *hurry = request->hurry;
        rt_list_push_back(&conn->running, node);
        request->hurry = NULL;
        if (hurry) hurry(request);
    }
}

static void conn_free(struct rocketmq_conn *conn) {
    for (size_t i = ROCKETMQ_MODULES; i-- > 0;) {
        const struct rocketmq_module *module = &conn->server->modules[i];
        if (module->forget_conn) module->forget_conn(conn);
    }
    rt_list_remove(&conn->link);
    broker_known_accesses_fini(&conn->permitted);
    broker_tenant_uses_end(&conn->tenants);
    broker_principal_fini(&conn->principal);
    rt_buf_fini(&conn->key);
    rt_free(conn);
}

static void conn_advance(struct rt_task *task) {
    struct rocketmq_conn *conn = rt_container_of(task, struct rocketmq_conn, advance);
    conn->is_advance_queued = false;
    if (conn->postponed && !rt_timer_is_armed(&conn->throttle)) {
        struct rocketmq_request *request = conn->postponed;
        conn->postponed = NULL;
        if (conn->is_closed)
            rocketmq_end_silently(request);
        else
            request_start(request);
    }
    while (!rt_list_is_empty(&conn->ended)) rocketmq_request_free(request_of(conn->ended.next));
    conn_pause_or_resume_reading(conn);
    if (!conn->is_closed && !conn->server->is_stopping) return;
    running_requests_cut_waits(conn);
    if (rt_list_is_empty(&conn->running)) rocketmq_conn_close(conn, NULL);
    if (conn->is_closed) rocketmq_conn_end_calls(conn, NULL, RT_BYTES(NULL, 0));
    if (conn->net.is_closed && !conn->request_count && !conn->is_advance_queued) conn_free(conn);
}

static void on_closed(struct broker_net_conn *net, rt_err why) {
    struct rocketmq_conn *conn = conn_of_net(net);
    if (why == RT_ETOOBIG) {
        broker_listener_count(conn->server->listener, ROCKETMQ_STATISTIC_INVALID_REQUESTS, 1);
        broker_net_conn_log(net, "closing a connection",
                            "a frame is too large, or is TLS or another protocol",
                            RT_BYTES(NULL, 0));
    }
    conn->is_closed = true;
    rt_timer_cancel(&conn->throttle);
    broker_principal_stop(&conn->principal);
    if (conn->waiting) rocketmq_end_silently(conn->waiting);
    conn->waiting = NULL;
    rocketmq_conn_advance_later(conn);
}

static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    (void)grant;
    rocketmq_conn_close(rt_container_of(principal, struct rocketmq_conn, principal),
                        loss == BROKER_ACCESS_REVOKED ? "a permission was revoked"
                                                      : broker_expiry_reason(&principal->expiry));
}

static bool conn_has_requests(const struct broker_net_conn *net) {
    const struct rocketmq_conn *conn = conn_of_net(net);
    return net->is_logged_in && conn->request_count && !conn->body_size;
}

// Closes each connection when its requests have ended. Each call also hurries the requests that
// have begun to wait since the last one.
static bool conns_stop_and_check_open(struct broker_net_loop *home, bool is_graceful) {
    struct rocketmq_server *server = home->owner;
    (void)is_graceful;
    server->is_stopping = true;
    rt_list_each (node, &server->conns)
        rocketmq_conn_advance_later(rt_container_of(node, struct rocketmq_conn, link));
    return !rt_list_is_empty(&server->conns);
}

// ACCEPTING

static void on_throttle_end(struct rt_timer *timer) {
    rocketmq_conn_advance_later(rt_container_of(timer, struct rocketmq_conn, throttle));
}

static void on_drained(struct rt_conn *stream) {
    rocketmq_conn_advance_later(conn_of(stream));
}

static void on_admission_decided(struct broker_net_conn *net) {
    if (net->admission.refusal) rocketmq_conn_close(conn_of_net(net), net->admission.refusal);
}

static void on_conn_dismissed(struct broker_net_conn *net) {
    rocketmq_conn_close(conn_of_net(net), NULL);
}

static void on_incoming_conn(const struct broker_net_incoming *incoming) {
    struct rocketmq_server *server = incoming->home->owner;
    const struct broker_endpoint *endpoint = &server->endpoints[incoming->endpoint];
    struct rocketmq_conn *conn = RT_NEW(struct rocketmq_conn);
    conn->server = server;
    conn->space = endpoint->space;
    conn->overdrawn_bytes = &server->overdrawn_bytes[incoming->endpoint];
    rt_address_print(conn->address, sizeof(conn->address), NULL,
                     (const char *)endpoint->advertised_host.data,
                     endpoint->advertised_port ? endpoint->advertised_port : incoming->port);
    conn->host = proto_rocketmq_host_of(rt_bytes_of(conn->address));
    broker_principal_init(&conn->principal, server->service, on_access_lost);
    rt_list_init(&conn->running);
    rt_list_init(&conn->ended);
    rt_list_init(&conn->checks);
    rt_list_init(&conn->calls);
    rt_list_push_back(&server->conns, &conn->link);
    rt_task_init(&conn->advance, conn_advance, "rocketmq.advance");
    rt_timer_init(&conn->throttle, server->loop, on_throttle_end, "rocketmq.throttle");
    broker_net_conn_accept(&conn->net, incoming);
}

struct broker_net *rocketmq_net_new(const struct broker_listener *listener) {
    static const struct broker_net_protocol protocol = {.key = "rocketmqListeners",
                                                        .on_incoming = on_incoming_conn,
                                                        .on_frame = on_frame,
                                                        .on_drained = on_drained,
                                                        .on_closed = on_closed,
                                                        .on_admission = on_admission_decided,
                                                        .on_dismissed = on_conn_dismissed,
                                                        .is_busy = conn_has_requests,
                                                        .stop_poll = conns_stop_and_check_open};
    const struct rt_stream_options stream = {.framing = RT_FRAMES_MEASURED,
                                             .measure = frame_measure,
                                             .frame_size_max =
                                                 LENGTH_BYTES + PROTO_ROCKETMQ_FRAME_BYTES_MAX,
                                             .out_high_bytes = OUTPUT_HIGH_BYTES,
                                             .out_bytes_max = OUTPUT_BYTES_MAX,
                                             .stall_timeout_ms = IDLE_MS};
    return broker_net_new(&(struct broker_net_options){.protocol = &protocol,
                                                       .listener = listener,
                                                       .config = listener->service->config,
                                                       .loop = listener->service->loop,
                                                       .loop_count = listener->service->count,
                                                       .stream = stream,
                                                       .login_ms = LOGIN_MS,
                                                       .idle_ms = IDLE_MS,
                                                       .drain_ms = DRAIN_MS});
}
