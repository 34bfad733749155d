// Entries that exceed the size limit of a consumer's client. They come from another protocol, or
// from before maxMessageSize was lowered. Such an entry would make the client close its connection,
// which its other producers and consumers share. So the consumer gets nothing until the entry is
// acknowledged in another way.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_OVERSIZED_H
#define GEMINGA_BROKER_TOPIC_OVERSIZED_H

#include "broker/topic/subscription.h"

bool broker_consumer_stop_if_oversized(struct broker_consumer *consumer,
                                       const struct broker_delivery *delivery);
// Returns true, and blocks the consumer, if the entry is too large for it.
static inline bool broker_consumer_stops_at(struct broker_consumer *consumer,
                                            const struct broker_delivery *delivery) {
    return consumer->entry_size_max && delivery->entry->payload.size > consumer->entry_size_max &&
           broker_consumer_stop_if_oversized(consumer, delivery);
}
// Unblocks each consumer whose oversized entry was acknowledged. Call it if `has_oversized` is set.
void broker_oversized_consumers_recheck(struct broker_subscription *subscription);

#endif
