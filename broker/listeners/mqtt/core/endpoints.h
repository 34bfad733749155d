// The entries of mqttListeners: SCHEME://HOST:PORT, optionally followed by /TENANT/NAMESPACE. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_ENDPOINTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_ENDPOINTS_H

#include "broker/listeners/mqtt/core/settings.h"
#include "runtime/arena.h"

enum { MQTT_ENDPOINTS_MAX = 64 };

struct mqtt_endpoint {
    const char *scheme;
    const char *host;   // "": bindAddress
    const char *space;  // "tenant/namespace"
    uint16_t port;
    bool has_tls, has_websocket;
};

struct mqtt_endpoints {
    struct mqtt_endpoint items[MQTT_ENDPOINTS_MAX];
    size_t count;
};

// The texts are copied into the arena. `why` names the key and the entry.
RT_CHECK
rt_err mqtt_endpoints_parse(const struct mqtt_settings *settings, struct rt_arena *arena,
                            struct mqtt_endpoints *endpoints, struct rt_why *why);

#endif
