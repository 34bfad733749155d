// Tells topics and subscriptions that a transaction has ended, until each of them has confirmed it.
//
// A participant that fails is asked again after a growing delay, without end. Meanwhile at most one
// request to it is under way, so participants that are away do not use up the limit of requests
// that all share.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_PARTICIPANTS_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_PARTICIPANTS_H

#include "runtime/hash.h"
#include "runtime/list.h"
#include "runtime/loop.h"

struct txn_participants;
struct txn_target;

// Owned by the caller, borrowed until `done` or txn_notice_cancel. The texts are borrowed, too.
struct txn_notice {
    uint64_t most, sequence;  // the transaction id
    int64_t low_watermark;
    bool commits;
    const char *topic, *subscription;  // subscription NULL: the topic
    void (*done)(struct txn_notice *notice);
    struct txn_target *target;  // private from here
    struct rt_list link;
    struct txn_sending *sending;  // NULL: it waits
};

// One request to a participant, allocated by the transport.
struct txn_sending {
    struct txn_notice *notice;
};
struct txn_transport {
    // Sends the notice once. txn_sending_done() follows in a later turn, unless it is cancelled.
    struct txn_sending *(*send)(struct txn_transport *transport, struct txn_notice *notice);
    void (*cancel)(struct txn_transport *transport, struct txn_sending *sending);
};
// Reports the result of a send. `failure` is why the participant has not confirmed the end, or NULL
// if it has. The caller frees `sending` first.
void txn_sending_done(struct txn_notice *notice, const char *failure);

struct txn_participant_counts {
    uint64_t committed, aborted, commit_failures, abort_failures;
    uint64_t pending;  // notices without a confirmation
};

// `requests_max`: limit of requests under way (transactionBufferClientMaxConcurrentRequests).
struct txn_participants *txn_participants_new(struct rt_loop *loop, struct txn_transport *transport,
                                              unsigned requests_max);
// All notices must have been confirmed or cancelled.
void txn_participants_free(struct txn_participants *self);
void txn_participants_notify(struct txn_participants *self, struct txn_notice *notice);
void txn_notice_cancel(struct txn_notice *notice);
// Returns why the participant did not confirm when it was asked last; NULL: it has not failed.
const char *txn_notice_last_error(const struct txn_notice *notice);
struct txn_participant_counts txn_participants_counts(const struct txn_participants *self);

#endif
