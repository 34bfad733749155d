#include "broker/listeners/mqtt/core/endpoints.h"

#include "broker/service/service.h"
#include "runtime/address.h"
#include "runtime/text/comma_list.h"

// The first four are MoP's names, and the last two are those of most clients.
static const struct mqtt_endpoint schemes[] = {
    {.scheme = "mqtt"},
    {.scheme = "mqtt+ssl", .has_tls = true},
    {.scheme = "ws", .has_websocket = true},
    {.scheme = "ws+ssl", .has_tls = true, .has_websocket = true},
    {.scheme = "mqtts", .has_tls = true},
    {.scheme = "wss", .has_tls = true, .has_websocket = true},
};

static const struct mqtt_endpoint *scheme_find(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (rt_bytes_equal(name, rt_bytes_of(schemes[i].scheme))) return &schemes[i];
    }
    return NULL;
}

static bool namespace_is_valid(const char *space) {
    const char *slash = strchr(space, '/');
    return slash && broker_label_is_valid(RT_BYTES(space, (size_t)(slash - space))) &&
           broker_label_is_valid(rt_bytes_of(slash + 1));
}

// Cuts the namespace off `entry`.
static rt_err entry_parse(char *entry, const char *default_space, struct rt_arena *arena,
                          struct mqtt_endpoint *endpoint, struct rt_why *why) {
    struct rt_address address;
    const struct mqtt_endpoint *scheme =
        rt_address_split(entry, &address) ? NULL : scheme_find(address.scheme);
    if (!scheme)
        return rt_why_set(why, RT_EINVAL, "begin it with mqtt://, mqtt+ssl://, ws:// or ws+ssl://");
    char *slash = strchr(entry + address.scheme.size + strlen("://"), '/');
    if (slash) *slash = '\0';
    if (rt_address_parse(entry, &address, why)) return RT_EINVAL;
    *endpoint = *scheme;
    endpoint->host = rt_arena_text(arena, rt_bytes_of(address.host));
    endpoint->port = address.port;
    endpoint->space = slash && slash[1] ? slash + 1 : default_space;
    if (namespace_is_valid(endpoint->space)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "only /TENANT/NAMESPACE may follow the port");
}

rt_err mqtt_endpoints_parse(const struct mqtt_settings *settings, struct rt_arena *arena,
                            struct mqtt_endpoints *endpoints, struct rt_why *why) {
    const char *list = settings->listeners;
    const char *space = rt_arena_print(arena, "%s/%s", settings->tenant, settings->space);
    endpoints->count = 0;
    if (!namespace_is_valid(space))
        return rt_why_set(
            why, RT_EINVAL,
            "defaultTenant and defaultNamespace must each be one name, such as public and default");
    for (struct rt_bytes entry; (entry = rt_comma_list_next(&list)).size; endpoints->count++) {
        if (endpoints->count == MQTT_ENDPOINTS_MAX)
            return rt_why_set(why, RT_EINVAL, "mqttListeners has more than %d entries",
                              MQTT_ENDPOINTS_MAX);
        rt_err err = entry_parse(rt_arena_text(arena, entry), space, arena,
                                 &endpoints->items[endpoints->count], why);
        if (err) return rt_why_prefix(why, err, "mqttListeners: %s", rt_arena_text(arena, entry));
    }
    return RT_OK;
}
