// Entries that a feature keeps back from a subscription, in the order in which they are to be
// delivered: oldest first, or by priority if the subscription ranks its entries.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_WAITING_SET_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_WAITING_SET_H

#include "broker/topic/subscription.h"

// A zeroed struct is empty.
struct queue_waiting_set {
    uint64_t count;
    struct broker_ordinal_set *levels;  // private from here; one set for each priority
    unsigned level_count;
    uint64_t removed;  // paces the guard against starvation
};

void queue_waiting_clear(struct queue_waiting_set *set);  // also frees its memory
void queue_waiting_add(struct queue_waiting_set *set,
                       const struct broker_subscription *subscription, uint64_t ordinal);
void queue_waiting_remove(struct queue_waiting_set *set, uint64_t ordinal);
// Returns the entry that is to be delivered next, or 0.
uint64_t queue_waiting_first(const struct queue_waiting_set *set,
                             const struct broker_subscription *subscription);
// Whether priorities are strict, and the set has an entry of a higher priority than this entry.
bool queue_waiting_has_higher_priority(const struct queue_waiting_set *set,
                                       const struct broker_subscription *subscription,
                                       uint64_t ordinal);

#endif
