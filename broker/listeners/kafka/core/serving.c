#include "broker/listeners/kafka/core/serving.h"

#include <assert.h>

#include "broker/listeners/kafka/core/request.h"

enum {
    LENGTH_BYTES = 4,
    LOGIN_FRAME_BYTES_MAX = 512 << 10,
    LOGIN_MS = 30000,
    RUNNING_BYTES_MAX = 8 << 20,  // a connection with more in its requests is not read
    OUTPUT_BYTES_MAX = 256 << 20,
    TEXTS_BYTES = 128,
    COMMON_NAME_SIZE = 256
};

static struct kafka_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct kafka_conn, stream);
}

static struct kafka_request *request_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_request, link);
}

// STARTING REQUESTS

static bool request_may_start(struct kafka_conn *conn, const struct kafka_request *request) {
    if (conn->is_closed || conn->server->is_stopping || rt_timer_is_armed(&conn->throttle) ||
        rt_conn_is_full(&conn->stream))
        return false;
    return rt_list_is_empty(&conn->running) ||
           (request->handler->overlaps &&
            request_of(conn->running.prev)->handler == request->handler);
}

static void waiting_request_start(struct kafka_conn *conn) {
    struct kafka_request *request = conn->waiting;
    struct rt_loop *loop = conn->server->loop;
    if (!request || !request_may_start(conn, request)) return;
    conn->waiting = NULL;
    if (!conn->principal.is_known || broker_principal_is_superuser(&conn->principal))
        return kafka_request_start(request);
    uint64_t began_ns = rt_loop_clock(loop);
    kafka_request_start(request);
    uint64_t spent_ns = rt_loop_clock(loop) - began_ns;
    kafka_conn_throttle(conn, broker_principal_spend(&conn->principal, began_ns, spent_ns));
}

static void reading_update(struct kafka_conn *conn) {
    bool pauses = !conn->is_closed &&
                  (conn->waiting || broker_connection_is_pending(&conn->admission) ||
                   conn->request_bytes > RUNNING_BYTES_MAX ||
                   conn->request_count >= (size_t)conn->server->settings->queued_requests_max);
    if (pauses == conn->is_paused || conn->is_stream_closed) return;
    conn->is_paused = pauses;
    (pauses ? rt_conn_pause : rt_conn_resume)(&conn->stream);
}

// On a port without SASL the client is its certificate's role, or the anonymous one.
static void conn_log_in_without_sasl(struct kafka_conn *conn) {
    char name[COMMON_NAME_SIZE];
    struct rt_why why;
    bool is_certified = rt_conn_certified_name(&conn->stream, name, sizeof(name)) > 0;
    const struct broker_login login = {.certificate = is_certified ? name : NULL};
    if (!broker_principal_login(&conn->principal, &login, &why)) return;
    broker_listener_count(conn->server->listener, KAFKA_STATISTIC_FAILED_LOGINS, 1);
    kafka_conn_close(conn, why.text);
}

static rt_err frame_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    const struct kafka_conn *conn = conn_of(stream);
    struct rt_reader reader = rt_reader_over(have);
    size_t length = rt_read_be32(&reader);
    bool is_stranger =
        !conn->principal.is_known &&
        (conn->endpoint->has_sasl || broker_service_authenticates(conn->principal.service));
    *size = rt_reader_failed(&reader) ? 0 : LENGTH_BYTES + length;
    return is_stranger && length > LOGIN_FRAME_BYTES_MAX ? RT_ETOOBIG : RT_OK;
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct kafka_conn *conn = conn_of(stream);
    size_t size = frame->size - LENGTH_BYTES;
    if (!conn->is_closed && !conn->principal.is_known && !conn->endpoint->has_sasl)
        conn_log_in_without_sasl(conn);
    if (conn->is_closed) return;
    assert(!conn->waiting);
    conn->active_ns = rt_loop_now(conn->server->loop);
    if (conn->takes_bare_frame)
        return conn->takes_bare_frame(conn, rt_frame_bytes(frame, LENGTH_BYTES, size));
    conn->waiting = kafka_request_new(conn, rt_frame_slice(frame, LENGTH_BYTES, size));
    waiting_request_start(conn);
    reading_update(conn);
}

// ENDING

// A handler may end any request of its connection, which moves that request to `answered`.
static void requests_hurry(struct kafka_conn *conn) {
    for (struct rt_list *node = conn->running.next; node != &conn->running; node = node->next) {
        struct kafka_request *request = request_of(node);
        void (*hurry)(struct kafka_request *) = request->hurry;
        if (!hurry || request->is_ended) continue;
        request->hurry = NULL;
        hurry(request);
        node = &conn->running;
    }
}

static void modules_forget_conn(struct kafka_conn *conn) {
    conn->is_forgotten = true;
    for (size_t i = KAFKA_MODULES; i-- > 0;) {
        const struct kafka_module *module = conn->server->modules[i];
        if (module->forget_conn) module->forget_conn(conn);
    }
}

static void conn_free(struct kafka_conn *conn) {
    rt_list_remove(&conn->link);
    broker_principal_fini(&conn->principal);
    rt_arena_fini(&conn->arena);
    rt_free(conn);
}

static void conn_wind_down(struct kafka_conn *conn) {
    if (conn->waiting && conn->is_closed) {
        kafka_request_free(conn->waiting);
        conn->waiting = NULL;
        reading_update(conn);
    }
    requests_hurry(conn);
    if (rt_list_is_empty(&conn->running)) kafka_conn_close(conn, NULL);
    if (conn->request_count || !conn->is_stream_closed) return;
    if (!conn->is_forgotten) modules_forget_conn(conn);
    if (!conn->refs && !conn->is_advance_queued) conn_free(conn);
}

static void conn_advance(struct rt_task *task) {
    struct kafka_conn *conn = rt_container_of(task, struct kafka_conn, advance);
    conn->is_advance_queued = false;
    for (struct rt_list *node; (node = rt_list_pop_front(&conn->answered));)
        kafka_request_free(request_of(node));
    waiting_request_start(conn);
    reading_update(conn);
    if (conn->is_closed || conn->server->is_stopping) conn_wind_down(conn);
}

static void on_closed(struct rt_conn *stream, rt_err why) {
    struct kafka_conn *conn = conn_of(stream);
    if (why == RT_ETOOBIG) {
        broker_listener_count(conn->server->listener, KAFKA_STATISTIC_INVALID_REQUESTS, 1);
        if (rt_log_allows(&conn->server->log_limit, KAFKA_LISTENER))
            rt_log_warn(KAFKA_LISTENER,
                        "a request is too large, or is TLS or another protocol peer=%s",
                        rt_conn_peer(stream));
    }
    conn->is_closed = conn->is_stream_closed = true;
    rt_timer_cancel(&conn->throttle);
    rt_timer_cancel(&conn->idle);
    broker_principal_stop(&conn->principal);
    broker_connection_end(&conn->admission);
    kafka_conn_advance_later(conn);
}

static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    (void)grant;
    kafka_conn_close(rt_container_of(principal, struct kafka_conn, principal),
                     loss == BROKER_ACCESS_REVOKED ? "a permission was revoked"
                                                   : "the credentials have expired");
}

static void idle_check(struct rt_timer *timer) {
    struct kafka_conn *conn = rt_container_of(timer, struct kafka_conn, idle);
    uint64_t now_ns = rt_loop_now(conn->server->loop);
    uint64_t idle_ns = (uint64_t)conn->server->settings->idle_ms * RT_NS_PER_MS;
    if (conn->endpoint->has_sasl && !conn->principal.is_known)
        return kafka_conn_close(conn, "the client has not logged in");
    if (conn->request_count) conn->active_ns = now_ns;
    if (now_ns - conn->active_ns >= idle_ns) return kafka_conn_close(conn, NULL);
    rt_timer_at(timer, conn->active_ns + idle_ns);
}

void kafka_server_drain(struct kafka_server *server) {
    server->is_stopping = true;
    rt_list_each (node, &server->conns)
        kafka_conn_advance_later(rt_container_of(node, struct kafka_conn, link));
}

void kafka_server_disconnect(struct kafka_server *server) {
    kafka_server_drain(server);
    rt_list_each (node, &server->conns) {
        struct kafka_conn *conn = rt_container_of(node, struct kafka_conn, link);
        if (!conn->is_stream_closed) rt_conn_close(&conn->stream, RT_OK);
    }
}

// ACCEPTING

static void on_throttle_end(struct rt_timer *timer) {
    kafka_conn_advance_later(rt_container_of(timer, struct kafka_conn, throttle));
}

static void on_drained(struct rt_conn *stream) {
    kafka_conn_advance_later(conn_of(stream));
}

static void on_admission(struct broker_connection *admission) {
    struct kafka_conn *conn = rt_container_of(admission, struct kafka_conn, admission);
    if (admission->refusal) kafka_conn_close(conn, admission->refusal);
    reading_update(conn);
}

static void on_dismissed(struct broker_connection *admission) {
    kafka_conn_close(rt_container_of(admission, struct kafka_conn, admission), NULL);
}

static void on_peer(struct rt_conn *stream) {
    struct kafka_conn *conn = conn_of(stream);
    conn->admission.decided = on_admission;
    conn->admission.dismissed = on_dismissed;
    broker_connection_admit(&conn->admission, conn->server->listener, conn->server->loop,
                            rt_conn_peer(stream));
    on_admission(&conn->admission);
}

void kafka_server_accept(struct kafka_server *server, const struct kafka_endpoint *endpoint,
                         struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {.name = KAFKA_LISTENER,
                                                 .on_frame = on_frame,
                                                 .on_closed = on_closed,
                                                 .on_drained = on_drained,
                                                 .on_peer = on_peer};
    const struct kafka_settings *settings = server->settings;
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_MEASURED,
        .measure = frame_measure,
        .frame_size_max = LENGTH_BYTES + (size_t)settings->request_bytes_max,
        .out_bytes_max = OUTPUT_BYTES_MAX,
        // Java's consumer reads its socket only while the application polls.
        .stall_timeout_ms = (uint64_t)settings->idle_ms,
        .tls = endpoint->has_tls ? server->listener->tls : NULL};
    if (server->is_stopping) return rt_incoming_refuse(incoming);
    struct kafka_conn *conn = RT_NEW(struct kafka_conn);
    conn->server = server;
    conn->endpoint = endpoint;
    conn->arena.chunk_size = TEXTS_BYTES;
    conn->space = rt_arena_print(&conn->arena, "%s/%s", settings->tenant, settings->space);
    conn->software = KAFKA_LISTENER;
    conn->active_ns = rt_loop_now(server->loop);
    broker_principal_init(&conn->principal, server->service, on_access_lost);
    rt_list_init(&conn->running);
    rt_list_init(&conn->answered);
    rt_list_push_back(&server->conns, &conn->link);
    rt_task_init(&conn->advance, conn_advance, "kafka.advance");
    rt_timer_init(&conn->throttle, server->loop, on_throttle_end, "kafka.throttle");
    rt_timer_init(&conn->idle, server->loop, idle_check, "kafka.idle");
    rt_timer_after(&conn->idle,
                   (uint64_t)(endpoint->has_sasl ? LOGIN_MS : settings->idle_ms) * RT_NS_PER_MS);
    rt_conn_accept(&conn->stream, server->loop, incoming, &events, &options);
    if (!rt_conn_awaits_peer(&conn->stream)) on_peer(&conn->stream);
}
