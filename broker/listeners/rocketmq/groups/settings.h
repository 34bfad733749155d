// A group's settings at its coordinator, and the changes of operators.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_SETTINGS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_SETTINGS_H

#include "broker/listeners/rocketmq/groups/calls.h"

struct rocketmq_group_settings {
    bool may_consume;
    int32_t retries_max;   // for clients that name no limit
    bool has_locks;        // a member has locked a queue, so the group consumes in order
    bool pops;             // its consume mode for `topic`
    struct rt_bytes json;  // as stored, or empty; valid only during `done`
};
// Asks the coordinator, then runs `done`, or ends the request with the reason. The caller has
// checked the permission. `topic` may be empty. The request's `state` stays the caller's.
void rocketmq_request_group_settings(struct rocketmq_request *request, struct rt_bytes group,
                                     struct rt_bytes topic,
                                     void (*done)(struct rocketmq_request *request,
                                                  const struct rocketmq_group_settings *settings));

// Returns the settings as mqadmin shows them. `stored` may be empty.
json_t *rocketmq_settings_json(struct rt_bytes group, struct rt_bytes stored);
// Stores an operator's change as rocketmq_coordinator_ask() does, audits it, and notifies all
// loops. Then replies with `body`, which lives as long as the request. Takes over the request's
// `state`, and frees `bytes`.
void rocketmq_group_change(struct rocketmq_request *request, const char *action,
                           struct rt_bytes group, enum rocketmq_verb verb, struct rt_buf *bytes,
                           struct rt_bytes body);

#endif
