// The MQTT listener on one loop, in a broker or in a standalone front. Each MQTT folder keeps its
// per-loop state in this struct.
//
// Loop: `loop`. Any loop may read the members before the folders' states, since they never change.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_SERVER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_SERVER_H

#include "broker/listeners/mqtt/core/settings.h"
#include "broker/listeners/mqtt/core/statistics.h"

#define MQTT_LISTENER "mqtt"  // in logs, metrics and the broker's registration

struct mqtt_server {
    struct rt_loop *loop;
    struct broker_service *service;          // NULL in a front that runs alone
    const struct broker_listener *listener;  // NULL: nothing is counted
    const struct mqtt_settings *settings;
    const struct broker_config *config;
    const struct broker_auth *auth;
    const struct mqtt_endpoints *endpoints;  // the ports of this process, with their namespaces
    struct broker_logins *logins;            // of this loop
    struct broker_net *net;
    struct mqtt_server *all;  // the servers of the process, by index
    unsigned index, count;    // `index` is also that of the loop
    uint64_t opened_ns;       // in a broker: the time of the first loop at its start

    struct mqtt_shards *shards;
    struct mqtt_offered_rules *offered_rules;  // uthash by namespace
    struct mqtt_operating *operating;
    struct mqtt_front *front;
    struct mqtt_endpoint_watch *endpoint_watches;
};

// Costs one atomic addition, so a fast path should call it once per batch. Only a gauge may fall.
static inline void mqtt_count(const struct mqtt_server *server, enum mqtt_statistic statistic,
                              int64_t more) {
    if (server->listener) broker_listener_count(server->listener, statistic, more);
}

#endif
