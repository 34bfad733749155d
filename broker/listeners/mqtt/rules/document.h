// The stored rules and permission patterns of a namespace. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_DOCUMENT_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_DOCUMENT_H

#include "broker/listeners/mqtt/rules/pattern.h"
#include "broker/service/documents/snapshot.h"

#define MQTT_DOCUMENT_NAME "mqtt"
#define MQTT_DEFAULT_TOPIC "mqtt"
enum {
    MQTT_RULES_MAX = 256,
    MQTT_PATTERNS_MAX = 256,
    MQTT_PATTERN_FILTERS_MAX = 64,  // in each list of a pattern
    MQTT_RULE_TEXT_MAX = 1024,
    MQTT_ORDER_LEVELS_MAX = 8,
    MQTT_RULE_LEVEL_MAX = 128
};

struct mqtt_rule {
    struct rt_bytes filter;    // empty in the default rule, which matches every name
    struct broker_name topic;  // `full` is followed by a NUL
    struct rt_bytes name;      // for messages whose key is not a name of this topic; empty: none
    uint8_t order_levels[MQTT_ORDER_LEVELS_MAX];  // counted from 1
    size_t order_level_count;
    bool is_read, is_written, allows_batches;
    bool has_amq_topic, amq_topic;  // the member amqTopic, and its value
    bool has_levels;                // the topic's name contains "{N}"
    bool is_foreign;                // the topic belongs to another tenant

    // These two depend on the grants, and are set by rules.c.
    bool is_suspended;
    const struct mqtt_data_topic *listed;
};

struct mqtt_filter_list {
    struct mqtt_template *filters;
    size_t count;
};

struct mqtt_pattern {
    struct mqtt_template role, client;
    struct mqtt_filter_list publish, subscribe, deny;
};

struct mqtt_document {
    struct mqtt_rule *rules;  // the last one is the default rule
    size_t rule_count;
    struct mqtt_pattern *patterns;
    size_t pattern_count;
    bool has_patterns;                // also if their list is empty
    struct broker_role_names set_by;  // the client that has set the rules
};

// `value` may be NULL. The result borrows from it and from the arena. On RT_EINVAL, `why` names the
// rule or pattern and its fault.
rt_err mqtt_document_parse(const json_t *value, struct rt_bytes space, struct rt_arena *arena,
                           struct mqtt_document *document, struct rt_why *why);

// The digest changes with anything that may give a name another topic, partition, direction or
// amqTopic. It is stored, so it must be the same in all releases.
uint32_t mqtt_document_digest(const struct mqtt_document *document);

// Returns the first rule that matches a valid name.
const struct mqtt_rule *mqtt_document_rule(const struct mqtt_document *document,
                                           struct rt_bytes name);

static inline bool mqtt_rule_reads(const struct mqtt_rule *rule, struct rt_bytes topic) {
    return rule->is_read && !rule->is_suspended && rt_bytes_equal(rule->topic.full, topic);
}

// If the rule's topic name contains "{N}" levels, the permission is needed on the whole namespace.
struct broker_access mqtt_rule_access(const struct mqtt_rule *rule, enum broker_action action);

// Takes "{N}" from the beginning of `rest` and returns N. Returns 0 if something else is there.
unsigned mqtt_level_reference_parse(struct rt_bytes *rest);
// Whether the topic is persistent, is no partition, and does not belong to the broker.
bool mqtt_topic_can_hold_data(const struct broker_name *topic);
// Whether a Mosquitto bridge reports its connection state under this name.
bool mqtt_name_is_bridge_state(struct rt_bytes name);
// Whether the name is $SYS or $share, or lies below them, and is not the state of a bridge.
bool mqtt_name_is_reserved(struct rt_bytes name);

#endif
