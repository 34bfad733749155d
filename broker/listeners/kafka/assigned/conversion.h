// Classic members in a consumer group, and the conversion of a group between the protocols. Pure.
//
// A classic member's generation is its epoch. It reports its partitions only when it joins, so it
// is told to rejoin for each step towards its target assignment.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONVERSION_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONVERSION_H

#include "broker/listeners/kafka/assigned/roster.h"
#include "broker/listeners/kafka/groups/classic/members.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "proto/kafka/groups.h"

// Decodes a classic member's protocol metadata, from which the result borrows. Returns NULL if it
// is not a subscription, or has topics that a consumer group cannot have.
const struct proto_kafka_consumer_protocol_subscription *kafka_subscription_decode(
    struct rt_bytes metadata, struct rt_arena *arena);
// Returns the partitions that the subscription reports as owned. `items` is NULL if a topic is not
// known yet, so the member may own any.
struct kafka_partition_set kafka_subscription_owned(
    const struct proto_kafka_consumer_protocol_subscription *subscription,
    const struct kafka_roster *roster, struct rt_arena *arena);
// Appends a classic member's partitions as a group leader would encode them. Returns false if a
// topic is not known yet.
bool kafka_assignment_encode(const struct kafka_roster_member *member, struct rt_buf *out);

// FROM THE CLASSIC PROTOCOL, for a stable group

// Lists the topics of which members have partitions. Returns why the group cannot be converted, or
// NULL.
const char *kafka_upgrade_list_topics(const struct kafka_classic *classic,
                                      struct kafka_name_set *names, struct rt_arena *arena);
// Returns the records of the consumer group. `topics` has an item for each of `names`. Returns NULL
// if the group cannot be converted, or has a topic that is undecided or not in `names`.
struct broker_record *kafka_upgrade_records(const struct kafka_classic *classic,
                                            struct kafka_name_set names,
                                            const struct kafka_topic *topics, size_t *count,
                                            struct rt_arena *arena);

// TO THE CLASSIC PROTOCOL

// Whether all members are classic, and have the group's epoch, which becomes their generation.
bool kafka_downgrade_is_due(const struct kafka_roster *roster);
// Appends the record of a classic group that begins with a rebalance. Returns false if the members
// have no protocol in common.
bool kafka_downgrade_encode(const struct kafka_roster *roster, struct rt_buf *out);

#endif
