// A snapshot of one namespace's rules and permissions, and the mapping of names to data topics. It
// is reference-counted and immutable; watch.h supplies a new one after each change. No I/O.
//
// Loop: the one that made the snapshot. Everything that it returns lives as long as the snapshot.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_RULES_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_RULES_H

#include "runtime/bytes.h"

struct mqtt_rules;

struct mqtt_rules *mqtt_rules_hold(struct mqtt_rules *rules);
void mqtt_rules_drop(struct mqtt_rules *rules);  // also NULL

// Encodes the rules for a gateway that runs alone. The bytes have the grants, the superusers of the
// configuration, and whether the broker authorizes. They may take some megabytes.
void mqtt_rules_encode(const struct mqtt_rules *rules, struct rt_buf *out);
rt_err mqtt_rules_decode(struct rt_bytes bytes, struct mqtt_rules **rules, struct rt_why *why);

struct rt_bytes mqtt_rules_space(const struct mqtt_rules *rules);  // "tenant/namespace"
// Returns false if the namespace does not exist or is being deleted. It then has no data topics,
// and permissions.h refuses everything.
bool mqtt_rules_space_exists(const struct mqtt_rules *rules);
uint32_t mqtt_rules_digest(const struct mqtt_rules *rules);  // mqtt_document_digest()

// DATA TOPICS

struct mqtt_data_topic {
    struct rt_bytes name;  // full, and never a partition; a NUL follows
    bool is_read;          // feeds read it, so shards subscribe before anything is published to it
    bool is_written;       // devices publish to it
    bool may_create;       // the broker creates it if it is missing
};
// The default topic comes first. Topics whose names contain a level are not listed.
const struct mqtt_data_topic *mqtt_rules_topics(const struct mqtt_rules *rules, size_t *count);
// Returns NULL if the topic is not listed.
const struct mqtt_data_topic *mqtt_rules_find_topic(const struct mqtt_rules *rules,
                                                    struct rt_bytes name);
// Whether a listed topic may have messages for this valid filter, which has no "$share/NAME/".
bool mqtt_rules_topic_can_match(const struct mqtt_rules *rules, const struct mqtt_data_topic *topic,
                                struct rt_bytes filter);

// AMQ.TOPIC. Its bindings bypass MQTT's permissions. So if authorization is on, messages are
// forwarded there only if a rule says so. `by_default` is geminga.mqttAmqTopic.

bool mqtt_rules_forward_any(const struct mqtt_rules *rules, bool by_default);
bool mqtt_name_is_forwarded(const struct mqtt_rules *rules, bool by_default, struct rt_bytes name);

// MAPPING

// Zeroed at first, and used for many names. The results last until the next use, and may borrow
// from the name and the rules.
struct mqtt_route {
    struct rt_bytes topic;                 // the full name of the data topic
    const struct mqtt_data_topic *listed;  // NULL: `topic` contains a level, and has to exist
    struct rt_bytes ordering_key;          // chooses the partition; the name if the rule gives none
    bool has_ordering_key;                 // the rule gives one
    bool allows_batches;

    const struct mqtt_rule *rule;  // private from here
    struct rt_buf topic_text, key_text;
};
// `name` must be valid. Fails with RT_EACCESS (code 0x87) if devices cannot publish there, and with
// RT_EINVAL (code 0x90) if a level is not fit for the name of a data topic.
rt_err mqtt_rules_route(const struct mqtt_rules *rules, struct rt_bytes name,
                        struct mqtt_route *route);
void mqtt_route_fini(struct mqtt_route *route);

#endif
