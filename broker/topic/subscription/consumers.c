// Consumers join and leave a subscription, and say when they take entries.
#include "broker/topic/chunks.h"
#include "broker/topic/subscription/internal.h"

// JOINING AND LEAVING

// The first consumer determines the Key_Shared mode, and all slots are assigned anew.
static rt_err key_shared_join(struct broker_subscription *subscription,
                              struct broker_consumer *consumer) {
    struct broker_keys *keys = &subscription->keys;
    bool is_loose = consumer->is_loose || has_bug(subscription, BROKER_BUG_LOOSE_KEYS);
    if (!subscription->consumer_count) {
        broker_keys_fini(keys);
        broker_keys_init(keys, consumer->is_sticky, is_loose);
        keys->has_halves = subscription->topic->settings.halves_keys;
    }
    if (keys->is_sticky != consumer->is_sticky || keys->is_loose != is_loose) return RT_EBUSY;
    return broker_keys_join(keys, &consumer->member, consumer->name, consumer->ranges,
                            consumer->range_count);
}

rt_err broker_subscription_join(struct broker_subscription *subscription,
                                struct broker_consumer *consumer,
                                enum broker_subscription_type type) {
    bool is_taken = subscription->consumer_count > 0;
    if (subscription->is_fenced) return RT_EAGAIN;
    if (is_taken && (type != subscription->type || type == BROKER_SUB_EXCLUSIVE)) return RT_EBUSY;
    rt_err err = type == BROKER_SUB_KEY_SHARED ? key_shared_join(subscription, consumer) : RT_OK;
    if (err) return err;
    subscription->type = type;
    if (!consumer->reads_compacted && !is_taken) {
        broker_place_remove(subscription);
    } else if (consumer->reads_compacted && !subscription->place) {
        broker_subscription_begin_at(subscription, (struct proto_ml_position){0});
        broker_place_follow_mark(subscription);
    }
    subscription->consumer_count++;
    subscription->unused_since_ns = 0;
    consumer->subscription = subscription;
    consumer->permits = 0;
    consumer->unacked = 0;
    consumer->held = NULL;
    consumer->is_lost = consumer->is_reserved = false;
    consumer->times =
        (struct broker_times){.began = broker_stats_now_ms(subscription->topic->topics)};
    if (type == BROKER_SUB_FAILOVER)
        consumer->distance = broker_ring_distance(subscription->topic, consumer->name);
    broker_consumer_insert(subscription, consumer);
    broker_ready_consumers_put_last(consumer);
    if (!broker_subscription_is_shared(subscription))
        broker_active_consumer_update(subscription, consumer);
    const struct broker_feature_kind *const *kind = subscription->topic->topics->features;
    for (; *kind; kind++) {
        if ((*kind)->on_consumer_added) (*kind)->on_consumer_added(consumer);
    }
    return RT_OK;
}

void broker_subscription_leave(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    if (!subscription) return;
    for (struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        if (feature->kind->before_consumer_remove)
            feature->kind->before_consumer_remove(feature, consumer);
    }
    rt_list_remove(&consumer->link);
    subscription->consumer_count--;
    broker_consumer_give_back(consumer, BROKER_RETURN_LEFT);
    broker_chunking_remove_consumer(consumer);
    broker_ready_consumers_remove(consumer);
    broker_read_window_leave(&subscription->window_place);
    consumer->subscription = NULL;
    rt_free(consumer->out);
    consumer->out = NULL;
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        broker_keys_leave(&subscription->keys, &consumer->member);
    if (!broker_subscription_is_shared(subscription))
        broker_active_consumer_update(subscription, NULL);
    else if (!subscription->consumer_count)
        broker_subscription_rewind(subscription);
    broker_subscription_wake(subscription);
}

void broker_subscription_disconnect(struct broker_subscription *subscription) {
    while (!rt_list_is_empty(&subscription->consumers)) {
        struct broker_consumer *consumer = consumer_of(subscription->consumers.next);
        broker_subscription_leave(consumer);
        consumer->events->closed(consumer);
    }
}

// TAKING ENTRIES

void broker_consumer_flow(struct broker_consumer *consumer, uint32_t permits) {
    if (consumer->permits < INT32_MAX) consumer->permits += permits;
    broker_ready_consumers_offer(consumer);
    broker_stats_flowed(consumer);
    broker_subscription_wake(consumer->subscription);
}

void broker_consumer_ready(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    if (!subscription) return;
    broker_ready_consumers_offer(consumer);
    // Requeues a dispatch that was requested earlier in this turn, so that dispatches run in the
    // order of these calls.
    rt_flush_forget(subscription->topic->loop, &subscription->dispatch);
    broker_subscription_wake(subscription);
}

void broker_consumer_reserve(struct broker_consumer *consumer) {
    consumer->is_reserved = true;
}

void broker_consumer_release(struct broker_consumer *consumer) {
    consumer->is_reserved = false;
    broker_ready_consumers_offer(consumer);
    broker_subscription_wake(consumer->subscription);
}

void broker_consumer_prefer(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    broker_ready_consumers_put_first(consumer);
    subscription->next = broker_subscription_first_new(subscription);
    subscription->is_stale = subscription->is_reading;
    if (!subscription->is_reading) broker_subscription_read_drop(subscription);
    broker_subscription_wake(subscription);
}
