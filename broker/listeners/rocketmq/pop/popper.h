// The group and the topic of a request for single messages, their permissions and their settings.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_POP_POPPER_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_POP_POPPER_H

#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/service/handles/message.h"
#include "broker/service/leases/borrowing.h"
#include "broker/service/rpc/retry.h"

// The state of a POP request. It is the request's `state`, and lives as long as the request.
struct rocketmq_popper {
    struct rocketmq_request *request;
    void (*next)(struct rocketmq_popper *popper);
    int64_t queue;  // negative: all
    struct rt_bytes group, subscription;
    const struct rocketmq_topic *topic;
    struct rocketmq_group_settings settings;
};

// Each of these runs `next`, or ends the request with the reason. The caller has set the first
// three members.
void rocketmq_popper_open(struct rocketmq_popper *popper);
// A connection remembers the settings for a few seconds.
void rocketmq_popper_find_settings(struct rocketmq_popper *popper);

// Returns the `reviveQid` of the topic's handles. It tells them apart from those of another group,
// topic or cluster, and of an earlier topic of that name.
int64_t rocketmq_popper_identity_checksum(const struct rocketmq_popper *popper);

// Acknowledges a message, or hides it for `hides_ms` if that is not negative. The caller has set
// the `done` of `call`.
void rocketmq_popper_ack_or_hide(const struct rocketmq_popper *popper, uint32_t queue,
                                 int64_t offset, uint64_t holder, int64_t hides_ms,
                                 struct broker_retried_call *call);

void rocketmq_poppers_forget(struct rocketmq_conn *conn);

// LOANS (burial.c)

// Moves the messages that a finished `borrowing` has leased to the dead letters. The borrowing's
// topics begin with the popper's queue. Runs the popper's `next`, or ends its request with the
// reason.
void rocketmq_dead_letters_start(struct rocketmq_popper *popper,
                                 const struct broker_borrowing *borrowing);

static inline uint32_t rocketmq_loan_queue(const struct rocketmq_popper *popper,
                                           const struct broker_loan *loan) {
    return (uint32_t)(popper->queue < 0 ? (int64_t)loan->topic : popper->queue);
}
// Returns the stored form of a loan's message, and renders RocketMQ's form. Both are valid until
// the decoder or `scratch` is used again. Returns NULL if the message cannot be read.
const struct broker_message *rocketmq_loan_render(const struct rocketmq_popper *popper,
                                                  const struct broker_loan *loan,
                                                  struct broker_entry_decoder *decoder,
                                                  struct rt_buf *scratch,
                                                  struct proto_rocketmq_message *message);
// Whether the leased message is only a placeholder for one that is too large. Acknowledging it, or
// moving it to the dead letters, would lose the real message.
bool rocketmq_loan_lacks_body(const struct broker_message *stored);

#endif
