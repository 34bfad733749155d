// How shards reach data topics.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_ACCESS_H

#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/log/shard.h"
#include "broker/service/handles/handle.h"
#include "runtime/machine.h"

static inline const struct broker_handle_user *mqtt_broker_user(void) {
    static const struct broker_handle_user user = {
        .is_permitted = true, .is_broker = true, .client = "mqtt"};
    return &user;
}

// The limit of a batch or chunked message once it is expanded. A larger one is skipped.
static inline size_t mqtt_expanded_bytes_max(const struct mqtt_shards *shards) {
    const size_t usual = 16 << 20, entry = broker_service_entry_size_max(shards->service);
    return entry > usual ? entry : usual;
}

static inline uint64_t mqtt_shard_wall_ms(const struct mqtt_shard *shard) {
    return rt_machine_wall_ns(rt_loop_machine(shard->loop)) / RT_NS_PER_MS;
}

#endif
