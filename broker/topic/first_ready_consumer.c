// The part of ready_consumers.h that asks why a consumer is blocked. Only dispatch calls it.
#include "broker/topic/blocked_reason.h"
#include "broker/topic/topic.h"

struct broker_consumer *broker_ready_consumers_first(struct broker_subscription *subscription) {
    struct broker_ready_consumers *ready_consumers = &subscription->ready_consumers;
    struct broker_consumer *active = subscription->active;
    if (!broker_subscription_is_shared(subscription))
        return active && broker_consumer_block(active) == BROKER_GOES_ON ? active : NULL;
    if (ready_consumers->unacked_max != subscription->topic->settings.consumer_unacked_max) {
        ready_consumers->unacked_max = subscription->topic->settings.consumer_unacked_max;
        rt_list_each (node, &subscription->consumers)
            broker_ready_consumers_offer(rt_container_of(node, struct broker_consumer, link));
    }
    while (ready_consumers->count &&
           broker_consumer_block(ready_consumers->heap[0]) != BROKER_GOES_ON)
        broker_ready_consumers_remove(ready_consumers->heap[0]);
    return ready_consumers->count ? ready_consumers->heap[0] : NULL;
}
