// Runs a classic group's state machine (rebalance.h) in a coordinator, with its timer and its
// record. The requests that it holds are JoinGroup and SyncGroup calls.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_KIND_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CLASSIC_KIND_H

#include "broker/listeners/kafka/groups/classic/rebalance.h"
#include "broker/listeners/kafka/groups/group.h"

extern const struct coord_group_kind kafka_classic_kind;

struct kafka_classic *kafka_classic_of(const struct coord_group *group);  // NULL: it is not classic
void kafka_classic_update_timer_and_memory(
    struct coord_group *group);  // follows each use of the rules
// Pauses or resumes the timeouts of a stable group while its conversion is being stored.
void kafka_classic_pause(struct coord_group *group, bool is_paused);
// Returns what the call's JoinGroup says about its member. The result borrows from the request.
struct kafka_classic_profile kafka_classic_profile_of(struct kafka_group_call *call);
// Returns a copy of the member's instance id for a response, which is null if it has none.
struct rt_bytes kafka_classic_instance_id(const struct kafka_classic_member *member,
                                          struct rt_arena *arena);

#endif
