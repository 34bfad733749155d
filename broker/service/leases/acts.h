// A call on the loop of its topic. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_ACTS_H
#define GEMINGA_BROKER_SERVICE_LEASES_ACTS_H

#include "broker/features/offsets/offsets.h"
#include "broker/service/leases/leases.h"
#include "broker/service/leases/queue.h"

struct lease_act {
    struct broker_service *service;
    struct rt_bytes full_name;
    struct broker_lease_order order;
    void (*done)(struct lease_act *act);  // now or later

    struct broker_refusal refusal;  // results
    struct rt_why why;
    struct rt_buf runs, batches;
    int64_t offset, lag;

    struct broker_wait wait;  // private from here
    struct broker_offset_query query;
    struct managed_op flush;
    int64_t flushed_since;  // the earliest holder that `flush` stores
    struct broker_ending ending;
    struct lease_waiter waiter;
    struct lease_queue *queue;  // while `waiter` is linked
    struct rt_timer timer;      // of the waits for durable leases
    unsigned steps;
    // Where the subscription starts: after an entry, and after some messages of the next one.
    uint64_t start_ordinal;
    uint32_t skipped, messages;
    bool is_canceled;
};

void lease_act_start(struct lease_act *act);
// Ends a wait for messages, now or when it would begin. Harmless after `done`.
void lease_act_cancel(struct lease_act *act);

#endif
