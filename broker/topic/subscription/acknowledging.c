// Acknowledgements of consumers, features and operators.
#include "broker/names/internal_clients.h"
#include "broker/topic/chunk_index.h"
#include "broker/topic/deferred_ack.h"
#include "broker/topic/events.h"
#include "broker/topic/subscription/internal.h"

void broker_subscription_drop_pending(struct broker_subscription *subscription, uint64_t ordinal) {
    struct broker_pending *pending = broker_pending_of(subscription, ordinal);
    if (pending) broker_pending_drop(subscription, pending);
}

void broker_subscription_forget_entry(struct broker_subscription *subscription, uint64_t ordinal) {
    struct broker_redelivery *redelivery = NULL;
    broker_subscription_drop_pending(subscription, ordinal);
    HASH_FIND(hh, subscription->redeliveries, &ordinal, sizeof(ordinal), redelivery);
    if (redelivery) broker_redelivery_drop(subscription, redelivery);
}

static bool ack_one(struct broker_subscription *subscription, uint64_t ordinal,
                    const uint64_t *words, size_t count) {
    struct managed_cursor *cursor = subscription->cursor;
    if (count && cursor) return managed_cursor_ack_batch(cursor, ordinal, words, count);
    if (count) return broker_acks_add_batch(subscription->own, ordinal, words, count);
    return cursor ? managed_cursor_ack(cursor, ordinal)
                  : broker_acks_add(subscription->own, ordinal);
}

// Called when some messages of a batch were acknowledged. Removes them from the unacknowledged
// counts.
static void batch_unacked_counts_update(struct broker_subscription *subscription,
                                        uint64_t ordinal) {
    struct broker_pending *pending = broker_pending_of(subscription, ordinal);
    if (!pending) return;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint32_t left = broker_batch_acks_left(broker_acks_batch(acks, ordinal), pending->messages);
    pending->consumer->unacked -= pending->messages - left;
    subscription->unacked -= pending->messages - left;
    pending->messages = left;
    broker_ready_consumers_offer(pending->consumer);
    broker_subscription_wake(subscription);
}

bool broker_subscription_ack(struct broker_subscription *subscription, uint64_t ordinal,
                             const uint64_t *words, size_t count) {
    if (!ordinal) return false;
    bool is_done = ack_one(subscription, ordinal, words, count);
    if (!is_done && count) batch_unacked_counts_update(subscription, ordinal);
    subscription->partial_acks += !is_done && count;
    if (!is_done) return false;
    broker_place_update(subscription);
    broker_subscription_forget_entry(subscription, ordinal);
    // Wakes dispatch, which may have stopped at a limit of unacknowledged messages.
    broker_subscription_wake(subscription);
    return true;
}

// Whether the acknowledgement leaves out some messages of a batch.
static bool is_partial_batch_ack(const struct broker_entry_id *id) {
    for (size_t i = 0; i < id->unacked_words; i++) {
        if (id->unacked[i]) return true;
    }
    return false;
}

void broker_consumer_ack(struct broker_consumer *consumer, const struct broker_entry_id *id) {
    struct broker_subscription *subscription = consumer->subscription;
    uint64_t ordinal = broker_ordinal_of(spans_of(subscription), id->position);
    uint64_t unacked = subscription->unacked;
    bool is_done = broker_subscription_ack(subscription, ordinal, id->unacked, id->unacked_words);
    if (!ordinal && !is_partial_batch_ack(id)) broker_place_ack(subscription, id->position, false);
    uint64_t count = unacked > subscription->unacked ? unacked - subscription->unacked : is_done;
    if (count) broker_stats_acked(consumer, count);
    if (is_done)
        BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, ordinal, ordinal,
                        .subscription = subscription, .consumer = consumer);
}

void broker_subscription_ack_upto(struct broker_subscription *subscription, uint64_t ordinal,
                                  const uint64_t *words, size_t count) {
    const struct broker_ledger_list *spans = spans_of(subscription);
    if (count && ordinal) ordinal--;
    const bool spares =
        broker_chunk_index_is_needed(subscription) && ordinal > broker_ledger_list_first(spans);
    const bool moves = !spares && ordinal > broker_subscription_acks(subscription)->done;
    if (spares)
        broker_subscription_ack_sparing(subscription, broker_position_of(spans, ordinal));
    else if (subscription->cursor)
        (void)managed_cursor_ack_upto(subscription->cursor, ordinal);
    else
        (void)broker_acks_add_upto(subscription->own, ordinal);
    if (count) subscription->partial_acks += !ack_one(subscription, ordinal + 1, words, count);
    if (moves) broker_place_follow_mark(subscription);
    // Wakes dispatch, which tells the consumers that a terminated topic has ended.
    if (managed_ledger_stored(subscription->topic->log)->has_terminated)
        broker_subscription_wake(subscription);
}

void broker_consumer_ack_upto(struct broker_consumer *consumer, const struct broker_entry_id *id) {
    struct broker_subscription *subscription = consumer->subscription;
    uint64_t ordinal = broker_ordinal_upto(spans_of(subscription), id->position);
    if (broker_subscription_is_shared(subscription)) return;
    uint64_t backlog = broker_subscription_backlog(subscription);
    uint64_t first = broker_subscription_acks(subscription)->done + 1;
    const bool is_partial = is_partial_batch_ack(id);
    const bool spares = !is_partial && broker_chunk_index_is_needed(subscription);
    if (spares)
        broker_subscription_ack_sparing(subscription, id->position);
    else
        broker_subscription_ack_upto(subscription, ordinal, id->unacked,
                                     ordinal ? id->unacked_words : 0);
    const uint64_t last = is_partial && ordinal ? ordinal - 1 : ordinal;
    const uint64_t done = broker_subscription_acks(subscription)->done;
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_ACKED, first, done < last ? done : last,
                    .subscription = subscription, .consumer = consumer);
    if (!spares && !is_partial) broker_place_ack(subscription, id->position, true);
    broker_stats_acked(consumer, backlog - broker_subscription_backlog(subscription));
}

uint64_t broker_subscription_pass(struct broker_subscription *subscription, uint64_t ordinal) {
    struct broker_pending *pending, *next;
    struct broker_redelivery *redelivery, *following;
    uint64_t last = broker_ledger_list_last(spans_of(subscription));
    uint64_t backlog = broker_subscription_backlog(subscription);
    if (ordinal > last) ordinal = last;
    if (subscription->cursor)
        (void)managed_cursor_ack_upto(subscription->cursor, ordinal);
    else
        (void)broker_acks_add_upto(subscription->own, ordinal);
    subscription->is_lost = subscription->is_unreadable = false;
    HASH_ITER (hh, subscription->pending, pending, next) {
        if (pending->ordinal <= ordinal) broker_pending_drop(subscription, pending);
    }
    HASH_ITER (hh, subscription->redeliveries, redelivery, following) {
        if (redelivery->ordinal <= ordinal) broker_redelivery_drop(subscription, redelivery);
    }
    broker_keys_skip(&subscription->keys, ordinal);
    if (ordinal > broker_ledger_list_first(spans_of(subscription)))
        broker_place_follow_mark(subscription);
    broker_subscription_wake(subscription);
    return backlog - broker_subscription_backlog(subscription);
}

uint64_t broker_subscription_skip(struct broker_subscription *subscription, uint64_t ordinal) {
    if (broker_label_is_hold(rt_bytes_of(subscription->name))) return 0;
    uint64_t first = broker_subscription_acks(subscription)->done + 1;
    uint64_t count = broker_subscription_pass(subscription, ordinal);
    uint64_t last = broker_ledger_list_last(spans_of(subscription));
    bool is_all = ordinal >= last;
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_CLEARED, first, is_all ? last : ordinal,
                    .subscription = subscription);
    if (broker_place_skip(subscription, is_all)) broker_subscription_rewind(subscription);
    return count;
}

void broker_subscription_skip_trimmed(struct broker_subscription *subscription) {
    uint64_t first = broker_ledger_list_first(spans_of(subscription));
    if (broker_subscription_acks(subscription)->done < first)
        (void)broker_subscription_pass(subscription, first);
}
