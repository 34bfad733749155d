// A borrowing is a long poll for durable leases (terms.h) on partitions of any brokers. It asks a
// random partition first, so that none starves. A moving partition does not delay the others.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_BORROWING_H
#define GEMINGA_BROKER_SERVICE_LEASES_BORROWING_H

#include "broker/service/leases/remote.h"

// What a borrowing costs for each partition, for the caller's budget.
enum { BROKER_BORROWING_PART_BYTES = 2048 };

struct broker_loan {
    size_t topic;  // its index
    int64_t offset;
    uint32_t deliveries;    // with this one. Above the limit of the terms the message is spent.
    struct rt_slice entry;  // with only this message
};

// Owned by the caller, and borrowed with its inputs until `done`.
struct broker_borrowing {
    const struct rt_bytes *topics;  // full names
    size_t topic_count;             // at least 1
    // The caller sets subscription, terms, start, filter and `appetite` (how much to take). The
    // borrowing sets the holder, and subtracts what it takes from `appetite`.
    struct broker_lease_order order;
    uint64_t wait_ms;
    struct rt_arena *arena;  // of the results
    // Runs once, in a later turn. `refusal` is set only if there are no loans, and is never
    // temporary.
    void (*done)(struct broker_borrowing *borrowing, const struct broker_refusal *refusal);

    // Results. A topic's loans are adjacent, in ascending order. Either all are spent (terms.h), or
    // none.
    struct broker_loan *loans;
    size_t loan_count;
    int64_t rest;  // of the messages that were seen to be free

    struct lease_round *round;  // private
};
void broker_borrowing_start(struct broker_service *service, struct broker_borrowing *borrowing);
// `done` is not called. What was taken comes back when its lease ends. Harmless after `done`.
void broker_borrowing_abandon(struct broker_borrowing *borrowing);

#endif
