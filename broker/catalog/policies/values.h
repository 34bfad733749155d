// Describes and checks the values that clients may send for policies. Numbers in quotes are
// converted, and missing members get their defaults. See docs/protocols/pulsar-admin.md, 6.3 and
// 11.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_VALUES_H
#define GEMINGA_BROKER_CATALOG_POLICIES_VALUES_H

#include "runtime/json/json.h"

enum broker_value_kind {
    BROKER_VALUE_BOOL,
    BROKER_VALUE_INT,
    BROKER_VALUE_REAL,
    BROKER_VALUE_TEXT,
    BROKER_VALUE_LIST,    // of texts
    BROKER_VALUE_MAP,     // of texts
    BROKER_VALUE_OBJECT,  // with these `members`, others are dropped; without `members` any object
};

struct broker_value_member;
struct broker_value_shape {
    enum broker_value_kind kind;
    bool is_bounded;  // INT: must be at least `min`
    int64_t min;
    const char *const *choices;                 // allowed values for TEXT and LIST; ends with NULL
    const struct broker_value_member *members;  // ends with a NULL name
    // Returns an error text for the whole value, or NULL.
    const char *(*check)(const json_t *value);
};
struct broker_value_member {
    const char *name;
    const struct broker_value_shape *shape;
    const char *fallback;  // default as JSON; NULL: the member stays absent
};

// Whether a member of an object counts as not given: absent, null, or "" where that is not a valid
// choice.
bool broker_value_shape_is_absent(const struct broker_value_shape *shape, const json_t *item);
// Returns the checked value as a new reference, or NULL with the reason in `why`.
json_t *broker_value_shape_parse(const struct broker_value_shape *shape, const json_t *given,
                                 struct rt_why *why);

// Returns the HTTP status for a refused value: 400 for a wrong type or an unknown word, where
// Pulsar fails to parse the JSON, and 412 for a value that is out of range or contradictory.
int broker_value_shape_http_status(const struct broker_value_shape *shape, const json_t *given);

extern const struct broker_value_shape broker_value_bool, broker_value_int, broker_value_count,
    broker_value_limit, broker_value_text, broker_value_texts, broker_value_text_map,
    broker_value_any;
extern const struct broker_value_shape broker_value_retention, broker_value_topic_creation,
    broker_value_subscription_creation, broker_value_publish_rate, broker_value_dispatch_rate,
    broker_value_subscribe_rate, broker_value_delayed_delivery, broker_value_inactive_topics,
    broker_value_persistence, broker_value_subscription_types, broker_value_schema_strategy,
    broker_value_schema_update_strategy, broker_value_auth_mode, broker_value_entry_filters,
    broker_value_quota, broker_value_actions, broker_value_bookie_affinity;

#endif
