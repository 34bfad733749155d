// The position of a group that pops is not at its coordinator, but in a subscription of each queue
// (../pop). The caller has checked the permission.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_POPPED_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_POPPED_H

#include "broker/listeners/rocketmq/read/sheet.h"
#include "broker/service/leases/leases.h"

// RocketMQ starts a new group at 0 if the first message of the queue is still in memory.
enum { ROCKETMQ_SMALL_QUEUE_MESSAGES = 1000000 };

// Describes, resets or deletes the group's subscriptions on the queues of a sheet. Then runs
// `done`, or ends the request with the reason. Describing raises each row's `offset` to the first
// unfinished message. A reset moves to that `offset`; with `only_moves` it creates no subscription.
void rocketmq_pop_fanout_start(struct rocketmq_sheet *sheet, struct rt_bytes group,
                               enum broker_lease_act act, bool only_moves,
                               void (*done)(struct rocketmq_sheet *sheet));

#endif
