// The standby record of a topic's namespace.
#ifndef GEMINGA_BROKER_TOPIC_STANDBY_RECORD_H
#define GEMINGA_BROKER_TOPIC_STANDBY_RECORD_H

#include "broker/catalog/policies/standby.h"
#include "broker/topic/topic.h"

// NULL: there is none. It stays when the mode is turned off, and exempt topics have it, too.
static inline const struct broker_standby *broker_topic_standby(const struct broker_topic *topic) {
    return broker_namespace_standby(&topic->topics->spaces, &topic->name);
}

#endif
