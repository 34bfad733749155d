// A call (calls.h) at its coordinator. It decides on the stored state, waits until its changes are
// stored, and answers from the state that it then finds.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_ACTS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_ACTS_H

#include "broker/listeners/rocketmq/groups/calls.h"
#include "broker/service/groups/changes.h"

struct rocketmq_act {
    struct coord_group *group;
    struct rt_reader input;  // behind the verb, for each of the two steps
    // If there are no changes, an empty append proves that no other broker has taken over the
    // coordinator.
    bool needs_proof;
    bool lacks_room;  // the call is refused, after the changes that fitted
    struct rt_buf answer;

    struct coord_changes *changes;  // private from here
    struct broker_remote_request *request;
    struct broker_machine_write write;
};

// No other call of the group decides until these are stored.
static inline struct coord_changes *rocketmq_act_changes(struct rocketmq_act *act) {
    if (!act->changes) act->changes = coord_changes_begin(act->group, COORD_CHANGES_EXCLUSIVE);
    return act->changes;
}

// locks.c
extern const struct coord_group_kind rocketmq_locks_kind;
void rocketmq_locks_acquire(struct rocketmq_act *act);
void rocketmq_locks_report(struct rocketmq_act *act);
void rocketmq_locks_release(struct rocketmq_act *act);
void rocketmq_locks_remove_expired(struct coord_group *group);
bool rocketmq_group_has_locks(const struct coord_group *group);

#endif
