// Finds the consumer of a Shared subscription that gets the next entry, without scanning all
// consumers. It is the least recently served of those with the lowest priority value.
//
// Candidates are in a heap. A consumer that turns out to be blocked is removed. Any event that may
// unblock it adds it again: permits, acknowledgements, room in its connection.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_READY_CONSUMERS_H
#define GEMINGA_BROKER_TOPIC_READY_CONSUMERS_H

#include <stdint.h>

struct broker_consumer;
struct broker_subscription;

struct broker_ready_consumers {  // zero: empty
    struct broker_consumer **heap;
    uint32_t count, capacity;
    uint64_t turns;        // joins and deliveries so far
    uint64_t unacked_max;  // the limit of a consumer by which candidates were found blocked
};

// These do nothing for a consumer of Exclusive or Failover.
void broker_ready_consumers_offer(struct broker_consumer *consumer);
void broker_ready_consumers_remove(struct broker_consumer *consumer);
// Moves the consumer behind all others of its priority, after it has joined or got an entry.
void broker_ready_consumers_put_last(struct broker_consumer *consumer);
void broker_ready_consumers_put_first(struct broker_consumer *consumer);  // of its priority

// Returns the consumer that gets the next entry now, for any type of subscription; NULL: none. For
// Key_Shared it only says whether any consumer takes entries.
struct broker_consumer *broker_ready_consumers_first(struct broker_subscription *subscription);

#endif
