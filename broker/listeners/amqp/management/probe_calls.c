// Health checks, and the short answers that frameworks want before they use a server.
#include <ctype.h>

#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "proto/decimal.h"
#include "runtime/text/comma_list.h"

// WHAT THE SERVER IS

static void cluster_answer(struct amqp_call *call) {
    call->answer = json_pack("{s:s}", "name", broker_service_cluster(call->server->service));
}

static void version_answer(struct amqp_call *call) {
    call->answer = rt_json_text(rt_bytes_of(call->server->settings->version));
}

// Lists those of RabbitMQ's feature flags that this broker supports. None can be switched off.
static void features_answer(struct amqp_call *call) {
    static const char *const features[][2] = {
        {"detailed_queues_endpoint", "The path /api/queues/detailed"},
        {"implicit_default_bindings", "The default exchange reaches each queue by its name"},
        {"quorum_queue", "Queues of the type quorum"},
        {"rabbit_exchange_type_local_random", "Exchanges of the type x-local-random"},
        {"stream_queue", "Queues of the type stream"},
        {"virtual_host_metadata", "Descriptions, tags and default queue types of vhosts"}};
    call->answer = json_array();
    for (size_t i = 0; i < sizeof(features) / sizeof(features[0]); i++)
        json_array_append_new(call->answer,
                              json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "name", features[i][0],
                                        "desc", features[i][1], "doc_url", "", "state", "enabled",
                                        "stability", "required", "provided_by", "rabbit"));
}

static void global_parameters_answer(struct amqp_call *call) {
    call->answer = json_pack("[{s:s, s:s}]", "name", "cluster_name", "value",
                             broker_service_cluster(call->server->service));
}

// In Geminga limits belong to tenants, so no vhost or user has any.
static void limits_answer(struct amqp_call *call) {
    call->answer = json_array();
}

const struct amqp_operation amqp_show_cluster = {.steps = {cluster_answer}};
const struct amqp_operation amqp_show_version = {.steps = {version_answer}};
const struct amqp_operation amqp_list_features = {.steps = {features_answer}};
const struct amqp_operation amqp_list_global_parameters = {.steps = {global_parameters_answer}};
const struct amqp_operation amqp_list_limits = {.steps = {amqp_step_open_vhosts, limits_answer}};

// LISTENERS: those of this broker for which RabbitMQ has a name

static const struct protocol {
    const char *name, *aliases;
    const char *listener, *schemes;  // no listener: the management API
} protocols[] = {{"amqp", "amqp091,amqp0-9-1,amqp0_9_1", AMQP_LISTENER, "amqp"},
                 {"amqp/ssl", "amqps", AMQP_LISTENER, "amqps"},
                 {"mqtt", "mqtt3.1,mqtt311,mqtt3.1.1,mqtt5", "mqtt", "mqtt"},
                 {"mqtt/ssl", "mqtts,mqtt+ssl,mqtt+tls", "mqtt", "mqtt+ssl,mqtts"},
                 {"http/web-mqtt", "web-mqtt,web_mqtt,webmqtt", "mqtt", "ws"},
                 {"https/web-mqtt", "web-mqtt/tls,web-mqtt+tls", "mqtt", "ws+ssl,wss"},
                 {"http", "management,http_api,management_ui", NULL, "http"},
                 {"https", "", NULL, "https"},
                 {0}};

// Appends the ports on which this broker serves the protocol.
static void ports_collect(const struct amqp_call *call, const struct protocol *protocol,
                          json_t *ports) {
    if (!protocol->listener) {
        const bool has_tls = strcmp(protocol->schemes, "https") == 0;
        const int64_t port = call->calls->port.numbers[has_tls];
        if (port > 0) json_array_append_new(ports, json_integer(port));
        return;
    }
    const struct broker_address *address =
        broker_service_address(call->server->service, protocol->listener);
    const char *urls = address && address->url ? address->url : "";
    for (struct rt_bytes url; (url = rt_comma_list_next(&urls)).size;) {
        if (!rt_comma_list_has(protocol->schemes, proto_text_take(&url, ':'))) continue;
        struct rt_bytes last = {0};
        int64_t port;
        while (url.size) last = proto_text_take(&url, ':');
        if (proto_decimal_read(last, &port)) json_array_append_new(ports, json_integer(port));
    }
}

// HEALTH CHECKS

// Reaching this step proves health, because opening a vhost takes a round trip to the leader of the
// metadata service.
static void health_answer(struct amqp_call *call) {
    call->answer = json_pack("{s:s}", "status", "ok");
}

// Takes over the references to `missing` and `present`.
static void no_listener_answer(struct amqp_call *call, json_t *missing, const char *member,
                               json_t *present) {
    call->status = 503;
    call->answer = json_pack("{s:s, s:s, s:o, s:o}", "status", "failed", "reason",
                             "No active listener", "missing", missing, member, present);
}

static void port_answer(struct amqp_call *call) {
    int64_t wanted;
    if (!proto_decimal_read(amqp_call_name(call), &wanted))
        return amqp_call_refuse(call, 400, "Invalid port");
    json_t *ports = amqp_call_keep(call, json_array());
    for (const struct protocol *at = protocols; at->name; at++) ports_collect(call, at, ports);
    for (size_t i = 0; i < json_array_size(ports); i++) {
        if (json_integer_value(json_array_get(ports, i)) != wanted) continue;
        call->answer = json_pack("{s:s, s:I}", "status", "ok", "port", (json_int_t)wanted);
        return;
    }
    no_listener_answer(call, json_integer(wanted), "ports", json_copy(ports));
}

static const char *protocol_name(struct rt_arena *arena, struct rt_bytes given) {
    char *name = rt_arena_text(arena, given);
    for (char *at = name; *at; at++) *at = (char)tolower((unsigned char)*at);
    for (const struct protocol *at = protocols; at->name; at++) {
        if (rt_comma_list_has(at->aliases, rt_bytes_of(name))) return at->name;
    }
    return name;
}

static void protocols_answer(struct amqp_call *call) {
    json_t *present = json_array(), *missing = json_array();
    json_t *ports = amqp_call_keep(call, json_array());
    for (const struct protocol *at = protocols; at->name; at++) {
        json_array_clear(ports);
        ports_collect(call, at, ports);
        if (json_array_size(ports)) json_array_append_new(present, json_string(at->name));
    }
    for (struct rt_bytes rest = amqp_call_name(call); rest.size;) {
        const char *name = protocol_name(&call->arena, proto_text_take(&rest, ','));
        if (!rt_json_has_text(present, name)) json_array_append_new(missing, json_string(name));
    }
    if (json_array_size(missing)) return no_listener_answer(call, missing, "protocols", present);
    json_decref(missing);
    call->answer = json_pack("{s:s, s:o}", "status", "ok", "protocols", present);
}

const struct amqp_operation amqp_check_health = {.steps = {amqp_step_open_vhosts, health_answer}};
const struct amqp_operation amqp_check_port = {.steps = {port_answer}};
const struct amqp_operation amqp_check_protocols = {.steps = {protocols_answer}};
