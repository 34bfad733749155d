// Policies of a single topic as messages of the namespace's topic __change_events, which brokers of
// Pulsar write and read, too. The value is Avro; here policies are JSON objects with the same
// names. Pure.
//
//   key                     value    meaning
//   persistent://t/ns/x     event    the policies of x in this cluster
//   persistent://t/ns/x     null     x has no policies in this cluster
//   __G__persistent://t/..  event    the policies of x in all clusters
//
// Policies for all clusters are removed by an event without policies, never by null: brokers of
// Pulsar before 4.0.6 do not know the prefix __G__, and stop loading topics of the namespace when
// they read such a key without a value.
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_EVENT_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_EVENT_H

#include "broker/catalog/avro/avro.h"
#include "broker/forms/version.h"
#include "broker/names/topic.h"

#define TOPIC_EVENTS "__change_events"

extern const char topic_event_schema[];

// Message property with policies that Pulsar's schema does not have, as JSON.
#define TOPIC_EVENT_MORE "geminga.policies"

// Appends the event's key. All partitions use the key of their topic.
void topic_event_key(const struct broker_name *topic, bool is_global, struct rt_buf *key);

// Appends the event's value, and appends to `more` what belongs in the property TOPIC_EVENT_MORE,
// if anything. `cluster` is this broker's cluster. Fails with RT_EINVAL if a policy has the wrong
// type.
rt_err topic_event_encode(const struct broker_avro_schema *schema, const struct broker_name *topic,
                          const char *cluster, bool is_global, const json_t *policies,
                          struct rt_buf *value, struct rt_buf *more);

enum topic_event_action {
    TOPIC_EVENT_SET,
    TOPIC_EVENT_SET_IF_ABSENT,
    TOPIC_EVENT_REMOVE,
    TOPIC_EVENT_IGNORE  // it is about something else, or unknown
};
struct topic_event {
    enum topic_event_action action;
    bool is_global;
    struct rt_buf topic;            // full name
    json_t *policies;               // NULL: none
    struct broker_version version;  // set by the reader
};
// Decodes a message with its writer's `schema`; `value` is empty for null. Fails with RT_ECORRUPT
// if the message is damaged. The caller frees the result with topic_event_fini, also after an
// error.
rt_err topic_event_decode(const struct broker_avro_schema *schema, struct rt_bytes key,
                          struct rt_bytes value, struct rt_bytes more, struct topic_event *event);
void topic_event_fini(struct topic_event *event);

// Whether this member of the policies has one policy for each quota type or subscription.
bool topic_policies_is_map(const char *name);
// Returns the policies that are in force: for each policy the one of this cluster, or else the one
// of all clusters. Either may be NULL.
json_t *topic_policies_merge(const json_t *local, const json_t *global);

#endif
