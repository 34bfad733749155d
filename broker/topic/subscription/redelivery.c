// Entries that come back from their consumers unacknowledged, and the counts of their redeliveries.
#include "broker/topic/chunks.h"
#include "broker/topic/events.h"
#include "broker/topic/subscription/internal.h"

// All subscriptions of a loop together count redeliveries for at most REDELIVERIES_MAX entries.
// Beyond that, each may still count them for OWN_REDELIVERIES entries. Other entries are sent with
// a count of 0.
enum { REDELIVERIES_MAX = 1 << 20, OWN_REDELIVERIES = 1000 };

// PENDING ENTRIES AND COUNTS

void broker_pending_drop(struct broker_subscription *subscription, struct broker_pending *pending) {
    if (pending->before) pending->before->after = pending->after;
    if (pending->after) pending->after->before = pending->before;
    if (pending->consumer->held == pending) pending->consumer->held = pending->after;
    pending->consumer->unacked -= pending->messages;
    subscription->unacked -= pending->messages;
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        broker_keys_returned(&subscription->keys, pending->slot);
    if (pending->consumer->allowance) pending->consumer->allowance->used_bytes -= sizeof(*pending);
    broker_ready_consumers_offer(pending->consumer);
    struct broker_chunked_message *message =
        subscription->notes ? broker_chunked_of(subscription, pending->ordinal) : NULL;
    if (HASH_COUNT(subscription->pending) % BROKER_PENDING_CHARGE_STEP == 0)
        rt_budget_release(rt_state_budget(subscription->topic->loop, subscription->topic->account),
                          BROKER_PENDING_CHARGE_STEP * sizeof(*pending));
    HASH_DEL(subscription->pending, pending);
    rt_free(pending);
    if (message) broker_chunked_drop(message);
}

void broker_redelivery_drop(struct broker_subscription *subscription,
                            struct broker_redelivery *redelivery) {
    HASH_DEL(subscription->redeliveries, redelivery);
    subscription->topic->topics->redeliveries--;
    rt_free(redelivery);
}

static void redelivery_count_increment(struct broker_subscription *subscription, uint64_t ordinal) {
    struct broker_redelivery *redelivery = NULL;
    HASH_FIND(hh, subscription->redeliveries, &ordinal, sizeof(ordinal), redelivery);
    if (!redelivery && subscription->topic->topics->redeliveries >= REDELIVERIES_MAX &&
        HASH_COUNT(subscription->redeliveries) >= OWN_REDELIVERIES)
        return;
    if (!redelivery) {
        subscription->topic->topics->redeliveries++;
        redelivery = RT_NEW(struct broker_redelivery);
        redelivery->ordinal = ordinal;
        HASH_ADD(hh, subscription->redeliveries, ordinal, sizeof(ordinal), redelivery);
    }
    redelivery->count++;
}

void broker_redeliveries_forget(struct broker_subscription *subscription) {
    struct broker_redelivery *redelivery, *next;
    HASH_ITER (hh, subscription->redeliveries, redelivery, next)
        broker_redelivery_drop(subscription, redelivery);
}

// TAKING ENTRIES BACK

// Returns true if a feature keeps the entry that comes back.
static bool is_kept_by_feature(const struct broker_returned *returned) {
    struct broker_topic *topic = returned->subscription->topic;
    BROKER_HAPPENED(topic, BROKER_EVENT_RETURNED, returned->ordinal, returned->ordinal,
                    .subscription = returned->subscription, .consumer = returned->consumer,
                    .cause = returned->cause);
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->intercept_redelivery &&
            feature->kind->intercept_redelivery(feature, returned))
            return true;
    }
    return false;
}

// Takes an unacknowledged entry back from its consumer. It will be delivered again, to any consumer
// that may get it.
static void entry_give_back(struct broker_subscription *subscription,
                            struct broker_pending *pending, enum broker_return cause) {
    uint64_t ordinal = pending->ordinal;
    uint32_t slot = pending->slot;
    const struct broker_returned returned = {subscription, pending->consumer, ordinal, slot, cause};
    if (cause == BROKER_RETURN_REFUSED) redelivery_count_increment(subscription, ordinal);
    broker_pending_drop(subscription, pending);
    if (is_kept_by_feature(&returned)) return;
    if (subscription->type == BROKER_SUB_KEY_SHARED &&
        !has_bug(subscription, BROKER_BUG_LATE_AGAIN))
        broker_keys_wait(&subscription->keys, slot, ordinal);
    else
        (void)broker_ordinal_set_add(&subscription->again, ordinal);
}

// Takes back all chunks of a message, since some clients name only one chunk when they return it.
static void chunks_give_back(struct broker_subscription *subscription,
                             struct broker_chunked_message *message, enum broker_return cause) {
    message->holds++;
    for (uint32_t i = 0; i < message->key.count; i++) {
        struct broker_pending *pending =
            broker_pending_of(subscription, message->chunks[i].ordinal);
        if (pending) entry_give_back(subscription, pending, cause);
        message->returned += pending != NULL;
    }
    broker_chunked_drop(message);
}

static void entry_or_chunks_give_back(struct broker_subscription *subscription,
                                      struct broker_pending *pending, enum broker_return cause) {
    struct broker_chunked_message *message = broker_chunked_of(subscription, pending->ordinal);
    if (message) return chunks_give_back(subscription, message, cause);
    entry_give_back(subscription, pending, cause);
}

void broker_consumer_give_back(struct broker_consumer *consumer, enum broker_return cause) {
    while (consumer->held) entry_or_chunks_give_back(consumer->subscription, consumer->held, cause);
}

// REQUESTS

void broker_subscription_return_withheld(struct broker_subscription *subscription,
                                         uint64_t ordinal) {
    if (broker_acks_has(broker_subscription_acks(subscription), ordinal)) return;
    redelivery_count_increment(subscription, ordinal);
    // The entry is still pending at a consumer if the aborted transaction held only part of the
    // batch.
    struct broker_pending *pending = broker_pending_of(subscription, ordinal);
    if (pending) {
        entry_or_chunks_give_back(subscription, pending, BROKER_RETURN_ABORTED);
        return broker_subscription_wake(subscription);
    }
    struct broker_chunked_message *message = broker_chunked_of(subscription, ordinal);
    if (message) chunks_give_back(subscription, message, BROKER_RETURN_ABORTED);
    if (broker_subscription_is_shared(subscription)) {
        const struct broker_returned returned = {
            .subscription = subscription, .ordinal = ordinal, .cause = BROKER_RETURN_ABORTED};
        if (!is_kept_by_feature(&returned)) broker_subscription_mark_due(subscription, ordinal);
        return;
    }
    if (ordinal < broker_subscription_first_new(subscription))
        (void)broker_ordinal_set_add(&subscription->again, ordinal);
    broker_subscription_wake(subscription);
}

void broker_consumer_redeliver(struct broker_consumer *consumer, const struct broker_entry_id *ids,
                               size_t count) {
    struct broker_subscription *subscription = consumer->subscription;
    if (!broker_subscription_is_shared(subscription)) {
        if (consumer == subscription->active) broker_subscription_rewind(subscription);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        uint64_t ordinal = broker_ordinal_of(spans_of(subscription), ids[i].position);
        struct broker_pending *pending = broker_pending_of(subscription, ordinal);
        if (!pending || pending->consumer != consumer) continue;
        entry_or_chunks_give_back(subscription, pending, BROKER_RETURN_REFUSED);
    }
    if (!count) {
        for (const struct broker_pending *held = consumer->held; held; held = held->after)
            redelivery_count_increment(subscription, held->ordinal);
        broker_consumer_give_back(consumer, BROKER_RETURN_ALL);
    }
    broker_subscription_wake(subscription);
}

void broker_pending_time_out(struct broker_pending *pending) {
    struct broker_subscription *subscription = pending->consumer->subscription;
    entry_or_chunks_give_back(subscription, pending, BROKER_RETURN_TIMED_OUT);
    broker_subscription_wake(subscription);
}

void broker_consumer_restart(struct broker_consumer *consumer) {
    struct broker_subscription *subscription = consumer->subscription;
    consumer->permits = 0;
    if (broker_subscription_is_shared(subscription))
        broker_consumer_give_back(consumer, BROKER_RETURN_ALL);
    else if (consumer == subscription->active)
        broker_subscription_rewind(subscription);
    broker_subscription_wake(subscription);
}
