// Transactional messages, which wait for the verdict of their producer's group.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_HALVES_PREPARE_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_HALVES_PREPARE_H

#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/listeners/rocketmq/write/append.h"

enum { ROCKETMQ_HALF_PROPERTIES = 4 };  // that the message needs room for

// Stores a half message for a queue. `properties` are the client's; `group` is used if they name no
// group. The caller has checked the permission, and the arguments live as long as the request.
// `stored` gets the numbers for the receipt; after a failure the request is ended instead. The
// request's `state` stays the caller's.
void rocketmq_half_prepare(struct rocketmq_request *request, const struct rocketmq_topic *topic,
                           uint32_t queue, struct rt_bytes group, struct rt_bytes properties,
                           struct broker_message *message,
                           void (*stored)(struct rocketmq_request *request, int64_t locator,
                                          int64_t offset));

#endif
