#include "broker/listeners/amqp/management/port.h"

#include <string.h>

#include "broker/listeners/amqp/management/routes.h"
#include "broker/names/tenant.h"

struct request {
    struct broker_http_request base;
    const char *path;
    struct amqp_call *call;
};

// ANSWERS

// Writes an audit line, as in the admin API: for a refusal, or a change that was or may have been
// made.
static void request_audit(const struct request *request, int status) {
    const struct amqp_call *call = request->call;
    const char *last = strrchr(request->base.route->pattern, '/');
    bool changes = strcmp(request->base.route->method, "GET") != 0 &&
                   strcmp(last, "/publish") != 0 && strcmp(last, "/get") != 0;
    bool is_denied = status == 401 || status == 403;
    if (!is_denied && !(changes && (status < 300 || status >= 500))) return;
    const char *space = call->scope_count == 1 && call->scopes->space ? call->scopes->space : "";
    const char *dry_run = rt_http_query(request->base.http, "dry-run");
    const struct broker_audit_event event = {
        .kind = is_denied ? BROKER_AUDIT_DENIED : BROKER_AUDIT_CHANGED,
        .user = call->principal.role,
        .tenant = broker_tenant_of(rt_bytes_of(space)),
        .resource = rt_bytes_of(request->path),
        .detail = dry_run ? "with the parameter dry-run" : NULL};
    broker_http_audit(&request->base, status, event);
}

static void request_reply(struct request *request, int status, struct rt_bytes body) {
    if (request->call) {
        request->call->reply = NULL;
        request_audit(request, status);
    }
    broker_http_reply(&request->base, status, body);
}

static const char *error_name(int status) {
    switch (status) {
    case 400: return "bad_request";
    case 401: return "not_authorised";
    case 404: return "Object Not Found";
    default: return rt_http_status_text(status);
    }
}

static void request_refuse(struct broker_http_request *base, int status, const char *reason) {
    json_t *error = json_pack("{s:s, s:o}", "error", error_name(status), "reason",
                              rt_json_text(rt_bytes_of(reason)));
    struct rt_buf text = {0};
    rt_json_print(error, &text);
    json_decref(error);
    request_reply(rt_container_of(base, struct request, base), status, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void http_reply_send(struct amqp_call *call) {
    struct request *request = call->caller;
    if (call->reason) return request_refuse(&request->base, call->status, call->reason);
    if (call->location) rt_http_reply_header(request->base.http, "Location", call->location);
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
        argument_set(call, *name, rt_http_query(request->base.http, *name));
    for (const char *const *name = of_path; *name; name++)
        argument_set(call, *name,
                     rt_http_route_param(request->base.route, request->path, *name, &call->arena));
    argument_set(call, "reason", rt_http_header(request->base.http, "X-Reason"));
    if (strstr(request->base.route->pattern, "/operator-policies"))
        argument_set(call, "operator", "true");
    if (strstr(request->base.route->pattern, "/topic-permissions"))
        argument_set(call, "topics", "true");
}

// Returns the Authorization header, with a token as "Bearer": it may be passed on to a broker of
// Apache Pulsar, which takes no token as a password.
static const char *authorization_of(const struct request *request,
                                    const struct broker_identity *identity) {
    const struct rt_bytes token = identity->data;
    bool is_token = rt_bytes_equal(identity->method, RT_BYTES_LITERAL("token"));
    for (size_t i = 0; i < token.size; i++) is_token &= token.data[i] > ' ';
    if (!is_token) return rt_http_header(request->base.http, "Authorization");
    return rt_arena_print(rt_http_arena(request->base.http), "Bearer %.*s", (int)token.size,
                          (const char *)token.data);
}

static void on_authenticated(struct broker_http_request *base,
                             const struct broker_identity *identity) {
    struct request *request = rt_container_of(base, struct request, base);
    struct amqp_call *call = request->call =
        amqp_call_new(rt_container_of(base->port, struct amqp_calls, port),
                      amqp_api_routes[base->route_index].operation);
    amqp_principal_init(&call->principal, call->server, identity, rt_http_peer(request->base.http));
    call->authorization = rt_arena_optional_text(&call->arena, authorization_of(request, identity));
    call->user =
        call->principal.role ? call->principal.role : rt_arena_text(&call->arena, base->login.user);
    call->text = rt_arena_copy(&call->arena, rt_http_body(request->base.http));
    call->is_of_port = true;
    call->reply = http_reply_send;
    call->caller = request;
    arguments_read(request, call);
    amqp_call_start(call);
}

// REQUESTS

// RabbitMQ ignores slashes at the end, and takes an empty segment for the default exchange.
static const char *path_normalize(struct rt_http_request *http) {
    struct rt_bytes given = rt_bytes_of(rt_http_path(http));
    while (given.size > 1 && given.data[given.size - 1] == '/') given.size--;
    const char *path = rt_arena_text(rt_http_arena(http), given), *gap = strstr(path, "//");
    if (!gap) return path;
    return rt_arena_print(rt_http_arena(http), "%.*s/amq.default%s", (int)(gap - path), path,
                          gap + 1);
}

static void request_begin(struct broker_http_request *base) {
    const char *path = path_normalize(base->http);
    const char *unknown =
        strcmp(path, "/") == 0
            ? "This port serves RabbitMQ's management API below /api. The web console is at "
              "/console/ on the broker's HTTP port (webServicePort, 8080 by default)"
            : "Geminga does not serve this part of RabbitMQ's management API; see docs/amqp.md";
    rt_container_of(base, struct request, base)->path = path;
    if (broker_http_find_route(base, path, unknown)) broker_http_log_in(base);
}

static struct rt_http_route route_at(size_t index) {
    return (struct rt_http_route){.method = amqp_api_routes[index].method,
                                  .pattern = amqp_api_routes[index].pattern};
}

rt_err amqp_api_open(struct amqp_calls *calls, struct rt_why *why) {
    const struct amqp_settings *settings = calls->server->settings;
    calls->port = (struct broker_http_port){
        .listener = calls->server->listener,
        .title = "management API",
        .keys = {"amqpAdminPort", "geminga.amqpAdminPortTls"},
        .numbers = {settings->management_port, settings->management_port_tls},
        .content_type = "application/json",
        .request_size = sizeof(struct request),
        .body_size_max = AMQP_CALL_BODY_BYTES_MAX,
        .route_count = amqp_api_route_count,
        .route_at = route_at,
        .begin = request_begin,
        .logged_in = on_authenticated,
        .refuse = request_refuse};
    return broker_http_port_open(&calls->port, why);
}
