#include "broker/proxy/proxy.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/auth/tables/tables.h"
#include "broker/proxy/directory.h"
#include "broker/proxy/session.h"
#include "broker/proxy/users.h"
#include "broker/proxy/web.h"
#include "broker/proxy/web_forward.h"

enum { LOOKUP_MEMORY_BYTES = 64 << 20, LOG_BURST = 10, ADDRESS_SIZE = PROXY_TARGET_SIZE + 16 };

struct port {
    struct proxy *proxy;
    uint16_t number;  // 0: the port is closed.
    struct rt_listener listener;
    struct rt_http_server *http;  // NULL for the ports of Pulsar's protocol.
    struct rt_http_closing closing;
};

struct proxy {
    struct proxy_site site;
    struct rt_machine *machine;
    struct proxy_web web;
    struct proxy_users users;
    struct port ports[PROXY_PORTS];
    struct rt_timer rate_timer;
    unsigned open_parts;  // The ports and shards that have not closed yet.
    struct rt_task auth_stopped, *closed;
};

// CLOSING

static void proxy_free(struct proxy *proxy) {
    if (proxy->site.auth) broker_auth_close(proxy->site.auth);
    if (proxy->site.client_tls) rt_tls_context_free(proxy->site.client_tls);
    proxy_web_fini(&proxy->web);
    rt_free(proxy->site.shards);
    rt_free(proxy);
}

static void on_auth_stopped(struct rt_task *task) {
    struct proxy *proxy = rt_container_of(task, struct proxy, auth_stopped);
    proxy_metrics_unregister(&proxy->site.metrics);
    rt_defer(proxy->machine->loops[0], proxy->closed);
    proxy_free(proxy);
}

static void open_components_count_down(struct proxy *proxy) {
    assert(proxy->open_parts > 0 && proxy->closed);
    if (--proxy->open_parts) return;
    assert(!proxy->site.shards[0].addresses);
    rt_task_init(&proxy->auth_stopped, on_auth_stopped, "proxy.closed");
    broker_auth_stop(proxy->site.auth, &proxy->auth_stopped);
}

static void on_listener_closed(struct rt_listener *listener) {
    open_components_count_down(rt_container_of(listener, struct port, listener)->proxy);
}

static void on_http_closed(struct rt_http_closing *closing) {
    open_components_count_down(rt_container_of(closing, struct port, closing)->proxy);
}

// The ports are closed before the shards are stopped, so a stopped shard gets no new connection.
void proxy_close(struct proxy *proxy, struct rt_task *closed) {
    proxy->closed = closed;
    rt_timer_cancel(&proxy->rate_timer);
    proxy_users_stop(&proxy->users);
    for (struct port *port = proxy->ports; port < proxy->ports + PROXY_PORTS; port++) {
        port->closing.closed = on_http_closed;
        if (port->http)
            rt_http_server_close(port->http, &port->closing);
        else if (port->number)
            rt_listener_close(&port->listener);
    }
    for (unsigned i = 0; i < proxy->site.shard_count; i++)
        rt_post(proxy->site.shards[i].loop, &proxy->site.shards[i].stop);
}

// SHARDS

static void on_shard_closed(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, closed);
    open_components_count_down(rt_container_of(shard->site, struct proxy, site));
}

static void shard_finish(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, closed);
    rt_task_init(task, on_shard_closed, "proxy.shard_closed");
    rt_post(shard->site->shards[0].loop, task);
}

static void shard_close_logins(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, closed);
    rt_task_init(task, shard_finish, "proxy.shard_closed");
    broker_logins_close(shard->logins, task);
}

static void shard_release(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, released);
    rt_timer_cancel(&shard->deadline);
    proxy_directory_close(shard);
    rt_splice_pipe_fini(&shard->pipe);
    rt_task_init(&shard->closed, shard_close_logins, "proxy.shard_closed");
    client_credentials_close(shard->credentials, &shard->closed);
}

static void on_shard_abort_deadline(struct rt_timer *timer) {
    struct proxy_shard *shard = rt_container_of(timer, struct proxy_shard, deadline);
    rt_log_warn("proxy", "connections were cut after geminga.shutdownTimeoutMs");
    proxy_sessions_abort(shard);
    proxy_forwards_abort(shard);
}

static void shard_stop(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, stop);
    shard->is_stopping = true;
    rt_timer_after(&shard->deadline, shard->site->config->shared.shutdown_ms * RT_NS_PER_MS);
    proxy_sessions_stop(shard);
    proxy_forwards_stop(shard);
    proxy_directory_stop(shard);
    proxy_shard_drop(shard);
}

static void shard_start(struct rt_task *task) {
    struct proxy_shard *shard = rt_container_of(task, struct proxy_shard, start);
    const struct broker_config *config = &shard->site->config->shared;
    rt_err err = client_credentials_open(shard->loop, config->client_auth_plugin,
                                         config->client_auth_params, &shard->credentials, NULL);
    assert(!err);  // The configuration was settled.
    rt_timer_init(&shard->deadline, shard->loop, on_shard_abort_deadline, "proxy.deadline");
    shard->logins = broker_logins_open(shard->loop, shard->site->auth);
    proxy_directory_open(shard);
}

// No connection reaches a loop before it has started: connections are posted after `start`, and the
// first loop starts at once.
static void shards_start(struct proxy *proxy) {
    struct proxy_site *site = &proxy->site;
    for (unsigned i = 0; i < site->shard_count; i++) {
        struct proxy_shard *shard = &site->shards[i];
        *shard = (struct proxy_shard){.site = site,
                                      .loop = proxy->machine->loops[i],
                                      .holds = 1,
                                      .log_limit.burst = LOG_BURST};
        rt_list_init(&shard->sessions);
        rt_list_init(&shard->tunnels);
        rt_list_init(&shard->calls);
        rt_task_init(&shard->start, shard_start, "proxy.shard_start");
        rt_task_init(&shard->stop, shard_stop, "proxy.shard_stop");
        rt_task_init(&shard->released, shard_release, "proxy.shard_release");
        if (i) rt_post(shard->loop, &shard->start);
    }
    shard_start(&site->shards[0].start);
    proxy->open_parts = site->shard_count;
}

// PORTS

static const struct rt_tls *tls_of(const struct proxy_config *config, enum proxy_port port) {
    if (port == PROXY_PULSAR_TLS) return &config->tls;
    return port == PROXY_WEB_TLS ? &config->web_tls : NULL;
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    struct port *port = rt_container_of(listener, struct port, listener);
    struct proxy_site *site = &port->proxy->site;
    proxy_session_accept(&site->shards[rt_loop_index(loop)], incoming,
                         tls_of(site->config, (enum proxy_port)(port - port->proxy->ports)));
}

static rt_err port_open(struct proxy *proxy, enum proxy_port kind, struct rt_why *why) {
    static const struct rt_listener_events events = {
        .name = "proxy", .on_incoming = on_incoming, .on_closed = on_listener_closed};
    const struct proxy_config *config = proxy->site.config;
    const struct rt_tls *tls = tls_of(config, kind);
    struct port *port = &proxy->ports[kind];
    char address[ADDRESS_SIZE];
    rt_address_print(address, sizeof(address), tls ? "tls+tcp" : "tcp", config->shared.bind_address,
                     (unsigned)proxy_config_port(config, kind));
    port->proxy = proxy;
    bool is_web = kind == PROXY_WEB || kind == PROXY_WEB_TLS;
    rt_err err = is_web ? proxy_web_listen(&proxy->web, address, tls, &port->http, why)
                        : rt_listener_open(&port->listener, proxy->machine->loops[0], address,
                                           &events, true, tls, why);
    if (err) return rt_why_prefix(why, err, "%s", proxy_port_key(kind));
    // Shifts the round-robin over the loops, to spread the tunnels evenly: each client opens one
    // connection for lookups and then a tunnel, which carries all the traffic.
    if (!is_web) rt_listener_shift_rounds(&port->listener);
    if (!is_web && config->shared.reads_proxy_header)
        rt_listener_read_proxy_headers(&port->listener, config->shared.trusted_proxies);
    port->number = is_web ? rt_http_server_port(port->http) : rt_listener_port(&port->listener);
    proxy->open_parts++;
    return RT_OK;
}

static void on_rate_reset_timer(struct rt_timer *timer) {
    struct rt_budget *rate = &rt_container_of(timer, struct proxy, rate_timer)->site.web_rate;
    rt_budget_release(rate, rt_budget_used(rate));
    rt_timer_after(timer, RT_NS_PER_S);
}

rt_err proxy_listen(struct proxy *proxy, struct rt_why *why) {
    const struct proxy_config *config = proxy->site.config;
    rt_err err = RT_OK;
    proxy_metrics_register(&proxy->site.metrics, proxy->machine->metrics);
    if (!broker_auth_takes_passwords(proxy->site.auth))
        broker_tables_start_empty(broker_auth_tables(proxy->site.auth));
    broker_auth_start(proxy->site.auth);
    shards_start(proxy);
    proxy_users_start(&proxy->users, proxy->site.shards);
    rt_timer_init(&proxy->rate_timer, proxy->machine->loops[0], on_rate_reset_timer, "proxy.rate");
    if (config->limits_requests) on_rate_reset_timer(&proxy->rate_timer);
    for (enum proxy_port port = 0; port < PROXY_PORTS && !err; port++) {
        if (proxy_config_port(config, port) >= 0) err = port_open(proxy, port, why);
    }
    return err;
}

uint16_t proxy_port(const struct proxy *proxy, enum proxy_port port) {
    return proxy->ports[port].number;
}

// OPENING

static void limit_init(struct rt_budget *budget, const char *name, int64_t limit) {
    rt_budget_init(budget, name, limit ? (size_t)limit : SIZE_MAX / 2);
}

static void limits_init(struct proxy_site *site) {
    const struct proxy_config *config = site->config;
    limit_init(&site->connections, "proxy.connections", config->shared.connections_max);
    limit_init(&site->lookups, "proxy.lookups", config->lookups_max);
    limit_init(&site->lookup_memory, "proxy.lookup_memory", LOOKUP_MEMORY_BYTES);
    limit_init(&site->web_requests, "proxy.web_requests", config->web_requests_max);
    limit_init(&site->web_rate, "proxy.web_rate", (int64_t)strtod(config->requests_per_s, NULL));
}

static rt_err certificates_read(struct proxy_site *site, struct rt_why *why) {
    const struct proxy_config *config = site->config;
    rt_err err = RT_OK;
    for (enum proxy_port port = 0; port < PROXY_PORTS && !err; port++) {
        if (tls_of(config, port) && proxy_config_port(config, port) >= 0)
            err = rt_tls_server_check_now(tls_of(config, port), proxy_port_key(port), why);
    }
    if (err || !config->shared.client_tls) return err;
    err = rt_tls_context_open(&config->client_tls, false, &site->client_tls, why);
    return err ? rt_why_prefix(why, err, "tlsEnabledWithBroker") : RT_OK;
}

rt_err proxy_open(struct rt_machine *machine, const struct proxy_config *config,
                  const char *version, struct proxy **opened, struct rt_why *why) {
    struct proxy *proxy = RT_NEW(struct proxy);
    struct proxy_site *site = &proxy->site;
    proxy->machine = machine;
    site->config = config;
    site->version = version;
    site->shard_count = machine->loop_count;
    site->shards = rt_alloc_zero(site->shard_count, sizeof(site->shards[0]));
    limits_init(site);
    proxy_web_init(&proxy->web, site);
    rt_err err = broker_auth_open(machine, &config->shared, &site->auth, why);
    if (!err) err = certificates_read(site, why);
    if (err)
        proxy_free(proxy);
    else
        *opened = proxy;
    return err;
}
