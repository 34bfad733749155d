#include "broker/listeners/registry/port.h"

#include "broker/config/config.h"
#include "broker/listeners/registry/routes.h"
#include "broker/names/kafka.h"
#include "broker/names/tenant.h"
#include "broker/service/audit.h"
#include "proto/decimal.h"
#include "runtime/address.h"
#include "runtime/http/http_origin.h"
#include "runtime/http/http_route.h"
#include "runtime/json/size.h"
#include "runtime/utf8.h"

enum { BODY_BYTES_MAX = 1 << 20 };

struct registry_port {
    struct rt_http_owner owner;
    struct registry_server *server;
    struct rt_http_route *routes;  // in the order of registry_routes
    struct rt_http_router *router;
    struct rt_http_server *servers[2];
    size_t server_count;
    struct rt_list requests;
    struct rt_http_closing closing;
    struct rt_task *closed;
};

// Lives in the arena of the HTTP request.
struct request {
    struct rt_list link;
    struct registry_port *port;
    struct rt_http_request *http;
    struct rt_arena *arena;
    const struct registry_route *route;
    const char *space, *subject, *item;
    struct broker_login_check *check;
    struct broker_principal principal;
    struct broker_permission permission;
    bool is_permitted;
};

// ANSWERS

// As in the admin API: a change that was or may have been made. Denials are written by the check.
static void request_audit(const struct request *request, int status) {
    if (!request->is_permitted || request->route->right == BROKER_OP_DESCRIBE ||
        (status >= 300 && status < 500))
        return;
    const struct broker_audit_event event = {
        .kind = BROKER_AUDIT_CHANGED,
        .user = request->principal.role,
        .peer = rt_http_peer(request->http),
        .protocol = "http",
        .action = request->route->method,
        .tenant = broker_tenant_of(rt_bytes_of(request->space)),
        .resource = rt_bytes_of(rt_http_path(request->http)),
        .detail = "schema registry",
        .failure = status >= 500 ? rt_http_status_text(status) : NULL};
    broker_service_audit(request->port->server->service, &event);
}

static void on_reply(void *caller, int status, json_t *answer) {
    struct request *request = caller;
    struct rt_buf text = {0};
    request_audit(request, status);
    rt_list_remove(&request->link);
    if (request->check) broker_login_check_abandon(request->check);
    broker_permission_abandon(&request->permission);
    broker_principal_fini(&request->principal);
    if (json_is_string(answer))
        rt_buf_append(&text, rt_bytes_of(json_string_value(answer)));
    else
        rt_json_print(answer, &text);
    if (status == REGISTRY_UNAUTHORIZED)
        rt_http_reply_header(request->http, "WWW-Authenticate", "Basic realm=\"Geminga\"");
    rt_http_reply_header(request->http, "Cache-Control", "no-cache");
    rt_http_reply_header(request->http, "X-Content-Type-Options", "nosniff");
    rt_http_reply(request->http, status, "application/vnd.schemaregistry.v1+json",
                  rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void request_refuse(struct request *request, int code, const char *message) {
    json_t *error = registry_error_json(code, message);
    on_reply(request, registry_error_status(code), error);
    json_decref(error);
}

// PERMISSIONS

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct request *request = rt_container_of(permission, struct request, permission);
    const struct rt_bytes text = rt_http_body(request->http);
    const bool has_body = request->route->method[0] == 'P';
    struct rt_why why = {"the body must be a JSON object"};
    json_t *body = NULL;
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return request_refuse(request, REGISTRY_FORBIDDEN,
                              rt_arena_print(request->arena,
                                             "User is denied this operation on %s%s in %s",
                                             *request->subject ? "the subject " : "the registry",
                                             request->subject, request->space));
    if (err || request->port->server->idle)
        return request_refuse(request, REGISTRY_UNAVAILABLE, "Permissions cannot be checked now");
    if (has_body &&
        (rt_json_is_too_large(text) || rt_json_parse(text, &body, &why) || !json_is_object(body))) {
        json_decref(body);
        return request_refuse(request, REGISTRY_BAD_REQUEST, why.text);
    }
    struct registry_call *call = registry_call_new(request->port->server, request->space);
    request->is_permitted = true;
    call->subject = rt_arena_text(&call->arena, rt_bytes_of(request->subject));
    call->item = rt_arena_text(&call->arena, rt_bytes_of(request->item));
    call->query = rt_arena_text(&call->arena, rt_bytes_of(rt_http_query_text(request->http)));
    call->body = body;
    const char *agent = rt_http_header(request->http, "User-Agent");
    call->is_of_java = agent && strstr(agent, "Java");
    call->is_raw = request->route->is_raw;
    call->reply = on_reply;
    call->caller = request;
    registry_call_start(call, request->route->need, request->route->run);
}

// The subjects TOPIC-key and TOPIC-value belong to Kafka's topic of that name.
static bool topic_find(const struct request *request, struct broker_name *topic) {
    const char *dash = strrchr(request->subject, '-');
    if (!dash || (strcmp(dash, "-key") != 0 && strcmp(dash, "-value") != 0) ||
        strchr(request->subject, '/'))
        return false;
    char *full = rt_arena_print(request->arena, "persistent://%s/%.*s", request->space,
                                (int)(dash - request->subject), request->subject);
    broker_kafka_name_escape(full, strlen(full));
    return !broker_name_parse(rt_bytes_of(full), topic);
}

static void permission_ask(struct request *request) {
    const enum broker_operation right = request->route->right;
    struct broker_name topic;
    struct broker_access access = {.action = right == BROKER_OP_DESCRIBE ? BROKER_LOOKUP
                                             : right == BROKER_OP_WRITE  ? BROKER_PRODUCE
                                                                         : BROKER_MANAGE,
                                   .space = rt_bytes_of(request->space),
                                   .question = {.resource = BROKER_ON_TOPIC, .operation = right}};
    if (right != BROKER_OP_DESCRIBE && topic_find(request, &topic))
        access.topic = &topic;
    else
        access.accepts_any_topic = access.action != BROKER_MANAGE;
    broker_permission_check(&request->permission, &request->principal, &access, on_permission);
}

static void on_login(void *owner, rt_err err, const struct broker_identity *identity,
                     const char *why) {
    struct request *request = owner;
    request->check = NULL;
    if (err)
        return request_refuse(
            request, err == RT_EACCESS ? REGISTRY_UNAUTHORIZED : REGISTRY_UNAVAILABLE, why);
    request->principal.protocol = "http";
    broker_principal_assume(&request->principal, identity->role, NULL);
    broker_principal_set_role_lists(
        &request->principal,
        (struct broker_role_lists){.client = identity->role_list,
                                   .host = broker_host_of(rt_http_peer(request->http))});
    permission_ask(request);
}

// As in Kafka's SASL/PLAIN, a password may be a token.
static void login_start(struct request *request) {
    struct broker_login login = broker_login_of_http(request->http, false);
    if (rt_bytes_equal(login.method, RT_BYTES_LITERAL("basic"))) {
        login.user = proto_text_take(&login.data, ':');
        login.password = login.data;
        login.method = login.data = (struct rt_bytes){0};
    }
    request->check =
        broker_login_check_start(request->port->server->service->logins, &login, request, on_login);
}

// REQUESTS

// Returns the path without a slash at its end, and without /namespaces/TENANT/NAMESPACE in front.
static const char *path_read(struct request *request) {
    struct rt_bytes path = rt_bytes_of(rt_http_path(request->http));
    request->space = request->port->server->settings->space;
    if (rt_bytes_strip(&path, "/namespaces/")) {
        const char *tenant = rt_arena_text(request->arena, proto_text_take(&path, '/'));
        const char *local = rt_arena_text(request->arena, proto_text_take(&path, '/'));
        request->space = rt_arena_print(request->arena, "%s/%s", tenant, local);
    }
    while (rt_bytes_strip(&path, "/")) {
    }
    while (path.size && path.data[path.size - 1] == '/') path.size--;
    return rt_arena_print(request->arena, "/%s", rt_arena_text(request->arena, path));
}

// Returns why the subject in the path is refused, or NULL.
static const char *subject_read(struct request *request, const char *given) {
    struct rt_bytes name = rt_bytes_of(given);
    rt_bytes_strip(&name, ":.:");
    request->subject = (const char *)name.data;
    if (rt_bytes_starts_with(name, RT_BYTES_LITERAL(":.")))
        return "Contexts are not supported. Each namespace has a registry of its own, below "
               "/namespaces/TENANT/NAMESPACE";
    bool is_valid = name.size && name.size <= REGISTRY_SUBJECT_BYTES_MAX &&
                    rt_utf8_valid_size(name) == name.size;
    for (size_t i = 0; i < name.size; i++) is_valid &= name.data[i] >= ' ' && name.data[i] != 0x7f;
    return is_valid ? NULL : "A subject has 1 to 512 bytes of UTF-8 without control characters";
}

// A browser adds a password that it has seen to the requests of any page.
static const char *page_refusal(const struct registry_server *server,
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
    struct registry_port *port = rt_container_of(rt_http_owner(http), struct registry_port, owner);
    struct rt_arena *arena = rt_http_arena(http);
    struct request *request = rt_arena_alloc(arena, sizeof(*request));
    *request = (struct request){.port = port, .http = http, .arena = arena, .subject = ""};
    broker_principal_init(&request->principal, port->server->service, NULL);
    rt_list_push_back(&port->requests, &request->link);
    if (port->server->idle || !port->server->service->addresses)
        return request_refuse(request, REGISTRY_UNAVAILABLE, "The broker is starting or stopping");
    const char *refusal = page_refusal(port->server, http), *path = path_read(request);
    if (refusal) return request_refuse(request, REGISTRY_FORBIDDEN, refusal);
    if (!registry_space_is_valid(request->space))
        return request_refuse(request, REGISTRY_NOT_FOUND, "The namespace's name is not valid");
    const struct rt_http_match match =
        rt_http_router_find(port->router, rt_http_method(http), path, arena);
    if (match.status == 405) rt_http_reply_header(http, "Allow", match.allow);
    if (!match.route)
        return request_refuse(request, match.status,
                              "Geminga does not serve this part of Confluent's API; see "
                              "docs/schema-registry.md");
    const char *subject = rt_http_route_param(match.route, path, "subject", arena);
    const char *item = rt_http_route_param(match.route, path, "item", arena);
    request->route = &registry_routes[match.route - port->routes];
    request->item = item ? item : "";
    refusal = subject ? subject_read(request, subject) : NULL;
    if (refusal) return request_refuse(request, REGISTRY_INVALID_SUBJECT, refusal);
    login_start(request);
}

// OPENING AND CLOSING

static rt_err server_open(struct registry_port *port, bool has_tls, const char **url,
                          struct rt_why *why) {
    static const struct rt_http_route all = {"*", "/*", on_request, "Confluent's schema registry"};
    struct registry_server *server = port->server;
    const int64_t number = has_tls ? server->settings->port_tls : server->settings->port;
    const char *host = server->listener->bind_address, *scheme = has_tls ? "https" : "http";
    const struct broker_config *config = server->service->config;
    const struct rt_http_options options = {.owner = &port->owner,
                                            .tls = has_tls ? server->listener->tls : NULL,
                                            .proxies = {config->web_reads_proxy_header,
                                                        config->web_reads_forwarded_for,
                                                        config->trusted_proxies},
                                            .body_size_max = BODY_BYTES_MAX};
    char address[RT_ADDRESS_SIZE];
    if (number < 0) return RT_OK;
    rt_address_print(address, sizeof(address), has_tls ? "tls+tcp" : "tcp", host, (unsigned)number);
    const rt_err err = rt_http_server_open(server->service->loop, address, &all, 1, &options,
                                           &port->servers[port->server_count], why);
    if (err) return rt_why_prefix(why, err, "geminga.schemaRegistryPort%s", has_tls ? "Tls" : "");
    const uint16_t bound = rt_http_server_port(port->servers[port->server_count++]);
    rt_address_print(address, sizeof(address), scheme, host, bound);
    rt_log_info(REGISTRY_LISTENER, "schema registry listening address=%s", address);
    rt_address_print(server->urls[has_tls], RT_ADDRESS_SIZE, scheme, server->service->host, bound);
    *url = server->urls[has_tls];
    return RT_OK;
}

rt_err registry_port_open(struct registry_server *server, struct broker_address *address,
                          struct rt_why *why) {
    struct registry_port *port = server->port = RT_NEW(struct registry_port);
    port->owner.name = REGISTRY_LISTENER;
    port->server = server;
    rt_list_init(&port->requests);
    port->routes = rt_alloc_zero(registry_route_count, sizeof(*port->routes));
    for (size_t i = 0; i < registry_route_count; i++)
        port->routes[i] = (struct rt_http_route){registry_routes[i].method,
                                                 registry_routes[i].pattern, on_request, ""};
    port->router = rt_http_router_new(port->routes, registry_route_count);
    const rt_err err = server_open(port, false, &address->url, why);
    if (port->server_count) address->port = rt_http_server_port(port->servers[0]);
    return err ? err : server_open(port, true, &address->url_tls, why);
}

static void next_server_close(struct rt_http_closing *closing) {
    struct registry_port *port = rt_container_of(closing, struct registry_port, closing);
    if (port->server_count)
        return rt_http_server_close(port->servers[--port->server_count], closing);
    rt_defer(port->server->service->loop, port->closed);
    rt_http_router_free(port->router);
    rt_free(port->routes);
    rt_free(port);
}

void registry_port_close(struct registry_port *port, struct rt_task *closed) {
    port->closed = closed;
    while (!rt_list_is_empty(&port->requests))
        request_refuse(rt_container_of(port->requests.next, struct request, link),
                       REGISTRY_UNAVAILABLE, "The broker is stopping");
    port->closing.closed = next_server_close;
    next_server_close(&port->closing);
}
