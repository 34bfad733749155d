#include "broker/topic/subscription.h"

#include <assert.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/chunk_index.h"
#include "broker/topic/deferred_ack.h"
#include "broker/topic/events.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/subscription/internal.h"

// Maximum number of messages in a batch. A seek into an entry that claims more delivers the whole
// entry.
enum { BATCH_MAX = 1 << 16 };

// CREATION AND STATE

bool broker_subscription_is_replicated(const struct broker_subscription *subscription) {
    size_t count = 0;
    if (subscription->cursor && subscription->topic->settings.replicates &&
        broker_subscription_is_queue(subscription))
        return true;
    const struct proto_ml_number *numbers =
        subscription->cursor ? managed_cursor_position_properties(subscription->cursor, &count)
                             : NULL;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, RT_BYTES_LITERAL("pulsar.replicated.subscription")))
            return numbers[i].value == 1;
    }
    return false;
}

static void throttle_fire(struct rt_timer *timer) {
    broker_subscription_wake(rt_container_of(timer, struct broker_subscription, throttle));
}

// Returns the memory of a subscription, including its cursor and the copies of its name.
static size_t resident_size(const struct broker_subscription *subscription) {
    return sizeof(*subscription) + 1024 + 3 * strlen(subscription->name);
}

struct broker_subscription *broker_subscription_new(struct broker_topic *topic,
                                                    struct rt_bytes name,
                                                    struct managed_cursor *cursor, uint64_t done) {
    struct broker_subscription *subscription = RT_NEW(struct broker_subscription);
    subscription->topic = topic;
    subscription->name = rt_alloc(name.size + 1);
    memcpy(subscription->name, name.data, name.size);
    subscription->name[name.size] = '\0';
    rt_budget_charge(rt_state_budget(topic->loop, topic->account), resident_size(subscription));
    subscription->cursor = cursor;
    subscription->is_system = rt_bytes_equal(name, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR));
    if (!cursor) {
        subscription->own = RT_NEW(struct broker_acks);
        broker_acks_init(subscription->own, done);
    }
    subscription->next = broker_subscription_acks(subscription)->done + 1;
    subscription->marked = subscription->next - 1;
    if (!cursor || topic->state == BROKER_TOPIC_LOADING)
        subscription->inherited_last = broker_ledger_list_last(spans_of(subscription));
    subscription->rewound_last = subscription->inherited_last;
    rt_list_init(&subscription->consumers);
    subscription->window_place.dispatch = &subscription->dispatch;
    broker_keys_init(&subscription->keys, false, false);
    rt_timer_init(&subscription->throttle, topic->loop, throttle_fire, "broker.throttle");
    rt_timer_init(&subscription->takeover, topic->loop, broker_takeover_fire, "broker.takeover");
    broker_subscription_configure(subscription);
    if (cursor) broker_place_load(subscription);
    return subscription;
}

void broker_subscription_free(struct broker_subscription *subscription) {
    assert(!subscription->is_reading && rt_list_is_empty(&subscription->consumers));
    broker_deferred_ack_free(subscription);
    broker_chunk_index_free(subscription);
    rt_flush_forget(subscription->topic->loop, &subscription->dispatch);
    rt_account_wait_cancel(&subscription->turn_wait);
    rt_timer_cancel(&subscription->throttle);
    rt_timer_cancel(&subscription->takeover);
    broker_subscription_read_drop(subscription);
    broker_read_window_leave(&subscription->window_place);
    rt_account_wait_cancel(&subscription->memory_wait);
    rt_free((void *)subscription->ready_consumers.heap);
    broker_redeliveries_forget(subscription);
    broker_ordinal_set_clear(&subscription->again);
    broker_keys_fini(&subscription->keys);
    if (subscription->own) broker_acks_fini(subscription->own);
    rt_free(subscription->own);
    broker_place_free(subscription->place);
    rt_free(subscription->out);
    rt_free(subscription->rate);
    rt_budget_release(rt_state_budget(subscription->topic->loop, subscription->topic->account),
                      resident_size(subscription));
    rt_free(subscription->name);
    rt_free(subscription);
}

// SEEKS

// Sets a flag on a queue's cursor if a reset brings acknowledged entries back. Counts cannot show
// this, since other entries may be acknowledged before the queue is reopened.
static void queue_mark_rewound(struct broker_subscription *subscription, uint64_t done) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    int64_t flags = 0;
    if (!broker_acks_next_acked(acks, done + 1) && !acks->batches) return;
    if (!managed_cursor_number(subscription->cursor, BROKER_QUEUE_FLAGS_NUMBER, &flags)) return;
    flags |= BROKER_QUEUE_WAS_REWOUND;
    managed_cursor_set_number(subscription->cursor, BROKER_QUEUE_FLAGS_NUMBER, &flags);
}

void broker_subscription_reset(struct broker_subscription *subscription, uint64_t done) {
    const struct broker_feature_kind *const *kind = subscription->topic->topics->features;
    // The caller has disconnected the consumers, but the subscription may have been deleted and
    // recreated with new ones since.
    broker_subscription_disconnect(subscription);
    broker_deferred_ack_cancel(subscription);
    if (subscription->cursor) queue_mark_rewound(subscription, done);
    if (subscription->cursor)
        managed_cursor_reset(subscription->cursor, done);
    else
        broker_acks_reset(subscription->own, done);
    for (; *kind && subscription->cursor; kind++) {
        if ((*kind)->on_cursor_reset) (*kind)->on_cursor_reset(subscription);
    }
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_RESET, done + 1,
                    broker_ledger_list_last(spans_of(subscription)), .subscription = subscription);
    broker_redeliveries_forget(subscription);
    subscription->is_lost = subscription->is_unreadable = false;
    broker_place_reset(subscription);
    broker_subscription_rewind(subscription);
}

void broker_subscription_reset_within(struct broker_subscription *subscription, uint64_t ordinal,
                                      const uint64_t *words, size_t count) {
    broker_subscription_reset(subscription, ordinal - 1);
    if (!count || !subscription->topic->settings.acks_batch_indexes) return;
    if (subscription->cursor)
        (void)managed_cursor_ack_batch(subscription->cursor, ordinal, words, count);
    else
        (void)broker_acks_add_batch(subscription->own, ordinal, words, count);
}

void broker_subscription_ack_before(struct broker_subscription *subscription, uint64_t ordinal,
                                    uint32_t first, uint32_t messages) {
    if (!first || messages > BATCH_MAX) return;
    size_t count = (messages + 63) / 64;
    uint64_t *words = rt_alloc_zero(count + 1, sizeof(*words));
    for (uint32_t i = first; i < messages; i++) words[i / 64] |= UINT64_C(1) << i % 64;
    if (subscription->cursor)
        (void)managed_cursor_ack_batch(subscription->cursor, ordinal, words, count);
    else
        (void)broker_acks_add_batch(subscription->own, ordinal, words, count);
    rt_free(words);
}

void broker_subscription_reset_at(struct broker_subscription *subscription, uint64_t ordinal,
                                  uint32_t first, uint32_t messages) {
    broker_subscription_reset(subscription, ordinal - 1);
    if (messages && subscription->topic->settings.acks_batch_indexes)
        broker_subscription_ack_before(subscription, ordinal, first, messages);
}
