// The entries of mqttListeners: SCHEME://HOST:PORT, optionally followed by /TENANT/NAMESPACE. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_ENDPOINTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_ENDPOINTS_H

#include "broker/listeners/mqtt/core/settings.h"
#include "broker/service/net/endpoints.h"
#include "runtime/arena.h"

struct mqtt_endpoints {
    struct broker_endpoint items[BROKER_ENDPOINTS_MAX];  // each has its `space`
    size_t count;
};

// The result borrows from the settings and the arena. `why` names the key and the entry.
rt_err mqtt_endpoints_parse(const struct mqtt_settings *settings, struct rt_arena *arena,
                            struct mqtt_endpoints *endpoints, struct rt_why *why);
// The index of the first endpoint that has the same namespace.
size_t mqtt_endpoints_first_of_namespace(const struct mqtt_endpoints *endpoints, size_t index);

#endif
