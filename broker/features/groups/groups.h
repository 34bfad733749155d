// Resource groups: rate limits that the topics of several namespaces share
// (docs/scaling.md). A namespace or a topic names its group in a policy; the limits are in
// the record /admin/resourcegroups/<name>.
//
// Each loop has its own side of a group, with a share of the limits. broker/node/group_shares.c
// divides them by the traffic of each loop.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_GROUPS_GROUPS_H
#define GEMINGA_BROKER_FEATURES_GROUPS_GROUPS_H

#include "broker/topic/topic.h"

enum broker_flow { BROKER_FLOW_PUBLISH, BROKER_FLOW_DISPATCH, BROKER_FLOWS };

struct broker_group_side {
    struct broker_rate_limit limit;  // of the whole broker
    struct broker_rate_limit share;  // of this loop
    struct broker_rate rate;
    // The usage since the group was first used. `reported` is the usage when the limits were last
    // divided among loops.
    struct broker_group_usage {
        uint64_t messages, bytes;
    } used, reported;
};
struct broker_group {
    struct broker_group_side sides[BROKER_FLOWS];  // publish, dispatch
    const char *name;
};

// Returns the next group of this loop after `last`, or the first one for NULL. NULL: there is none.
struct broker_group *broker_group_next(const struct broker_topics *topics,
                                       const struct broker_group *last);
struct broker_group *broker_group_find(const struct broker_topics *topics, const char *name);
// Changes what this loop may use of a limit.
void broker_group_set_rate_share(struct broker_group *base, enum broker_flow flow,
                                 const struct broker_rate_limit *share);
// The nanoseconds until the topic's group is within its publish rate again; 0 without a group.
uint64_t broker_group_publish_wait(const struct broker_topic *topic);

#endif
