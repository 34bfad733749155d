// The one record of a classic group, which is stable or empty. Pure.
//
//   version byte, be32 generation, texts of protocol type, protocol and leader; then until the end
//   for each member: texts of id, instance id, client id, host and assignment, be32 session and
//   rebalance timeout, a byte with the number of protocols, and texts of name and metadata for
//   each.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_RECORD_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_RECORD_H

#include "broker/listeners/kafka/groups/classic/members.h"

void kafka_classic_encode(const struct kafka_classic *group, struct rt_buf *out);
// Replaces the group. After a failure it is empty.
bool kafka_classic_decode(struct kafka_classic *group, struct rt_bytes value);

// Appends a struct rt_bytes for each topic in a member's metadata of the protocol type "consumer".
// Returns false if the metadata is no subscription.
bool kafka_classic_subscription_decode(struct rt_bytes metadata, struct rt_buf *topics);

// Reads a member's assignment of the protocol type "consumer". The group's leader has written the
// bytes, so they may be anything.
struct kafka_classic_assignment {
    struct rt_bytes topic;  // results
    int32_t partition;

    struct rt_reader reader;  // private from here
    uint32_t topics_left, partitions_left;
};
struct kafka_classic_assignment kafka_classic_assignment_reader(struct rt_bytes bytes);
bool kafka_classic_assignment_next(struct kafka_classic_assignment *self);  // false: it has ended

#endif
