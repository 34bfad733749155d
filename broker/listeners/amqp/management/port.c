#include "broker/listeners/amqp/management/port.h"

#include <string.h>

#include "broker/config/config.h"
#include "broker/listeners/amqp/management/routes.h"
#include "broker/names/tenant.h"
#include "broker/service/audit.h"
#include "broker/service/identity/logins.h"
#include "proto/decimal.h"
#include "runtime/address.h"
#include "runtime/http/http_origin.h"
#include "runtime/http/http_route.h"

struct amqp_api {
    struct rt_http_owner owner;
    struct amqp_calls *calls;
    struct rt_http_route *routes;  // in the order of amqp_api_routes
    struct rt_http_router *router;
    struct rt_http_server *servers[2];  // without and with TLS
    size_t server_count;
    struct rt_list requests;
    struct rt_http_closing closing;
    struct rt_task *closed;
};

// Lives in the arena of the HTTP request.
struct request {
    struct rt_list link;
    struct amqp_api *api;
    struct rt_http_request *http;
    const struct rt_http_route *route;
    const char *path;
    struct broker_login login;
    struct broker_login_check *check;
    struct amqp_call *call;
};

// ANSWERS

// As in the admin API: a refusal, or a change that was or may have been made.
static void request_audit(const struct request *request, int status) {
    const struct amqp_call *call = request->call;
    const char *last = strrchr(request->route->pattern, '/');
    bool changes = strcmp(request->route->method, "GET") != 0 && strcmp(last, "/publish") != 0 &&
                   strcmp(last, "/get") != 0;
    bool is_denied = status == 401 || status == 403;
    if (!is_denied && !(changes && (status < 300 || status >= 500))) return;
    const char *space = call->scope_count == 1 && call->scopes->space ? call->scopes->space : "";
    const struct broker_audit_event event = {
        .kind = is_denied ? BROKER_AUDIT_DENIED : BROKER_AUDIT_CHANGED,
        .user = call->principal.role,
        .peer = rt_http_peer(request->http),
        .protocol = "http",
        .action = request->route->method,
        .tenant = broker_tenant_of(rt_bytes_of(space)),
        .resource = rt_bytes_of(request->path),
        .detail = rt_http_query(request->http, "dry-run") ? "with the parameter dry-run" : NULL,
        .failure = status >= 500 ? rt_http_status_text(status) : NULL};
    broker_service_audit(call->server->service, &event);
}

static void request_reply(struct request *request, int status, struct rt_bytes body) {
    if (request->call) request_audit(request, status);
    rt_list_remove(&request->link);
    rt_http_reply_header(request->http, "Cache-Control", "no-cache");
    rt_http_reply_header(request->http, "X-Content-Type-Options", "nosniff");
    rt_http_reply(request->http, status, "application/json", body);
}

static const char *error_name(int status) {
    switch (status) {
    case 400: return "bad_request";
    case 401: return "not_authorised";
    case 404: return "Object Not Found";
    default: return rt_http_status_text(status);
    }
}

static void request_refuse(struct request *request, int status, const char *reason) {
    json_t *error = json_pack("{s:s, s:o}", "error", error_name(status), "reason",
                              rt_json_text(rt_bytes_of(reason)));
    struct rt_buf text = {0};
    rt_json_print(error, &text);
    json_decref(error);
    if (status == 401)
        rt_http_reply_header(request->http, "WWW-Authenticate", "Basic realm=\"Geminga\"");
    request_reply(request, status, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void on_reply(struct amqp_call *call) {
    struct request *request = call->caller;
    if (call->reason) return request_refuse(request, call->status, call->reason);
    if (call->location) rt_http_reply_header(request->http, "Location", call->location);
    request_reply(request, call->status, rt_buf_bytes(&call->printed));
}

// CALLS

static void argument_set(struct amqp_call *call, const char *name, const char *value) {
    if (value && json_object_set_new(call->arguments, name, json_string(value)))
        amqp_call_refuse(call, 400, "'%s' must be UTF-8", name);
}

static void arguments_read(const struct request *request, struct amqp_call *call) {
    static const char *const of_query[] = {"name",
                                           "use_regex",
                                           "page",
                                           "page_size",
                                           "sort",
                                           "sort_reverse",
                                           "columns",
                                           "disable_stats",
                                           "enable_queue_totals",
                                           "if-empty",
                                           "if-unused",
                                           "dry-run",
                                           "skip-invalid",
                                           NULL};
    static const char *const of_path[] = {"vhost",      "name",     "source",
                                          "queue",      "exchange", "properties_key",
                                          "connection", "user",     NULL};
    for (const char *const *name = of_query; *name; name++)
        argument_set(call, *name, rt_http_query(request->http, *name));
    for (const char *const *name = of_path; *name; name++)
        argument_set(call, *name,
                     rt_http_route_param(request->route, request->path, *name, &call->arena));
    argument_set(call, "reason", rt_http_header(request->http, "X-Reason"));
    if (strstr(request->route->pattern, "/operator-policies"))
        argument_set(call, "operator", "true");
    if (strstr(request->route->pattern, "/topic-permissions")) argument_set(call, "topics", "true");
}

// The header may be passed on to a broker of Apache Pulsar, which takes no token as a password.
static const char *authorization_of(const struct request *request,
                                    const struct broker_identity *identity) {
    const struct rt_bytes token = identity->data;
    bool is_token = rt_bytes_equal(identity->method, RT_BYTES_LITERAL("token"));
    for (size_t i = 0; i < token.size; i++) is_token &= token.data[i] > ' ';
    if (!is_token) return rt_http_header(request->http, "Authorization");
    return rt_arena_print(rt_http_arena(request->http), "Bearer %.*s", (int)token.size,
                          (const char *)token.data);
}

static void on_login(void *owner, rt_err err, const struct broker_identity *identity,
                     const char *why) {
    struct request *request = owner;
    struct amqp_api *api = request->api;
    request->check = NULL;
    if (err) return request_refuse(request, err == RT_EACCESS ? 401 : 503, why);
    struct amqp_call *call = request->call =
        amqp_call_new(api->calls, amqp_api_routes[request->route - api->routes].operation);
    amqp_principal_init(&call->principal, call->server, identity, rt_http_peer(request->http));
    call->authorization = rt_arena_optional_text(&call->arena, authorization_of(request, identity));
    call->user = call->principal.role ? call->principal.role
                                      : rt_arena_text(&call->arena, request->login.user);
    call->text = rt_arena_copy(&call->arena, rt_http_body(request->http));
    call->is_of_port = true;
    call->reply = on_reply;
    call->caller = request;
    arguments_read(request, call);
    amqp_call_start(call);
}

// REQUESTS

// As on AMQP's port, a password that no provider takes leaves the role to the certificate.
static struct broker_login login_read(struct rt_http_request *http) {
    struct broker_login login = broker_login_of_http(http, false);
    if (!rt_bytes_equal(login.method, RT_BYTES_LITERAL("basic"))) return login;
    login.user = proto_text_take(&login.data, ':');
    login.password = login.data;
    login.method = login.data = (struct rt_bytes){0};
    return login;
}

// RabbitMQ ignores slashes at the end, and takes an empty segment for the default exchange.
static const char *path_normalize(struct rt_http_request *http) {
    struct rt_bytes given = rt_bytes_of(rt_http_path(http));
    while (given.size > 1 && given.data[given.size - 1] == '/') given.size--;
    const char *path = rt_arena_text(rt_http_arena(http), given), *gap = strstr(path, "//");
    if (!gap) return path;
    return rt_arena_print(rt_http_arena(http), "%.*s/amq.default%s", (int)(gap - path), path,
                          gap + 1);
}

// A browser adds a password that it has seen to the requests of any page.
static const char *page_refusal(const struct amqp_server *server,
                                const struct rt_http_request *http) {
    const struct broker_config *config = server->service->config;
    const struct rt_http_sites sites = {.is_loopback =
                                            !config->authenticates &&
                                            rt_host_is_loopback(server->listener->bind_address),
                                        .own_name = server->service->host,
                                        .allowed = config->http_allowed_origins};
    return rt_http_site_refusal(http, &sites);
}

static void on_request(struct rt_http_request *http) {
    struct amqp_api *api = rt_container_of(rt_http_owner(http), struct amqp_api, owner);
    struct amqp_server *server = api->calls->server;
    struct request *request = rt_arena_alloc(rt_http_arena(http), sizeof(*request));
    *request = (struct request){.api = api, .http = http, .path = path_normalize(http)};
    rt_list_push_back(&api->requests, &request->link);
    if (api->closed || !server->service->addresses)
        return request_refuse(request, 503, "the broker is starting or stopping");
    const char *refusal = page_refusal(server, http);
    if (refusal) return request_refuse(request, 403, refusal);
    struct rt_http_match match =
        rt_http_router_find(api->router, rt_http_method(http), request->path, rt_http_arena(http));
    if (match.status == 405) rt_http_reply_header(http, "Allow", match.allow);
    if (!match.route && strcmp(request->path, "/") == 0)
        return request_refuse(request, match.status,
                              "This port serves RabbitMQ's management API below /api. The web "
                              "console is at /console/ on the broker's HTTP port (webServicePort, "
                              "8080 by default)");
    if (!match.route)
        return request_refuse(request, match.status,
                              "Geminga does not serve this part of RabbitMQ's management API; see "
                              "docs/amqp.md");
    request->route = match.route;
    request->login = login_read(http);
    request->check =
        broker_login_check_start(server->service->logins, &request->login, request, on_login);
}

// OPENING AND CLOSING

static rt_err port_open(struct amqp_api *api, int64_t port, bool has_tls, struct rt_why *why) {
    static const struct rt_http_route all = {"*", "/*", on_request, "RabbitMQ's management API"};
    const struct amqp_server *server = api->calls->server;
    const char *key = has_tls ? "geminga.amqpAdminPortTls" : "amqpAdminPort";
    const char *host = server->listener->bind_address;
    const struct broker_config *config = server->service->config;
    const struct rt_http_options options = {.owner = &api->owner,
                                            .tls = has_tls ? server->listener->tls : NULL,
                                            .proxies = {config->web_reads_proxy_header,
                                                        config->web_reads_forwarded_for,
                                                        config->trusted_proxies},
                                            .body_size_max = AMQP_CALL_BODY_BYTES_MAX};
    char address[RT_ADDRESS_SIZE];
    if (port < 0) return RT_OK;
    rt_address_print(address, sizeof(address), has_tls ? "tls+tcp" : "tcp", host, (unsigned)port);
    rt_err err = rt_http_server_open(server->loop, address, &all, 1, &options,
                                     &api->servers[api->server_count], why);
    if (err) return rt_why_prefix(why, err, "%s", key);
    uint16_t *bound = has_tls ? &api->calls->https_port : &api->calls->http_port;
    *bound = rt_http_server_port(api->servers[api->server_count++]);
    rt_address_print(address, sizeof(address), has_tls ? "https" : "http", host, *bound);
    rt_log_info(AMQP_LISTENER, "management API listening address=%s", address);
    return RT_OK;
}

rt_err amqp_api_open(struct amqp_calls *calls, struct amqp_api **api, struct rt_why *why) {
    const struct amqp_settings *settings = calls->server->settings;
    if (settings->management_port < 0 && settings->management_port_tls < 0) return RT_OK;
    struct amqp_api *self = *api = RT_NEW(struct amqp_api);
    self->owner.name = AMQP_LISTENER;
    self->calls = calls;
    rt_list_init(&self->requests);
    self->routes = rt_alloc_zero(amqp_api_route_count, sizeof(*self->routes));
    for (size_t i = 0; i < amqp_api_route_count; i++)
        self->routes[i] = (struct rt_http_route){amqp_api_routes[i].method,
                                                 amqp_api_routes[i].pattern, on_request, ""};
    self->router = rt_http_router_new(self->routes, amqp_api_route_count);
    rt_err err = port_open(self, settings->management_port, false, why);
    return err ? err : port_open(self, settings->management_port_tls, true, why);
}

static void next_port_close(struct rt_http_closing *closing) {
    struct amqp_api *api = rt_container_of(closing, struct amqp_api, closing);
    if (api->server_count) return rt_http_server_close(api->servers[--api->server_count], closing);
    rt_defer(api->calls->server->loop, api->closed);
    rt_http_router_free(api->router);
    rt_free(api->routes);
    rt_free(api);
}

void amqp_api_close(struct amqp_api *api, struct rt_task *closed) {
    api->closed = closed;
    while (!rt_list_is_empty(&api->requests)) {
        struct request *request = rt_container_of(api->requests.next, struct request, link);
        if (request->check) broker_login_check_abandon(request->check);
        if (request->call) request->call->reply = NULL;
        request_refuse(request, 503, "the broker is stopping");
    }
    api->closing.closed = next_port_close;
    next_port_close(&api->closing);
}
