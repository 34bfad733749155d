// The nng listener's table entry: its sockets, the way from a message to its verb, and its end.
#include "broker/listeners/nng/listener.h"

#include <assert.h>
#include <stdio.h>

#include "broker/listeners/nng/handles.h"
#include "broker/listeners/nng/key_waits.h"
#include "broker/listeners/nng/verbs.h"
#include "broker/service/identity.h"
#include "broker/service/identity/role_account.h"
#include "broker/service/reach/reach.h"
#include "runtime/address.h"
#include "runtime/tick.h"

enum {
    SWEEP_MS = 1000,
    FEED_RETRY_SWEEPS = 5,
    REPLY_KEPT_S = 120,  // twice the time after which a REQ socket sends its request again
    DRAIN_MS = 3000,
    LOG_LINES_A_SECOND = 2
};

struct listener {
    struct broker_nng_server server;
    struct rt_account *anonymous;  // held; of the connections that need no token
    struct rt_timer sweep_timer;
    unsigned sweep_count;
    int64_t connections_counted;
    char url[RT_HOST_SIZE + 32], url_tls[RT_HOST_SIZE + 32];  // advertised; "": none
    struct rt_timer stop_timer;
    struct rt_task *stopped;  // `drained`, later `closed`
    uint64_t drain_end_ns;
};

static const char *const socket_names[BROKER_NNG_SOCKETS] = {"REQ", "PUSH", "SUB"};

static struct broker_nng_server *server_of(struct rt_nng_socket *socket) {
    return rt_container_of(socket - socket->options.protocol, struct broker_nng_server, sockets);
}

// MESSAGES

static void request_dispatch(struct broker_nng_server *server, struct broker_nng_call *call,
                             struct rt_bytes body) {
    struct broker_nng_request *request = &server->request;
    struct rt_why why;
    if (broker_nng_request_parse(request, body, &why))
        return broker_nng_call_refuse(call, "bad-request", "%s", why.text);
    if (broker_nng_call_is_push(call) && request->verb != BROKER_NNG_PUBLISH)
        return broker_nng_call_refuse(call, "bad-request", "a PUSH socket can only publish");
    const struct broker_nng_login *login =
        broker_nng_call_log_in(server, call, body, request_dispatch);
    if (!login) return;
    rt_nng_sender_logged_in(
        &server->sockets[broker_nng_call_is_push(call) ? RT_NNG_PULL : RT_NNG_REP],
        login->account->memory);
    switch (request->verb) {
    case BROKER_NNG_PUBLISH: return broker_nng_publish(server, call, login, body);
    case BROKER_NNG_RECEIVE: return broker_nng_receive(server, call, login);
    case BROKER_NNG_ACK:
    case BROKER_NNG_NACK: return broker_nng_ack_or_nack(server, call, login);
    case BROKER_NNG_BROADCAST: return broker_nng_broadcast(server, call);
    }
}

static void on_message(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                       struct rt_bytes body) {
    struct broker_nng_server *server = server_of(socket);
    struct broker_nng_call *call = broker_nng_call_begin(server, route, body);
    if (call) request_dispatch(server, call, body);
}

static struct rt_account *account_of_request_head(struct rt_nng_socket *socket,
                                                  struct rt_bytes head) {
    struct broker_nng_server *server = server_of(socket);
    const struct broker_nng_login *login = NULL;
    struct rt_why why;
    if (broker_nng_request_parse(&server->request, head, &why) ||
        broker_nng_log_in(server, server->request.token, &login, &why))
        return NULL;
    return login->account->memory;
}

static void connection_gauge_update(struct listener *self) {
    struct broker_nng_server *server = &self->server;
    int64_t count = 0;
    for (unsigned i = 0; i < BROKER_NNG_SOCKETS; i++)
        count += server->is_open[i] ? rt_nng_peer_count(&server->sockets[i]) : 0;
    broker_listener_count(server->listener, BROKER_NNG_CONNECTIONS,
                          count - self->connections_counted);
    self->connections_counted = count;
}

// STEPPING ASIDE. nng cannot refuse a client. So while the broker sends its clients elsewhere, the
// sockets are closed, and clients use their other addresses.

static void socket_reopen(struct broker_nng_server *server, enum rt_nng_protocol protocol) {
    struct rt_nng_socket *socket = &server->sockets[protocol];
    struct rt_nng_options options = socket->options;
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    options.urls = rt_arena_text(&arena, rt_bytes_of(socket->urls[0]));
    for (unsigned i = 1; i < socket->url_count; i++)
        options.urls = rt_arena_print(&arena, "%s,%s", options.urls, socket->urls[i]);
    rt_loop_may_block(server->loop);
    server->is_open[protocol] = !rt_nng_open(socket, server->loop, &options, socket->events, &why);
    if (!server->is_open[protocol])
        rt_log_error("nng", "cannot listen again for=%s reason=\"%s\"", socket_names[protocol],
                     why.text);
    rt_arena_fini(&arena);
}

static void sockets_follow_reachability(struct broker_nng_server *server) {
    bool is_aside = broker_reach_problem(server->service) != NULL;
    for (unsigned i = 0; i < BROKER_NNG_SOCKETS; i++) {
        if (is_aside && server->is_open[i]) rt_nng_close(&server->sockets[i]);
        if (!is_aside && !server->is_open[i] && server->sockets[i].url_count)
            socket_reopen(server, (enum rt_nng_protocol)i);
    }
}

// UPKEEP

static void on_sweep_timer(struct rt_timer *timer) {
    struct listener *self = rt_container_of(timer, struct listener, sweep_timer);
    struct broker_nng_server *server = &self->server;
    uint64_t now_ns = rt_loop_now(server->loop), kept_ns = REPLY_KEPT_S * RT_NS_PER_S;
    sockets_follow_reachability(server);
    if (self->sweep_count++ % FEED_RETRY_SWEEPS == 0) broker_nng_feeds_renew(server);
    broker_nng_feeds_resume(server);
    broker_nng_handles_close_idle(server);
    broker_nng_key_waits_sweep(server);
    broker_nng_logins_forget(server);
    broker_nng_calls_forget(server, now_ns > kept_ns ? now_ns - kept_ns : 0);
    connection_gauge_update(self);
    rt_timer_at_tick(timer, SWEEP_MS * RT_NS_PER_MS);
}

// OPENING

static void on_socket_closed(struct rt_nng_socket *socket) {
    server_of(socket)->is_open[socket->options.protocol] = false;
    broker_nng_stop_wake(server_of(socket));
}

static void url_announce(struct listener *self, enum rt_nng_protocol protocol, const char *url,
                         struct broker_address *advertised) {
    const struct broker_service *service = self->server.service;
    struct rt_address address;
    rt_log_info("nng", "listening for=%s url=%s", socket_names[protocol], url);
    if (strncmp(url, "ipc://", 6) == 0 || rt_address_parse(url, &address, NULL)) return;
    if (!rt_host_is_loopback(address.host) && !broker_service_authenticates(service))
        rt_log_warn("nng", "other computers can connect without authentication url=%s", url);
    bool is_tls = address.scheme.size > strlen("tcp");
    char *text = is_tls ? self->url_tls : self->url;
    if (protocol != RT_NNG_REP || text[0]) return;
    rt_address_print(text, sizeof(self->url), is_tls ? "tls+tcp" : "tcp", service->host,
                     address.port);
    *(is_tls ? &advertised->url_tls : &advertised->url) = text;
    if (!is_tls) advertised->port = address.port;
}

// The socket's size limit is well above the broker's, so that a message that is merely too large
// gets an error. nng disconnects a peer that exceeds the socket's limit, and a REQ socket then
// resends for ever.
static rt_err socket_open(struct listener *self, enum rt_nng_protocol protocol,
                          struct broker_address *advertised, struct rt_why *why) {
    static const struct rt_nng_events events = {on_message, on_socket_closed,
                                                account_of_request_head};
    struct broker_nng_server *server = &self->server;
    struct rt_nng_socket *socket = &server->sockets[protocol];
    char *urls = broker_nng_urls_of(server->service->config, server->settings, protocol);
    size_t size_max = 2 * broker_service_message_size_max(server->service) + BROKER_NNG_LINE_MAX;
    const struct rt_nng_options options = {
        .protocol = protocol,
        .urls = urls,
        .message_size_max = protocol == RT_NNG_PUB ? 1 : size_max,
        .peers_max = (unsigned)server->settings->connections_max,
        .tls = server->listener->tls,
        .needs_login = protocol != RT_NNG_PUB && broker_service_authenticates(server->service),
        .account = self->anonymous};
    rt_err err = urls[0] ? rt_nng_open(socket, server->loop, &options, &events, why) : RT_OK;
    server->is_open[protocol] = urls[0] && !err;
    rt_free(urls);
    if (err) return rt_why_prefix(why, err, "%s", broker_nng_key_of(protocol));
    for (unsigned i = 0; i < socket->url_count; i++)
        url_announce(self, protocol, socket->urls[i], advertised);
    return RT_OK;
}

static rt_err listener_listen(struct broker_listener *listener, struct broker_address *address,
                              struct rt_why *why) {
    struct listener *self = listener->state;
    rt_err err = RT_OK;
    for (unsigned i = 0; !err && i < BROKER_NNG_SOCKETS; i++)
        err = socket_open(self, (enum rt_nng_protocol)i, address, why);
    if (!err) rt_timer_after(&self->sweep_timer, 0);
    return err;
}

static rt_err listener_open(struct broker_listener *listener, struct rt_why *why) {
    struct listener *self = RT_NEW(struct listener);
    struct broker_nng_server *server = &self->server;
    (void)why;
    server->listener = listener;
    server->settings = listener->settings;
    server->service = listener->service;
    server->loop = listener->service->loop;
    server->push_log_limit.burst = server->feed_log_limit.burst = LOG_LINES_A_SECOND;
    self->anonymous = broker_role_account_get(server->loop, NULL);
    rt_list_init(&server->answered_calls);
    rt_timer_init(&self->sweep_timer, server->loop, on_sweep_timer, "nng sweep");
    listener->state = self;
    return RT_OK;
}

// STOPPING. Requests that are not read or not answered are sent again by their REQ sockets.

static void stop_phase_begin(struct listener *self, void (*fire)(struct rt_timer *),
                             struct rt_task *stopped) {
    self->server.is_stopping = true;
    self->stopped = stopped;
    broker_nng_key_waits_sweep(&self->server);
    rt_timer_cancel(&self->sweep_timer);
    rt_timer_init(&self->stop_timer, self->server.loop, fire, "nng stop");
    self->server.stop_step = &self->stop_timer;
    broker_nng_stop_wake(&self->server);
}

static void stop_phase_end(struct listener *self) {
    self->server.stop_step = NULL;
    rt_timer_cancel(&self->stop_timer);
    rt_defer(self->server.loop, self->stopped);
}

// Subscribers close while their topics still work, so that their last acknowledgements count.
static void on_drain_timer(struct rt_timer *timer) {
    struct listener *self = rt_container_of(timer, struct listener, stop_timer);
    struct broker_nng_server *server = &self->server;
    bool has_time = rt_loop_now(server->loop) < self->drain_end_ns;
    if (!has_time || (!server->pending_bytes && !server->acks_under_way))
        broker_nng_handles_close_all(server);
    if (!has_time || !server->handle_count) return stop_phase_end(self);
    if (!rt_timer_is_armed(timer)) rt_timer_at(timer, self->drain_end_ns);
}

static void listener_drain(struct broker_listener *listener, struct rt_task *drained) {
    struct listener *self = listener->state;
    for (unsigned i = 0; i < BROKER_NNG_SOCKETS; i++) {
        if (self->server.is_open[i]) rt_nng_pause(&self->server.sockets[i]);
    }
    self->drain_end_ns = rt_loop_now(self->server.loop) + DRAIN_MS * RT_NS_PER_MS;
    stop_phase_begin(self, on_drain_timer, drained);
}

static void on_close_timer(struct rt_timer *timer) {
    struct listener *self = rt_container_of(timer, struct listener, stop_timer);
    bool is_waiting = self->server.handle_count > 0;
    for (unsigned i = 0; i < BROKER_NNG_SOCKETS; i++) is_waiting |= self->server.is_open[i];
    if (!is_waiting) stop_phase_end(self);
}

static void listener_close(struct broker_listener *listener, struct rt_task *closed) {
    struct listener *self = listener->state;
    stop_phase_begin(self, on_close_timer, closed);
    for (unsigned i = 0; i < BROKER_NNG_SOCKETS; i++) {
        if (self->server.is_open[i]) rt_nng_close(&self->server.sockets[i]);
    }
    broker_nng_handles_close_all(&self->server);
}

static void listener_destroy(struct broker_listener *listener) {
    struct listener *self = listener->state;
    struct broker_nng_server *server = &self->server;
    broker_nng_logins_forget(server);
    broker_nng_calls_forget(server, UINT64_MAX);
    assert(!server->calls && !server->accounts && !server->leases && !server->pending_bytes);
    broker_nng_request_fini(&server->request);
    rt_buf_fini(&server->text);
    rt_account_drop(self->anonymous);
    rt_free(self);
}

// THE ROW

static const struct broker_statistic statistics[BROKER_NNG_STATISTICS] = {
    [BROKER_NNG_CONNECTIONS] = {"geminga_nng_connections", "Connections of nng's programs.",
                                .is_gauge = true},
    [BROKER_NNG_PUBLISHED] = {.name = "geminga_nng_published_total",
                              .help = "Messages of REQ and PUSH sockets that were stored."},
    [BROKER_NNG_DELIVERED] = {.name = "geminga_nng_delivered_total",
                              .help = "Messages that were sent to REQ sockets."},
    [BROKER_NNG_BROADCASTS] = {.name = "geminga_nng_broadcast_total",
                               .help = "Messages that were offered to all SUB sockets."},
    [BROKER_NNG_ERRORS] = {.name = "geminga_nng_errors_total",
                           .help = "Requests that were answered with an error."},
    [BROKER_NNG_PUSHES_DROPPED] = {.name = "geminga_nng_pushes_dropped_total",
                                   .help = "Messages of PUSH sockets that were refused or failed."},
    [BROKER_NNG_LEASES_EXPIRED] = {.name = "geminga_nng_leases_expired_total",
                                   .help = "Messages that were not acknowledged in time."}};

const struct broker_listener_kind broker_nng_listener = {
    .name = "nng",
    .keys = broker_nng_keys,
    .key_count = BROKER_NNG_KEYS,
    .settings_size = sizeof(struct broker_nng_settings),
    .statistics = statistics,
    .statistic_count = BROKER_NNG_STATISTICS,
    .is_enabled = broker_nng_settings_are_enabled,
    .check = broker_nng_settings_check,
    .open = listener_open,
    .listen = listener_listen,
    .drain = listener_drain,
    .close = listener_close,
    .destroy = listener_destroy};
