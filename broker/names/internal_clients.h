// Names of the producers and subscriptions that the broker itself has on users' topics. Pure.
//
// Only superusers may attach with such a name, and that creates neither topic nor subscription.
// These producers are deduplicated whatever the policies say, and are never forgotten. The
// subscriptions are holds and their dependents (broker/service/holds), which never expire.
#ifndef GEMINGA_BROKER_NAMES_INTERNAL_CLIENTS_H
#define GEMINGA_BROKER_NAMES_INTERNAL_CLIENTS_H

#include "runtime/bytes.h"

#define BROKER_OWN_PREFIX "geminga.own."

// The rules above do not apply to the next four names.
#define BROKER_COMPACTION_CURSOR "__compaction"
// The prefix of a Kafka share group's subscription, which lasts as long as the group.
#define BROKER_SHARE_GROUP_PREFIX "kafka-share."
// The prefix of the local name of an AMQP queue's topic, and of the queue's subscription on another
// topic.
#define BROKER_QUEUE_NAME_PREFIX "amqp."
#define BROKER_QUEUE_SUBSCRIPTION "amqp"  // of a queue on its own topic

// With the value "local", this property of a namespace keeps its queues in their clusters.
#define BROKER_QUEUES_PROPERTY "geminga.amqpQueues"

// A system topic that Geminga 0.4 may have left, with copies of MQTT sessions.
#define BROKER_SESSIONS_TOPIC "__mqtt_standby"

// Texts for operators about a queue's topic, and about the group behind a mirror subscription.
#define BROKER_QUEUE_REFUSAL "It has the messages of an AMQP queue. Delete the queue instead"
#define BROKER_MIRROR_GROUP_TEXT "Kafka group"
#define BROKER_MIRROR_GROUP_JSON "kafkaGroup"

// A dependent is named HOLD@NUMBER/LABEL/PATTERN. Its pattern of keys is an MQTT topic filter.
enum { BROKER_DEPENDENT_SIGN = '@' };

static inline bool broker_label_is_own(struct rt_bytes name) {
    const size_t size = sizeof(BROKER_OWN_PREFIX) - 1;
    return name.size >= size && memcmp(name.data, BROKER_OWN_PREFIX, size) == 0;
}

static inline bool broker_label_is_hold(struct rt_bytes name) {
    return broker_label_is_own(name) && !memchr(name.data, BROKER_DEPENDENT_SIGN, name.size);
}

#endif
