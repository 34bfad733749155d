// A queue is the single consumer through which all lease holders use a Shared subscription. It
// detaches when unused. Its leases end when the subscription closes it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_QUEUE_H
#define GEMINGA_BROKER_SERVICE_LEASES_QUEUE_H

#include "broker/service/leases/compacted.h"
#include "broker/service/leases/memory.h"
#include "broker/service/leases/selector.h"

// Waits until messages can be taken, or the queue closes.
struct lease_waiter {
    struct rt_list link;                                        // removing it ends the wait
    void (*wake)(struct lease_waiter *waiter, bool is_closed);  // must not use the queue
};

struct lease_queue {
    struct broker_consumer consumer;
    struct rt_list link;  // in the service
    struct lease_table table;
    struct lease_intake intake;
    struct lease_memory memory;
    struct lease_compacted *compacted;  // NULL: the subscription is in its log
    struct rt_list waiters;
    struct rt_timer timer;
    uint64_t wanted;  // free messages that are kept ready
    struct lease_selector selector;
    bool is_admission_stored;  // see lease_stored_admit()
    bool has_parked;
};

struct lease_queue *lease_queue_of(const struct broker_subscription *subscription);  // or NULL
// Opens the queue of a durable subscription. Returns NULL and sets `refusal` if it cannot.
struct lease_queue *lease_queue_open(struct broker_service *service,
                                     struct broker_subscription *subscription,
                                     struct broker_refusal *refusal);
void lease_queue_close(struct lease_queue *queue);
// Before a holder waits or takes: drops what must not be delivered any more, and reads ahead.
void lease_queue_prepare(struct lease_queue *queue, const struct broker_lease_terms *terms,
                         uint64_t wanted);
// Whether the table has all that the subscription can deliver now.
bool lease_queue_is_drained(const struct lease_queue *queue);
// Returns true if the table has this message, or will not get it. Otherwise the queue reads on.
bool lease_queue_reaches(struct lease_queue *queue, int64_t offset);
// After a change of the table or of the waiters: updates the cursor, and wakes what can go on.
void lease_queue_advance(struct lease_queue *queue);

#endif
