// Messages that reach their queue after a delay.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_DELAYS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_DELAYS_H

#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/listeners/rocketmq/write/append.h"

enum { ROCKETMQ_LEVEL_MAX = 18 };

// Reads DELAY and the properties of timers. Sets `*due_ms` to 0 if the message has no delay, or is
// due. Returns a static reason for an illegal value, or NULL.
const char *rocketmq_delay_of(struct rt_bytes properties, uint64_t now_ms, uint64_t *due_ms);

// As rocketmq_append_start(), for a queue. Unless `due_ms` is 0 there is one message, which is
// stored in its queue at that time, exactly once. It waits on a staging topic
// (broker/names/staging_topics.h), and gets the time as its `deliver_at_ms`. The offset of its
// result is -1.
void rocketmq_queue_append(struct rocketmq_request *request, const struct rocketmq_topic *topic,
                           uint32_t queue, struct broker_message *messages, size_t count,
                           uint64_t due_ms, struct rocketmq_append *append);

#endif
