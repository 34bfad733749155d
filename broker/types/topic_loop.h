// Assigns each topic to one of the broker's loops, its shard. The shard is a function of the
// topic's name, so every loop can compute it without a lookup.
//
// The partitions of a topic are distributed over the loops in turn, and so are topics whose names
// end with consecutive numbers. All non-persistent topics of a namespace have the same shard: they
// have no records, so a list of them is made on this one loop.
#ifndef GEMINGA_BROKER_TYPES_TOPIC_LOOP_H
#define GEMINGA_BROKER_TYPES_TOPIC_LOOP_H

#include "broker/names/topic.h"

unsigned broker_topic_shard(const struct broker_name *name, unsigned shard_count);
unsigned broker_namespace_shard(struct rt_bytes space, unsigned shard_count);  // "tenant/namespace"

// A transaction coordinator runs where its partition of
// pulsar/system/transaction_coordinator_assign is served. `name` borrows from `text`.
enum { BROKER_COORDINATOR_NAME_SIZE = 96 };
void broker_coordinator_topic(uint64_t coordinator, char text[BROKER_COORDINATOR_NAME_SIZE],
                              struct broker_name *name);
unsigned broker_coordinator_shard(uint64_t coordinator, unsigned shard_count);

#endif
