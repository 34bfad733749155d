// Entries that are larger than a consumer's client reads: those of another protocol, or from before
// maxMessageSize was lowered. The client would close its connection, which its other producers and
// consumers share. So the consumer gets nothing until the entry is acknowledged in another way.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_OVERSIZED_H
#define GEMINGA_BROKER_TOPIC_OVERSIZED_H

#include "broker/topic/subscription.h"

bool broker_consumer_stop_if_oversized(struct broker_consumer *consumer,
                                       const struct broker_delivery *delivery);
// Returns true if the consumer cannot get the entry, and is blocked from now on.
static inline bool broker_consumer_stops_at(struct broker_consumer *consumer,
                                            const struct broker_delivery *delivery) {
    return consumer->entry_size_max && delivery->entry->payload.size > consumer->entry_size_max &&
           broker_consumer_stop_if_oversized(consumer, delivery);
}
// Unblocks the consumers whose entries are acknowledged. For a subscription with `has_oversized`.
void broker_oversized_review(struct broker_subscription *subscription);

#endif
