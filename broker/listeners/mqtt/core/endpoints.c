#include "broker/listeners/mqtt/core/endpoints.h"

#include "broker/service/service.h"

// The first four schemes are those of MQTT-on-Pulsar (MoP). Most clients use the last two.
static const struct broker_scheme schemes[] = {
    {.name = "mqtt"},
    {.name = "mqtt+ssl", .has_tls = true},
    {.name = "ws", .has_websocket = true},
    {.name = "ws+ssl", .has_tls = true, .has_websocket = true},
    {.name = "mqtts", .has_tls = true},
    {.name = "wss", .has_tls = true, .has_websocket = true},
    {0}};
static const struct broker_endpoint_syntax syntax = {.schemes = schemes,
                                                     .advice =
                                                         "mqtt://, mqtt+ssl://, ws:// or ws+ssl://",
                                                     .count_max = BROKER_ENDPOINTS_MAX,
                                                     .has_path = true};

static bool namespace_is_valid(const char *space) {
    const char *slash = strchr(space, '/');
    return slash && broker_label_is_valid(RT_BYTES(space, (size_t)(slash - space))) &&
           broker_label_is_valid(rt_bytes_of(slash + 1));
}

rt_err mqtt_endpoints_parse(const struct mqtt_settings *settings, struct rt_arena *arena,
                            struct mqtt_endpoints *endpoints, struct rt_why *why) {
    const char *space = rt_arena_print(arena, "%s/%s", settings->tenant, settings->space);
    endpoints->count = 0;
    if (!namespace_is_valid(space))
        return rt_why_set(
            why, RT_EINVAL,
            "defaultTenant and defaultNamespace must each be one name, such as public and default");
    rt_err err = broker_endpoints_parse(settings->listeners, &syntax, endpoints->items,
                                        &endpoints->count, why);
    if (err) return rt_why_prefix(why, err, "mqttListeners");
    for (size_t i = 0; i < endpoints->count; i++) {
        struct broker_endpoint *endpoint = &endpoints->items[i];
        endpoint->space = endpoint->path.size ? rt_arena_text(arena, endpoint->path) : space;
        if (!namespace_is_valid(endpoint->space))
            return rt_why_set(why, RT_EINVAL,
                              "mqttListeners: %s: only /TENANT/NAMESPACE may follow the port",
                              rt_arena_text(arena, endpoint->entry));
    }
    return RT_OK;
}

size_t mqtt_endpoints_first_of_namespace(const struct mqtt_endpoints *endpoints, size_t index) {
    size_t first = 0;
    while (strcmp(endpoints->items[first].space, endpoints->items[index].space) != 0) first++;
    return first;
}
