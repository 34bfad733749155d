// All policies of namespaces and topics: one table row each, which says how a policy is called over
// REST, how it is stored, which values are valid, and which setting of topics it changes. Pure.
//
// Pulsar's admin API writes the same records: docs/protocols/pulsar-broker.md, 8 and 10.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_POLICIES_H
#define GEMINGA_BROKER_CATALOG_POLICIES_POLICIES_H

#include "broker/catalog/policies/values.h"
#include "broker/names/topic.h"
#include "broker/types/topic_settings.h"

enum { BROKER_POLICY_POST = 1, BROKER_POLICY_PUT = 2, BROKER_POLICY_DELETE = 4 };

// The form of a policy at namespace level or at topic level.
struct broker_policy_form {
    const char *path;    // last part of its REST path; NULL: there is no such call
    const char *member;  // name in the record; NULL: not stored, or (delayed delivery) in parts
    unsigned methods;    // allowed besides GET
};
struct broker_policy {
    struct broker_policy_form namespace, topic;
    const struct broker_value_shape *value;
    bool is_by_cluster;   // in the namespace's record it maps clusters to values
    const char *unset;    // answer for a namespace without it, as JSON; NULL: 204
    const char *refusal;  // reason if the value is out of range; NULL: made from the name
    enum {
        BROKER_POLICY_OPEN,      // administrators of the tenant may change it
        BROKER_POLICY_RESERVED,  // only superusers may
        // Only superusers may change this policy on a namespace, or on a topic whose namespace has
        // it set.
        BROKER_POLICY_RESERVED_ONCE_SET
    } reserved;
    // What the policy's value is checked against, besides its JSON shape
    // (broker/service/manage/policy_check.h).
    enum {
        BROKER_POLICY_NOTHING,
        BROKER_POLICY_CLUSTERS,
        BROKER_POLICY_ALLOWED_CLUSTERS,
        BROKER_POLICY_GROUP,
        BROKER_POLICY_OFFLOAD_PLACE,
        BROKER_POLICY_MESSAGE_SIZE
    } concerns;
    // Applies the value to the settings of topics. NULL if `number` describes the setting, or the
    // policy has none.
    void (*apply)(const json_t *value, struct broker_settings *settings);
    enum { BROKER_POLICY_OTHER, BROKER_POLICY_32_BITS, BROKER_POLICY_64_BITS } number;
    size_t offset;  // of the number in struct broker_settings
};

const struct broker_policy *broker_policy_at(size_t index);  // NULL: behind the last
// Finds a policy by its REST path. NULL: there is none.
const struct broker_policy *broker_policy_of_namespace(const char *path);
const struct broker_policy *broker_policy_of_topic(const char *path);
// Finds the policy that is stored in this member of a namespace's record. For quotas it returns the
// policy of a single quota.
const struct broker_policy *broker_policy_of_member(const char *member);

// Automatic creation of topics when a client first uses them.
struct broker_creation {
    bool is_allowed;
    uint32_t partitions;  // 0: creates topics without partitions
    uint32_t topics_max;  // in the namespace; 0: no limit
};

// Changes `settings` and `creation` to what a namespace's record says, and keeps what it does not
// mention. Rates are taken from the entry of `cluster`. Invalid values are ignored, since the admin
// API does not write them.
void broker_policies_apply(const json_t *record, const char *cluster,
                           struct broker_settings *settings, struct broker_creation *creation);

// POLICIES OF A SINGLE TOPIC take precedence over those of its namespace.

// Appends the path of a topic's policy record, which all partitions share.
void broker_topic_policies_path(const struct broker_name *topic, struct rt_buf *path);
// Changes `settings`, which are those of the namespace, to what the topic's record says.
void broker_topic_policies_apply(const json_t *record, struct broker_settings *settings);

// Reads the dispatch rate of a single subscription from the topic's record. Returns false if it has
// none, or none with a limit.
bool broker_subscription_policy_rate(const json_t *record, const char *subscription,
                                     struct broker_rate_limit *limit);

// Delayed delivery is one object in a namespace's record and three members of a topic's record.
struct broker_policy_part {
    const char *name;    // in the object
    const char *member;  // of the topic's record
};
extern const struct broker_policy_part broker_delay_parts[];  // ends with a NULL name

#endif
