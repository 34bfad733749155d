// Loads all topics of a bundle when this broker becomes its owner, as Pulsar does. Otherwise topics
// without clients would have no TTL, retention, trimming and metrics after a restart.
//
// A few topics are loaded at a time, and none while a client waits for a topic that is being
// loaded. If loading fails, it is tried again a minute later. Loading never acquires a bundle:
// topics whose bundle has moved to another broker are skipped. So are those that a restore has yet
// to complete.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_TOPIC_BUNDLE_LOADING_H
#define GEMINGA_BROKER_TOPIC_BUNDLE_LOADING_H

#include "broker/cluster/owners/bundles.h"
#include "meta/client/records.h"
#include "runtime/loop.h"

struct broker_topics;

struct broker_bundle_loads {
    struct rt_list items;
    struct rt_timer timer;
    unsigned opening;  // topics that are being loaded for a bundle, without waiting for policies
};

// Loads the topics of the bundle that belong to the loop `shard` of `shard_count` loops
// (broker/types/topic_loop.h).
void broker_bundle_load(struct broker_topics *topics, struct rt_bytes space,
                        const struct broker_range *range, unsigned shard, unsigned shard_count);

// INTERNAL: functions that the files of this folder share.
void broker_bundle_loads_init(struct broker_topics *topics);
void broker_bundle_loads_close(struct broker_topics *topics);

#endif
