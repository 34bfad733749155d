#include "broker/listeners/registry/port.h"

#include "broker/listeners/registry/routes.h"
#include "broker/names/kafka.h"
#include "broker/names/tenant.h"
#include "proto/decimal.h"
#include "runtime/address.h"
#include "runtime/json/size.h"
#include "runtime/utf8.h"

enum { BODY_BYTES_MAX = 1 << 20 };

struct request {
    struct broker_http_request base;
    struct registry_server *server;
    const struct registry_route *route;
    const char *space, *subject, *item;
    struct broker_principal principal;  // zeroed until the login
    struct broker_permission permission;
    bool is_permitted;
};

// ANSWERS

// Audits a change that was or may have been made, as the admin API does. Denials are written by the
// permission check.
static void request_audit(const struct request *request, int status) {
    if (!request->is_permitted || request->route->right == BROKER_OP_DESCRIBE ||
        (status >= 300 && status < 500))
        return;
    const struct broker_audit_event event = {
        .kind = BROKER_AUDIT_CHANGED,
        .user = request->principal.role,
        .tenant = broker_tenant_of(rt_bytes_of(request->space)),
        .resource = rt_bytes_of(rt_http_path(request->base.http)),
        .detail = "schema registry"};
    broker_http_audit(&request->base, status, event);
}

static void on_reply(void *caller, int status, json_t *answer) {
    struct request *request = caller;
    struct rt_buf text = {0};
    request_audit(request, status);
    broker_permission_abandon(&request->permission);
    if (request->principal.service) broker_principal_fini(&request->principal);
    if (json_is_string(answer))
        rt_buf_append(&text, rt_bytes_of(json_string_value(answer)));
    else
        rt_json_print(answer, &text);
    broker_http_reply(&request->base, status, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void request_refuse(struct request *request, int code, const char *message) {
    json_t *error = registry_error_json(code, message);
    on_reply(request, registry_error_status(code), error);
    json_decref(error);
}

static void on_http_request_refused(struct broker_http_request *base, int status, const char *why) {
    request_refuse(rt_container_of(base, struct request, base),
                   status == 403 ? REGISTRY_FORBIDDEN : status, why);
}

// PERMISSIONS

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct request *request = rt_container_of(permission, struct request, permission);
    const struct rt_bytes text = rt_http_body(request->base.http);
    const bool has_body = request->route->method[0] == 'P';
    struct rt_why why = {"the body must be a JSON object"};
    json_t *body = NULL;
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return request_refuse(request, REGISTRY_FORBIDDEN,
                              rt_arena_print(request->base.arena,
                                             "User is denied this operation on %s%s in %s",
                                             *request->subject ? "the subject " : "the registry",
                                             request->subject, request->space));
    if (err || request->server->idle)
        return request_refuse(request, REGISTRY_UNAVAILABLE, "Permissions cannot be checked now");
    if (has_body &&
        (rt_json_is_too_large(text) || rt_json_parse(text, &body, &why) || !json_is_object(body))) {
        json_decref(body);
        return request_refuse(request, REGISTRY_BAD_REQUEST, why.text);
    }
    struct registry_call *call = registry_call_new(request->server, request->space);
    request->is_permitted = true;
    call->subject = rt_arena_text(&call->arena, rt_bytes_of(request->subject));
    call->item = rt_arena_text(&call->arena, rt_bytes_of(request->item));
    call->query = rt_arena_text(&call->arena, rt_bytes_of(rt_http_query_text(request->base.http)));
    call->body = body;
    const char *agent = rt_http_header(request->base.http, "User-Agent");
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
    char *full = rt_arena_print(request->base.arena, "persistent://%s/%.*s", request->space,
                                (int)(dash - request->subject), request->subject);
    broker_kafka_name_escape(full, strlen(full));
    return !broker_name_parse(rt_bytes_of(full), topic);
}

static void permission_check(struct request *request) {
    const enum broker_operation right = request->route->right;
    struct broker_name topic;
    struct broker_access access = {.action = right == BROKER_OP_DESCRIBE ? BROKER_LOOKUP
                                             : right == BROKER_OP_WRITE  ? BROKER_PRODUCE
                                                                         : BROKER_MANAGE,
                                   .space = rt_bytes_of(request->space),
                                   .query = {.resource = BROKER_ON_TOPIC, .operation = right}};
    if (right != BROKER_OP_DESCRIBE && topic_find(request, &topic))
        access.topic = &topic;
    else
        access.accepts_any_topic = access.action != BROKER_MANAGE;
    broker_permission_check(&request->permission, &request->principal, &access,
                            on_permission_checked);
}

static void on_login(struct broker_http_request *base, const struct broker_identity *identity) {
    struct request *request = rt_container_of(base, struct request, base);
    broker_principal_init(&request->principal, request->server->service, NULL);
    request->principal.protocol = "http";
    broker_principal_assume(&request->principal, identity->role, NULL);
    broker_principal_set_role_lists(
        &request->principal,
        (struct broker_role_lists){.client = identity->role_list,
                                   .host = broker_host_of(rt_http_peer(request->base.http))});
    permission_check(request);
}

// REQUESTS

// Returns the path without a slash at its end, and without /namespaces/TENANT/NAMESPACE in front.
static const char *path_read(struct request *request) {
    struct rt_bytes path = rt_bytes_of(rt_http_path(request->base.http));
    request->space = request->server->settings->space;
    if (rt_bytes_strip(&path, "/namespaces/")) {
        const char *tenant = rt_arena_text(request->base.arena, proto_text_take(&path, '/'));
        const char *local = rt_arena_text(request->base.arena, proto_text_take(&path, '/'));
        request->space = rt_arena_print(request->base.arena, "%s/%s", tenant, local);
    }
    while (rt_bytes_strip(&path, "/")) {
    }
    while (path.size && path.data[path.size - 1] == '/') path.size--;
    return rt_arena_print(request->base.arena, "/%s", rt_arena_text(request->base.arena, path));
}

// Returns why the subject in the path is refused, or NULL.
static const char *subject_read_topic(struct request *request, const char *given) {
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

static void request_begin(struct broker_http_request *base) {
    struct request *request = rt_container_of(base, struct request, base);
    request->server = rt_container_of(base->port, struct registry_server, port);
    request->subject = "";
    if (request->server->idle)
        return request_refuse(request, REGISTRY_UNAVAILABLE, "The broker is stopping");
    const char *path = path_read(request);
    if (!registry_space_is_valid(request->space))
        return request_refuse(request, REGISTRY_NOT_FOUND, "The namespace's name is not valid");
    const char *unknown =
        "Geminga does not serve this part of Confluent's API; see docs/schema-registry.md";
    if (!broker_http_find_route(base, path, unknown)) return;
    const char *subject = rt_http_route_param(base->route, path, "subject", base->arena);
    const char *item = rt_http_route_param(base->route, path, "item", base->arena);
    request->route = &registry_routes[base->route_index];
    request->item = item ? item : "";
    const char *refusal = subject ? subject_read_topic(request, subject) : NULL;
    if (refusal) return request_refuse(request, REGISTRY_INVALID_SUBJECT, refusal);
    broker_http_log_in(base);
}

// OPENING

static struct rt_http_route route_at(size_t index) {
    return (struct rt_http_route){.method = registry_routes[index].method,
                                  .pattern = registry_routes[index].pattern};
}

static const char *url_print(struct registry_server *server, bool has_tls) {
    if (server->port.numbers[has_tls] < 0) return NULL;
    rt_address_print(server->urls[has_tls], RT_ADDRESS_SIZE, has_tls ? "https" : "http",
                     server->service->host, (unsigned)server->port.numbers[has_tls]);
    return server->urls[has_tls];
}

rt_err registry_port_open(struct registry_server *server, struct broker_address *address,
                          struct rt_why *why) {
    server->port = (struct broker_http_port){
        .listener = server->listener,
        .title = "schema registry",
        .keys = {"geminga.schemaRegistryPort", "geminga.schemaRegistryPortTls"},
        .numbers = {server->settings->port, server->settings->port_tls},
        .content_type = "application/vnd.schemaregistry.v1+json",
        .request_size = sizeof(struct request),
        .body_size_max = BODY_BYTES_MAX,
        .route_count = registry_route_count,
        .route_at = route_at,
        .begin = request_begin,
        .logged_in = on_login,
        .refuse = on_http_request_refused};
    const rt_err err = broker_http_port_open(&server->port, why);
    if (err) return err;
    address->url = url_print(server, false);
    address->url_tls = url_print(server, true);
    if (address->url) address->port = (uint16_t)server->port.numbers[0];
    return RT_OK;
}
