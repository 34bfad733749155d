// The inside of struct mqtt_rules, for this folder and for what operators are shown.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_VALUE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_VALUE_H

#include "broker/listeners/mqtt/rules/former.h"
#include "broker/listeners/mqtt/rules/rules.h"

struct mqtt_rules {
    unsigned refs;
    json_t *source;  // the snapshot, from which the members below borrow
    struct broker_document_snapshot snapshot;
    struct mqtt_document document;
    uint32_t digest;
    struct mqtt_former_rules *former;  // oldest first
    size_t former_count;
    struct mqtt_data_topic *topics;
    size_t topic_count;
    struct rt_arena arena;
};

// Keeps a reference to the snapshot.
RT_CHECK
rt_err mqtt_rules_new(json_t *snapshot, struct mqtt_rules **rules, struct rt_why *why);

#endif
