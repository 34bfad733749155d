// Takes ownership of bundles that have topics but no owner broker. After a restart of the cluster
// clients may not look up a topic for a long time, and until then it would get no TTL, retention or
// trimming, and have no metrics. The same holds for the bundles of a broker that has stopped or
// died. So each broker searches for such bundles periodically, and soon after a broker has left,
// and takes some of them, unless another broker has fewer bundles.
//
// Loop: the owners'.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_ADOPTION_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_ADOPTION_H

#include "broker/cluster/owners/owners.h"
#include "broker/records/tree_walk.h"

struct broker_adoption {
    struct broker_owners *owners;
    struct rt_timer timer;
    struct meta_record_op op;
    struct broker_bundle_ranges_wait wait;
    struct broker_ask ask;
    struct broker_tree_walk tree;  // over the tenants and their namespaces
    const char *space;             // "tenant/namespace" that is being checked
    struct rt_arena lists;         // for one tenant or namespace
    struct broker_range *orphans;
    size_t orphan_count, orphan;
    bool is_listing, is_busy, is_over;
    bool has_searched;  // the first round is over
    bool is_urgent;     // search again soon after this round
    struct rt_task *closed;
};

void broker_adoption_open(struct broker_adoption *self, struct broker_owners *owners);
// Schedules a search in a few seconds. Called when a broker has left.
void broker_adoption_schedule(struct broker_adoption *self);
// Call it before pending requests are ended.
void broker_adoption_stop(struct broker_adoption *self);
// After broker_adoption_stop: runs `closed` when no operation is under way.
void broker_adoption_close(struct broker_adoption *self, struct rt_task *closed);

#endif
