// How far the dispatch of a subscription has come, and how it is woken or sent back.
#include "broker/topic/chunk_index.h"
#include "broker/topic/subscription/internal.h"

uint64_t broker_subscription_backlog(const struct broker_subscription *subscription) {
    return broker_acks_backlog(broker_subscription_acks(subscription),
                               broker_ledger_list_last(spans_of(subscription)));
}

void broker_subscription_read_drop(struct broker_subscription *subscription) {
    if (subscription->has_entries) managed_read_fini(&subscription->reading->read);
    if (subscription->reading) broker_read_window_leave(&subscription->window_place);
    subscription->has_entries = false;
    rt_free(subscription->reading);
    subscription->reading = NULL;
}

void broker_subscription_wake(struct broker_subscription *subscription) {
    rt_flush_later(subscription->topic->loop, &subscription->dispatch);
}

uint64_t broker_subscription_first_new(const struct broker_subscription *subscription) {
    bool has_new = subscription->has_entries && subscription->reads == BROKER_READS_NEW;
    return has_new ? subscription->reading->read.entries[subscription->read_at].ordinal
                   : subscription->next;
}

void broker_subscription_mark_due(struct broker_subscription *subscription, uint64_t ordinal) {
    if (!broker_subscription_is_shared(subscription) || !subscription->consumer_count ||
        ordinal >= broker_subscription_first_new(subscription) ||
        broker_acks_has(broker_subscription_acks(subscription), ordinal))
        return;
    if (broker_pending_of(subscription, ordinal)) return;
    (void)broker_ordinal_set_add(&subscription->again, ordinal);
    broker_subscription_wake(subscription);
}

// Starts dispatch again at the mark-delete position. If a read is under way, its entries are
// dropped.
void broker_subscription_rewind(struct broker_subscription *subscription) {
    if (!subscription->is_reading) broker_subscription_read_drop(subscription);
    subscription->is_stale = subscription->is_reading;
    broker_chunk_index_free(subscription);
    subscription->rewound_last = broker_subscription_sent_bound(subscription);
    subscription->next = broker_subscription_acks(subscription)->done + 1;
    broker_place_rewind(subscription);
    broker_ordinal_set_clear(&subscription->again);
    if (!subscription->consumer_count) broker_keys_fini(&subscription->keys);
    broker_subscription_wake(subscription);
}
