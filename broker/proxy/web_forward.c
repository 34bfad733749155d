#include "broker/proxy/web_forward.h"

#include <string.h>

#include "runtime/http/http_forward.h"
#include "runtime/tls/tls_trust.h"

struct forward_call {
    struct proxy_call call;
    struct rt_list node;
    struct rt_http_forward forward;
    struct rt_http_forward_options options;
    struct rt_tls tls;
    struct client_credentials_request credentials;
    struct rt_budget *budget;  // The call is counted there.
    bool is_websocket;
};

// Brokers believe these headers if they come with the credentials of a proxy or a superuser.
static const char *const role_headers[] = {"X-Original-Principal", "X-Geminga-Client-Role", NULL};

static struct forward_call *self_of(struct proxy_call *call) {
    return rt_container_of(call, struct forward_call, call);
}

// FORWARDING

static void on_forwarded(struct rt_http_forward *forward, rt_err err) {
    struct forward_call *self = rt_container_of(forward, struct forward_call, forward);
    struct proxy_shard *shard = self->call.shard;
    if (err && err != RT_ECANCELED && forward->status / 100 != 4) {
        proxy_count(shard, PROXY_FORWARDS_FAILED, 1);
        proxy_warn(shard, "request not forwarded method=%s path=%.200s server=%s err=%s",
                   rt_http_method(self->call.request), rt_http_path(self->call.request),
                   forward->address, rt_err_name(err));
    }
    rt_list_remove(&self->node);
    rt_budget_release(self->budget, 1);
    proxy_call_end(&self->call);
}

// Checks the limits. If one is exceeded, refuses the call and returns false.
static bool limits_admit(struct forward_call *self) {
    struct proxy_site *site = self->call.shard->site;
    self->budget = self->is_websocket ? &site->connections : &site->web_requests;
    if (self->call.shard->is_stopping)
        proxy_call_refuse(&self->call, 503, "The proxy is stopping");
    else if (site->config->limits_requests && !rt_budget_try_charge(&site->web_rate, 1))
        proxy_call_refuse(&self->call, 429, "Too many requests (httpRequestsMaxPerSecond)");
    else if (!rt_budget_try_charge(self->budget, 1))
        proxy_call_refuse(&self->call, 503,
                          self->is_websocket
                              ? "Too many connections (maxConcurrentInboundConnections)"
                              : "Too many requests (maxConcurrentHttpRequests)");
    else
        return true;
    return false;
}

static void forward_start(struct proxy_call *call) {
    struct forward_call *self = self_of(call);
    if (!limits_admit(self)) return;
    proxy_count(call->shard, PROXY_FORWARDS, 1);
    rt_list_push_back(&call->shard->calls, &self->node);
    self->forward.done = on_forwarded;
    rt_http_forward_start(&self->forward, call->request, &self->options);
}

static struct forward_call *call_new(struct proxy_shard *shard, struct rt_http_request *request,
                                     const char *url) {
    const struct proxy_config *config = shard->site->config;
    struct forward_call *self =
        self_of(proxy_call_new(shard, request, sizeof(struct forward_call)));
    self->tls = config->client_tls;
    self->options =
        (struct rt_http_forward_options){.url = url,
                                         .dropped = role_headers,
                                         .tls = &self->tls,
                                         .first_host = rt_random_u64(rt_loop_random(shard->loop)),
                                         .open_timeout_ms = config->connect_ms,
                                         .silence_ms = config->forward_ms,
                                         .replay_size_max = config->replay_bytes};
    return self;
}

// THE ADMIN API

static bool is_function_worker_path(const char *path) {
    static const char *const versions[] = {"/admin/v3/", "/admin/v2/", "/admin/"};
    static const char *const subjects[] = {"function", "source", "sink", "worker"};
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        if (strncmp(path, versions[i], strlen(versions[i])) != 0) continue;
        for (size_t j = 0; j < sizeof(subjects) / sizeof(subjects[0]); j++) {
            if (strncmp(path + strlen(versions[i]), subjects[j], strlen(subjects[j])) == 0)
                return true;
        }
    }
    return false;
}

static void on_credentials_fetched(struct client_credentials_request *request, rt_err err) {
    struct forward_call *self = rt_container_of(request, struct forward_call, credentials);
    struct rt_buf headers = {0};
    if (err) {
        proxy_warn(self->call.shard, "the proxy has no credentials why=\"%s\"", request->why);
        return proxy_call_refuse(&self->call, 503, "The proxy has no credentials");
    }
    rt_buf_print(&headers, "%s", self->options.headers);
    client_credentials_print_header(request, &headers);
    self->options.headers =
        rt_arena_text(rt_http_arena(self->call.request), rt_buf_bytes(&headers));
    rt_buf_fini(&headers);
    forward_start(&self->call);
}

// A client's token or password goes to the broker as it is. A client that has its role from a
// certificate or from anonymousUserRole is vouched for with the proxy's credentials.
static void admin_request_start(struct proxy_call *call) {
    struct forward_call *self = self_of(call);
    if (!call->role) return forward_start(call);
    self->options.headers =
        rt_arena_print(rt_http_arena(call->request), "X-Original-Principal: %s\r\n", call->role);
    if (call->has_credentials) return forward_start(call);
    client_credentials_get(call->shard->credentials, &self->credentials, on_credentials_fetched);
}

void proxy_forward_admin(struct proxy_shard *shard, struct rt_http_request *request) {
    const struct proxy_config *config = shard->site->config;
    bool goes_to_workers = config->workers_web[0] && is_function_worker_path(rt_http_path(request));
    struct forward_call *self =
        call_new(shard, request, goes_to_workers ? config->workers_web : config->brokers_web);
    self->options.follows_redirects = true;
    proxy_call_authenticate(&self->call, admin_request_start);
}

// OTHER ROUTES. Their servers may ignore X-Original-Principal, as the WebSockets of Apache's
// brokers do, so they get none of the proxy's credentials.

void proxy_forward_websocket(struct proxy_shard *shard, struct rt_http_request *request) {
    struct forward_call *self = call_new(shard, request, shard->site->config->brokers_web);
    self->tls.cert_file = self->tls.key_file = NULL;
    self->is_websocket = self->options.allows_websocket = rt_http_asks_for_websocket(request);
    proxy_call_authenticate(&self->call, forward_start);
}

// Returns the part of `path` after `prefix`. Counts segments and not bytes, since the router has
// compared decoded segments.
static const char *path_below(const char *path, const char *prefix) {
    for (; (prefix = strchr(prefix, '/')); prefix++) path += 1 + strcspn(path + 1, "/");
    return path;
}

void proxy_forward_route(struct proxy_shard *shard, struct rt_http_request *request,
                         const struct proxy_route *route) {
    struct forward_call *self = call_new(shard, request, route->url);
    self->tls = (struct rt_tls){.verify_peer = true, .ca_file = RT_TLS_SYSTEM_TRUST};
    self->options.path = path_below(rt_http_path(request), route->path);
    self->is_websocket = self->options.allows_websocket = rt_http_asks_for_websocket(request);
    proxy_call_authenticate(&self->call, forward_start);
}

// STOPPING

static void forwards_cancel(struct proxy_shard *shard, bool spares_requests) {
    rt_list_each (node, &shard->calls) {
        struct forward_call *self = rt_container_of(node, struct forward_call, node);
        if (self->is_websocket || !spares_requests) rt_http_forward_cancel(&self->forward);
    }
}

void proxy_forwards_stop(struct proxy_shard *shard) {
    forwards_cancel(shard, true);
}

void proxy_forwards_abort(struct proxy_shard *shard) {
    forwards_cancel(shard, false);
}
