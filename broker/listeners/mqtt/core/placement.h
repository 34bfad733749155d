// Which shard has a session, a retained message or a shared group. Stored data depends on these
// functions, so their results never change. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_CORE_PLACEMENT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_CORE_PLACEMENT_H

#include "runtime/digest/crc32c.h"

// Shard i runs on the owner of partition i.
#define MQTT_SHARDS_TOPIC "persistent://pulsar/system/__mqtt_sessions"

// `space` is "tenant/namespace"; `name` is a client id, an MQTT topic or the name of a group. The
// shard is the result modulo the number of shards.
static inline uint32_t mqtt_placement(struct rt_bytes space, struct rt_bytes name) {
    // The multiplication spreads names that differ in few bits, which a checksum alone does not.
    const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)(rt_crc32c(rt_crc32c(0, space), name) * golden_ratio >> 32);
}

#endif
