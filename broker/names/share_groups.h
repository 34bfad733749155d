// The subscriptions whose messages are leased to the members of a group (broker/service/leases).
// Each lasts as long as its group, needs the right on that group, and is replicated to other
// clusters. Pure.
#ifndef GEMINGA_BROKER_NAMES_SHARE_GROUPS_H
#define GEMINGA_BROKER_NAMES_SHARE_GROUPS_H

#include "broker/names/internal_clients.h"

#define BROKER_POP_GROUP_PREFIX "rocketmq-pop."

// Removes the prefix of a Kafka share group or a RocketMQ POP group, if there is one.
static inline bool broker_share_prefix_strip(struct rt_bytes *subscription) {
    return rt_bytes_strip(subscription, BROKER_SHARE_GROUP_PREFIX) ||
           rt_bytes_strip(subscription, BROKER_POP_GROUP_PREFIX);
}

static inline bool broker_label_is_of_leases(struct rt_bytes subscription) {
    return broker_share_prefix_strip(&subscription);
}

#endif
