// Share groups at their coordinator. Changes of subscriptions run there while the group has no
// members, and no member joins meanwhile.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_KIND_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_KIND_H

#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/shares/fanout.h"

extern const struct coord_group_kind kafka_share_group_kind;

// Returns the topics on which the share group may have subscriptions, without their partitions.
struct kafka_fanout_topic *kafka_share_group_topics(const struct coord_group *group, size_t *count,
                                                    struct rt_arena *arena);
// Resets or deletes subscriptions, and ends the call. A reset creates a missing group.
void kafka_share_group_change(struct kafka_group_call *call, enum broker_lease_act act,
                              struct kafka_fanout_topic *topics, size_t count);

#endif
