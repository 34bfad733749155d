// What the files that implement subscription.h share. Each file calls only the files listed before
// it here.
#ifndef GEMINGA_BROKER_TOPIC_SUBSCRIPTION_INTERNAL_H
#define GEMINGA_BROKER_TOPIC_SUBSCRIPTION_INTERNAL_H

#include "broker/topic/topic.h"
#include "runtime/planted.h"

static inline const struct broker_ledger_list *spans_of(
    const struct broker_subscription *subscription) {
    return managed_ledger_spans(subscription->topic->log);
}

static inline struct broker_consumer *consumer_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_consumer, link);
}

static inline bool has_bug(const struct broker_subscription *subscription, unsigned bug) {
    return rt_planted(subscription->topic->topics->planted_bugs & bug);
}

// progress.c
void broker_subscription_rewind(struct broker_subscription *subscription);

// redelivery.c
void broker_pending_drop(struct broker_subscription *subscription, struct broker_pending *pending);
void broker_redelivery_drop(struct broker_subscription *subscription,
                            struct broker_redelivery *redelivery);
void broker_redeliveries_forget(struct broker_subscription *subscription);
// Takes back all entries that are pending at the consumer.
void broker_consumer_give_back(struct broker_consumer *consumer, enum broker_return cause);

// active_consumer.c
void broker_consumer_insert(struct broker_subscription *subscription,
                            struct broker_consumer *consumer);
uint32_t broker_ring_distance(const struct broker_topic *topic, struct rt_bytes name);
// Chooses the active consumer after `joined` has joined, or with NULL after a consumer has left.
void broker_active_consumer_update(struct broker_subscription *subscription,
                                   struct broker_consumer *joined);
void broker_takeover_fire(struct rt_timer *timer);

#endif
