// Parks single messages that the sole user of a durable subscription, such as the engine of an AMQP
// queue or of a share group, has given up on. Each becomes a dead letter (mover_dead_letters.h).
// The user acknowledges its message after `done`, so a crash may park it twice, but loses none.
//
// A message of a batch is copied alone, unless the batch cannot be read. A message that is too
// large for a producer is copied in chunks, unless it is encrypted or in a batch.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_PARKING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_PARKING_H

#include "broker/features/queues/shared/mover_dead_letters.h"
#include "broker/topic/chunks.h"

// Embedded in the user's state; borrowed until `done`.
struct queue_park {
    uint64_t first, last;   // ordinals of its first and last chunk; equal unless it has several
    struct rt_slice entry;  // in place of both: an entry that the log lacks. The user holds it
    uint32_t index;         // in its batch
    struct queue_letter_cause cause;
    // Called with RT_OK when the copy is stored or no longer needed, or with RT_ECLOSED from within
    // the call that stops parking. It must not call this module.
    void (*done)(struct queue_park *park, rt_err err);

    struct rt_list link;  // private from here on
    struct queue_move move;
    struct broker_chunk_key key;
    uint32_t piece, pieces;
    bool seeks_key;
};

// Returns false if `queue.undeliverable` says that undeliverable messages are dropped.
bool queue_parking_is_wanted(const struct broker_subscription *subscription);
// Any number of messages may wait, for as long as the dead-letter topic refuses them.
void queue_parking_add(struct broker_subscription *subscription, struct queue_park *park);
// Ends all parks. Required before the user leaves the subscription.
void queue_parking_stop(struct broker_subscription *subscription);

// The hooks `before_subscription_close`, `add_stats` and `get_blocked_reason` of the feature
// `holders`.
void queue_parking_close(struct broker_subscription *subscription);
void queue_parking_stats(const struct broker_subscription *subscription,
                         struct broker_feature_stats *stats);
bool queue_parking_get_blocked_reason(const struct broker_subscription *subscription,
                                      struct broker_blocked_reason *why);

#endif
