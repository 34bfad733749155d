// The topics whose state machines keep their own logs (broker/service/machines/own_log.h). Every
// broker knows them by name, so that it protects them also if it does not run their machines. Pure.
#ifndef GEMINGA_BROKER_NAMES_STATE_TOPICS_H
#define GEMINGA_BROKER_NAMES_STATE_TOPICS_H

#include "broker/names/topic.h"

#define BROKER_OWN_LOG_LOCAL "__mqtt_sessions"  // in pulsar/system
#define BROKER_OWN_LOG_LISTENER "mqtt"          // runs their machines
#define BROKER_OWN_LOG_REFUSAL "The topic is the log of a state machine, and only that may use it"

static inline bool broker_name_is_own_log(const struct broker_name *topic) {
    return rt_bytes_starts_with(
        topic->full, RT_BYTES_LITERAL("persistent://pulsar/system/" BROKER_OWN_LOG_LOCAL));
}

// Whether the topic is a state machine's own log, or a compacted log of Kafka's or RocketMQ's
// listener. `local` is a name in pulsar/system.
static inline bool broker_local_is_machine_log(struct rt_bytes local) {
    return rt_bytes_starts_with(local, RT_BYTES_LITERAL(BROKER_OWN_LOG_LOCAL)) ||
           rt_bytes_starts_with(local, RT_BYTES_LITERAL("__kafka_")) ||
           rt_bytes_starts_with(local, RT_BYTES_LITERAL("__rocketmq_"));
}

static inline bool broker_name_is_machine_log(const struct broker_name *topic) {
    const struct rt_bytes space = RT_BYTES_LITERAL("persistent://pulsar/system/");
    return rt_bytes_starts_with(topic->full, space) &&
           broker_local_is_machine_log(rt_bytes_skip(topic->full, space.size));
}

#endif
