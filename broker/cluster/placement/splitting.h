// Finds bundles that are too large or too busy for one broker
// (docs/protocols/pulsar-load-balancing.md, 8.1), chooses where a bundle is split so that brokers
// can share its work, and follows splits that are under way. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_SPLITTING_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_SPLITTING_H

#include "broker/cluster/placement/cluster.h"
#include "runtime/arena.h"

struct broker_load_split {
    struct broker_load_bundle *bundle;
    const char *reason;  // for people; in the arena
    struct broker_load_cut cuts[BROKER_LOAD_CUTS];
    unsigned cut_count;  // 0: in the middle of its range
};

// Returns at most `count_max` bundles to split, and at most one per namespace, since a split
// changes the namespace's bundles. Skips a bundle that was split within the last ten minutes and is
// still reported.
size_t broker_load_find_splits(const struct broker_load_cluster *cluster,
                               const struct broker_load_settings *settings, uint64_t now_ns,
                               struct rt_arena *arena, struct broker_load_split *splits,
                               size_t count_max);

// The number of bundles of a namespace that have a broker.
size_t broker_load_space_bundle_count(const struct broker_load_space *space);

struct broker_load_grain {  // fractions of the bundle's work
    double wanted;          // of each part; a single topic may have more
    double least, most;     // a split is of use only if one of the parts is within these
};
// Sets at most `count_max` cuts of `split`. Returns false if the split would be of no use.
bool broker_load_cuts_choose(struct broker_load_split *split, struct broker_load_grain grain,
                             size_t count_max);

// Called when a planned split is carried out. The new bundles are promised to the bundle's broker,
// each with its share of the weight.
void broker_load_split_begin(struct broker_load_cluster *cluster,
                             const struct broker_load_split *split, uint64_t now_ns);
// Returns whether a split has begun that the reports do not show yet. Gives up after 15 s.
bool broker_load_splits_pending(struct broker_load_cluster *cluster, uint64_t now_ns);

#endif
