// The bundle ranges of namespaces. They are read on first use, and again when their record changes.
// If a namespace's local policies have no bundle ranges yet, they are written there, as Pulsar's
// brokers do. If the broker then learns that the namespace was already deleted, it deletes that
// record again.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_BUNDLE_RANGES_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_BUNDLE_RANGES_H

#include "bookie/client/access.h"
#include "broker/cluster/owners/bundles.h"
#include "runtime/hash.h"

struct broker_bundle_ranges;

struct broker_bundle_ranges_space {
    const char *name;  // "tenant/namespace"
    // NULL: the namespace is being deleted or was deleted, and no broker owns its topics.
    json_t *bundles;
    char *group;  // anti-affinity group; NULL: none

    struct broker_bundle_ranges *bounds;  // private from here
    UT_hash_handle hh;
    struct rt_list waiting;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_task tell;
    json_t *standard;   // from the namespace's policies, used until the local policies have bundles
    int64_t made_zxid;  // of the local policies that this broker has created; 0: none
    bool is_busy, is_telling, reads_again, has_made;
    bool is_known;    // `bundles` is what was read last, and may be used while it is read again
    bool is_told;     // `changed` has to be called when the bundles are others, or gone
    bool is_expired;  // unless this is set
    char text[];
};

// Called once, later. Fails with RT_ENOTFOUND if the namespace does not exist, and with
// RT_ECANCELED when closing.
struct broker_bundle_ranges_wait {
    void (*done)(struct broker_bundle_ranges_wait *wait,
                 const struct broker_bundle_ranges_space *space, rt_err err);
    struct rt_list link;  // private
};

struct broker_bundle_ranges {
    int64_t standard;  // number of bundles of a namespace whose policies give none
    // The bundles of a namespace have changed, or the namespace was deleted. Set by the caller.
    void (*changed)(struct broker_bundle_ranges *bounds,
                    const struct broker_bundle_ranges_space *space);
    bool tells_first;  // also when they are read for the first time

    struct rt_loop *loop;  // private from here
    struct ledger_access *access;
    struct broker_bundle_ranges_space *items;
    unsigned busy;
    struct rt_task *closed;
};

void broker_bundle_ranges_open(struct broker_bundle_ranges *bounds, struct rt_loop *loop,
                               struct ledger_access *access);
void broker_bundle_ranges_get(struct broker_bundle_ranges *bounds, struct rt_bytes name,
                              struct broker_bundle_ranges_wait *wait);
// Returns the cached ranges. If the result is NULL, use broker_bundle_ranges_get.
const struct broker_bundle_ranges_space *broker_bundle_ranges_get_cached(
    const struct broker_bundle_ranges *bounds, struct rt_bytes name);
// Reads the bundles of a namespace if they are not known, and reports them through `changed`.
void broker_bundle_ranges_follow(struct broker_bundle_ranges *bounds, struct rt_bytes name);
// The bundles of a namespace were changed, so requests wait until they are read again.
void broker_bundle_ranges_expire(struct broker_bundle_ranges *bounds, struct rt_bytes name);
void broker_bundle_ranges_close(struct broker_bundle_ranges *bounds, struct rt_task *closed);

#endif
