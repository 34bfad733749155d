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
    bool forwards_any;                 // amqTopic of a rule is true
    struct mqtt_former_rules *former;  // oldest first
    size_t former_count;
    struct mqtt_former_source *sources;
    size_t source_count;
    struct mqtt_data_topic *topics;
    size_t topic_count;
    struct rt_arena arena;
};

static inline struct rt_bytes mqtt_rules_default_topic(const struct mqtt_rules *rules) {
    return rules->document.rules[rules->document.rule_count - 1].topic.full;
}

// Returns the former documents, oldest first, and for the index `former_count` the present one.
static inline const struct mqtt_document *mqtt_rules_document(const struct mqtt_rules *rules,
                                                              size_t index) {
    return index < rules->former_count ? &rules->former[index].document : &rules->document;
}

// Keeps a reference to the snapshot. `service` is NULL outside a broker. Fails with RT_EAGAIN if it
// is not known whether a rule is suspended.
rt_err mqtt_rules_new(json_t *snapshot, const struct broker_service *service,
                      struct mqtt_rules **rules, struct rt_why *why);
// Whether a change of users or of stored rules has begun or ended a suspension.
bool mqtt_rules_are_outdated(const struct mqtt_rules *rules);
// Checks that a message read from this topic may still be delivered. For another tenant's topic, a
// role that set a rule for it must still be allowed to read it. Fails with RT_EACCESS if none is,
// and with RT_EAGAIN if that is unknown.
rt_err mqtt_rules_check_origin(const struct mqtt_rules *rules, const struct mqtt_rule *origin);

#endif
