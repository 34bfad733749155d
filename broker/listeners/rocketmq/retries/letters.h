// Stores messages in a group's retry topic, or as its dead letters.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_RETRIES_LETTERS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_RETRIES_LETTERS_H

#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/listeners/rocketmq/write/append.h"

// Returns the copy of a delivered message (../read/reading.h) that has failed: it has one more
// retry, this delay level, and names its origin. It borrows from `message` and `arena`.
struct proto_rocketmq_message rocketmq_message_copy_for_retry(
    const struct proto_rocketmq_message *message, int64_t level, struct rt_arena *arena);

// `offset` is -1 if the message is delayed.
typedef void rocketmq_stored_fn(struct rocketmq_request *request, int64_t offset);

// Both run `stored`, or end the request with the reason. The caller has checked the group's
// permission. The arguments live as long as the request, whose `state` stays the caller's.

// A dead message goes to %DLQ%GROUP at once, another one to %RETRY%GROUP after its delay. The topic
// is created if necessary. `message` is as for rocketmq_message_convert().
void rocketmq_letter_store(struct rocketmq_request *request, struct rt_bytes group,
                           struct proto_rocketmq_message message, bool is_dead,
                           rocketmq_stored_fn *stored);
// Stores the message of a send to %RETRY%GROUP as a retry, or as a dead letter if it has more than
// `retries_max` retries or the group has locks. `retries_max` is -1 if the request names no limit.
void rocketmq_retry_store(struct rocketmq_request *request, struct proto_rocketmq_message *message,
                          int64_t retries_max, rocketmq_stored_fn *stored);

#endif
