// Acknowledges the first messages of a batch, as needed for an offset that points into the batch.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_BATCH_FRONT_H
#define GEMINGA_BROKER_TOPIC_BATCH_FRONT_H

#include "broker/topic/subscription.h"

// Acknowledges the messages before message `first` of a batch that has `messages` messages.
void broker_subscription_ack_before(struct broker_subscription *subscription, uint64_t ordinal,
                                    uint32_t first, uint32_t messages);

// Returns the index of the first message that is not acknowledged; 0 if `batch` is NULL.
static inline uint32_t broker_batch_acks_first_left(const struct broker_batch_acks *batch) {
    for (uint32_t i = 0; batch && i < batch->word_count; i++) {
        if (batch->words[i]) return 64 * i + (uint32_t)__builtin_ctzll(batch->words[i]);
    }
    return 0;
}

#endif
