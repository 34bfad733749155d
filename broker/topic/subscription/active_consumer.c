// Chooses the active consumer among those with the lowest priority value. For a partition, the
// partition number selects it, so that partitions spread over the consumers. Other topics use a
// hash ring.
#include "broker/topic/subscription/internal.h"
#include <string.h>

static int name_compare(const struct broker_consumer *a, const struct broker_consumer *b) {
    size_t size = a->name.size < b->name.size ? a->name.size : b->name.size;
    int order = size ? memcmp(a->name.data, b->name.data, size) : 0;
    return order ? order : (a->name.size > b->name.size) - (a->name.size < b->name.size);
}

// Failover keeps its consumers sorted by name, and by the order of joining for equal names.
void broker_consumer_insert(struct broker_subscription *subscription,
                            struct broker_consumer *consumer) {
    struct rt_list *behind = &subscription->consumers;
    while (subscription->type == BROKER_SUB_FAILOVER && behind->prev != &subscription->consumers &&
           name_compare(consumer_of(behind->prev), consumer) > 0)
        behind = behind->prev;
    rt_list_push_back(behind, &consumer->link);
}

// Returns the distance on a hash ring from the topic's point to the next of the consumer's hundred
// points. The consumer with the smallest distance is active. Pulsar spreads topics in this way, and
// the tests of its clients expect it.
uint32_t broker_ring_distance(const struct broker_topic *topic, struct rt_bytes name) {
    enum { POINTS = 100 };
    uint32_t own = broker_key_hash(rt_bytes_of(topic->full)), nearest = UINT32_MAX;
    struct rt_buf point = {0};
    for (unsigned i = 0; i < POINTS; i++) {
        rt_buf_clear(&point);
        rt_buf_append(&point, name);
        rt_buf_print(&point, "%u", i);
        uint32_t distance = (broker_key_hash(rt_buf_bytes(&point)) - own) & INT32_MAX;
        if (distance < nearest) nearest = distance;
    }
    rt_buf_fini(&point);
    return nearest;
}

static bool is_nearer_on_hash_ring(const struct broker_consumer *a,
                                   const struct broker_consumer *b) {
    return a->distance < b->distance || (a->distance == b->distance && name_compare(a, b) >= 0);
}

// Partitions use the hash ring only with activeConsumerFailoverConsistentHashing.
static struct broker_consumer *active_consumer_choose(
    const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    int32_t partition = topic->name.partition, priority = INT32_MAX;
    bool has_ring = partition < 0 || topic->settings.hashes_active;
    struct broker_consumer *nearest = NULL;
    unsigned count = 0, place = 0;
    rt_list_each (node, &subscription->consumers) {
        int32_t own = consumer_of(node)->priority;
        if (own < priority) count = 0;
        if (own <= priority) count++;
        if (own < priority) priority = own;
    }
    rt_list_each (node, &subscription->consumers) {
        struct broker_consumer *consumer = consumer_of(node);
        if (consumer->priority != priority) continue;
        if (has_ring && (!nearest || is_nearer_on_hash_ring(consumer, nearest))) nearest = consumer;
        if (!has_ring && place++ == (unsigned)partition % count) return consumer;
    }
    return nearest;
}

static void consumer_notify_active_state(struct broker_consumer *consumer) {
    if (consumer->subscription->type == BROKER_SUB_FAILOVER)
        consumer->events->activated(consumer, consumer == consumer->subscription->active);
}

static void active_consumer_switch(struct broker_subscription *subscription) {
    rt_timer_cancel(&subscription->takeover);
    rt_list_each (node, &subscription->consumers) consumer_notify_active_state(consumer_of(node));
    broker_subscription_rewind(subscription);
}

void broker_takeover_fire(struct rt_timer *timer) {
    active_consumer_switch(rt_container_of(timer, struct broker_subscription, takeover));
}

// With Failover, a new active consumer is notified and gets entries after a delay. Entries of
// non-persistent topics are not stored and cannot wait, so there is no delay.
void broker_active_consumer_update(struct broker_subscription *subscription,
                                   struct broker_consumer *joined) {
    const struct broker_topic *topic = subscription->topic;
    struct broker_consumer *chosen = active_consumer_choose(subscription);
    bool has_changed = chosen != subscription->active;
    bool waits = chosen && subscription->type == BROKER_SUB_FAILOVER && topic->name.is_persistent &&
                 topic->settings.failover_delay_ms;
    subscription->active = chosen;
    if (has_changed && !waits) return active_consumer_switch(subscription);
    if (rt_timer_is_armed(&subscription->takeover)) return;
    if (has_changed)
        rt_timer_after(&subscription->takeover, topic->settings.failover_delay_ms * RT_NS_PER_MS);
    else if (joined)
        consumer_notify_active_state(joined);
}
