// A plan: bundles that the leader wants to move or split, with its reasons. Making a plan changes
// nothing. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_MOVES_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_MOVES_H

#include "broker/cluster/placement/placement.h"
#include "broker/cluster/placement/splitting.h"

struct broker_load_move {
    struct broker_load_bundle *bundle;
    struct broker_load_member *from, *to;
    const char *reason;  // for people; in the arena of the plan
};

struct broker_load_plan {
    struct broker_load_cluster *cluster;
    const struct broker_load_settings *settings;
    const struct broker_load_rules *rules;
    uint64_t now_ns;
    struct rt_arena *arena;
    // Returns how many bundles a namespace has, including those without an owner, or 0 if that is
    // unknown. May be NULL.
    size_t (*bundles_of)(void *context, const char *space);
    void *context;

    struct broker_load_move *moves;  // results; a plan has moves or splits
    size_t count, count_max;
    struct broker_load_split *splits;
    size_t split_count;
    uint64_t joined_ns;  // broker_load_last_join
    uint64_t started_ns;  // the same, had no join been put off after a failed move
};

// Returns when the newest broker has joined; 0: there is none.
uint64_t broker_load_last_join(const struct broker_load_cluster *cluster);
// For a minute after a broker has joined, the load is spread: rounds run in quick succession, use
// the current load, and may move bundles within their grace period.
static inline bool broker_load_is_spreading(uint64_t joined_ns, uint64_t now_ns) {
    return joined_ns && now_ns < joined_ns + UINT64_C(60) * 1000000000;
}

// Sets how many bundles may move at once: a tenth of all, fewer in a large cluster, and at least 8.
void broker_load_plan_begin(struct broker_load_plan *plan);
void broker_load_plan_add(struct broker_load_plan *plan, struct broker_load_bundle *bundle,
                          struct broker_load_member *to, const char *reason);
// Whether a bundle may leave its broker: it was not moved within the grace period, is not in this
// plan yet, has been reported, and its namespace is not excluded. Bundles that brokers use for
// themselves never move.
bool broker_load_may_move(const struct broker_load_plan *plan,
                          const struct broker_load_bundle *bundle);
// Like broker_load_may_move, for levelling: within its grace period a bundle may still move to a
// new or empty broker.
bool broker_load_may_move_to(const struct broker_load_plan *plan,
                             const struct broker_load_bundle *bundle,
                             const struct broker_load_member *to);
bool broker_load_target_accepts(const struct broker_load_plan *plan,
                                const struct broker_load_bundle *bundle,
                                struct broker_load_member *to);

#endif
