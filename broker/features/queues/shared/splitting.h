// Whether a topic stores each message of a batch as an entry of its own (../split/README.md).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SPLITTING_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SPLITTING_H

#include <stdbool.h>

struct broker_subscription;
struct broker_topic;

// Returns whether the topic splits batches. `queue.mode` decides if it is set. Otherwise a
// persistent topic splits if it or one of its durable subscriptions has a setting that needs state
// for single messages, such as retries.
bool broker_queue_splits_batches(const struct broker_topic *topic);
// Like broker_queue_splits_batches, but ignores the topic's other subscriptions.
bool broker_queue_splits_batches_for(const struct broker_topic *topic,
                                     const struct broker_subscription *subscription);

#endif
