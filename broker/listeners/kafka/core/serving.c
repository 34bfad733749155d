#include "broker/listeners/kafka/core/serving.h"

#include <assert.h>

#include "broker/listeners/kafka/core/memory.h"

enum {
    LENGTH_BYTES = 4,
    LOGIN_FRAME_BYTES_MAX = 512 << 10,
    LOGIN_MS = 30000,
    DRAIN_MS = 2000,
    RUNNING_BYTES_MAX = 8 << 20,  // a connection with more in its requests is not read
    OUTPUT_BYTES_MAX = 256 << 20,
    TEXTS_BYTES = 128,
    COMMON_NAME_SIZE = 256
};

static struct kafka_conn *conn_of(struct rt_conn *stream) {
    return rt_container_of(stream, struct kafka_conn, net.stream);
}

static struct kafka_conn *conn_of_net(const struct broker_net_conn *net) {
    return rt_container_of(net, struct kafka_conn, net);
}

static struct kafka_request *request_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_request, link);
}

// STARTING REQUESTS

// A request waits for memory only while its connection has other requests running, which will free
// some.
static bool request_may_start(struct kafka_conn *conn, const struct kafka_request *request) {
    if (conn->is_closed || conn->server->is_stopping || rt_timer_is_armed(&conn->throttle) ||
        rt_conn_is_full(&conn->net.stream))
        return false;
    if (rt_list_is_empty(&conn->running)) return true;
    const struct kafka_request *previous = request_of(conn->running.prev);
    return request->handler->overlaps && previous->handler == request->handler &&
           previous->is_handled && !kafka_conn_lacks_memory(conn);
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
    kafka_conn_throttle(conn, broker_principal_charge_time(&conn->principal, began_ns, spent_ns));
}

static void conn_pause_or_resume_reading(struct kafka_conn *conn) {
    bool is_full = conn->waiting || conn->request_bytes > RUNNING_BYTES_MAX ||
                   conn->request_count >= (size_t)conn->server->settings->queued_requests_max;
    broker_net_conn_set_reading(&conn->net, conn->is_closed || !is_full);
}

// Starts the waiting request outside of on_frame, as work of the connection's account.
static void on_account_turn(struct rt_account_wait *turn) {
    struct kafka_conn *conn = rt_container_of(turn, struct kafka_conn, turn);
    struct rt_loop *loop = conn->server->loop;
    if (!conn->waiting || !request_may_start(conn, conn->waiting)) return;
    struct rt_account *account = rt_account_hold(broker_principal_account(&conn->principal));
    if (rt_account_work_begin(account, loop)) {
        waiting_request_start(conn);
        rt_account_work_end(account, loop);
        conn_pause_or_resume_reading(conn);
    } else {
        rt_account_await_turn(account, loop, turn, on_account_turn);
    }
    rt_account_drop(account);
}

// On a port without SASL the client is its certificate's role, or the anonymous one.
static void conn_log_in_without_sasl(struct kafka_conn *conn) {
    char name[COMMON_NAME_SIZE];
    struct rt_why why;
    bool is_certified = rt_conn_certified_name(&conn->net.stream, name, sizeof(name)) > 0;
    const struct broker_login login = {.certificate = is_certified ? name : NULL,
                                       .peer = rt_conn_peer(&conn->net.stream),
                                       .protocol = "kafka"};
    if (!broker_principal_login(&conn->principal, &login, &why))
        return kafka_conn_mark_logged_in(conn);
    broker_listener_count(conn->server->listener, KAFKA_STATISTIC_FAILED_LOGINS, 1);
    kafka_conn_close(conn, why.text);
}

// Without authentication even the first request may be large, since no login has to precede it.
static rt_err frame_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    struct kafka_conn *conn = conn_of(stream);
    struct rt_reader reader = rt_reader_over(have);
    size_t length = rt_read_be32(&reader);
    *size = rt_reader_failed(&reader) ? 0 : LENGTH_BYTES + length;
    if (length <= LOGIN_FRAME_BYTES_MAX || conn->principal.is_known) return RT_OK;
    if (conn->endpoint->has_sasl || broker_service_authenticates(conn->principal.service))
        return RT_ETOOBIG;
    conn_log_in_without_sasl(conn);
    return RT_OK;
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct kafka_conn *conn = conn_of(stream);
    size_t size = frame->size - LENGTH_BYTES;
    if (!conn->is_closed && !conn->principal.is_known && !conn->endpoint->has_sasl)
        conn_log_in_without_sasl(conn);
    if (conn->is_closed) return;
    assert(!conn->waiting);
    broker_net_conn_touch(&conn->net);
    if (conn->takes_bare_frame)
        return conn->takes_bare_frame(conn, rt_frame_bytes(frame, LENGTH_BYTES, size));
    conn->waiting = kafka_request_new(conn, rt_frame_slice(frame, LENGTH_BYTES, size));
    waiting_request_start(conn);
    conn_pause_or_resume_reading(conn);
}

// ENDING

// A handler may end any request of its connection, which moves that request to `answered`.
static void running_requests_cut_waits(struct kafka_conn *conn) {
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
    rt_account_wait_cancel(&conn->turn);
    broker_principal_fini(&conn->principal);
    rt_arena_fini(&conn->arena);
    rt_free(conn);
}

static void conn_shutdown_continue(struct kafka_conn *conn) {
    if (conn->waiting && conn->is_closed) {
        kafka_request_free(conn->waiting);
        conn->waiting = NULL;
        conn_pause_or_resume_reading(conn);
    }
    running_requests_cut_waits(conn);
    if (rt_list_is_empty(&conn->running)) kafka_conn_close(conn, NULL);
    if (conn->request_count || !conn->net.is_closed) return;
    if (!conn->is_forgotten) modules_forget_conn(conn);
    if (!conn->refs && !conn->is_advance_queued) conn_free(conn);
}

static void conn_advance(struct rt_task *task) {
    struct kafka_conn *conn = rt_container_of(task, struct kafka_conn, advance);
    conn->is_advance_queued = false;
    for (struct rt_list *node; (node = rt_list_pop_front(&conn->answered));)
        kafka_request_free(request_of(node));
    if (conn->waiting) on_account_turn(&conn->turn);
    conn_pause_or_resume_reading(conn);
    if (conn->is_closed || conn->server->is_stopping) conn_shutdown_continue(conn);
}

static void on_closed(struct broker_net_conn *net, rt_err why) {
    struct kafka_conn *conn = conn_of_net(net);
    if (why == RT_ETOOBIG) {
        broker_listener_count(conn->server->listener, KAFKA_STATISTIC_INVALID_REQUESTS, 1);
        if (rt_log_allows(&conn->server->log_limit, KAFKA_LISTENER))
            rt_log_warn(KAFKA_LISTENER,
                        "a request is too large, or is TLS or another protocol peer=%s",
                        rt_conn_peer(&net->stream));
    }
    conn->is_closed = true;
    rt_timer_cancel(&conn->throttle);
    broker_principal_stop(&conn->principal);
    kafka_conn_advance_later(conn);
}

static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    (void)grant;
    kafka_conn_close(rt_container_of(principal, struct kafka_conn, principal),
                     loss == BROKER_ACCESS_REVOKED ? "a permission was revoked"
                                                   : broker_expiry_reason(&principal->expiry));
}

static bool conn_has_requests(const struct broker_net_conn *net) {
    return net->is_logged_in && conn_of_net(net)->request_count;
}

// Starts no further request, and closes each connection when its requests have ended. Each call
// also hurries the requests that have begun to wait since the last one.
static bool conns_stop_and_check_open(struct broker_net_loop *home, bool is_graceful) {
    struct kafka_server *server = home->owner;
    (void)is_graceful;
    server->is_stopping = true;
    rt_list_each (node, &server->conns)
        kafka_conn_advance_later(rt_container_of(node, struct kafka_conn, link));
    return !rt_list_is_empty(&server->conns);
}

// ACCEPTING

static void on_throttle_end(struct rt_timer *timer) {
    kafka_conn_advance_later(rt_container_of(timer, struct kafka_conn, throttle));
}

static void on_drained(struct rt_conn *stream) {
    kafka_conn_advance_later(conn_of(stream));
}

// May run within broker_net_conn_accept. Sets the endpoint first: a connection without one counts
// as a stand-in (stand_in.h), which has no socket to close.
static void on_admission_decided(struct broker_net_conn *net) {
    struct kafka_conn *conn = conn_of_net(net);
    conn->endpoint = broker_net_conn_endpoint(net);
    if (net->admission.refusal) kafka_conn_close(conn, net->admission.refusal);
}

static void on_conn_dismissed(struct broker_net_conn *net) {
    kafka_conn_close(conn_of_net(net), NULL);
}

static void on_incoming_conn(const struct broker_net_incoming *incoming) {
    struct kafka_server *server = incoming->home->owner;
    const struct kafka_settings *settings = server->settings;
    struct kafka_conn *conn = RT_NEW(struct kafka_conn);
    conn->server = server;
    conn->arena.chunk_size = TEXTS_BYTES;
    conn->space = rt_arena_print(&conn->arena, "%s/%s", settings->tenant, settings->space);
    conn->software = KAFKA_LISTENER;
    broker_principal_init(&conn->principal, server->service, on_access_lost);
    rt_list_init(&conn->running);
    rt_list_init(&conn->answered);
    rt_list_push_back(&server->conns, &conn->link);
    rt_task_init(&conn->advance, conn_advance, "kafka.advance");
    rt_timer_init(&conn->throttle, server->loop, on_throttle_end, "kafka.throttle");
    broker_net_conn_accept(&conn->net, incoming);
    conn->endpoint = broker_net_conn_endpoint(&conn->net);
}

struct broker_net *kafka_net_new(const struct broker_listener *listener) {
    static const struct broker_net_protocol protocol = {.key = "kafkaListeners",
                                                        .on_incoming = on_incoming_conn,
                                                        .on_frame = on_frame,
                                                        .on_drained = on_drained,
                                                        .on_closed = on_closed,
                                                        .on_admission = on_admission_decided,
                                                        .on_dismissed = on_conn_dismissed,
                                                        .is_busy = conn_has_requests,
                                                        .stop_poll = conns_stop_and_check_open};
    const struct kafka_settings *settings = listener->settings;
    const uint64_t idle_ms = (uint64_t)settings->idle_ms;
    const struct rt_stream_options stream = {
        .framing = RT_FRAMES_MEASURED,
        .measure = frame_measure,
        .frame_size_max = LENGTH_BYTES + (size_t)settings->request_bytes_max,
        .out_bytes_max = OUTPUT_BYTES_MAX,
        // The stall timeout is as long as the idle time: Java's consumer reads its socket only
        // while the application polls.
        .stall_timeout_ms = idle_ms};
    return broker_net_new(
        &(struct broker_net_options){.protocol = &protocol,
                                     .listener = listener,
                                     .config = listener->service->config,
                                     .loop = listener->service->loop,
                                     .loop_count = listener->service->count,
                                     .stream = stream,
                                     .login_ms = idle_ms < LOGIN_MS ? idle_ms : LOGIN_MS,
                                     .idle_ms = idle_ms,
                                     .drain_ms = DRAIN_MS});
}
