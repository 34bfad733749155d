#include "broker/proxy/web.h"

#include <limits.h>

#include "broker/proxy/relay.h"
#include "broker/proxy/web_forward.h"
#include "runtime/file.h"
#include "runtime/http/metrics_http.h"
#include "runtime/work.h"

static struct proxy_web *web_of(const struct rt_http_request *request) {
    return rt_container_of(rt_http_owner(request), struct proxy_web, owner);
}

static struct proxy_shard *shard_of(const struct rt_http_request *request) {
    return &web_of(request)->site->shards[rt_loop_index(rt_http_loop(request))];
}

// STATUS. It does not depend on the brokers, or an outage of theirs would restart all proxies.

struct status_call {
    struct proxy_call call;
    struct rt_work work;
    bool is_there;
};

static void status_reply(struct status_call *self) {
    if (!self->is_there)
        return proxy_call_refuse(&self->call, 404, "The file of statusFilePath does not exist");
    rt_http_reply(proxy_call_end(&self->call), 200, "text/plain", RT_BYTES_LITERAL("OK"));
}

static void status_file_check(struct rt_work *work) {
    struct status_call *self = rt_container_of(work, struct status_call, work);
    const char *path = self->call.shard->site->config->shared.status_file;
    if (rt_path_exists_now(rt_loop_machine(work->loop), path, &self->is_there))
        self->is_there = false;
}

static void on_status_file_checked(struct rt_work *work) {
    status_reply(rt_container_of(work, struct status_call, work));
}

static void get_status(struct rt_http_request *request) {
    struct proxy_shard *shard = shard_of(request);
    struct status_call *self = rt_container_of(
        proxy_call_new(shard, request, sizeof(struct status_call)), struct status_call, call);
    self->is_there = !shard->site->config->shared.status_file[0];
    if (self->is_there) return status_reply(self);
    rt_work_submit(&self->work, shard->loop, status_file_check, on_status_file_checked,
                   "proxy.status");
}

// METRICS AND STATISTICS

static void metrics_reply(struct proxy_call *call) {
    rt_metrics_reply(proxy_call_end(call));
}

static void get_metrics(struct rt_http_request *request) {
    struct proxy_call *call = proxy_call_new(shard_of(request), request, sizeof(struct proxy_call));
    if (broker_auth_guards_metrics(call->shard->site->auth))
        proxy_call_authenticate(call, metrics_reply);
    else if (proxy_call_check_web_origin(call))
        metrics_reply(call);
}

struct stats_call {
    struct proxy_call call;
    struct proxy_broadcast broadcast;
    struct rt_buf list;  // A JSON array without its end.
};

static void tunnels_print(struct proxy_broadcast *broadcast, struct proxy_shard *shard) {
    struct rt_buf *list = &rt_container_of(broadcast, struct stats_call, broadcast)->list;
    rt_list_each (node, &shard->tunnels) {
        json_t *stats = proxy_relay_stats(rt_container_of(node, struct proxy_relay, node));
        if (list->size > 1) rt_buf_print(list, ",");
        rt_json_print(stats, list);
        json_decref(stats);
    }
}

static void tunnels_reply(struct proxy_broadcast *broadcast) {
    struct stats_call *self = rt_container_of(broadcast, struct stats_call, broadcast);
    struct rt_buf list = self->list;
    rt_buf_print(&list, "]");
    rt_http_reply(proxy_call_end(&self->call), 200, "application/json", rt_buf_bytes(&list));
    rt_buf_fini(&list);
}

static bool may_see_clients(const struct proxy_call *call) {
    struct rt_bytes rest = rt_bytes_of(call->shard->site->config->shared.superusers), role;
    if (!call->role) return true;
    while (proxy_list_next(&rest, &role)) {
        if (rt_bytes_equal(role, rt_bytes_of(call->role))) return true;
    }
    return false;
}

static void tunnels_collect(struct proxy_call *call) {
    struct stats_call *self = rt_container_of(call, struct stats_call, call);
    if (!may_see_clients(call))
        return proxy_call_refuse(
            call, 401,
            "This operation requires super-user access: a role in the proxy's superUserRoles");
    rt_buf_print(&self->list, "[");
    self->broadcast = (struct proxy_broadcast){.visit = tunnels_print, .returned = tunnels_reply};
    proxy_broadcast_start(&self->broadcast, call->shard, call->shard->site->shard_count);
}

static void get_connections(struct rt_http_request *request) {
    proxy_call_authenticate(proxy_call_new(shard_of(request), request, sizeof(struct stats_call)),
                            tunnels_collect);
}

static void tunnel_parsing_refuse(struct proxy_call *call) {
    proxy_call_refuse(call, 412, "This needs proxyLogLevel, but the proxy does not parse tunnels");
}

static void needs_parsing_request_refuse(struct rt_http_request *request) {
    proxy_call_authenticate(proxy_call_new(shard_of(request), request, sizeof(struct proxy_call)),
                            tunnel_parsing_refuse);
}

// FORWARDED ROUTES

static void admin_request_forward(struct rt_http_request *request) {
    proxy_forward_admin(shard_of(request), request);
}

static void websocket_request_forward(struct rt_http_request *request) {
    proxy_forward_websocket(shard_of(request), request);
}

static void custom_route_request_forward(struct rt_http_request *request) {
    const struct proxy_web *web = web_of(request);
    proxy_forward_route(shard_of(request), request,
                        web->sources[rt_http_matched(request) - web->routes]);
}

static bool streams_body(const struct rt_http_request *request) {
    rt_http_handler_fn *run = rt_http_matched(request)->run;
    return run == admin_request_forward || run == custom_route_request_forward;
}

// THE TABLE

static const struct rt_http_route always[] = {
    {"GET", "/status.html", get_status, "Answers OK while load balancers may use this proxy"},
    {"*", "/admin/*", admin_request_forward, "The admin API of brokers and function workers"},
    {"*", "/lookup/*", admin_request_forward, "Lookups over HTTP"},
};
static const struct rt_http_route statistics[] = {
    {"GET", "/metrics", get_metrics, "Metrics for Prometheus"},
    {"GET", "/metrics/", get_metrics, "Metrics for Prometheus"},
    {"GET", "/proxy-stats/connections", get_connections, "The open tunnels"},
    {"GET", "/proxy-stats/topics", needs_parsing_request_refuse, "Not supported"},
    {"*", "/proxy-stats/logging", needs_parsing_request_refuse, "Not supported"},
    {"*", "/proxy-stats/logging/:level", needs_parsing_request_refuse, "Not supported"},
};
static const struct rt_http_route websockets = {"GET", "/ws/*", websocket_request_forward,
                                                "WebSockets"};
#define COUNT_OF(table) (sizeof(table) / sizeof((table)[0]))

static void routes_add(struct proxy_web *web, const struct rt_http_route *routes, size_t count) {
    for (size_t i = 0; i < count; i++) web->routes[web->route_count++] = routes[i];
}

static void reverse_route_add(struct proxy_web *web, const struct proxy_route *source,
                              const char *pattern) {
    web->sources[web->route_count] = source;
    routes_add(
        web, &(struct rt_http_route){"*", pattern, custom_route_request_forward, source->name}, 1);
}

void proxy_web_init(struct proxy_web *web, struct proxy_site *site) {
    const struct proxy_config *config = site->config;
    size_t count = COUNT_OF(always) + COUNT_OF(statistics) + 1;
    for (const struct proxy_route *route = config->routes; route; route = route->next) count += 2;
    *web = (struct proxy_web){.owner.name = "proxy", .site = site};
    web->routes = rt_arena_zero(&web->arena, count, sizeof(web->routes[0]));
    web->sources = rt_arena_zero(&web->arena, count, sizeof(const struct proxy_route *));
    routes_add(web, always, COUNT_OF(always));
    if (config->serves_stats) routes_add(web, statistics, COUNT_OF(statistics));
    if (config->shared.serves_websockets) routes_add(web, &websockets, 1);
    for (const struct proxy_route *route = config->routes; route; route = route->next) {
        reverse_route_add(web, route, rt_arena_print(&web->arena, "%s/*", route->path));
        if (route->path[0]) reverse_route_add(web, route, route->path);
    }
}

void proxy_web_fini(struct proxy_web *web) {
    rt_arena_fini(&web->arena);
}

rt_err proxy_web_listen(struct proxy_web *web, const char *address, const struct rt_tls *tls,
                        struct rt_http_server **server, struct rt_why *why) {
    const struct proxy_config *config = web->site->config;
    const struct rt_http_options options = {
        .connections_max =
            config->web_connections_max ? (unsigned)config->web_connections_max : UINT_MAX,
        .idle_timeout_ms = config->web_idle_ms,
        .spread = true,
        .tls = tls,
        .owner = &web->owner,
        .streams_body = streams_body,
        .proxies = {.reads_header = config->shared.web_reads_proxy_header,
                    .reads_forwarded_for = config->shared.web_reads_forwarded_for,
                    .trusted_networks = config->shared.trusted_proxies}};
    return rt_http_server_open(web->site->shards[0].loop, address, web->routes, web->route_count,
                               &options, server, why);
}
