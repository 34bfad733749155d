#include "broker/topic/oversized.h"

#include "broker/topic/pulsar_form.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

enum { REVIEW_MS = 1000 };

bool broker_consumer_stop_if_oversized(struct broker_consumer *consumer,
                                       const struct broker_delivery *delivery) {
    struct broker_subscription *subscription = consumer->subscription;
    struct broker_topic *topic = subscription->topic;
    const struct managed_entry *entry = delivery->entry;
    struct broker_entry_facts facts = *delivery->facts;
    // Conversion to Pulsar's form compresses the entry, so it may fit after all.
    struct rt_slice sent = broker_pulsar_form_hold(topic, entry, BROKER_FOR_CONSUMER, &facts);
    size_t size = sent.size;
    rt_slice_drop(&sent);
    if (size <= consumer->entry_size_max) return false;
    consumer->oversized = entry->ordinal;
    consumer->oversized_size = (uint32_t)size;
    subscription->has_oversized = true;
    broker_subscription_wake(subscription);
    if (rt_log_allows(&topic->topics->size_log_limit, "broker"))
        rt_log_warn("broker",
                    "a consumer has stopped at an entry that its client cannot read; raise "
                    "maxMessageSize topic=%s subscription=%s entry=%lld:%lld size=%zu",
                    topic->full, subscription->name, (long long)entry->position.ledger,
                    (long long)entry->position.entry, size);
    return true;
}

// Not every acknowledgement wakes dispatch, so a timer repeats this check.
void broker_oversized_consumers_recheck(struct broker_subscription *subscription) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    subscription->has_oversized = false;
    rt_list_each (node, &subscription->consumers) {
        struct broker_consumer *consumer = rt_container_of(node, struct broker_consumer, link);
        if (!consumer->oversized_size) continue;
        if (consumer->oversized && broker_acks_has(acks, consumer->oversized)) {
            consumer->oversized_size = 0;
            broker_ready_consumers_offer(consumer);
        } else {
            subscription->has_oversized = true;
        }
    }
    if (subscription->has_oversized && !rt_timer_is_armed(&subscription->throttle))
        rt_timer_after(&subscription->throttle, REVIEW_MS * RT_NS_PER_MS);
}
