// The topics whose state machines keep their own logs (broker/service/machines/own_log.h). Every
// broker knows them by name, so that it protects them also if it does not run their machines. Pure.
#ifndef GEMINGA_BROKER_MACHINE_NAMES_H
#define GEMINGA_BROKER_MACHINE_NAMES_H

#include "broker/names.h"

#define BROKER_KAFKA_LOG_PREFIX "__kafka_"
#define BROKER_OWN_LOG_LOCAL "__mqtt_sessions"  // in pulsar/system
#define BROKER_OWN_LOG_LISTENER "mqtt"          // runs their machines
#define BROKER_OWN_LOG_REFUSAL "The topic is the log of a state machine, and only that may use it"

static inline bool broker_name_is_own_log(const struct broker_name *topic) {
    return rt_bytes_starts_with(
        topic->full, RT_BYTES_LITERAL("persistent://pulsar/system/" BROKER_OWN_LOG_LOCAL));
}

// Also the compacted logs of Kafka's groups and producers.
static inline bool broker_name_is_machine_log(const struct broker_name *topic) {
    return broker_name_is_own_log(topic) ||
           rt_bytes_starts_with(
               topic->full,
               RT_BYTES_LITERAL("persistent://pulsar/system/" BROKER_KAFKA_LOG_PREFIX));
}

#endif
