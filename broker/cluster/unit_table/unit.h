// A row of the ownership table of Pulsar's extensible load manager: what happens to one bundle
// ("service unit"). The table is a topic, and each broker reads the same rows in the same order and
// accepts or drops them by the same rule, so that all agree on the owner of a bundle. See
// docs/protocols/pulsar-load-balancing.md, 11.2 and 11.3. Pure.
//
//   INIT ─► ASSIGNING ─► OWNED ─► RELEASING ─► FREE ─► ASSIGNING ..
//                          │          └─► ASSIGNING, if the bundle moves to a given broker
//                          └─► SPLITTING ─► DELETED ─► INIT
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_UNIT_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_UNIT_H

#include "runtime/json/json.h"

enum broker_unit_state {
    BROKER_UNIT_INIT,  // there is no row
    BROKER_UNIT_FREE,
    BROKER_UNIT_OWNED,
    BROKER_UNIT_ASSIGNING,  // `to` has to take it
    BROKER_UNIT_RELEASING,  // `from` closes its topics
    BROKER_UNIT_SPLITTING,  // `from` replaces it by `parts`
    BROKER_UNIT_DELETED,    // it was split
    BROKER_UNIT_STATES
};

struct broker_unit {
    enum broker_unit_state state;
    const char *to, *from;  // ids of brokers; NULL: none
    const json_t *parts;    // {range: id of a broker or null}; NULL: none
    bool is_forced;         // written by the leader, for a broker that does not act
    int64_t version;        // grows by one with each row
    int64_t at_ms;          // wall clock
};

// Parses a row. Fails with RT_EINVAL if `record` is not one. The unit borrows from `record`.
rt_err broker_unit_read(const json_t *record, struct broker_unit *unit);
void broker_unit_print(const struct broker_unit *unit, struct rt_buf *text);

// Returns whether the row `next` replaces `former`. `former` is NULL if there is none, and `next`
// is NULL for a removal.
bool broker_unit_may_follow(const struct broker_unit *former, const struct broker_unit *next);

// Returns the broker that serves the bundle or is about to; NULL: none.
const char *broker_unit_owner(const struct broker_unit *unit);
bool broker_unit_is_moving(const struct broker_unit *unit);  // assigned, released or split

#endif
