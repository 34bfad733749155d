// Remembers removed users, so that a new user with the same name counts as a different user.
//
// A removal is the entry "user NAME" in BROKER_TABLE_ENDS; it cannot clash with a namespace, whose
// name has no blank. The value is {"ms": time of removal, "generation": that of the next user with
// the name}. That next user stores both, as "removalMs" and "generation", and they are replicated
// with it to other clusters. The first user of a name has neither, and is of generation 0.
//
// Loop: any.
#ifndef GEMINGA_BROKER_AUTH_REMOVALS_H
#define GEMINGA_BROKER_AUTH_REMOVALS_H

#include "broker/auth/tables/tables.h"

#define BROKER_REMOVAL_PREFIX "user "
#define BROKER_USER_GENERATION "generation"
#define BROKER_USER_REMOVAL_MS "removalMs"

struct broker_removal {
    int64_t ms;  // since 1970, by the clock of a broker of this cluster; grows with each removal
    int64_t generation;
};

// Gives the latest removal of the name, or zeros if there is none. After an error nothing is known.
rt_err broker_removal_find(const struct broker_tables *tables, struct rt_bytes name,
                           struct broker_removal *removal);
struct broker_removal broker_removal_of(const struct broker_entry *entry);

// `user` is the stored value, and may be NULL.
static inline int64_t broker_user_generation(const json_t *user) {
    const json_int_t generation = json_integer_value(json_object_get(user, BROKER_USER_GENERATION));
    return generation > 0 && generation < INT64_MAX ? generation : 0;
}

#endif
