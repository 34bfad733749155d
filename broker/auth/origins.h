// The origins of a topic are the topics whose dead letters it may hold. A Deny of Read on an origin
// also applies to the topic, even if the Deny is newer than the dead letters.
//
// Origins are stored in BROKER_TABLE_ORIGINS. The key is a topic's local name, and the value is an
// object with one member per origin. The member's name is a topic's full name, or
// "tenant/namespace" for all topics there. The member is true if the dead letters are AMQP's and
// name that origin themselves. An origin that follows from the topic's name
// (broker_rules_is_same_or_derived_topic) is not stored.
//
// A bare tenant name stands for unknown origins. Any Deny of Read in that tenant then bars the role
// from the topic, unless an ACL allows it to read the topic by name.
//
// Loop: any; it reads that loop's copy of the tables.
#ifndef GEMINGA_BROKER_AUTH_ORIGINS_H
#define GEMINGA_BROKER_AUTH_ORIGINS_H

#include "broker/auth/tables/tables.h"
#include "broker/names/tenant.h"
#include "broker/names/topic.h"

struct broker_origin {
    struct rt_bytes text, space;
    struct broker_name topic;  // zeroed: all topics of `space`, a namespace or a tenant
    bool is_in_letters;
};

struct broker_origins {
    size_t count;
    struct broker_origin items[];  // sorted by `text`
};

static inline bool broker_origin_is_unknown(const struct broker_origin *origin) {
    return rt_bytes_equal(origin->text, broker_tenant_of(origin->text));
}

extern const struct broker_table_form broker_origins_form;

// Returns the topic's key in the table. Partitions share a key, and so do names that differ only
// beyond the maximum key size.
struct rt_bytes broker_origins_key(const struct broker_name *topic);
// `*origins` is NULL if the topic has none. After an error nothing is known.
rt_err broker_origins_find(const struct broker_tables *tables, const struct broker_name *topic,
                           const struct broker_origins **origins);
// Returns whether `origin` is redundant: `origins` (may be NULL) already deny access whenever it
// would.
bool broker_origins_cover(const struct broker_origins *origins, const struct broker_origin *origin);
// Adds one origin to an entry's value. If it is already there, is_in_letters=false (stricter) wins.
void broker_origin_add(json_t *value, struct rt_bytes text, bool is_in_letters);
// Adds the members of `added` to an entry's value. If the value grows too large, topics are
// replaced by their namespaces.
void broker_origins_unite(json_t **value, json_t *added);

#endif
