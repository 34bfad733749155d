#include "broker/topic/delivery.h"

#include "broker/storage/log/readers/scattered_read.h"
#include "broker/topic/chunks.h"
#include "broker/topic/events.h"
#include "broker/topic/pulsar_form.h"
#include "broker/topic/topic.h"
#include "runtime/accounts/turns.h"

// MEMORY

bool broker_topic_lacks_memory(const struct broker_topic *topic, uint64_t ordinal) {
    return rt_budget_is_tight(rt_flight_budget(topic->loop, topic->account)) &&
           !managed_ledger_is_in_tail(topic->log, ordinal);
}

bool broker_topic_awaits_memory(const struct broker_topic *topic, uint64_t ordinal, bool has_turn,
                                struct rt_account_wait *wait,
                                void (*run)(struct rt_account_wait *wait)) {
    bool is_behind =
        !has_turn && rt_account_has_waiting(topic->account, topic->loop, RT_WAITS_MEMORY);
    if (is_behind ? managed_ledger_is_in_tail(topic->log, ordinal)
                  : !broker_topic_lacks_memory(topic, ordinal))
        return false;
    rt_account_await_memory(topic->account, topic->loop, wait, run);
    return true;
}

// The dispatch runs at once, so that its read is charged before the next waiter is considered.
static void on_memory_available(struct rt_account_wait *wait) {
    struct broker_subscription *subscription =
        rt_container_of(wait, struct broker_subscription, memory_wait);
    subscription->has_memory_turn = true;
    subscription->dispatch.run(&subscription->dispatch);
}

bool broker_subscription_awaits_memory(struct broker_subscription *subscription, uint64_t ordinal) {
    return broker_topic_awaits_memory(subscription->topic, ordinal, subscription->has_memory_turn,
                                      &subscription->memory_wait, on_memory_available);
}

void broker_subscription_discard(struct broker_subscription *subscription, uint64_t ordinal) {
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_SKIPPED, ordinal, ordinal,
                    .subscription = subscription);
    if (subscription->cursor)
        (void)managed_cursor_ack(subscription->cursor, ordinal);
    else
        (void)broker_acks_add(subscription->own, ordinal);
}

// RATE LIMITS of the topic and of each subscription

static int64_t limit_plus_rate(int64_t limit, double rate) {
    return limit > 0 && limit < INT64_MAX / 2 ? limit + (int64_t)rate : limit;
}

void broker_dispatch_rate_charge(const struct broker_topic *topic, struct broker_rate *rate,
                                 const struct broker_rate_limit *limit, uint64_t messages,
                                 uint64_t bytes) {
    struct broker_rate_limit raised = *limit;
    uint64_t now_ns = rt_loop_now(topic->loop);
    if (limit->adds_publishes) {
        raised.messages =
            limit_plus_rate(limit->messages, BROKER_RATE(topic->in, messages, now_ns));
        raised.bytes = limit_plus_rate(limit->bytes, BROKER_RATE(topic->in, bytes, now_ns));
    }
    broker_rate_take(rate, &raised, now_ns, messages, bytes);
}

static void rates_charge(struct broker_subscription *subscription, uint32_t messages,
                         uint64_t bytes) {
    struct broker_topic *topic = subscription->topic;
    uint64_t now_ns = rt_loop_now(topic->loop);
    struct broker_shared_rate *all = &topic->topics->dispatching;
    broker_dispatch_rate_charge(topic, &topic->dispatched, &topic->settings.dispatch, messages,
                                bytes);
    broker_dispatch_rate_charge(topic, &subscription->dispatched,
                                broker_subscription_rate(subscription), messages, bytes);
    broker_rate_take(&all->rate, &all->share, now_ns, messages, bytes);
}

static bool has_limit(const struct broker_rate_limit *limit) {
    return limit->messages > 0 || limit->bytes > 0;
}

bool broker_subscription_has_rate(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    return has_limit(&topic->settings.dispatch) || has_limit(&topic->topics->dispatching.share) ||
           has_limit(broker_subscription_rate(subscription));
}

void broker_subscription_charge(struct broker_subscription *subscription,
                                const struct broker_stored *sent) {
    struct broker_topics *topics = subscription->topic->topics;
    struct broker_shared_rate *all = &topics->dispatching;
    uint32_t messages = topics->counts_batches ? 1 : sent->messages;
    if (broker_subscription_has_rate(subscription))
        rates_charge(subscription, messages, sent->bytes);
    all->used.messages += messages;
    all->used.bytes += sent->bytes;
}

// SENDING

static void pending_add(struct broker_subscription *subscription,
                        const struct broker_pending *what) {
    struct broker_pending *pending = RT_NEW(struct broker_pending);
    struct broker_consumer *consumer = what->consumer;
    *pending = *what;
    pending->sent_ns = rt_loop_now(subscription->topic->loop);
    HASH_ADD(hh, subscription->pending, ordinal, sizeof(pending->ordinal), pending);
    if (HASH_COUNT(subscription->pending) % BROKER_PENDING_CHARGE_STEP == 0)
        rt_budget_charge(rt_state_budget(subscription->topic->loop, subscription->topic->account),
                         BROKER_PENDING_CHARGE_STEP * sizeof(*pending));
    pending->before = NULL;
    pending->after = consumer->held;
    if (consumer->held) consumer->held->before = pending;
    consumer->held = pending;
    consumer->unacked += pending->messages;
    subscription->unacked += pending->messages;
    consumer->entrusted++;
    subscription->entrusted++;
    rt_list_remove(&consumer->link);
    rt_list_push_back(&subscription->consumers, &consumer->link);
    broker_ready_consumers_put_last(consumer);
    if (consumer->allowance) consumer->allowance->used_bytes += sizeof(*pending);
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        broker_keys_sent(&subscription->keys, pending->slot, pending->ordinal);
}

// Lets the features change an entry that is about to be sent, counts it, and returns the number of
// its messages.
static uint32_t delivery_prepare(struct broker_consumer *consumer,
                                 struct broker_delivery *delivery) {
    struct broker_subscription *subscription = consumer->subscription;
    const uint64_t ordinal = delivery->entry->ordinal;
    struct broker_redelivery *redelivery = NULL;
    HASH_FIND(hh, subscription->redeliveries, &ordinal, sizeof(ordinal), redelivery);
    delivery->redeliveries = redelivery ? redelivery->count : 0;
    broker_features_before_send(consumer, delivery);
    const struct managed_entry *entry = delivery->entry;
    BROKER_HAPPENED(subscription->topic, BROKER_EVENT_SENT, entry->ordinal, entry->ordinal,
                    .subscription = subscription, .consumer = consumer,
                    .count = delivery->redeliveries);
    uint32_t messages = broker_batch_acks_left(delivery->batch, delivery->facts->messages);
    const struct broker_stored sent = {entry->payload.size, messages, delivery->facts->is_chunk};
    consumer->permits -= messages;
    broker_stats_delivered(consumer, &sent, delivery->redeliveries > 0);
    broker_subscription_charge(subscription, &sent);
    return messages;
}

static void chunk_discard(struct broker_subscription *subscription, uint64_t ordinal) {
    broker_subscription_discard(subscription, ordinal);
    broker_subscription_forget_entry(subscription, ordinal);
    broker_place_update(subscription);
}

// Tracks a chunk that is being sent. Skips `__compaction`, whose cursor moves only when its
// compactor says so.
static void sent_chunk_track(struct broker_subscription *subscription,
                             const struct broker_delivery *delivery) {
    struct broker_chunk chunk;
    uint64_t ordinal = delivery->entry->ordinal;
    if (subscription->cursor && !subscription->is_system && ordinal &&
        broker_chunk_read(delivery->facts, &chunk))
        broker_chunking_track_sent_chunk(broker_chunking_get(subscription, chunk_discard), &chunk,
                                         ordinal);
}

// Returns false if the entry is to be sent on its own.
static bool chunk_collect(struct broker_consumer *consumer, const struct broker_delivery *delivery,
                          uint32_t slot) {
    struct broker_subscription *subscription = consumer->subscription;
    uint64_t ordinal = delivery->entry->ordinal;
    struct broker_chunk chunk;
    if (!broker_chunk_read(delivery->facts, &chunk)) return false;
    struct broker_chunking *chunks = broker_chunking_get(subscription, chunk_discard);
    if (broker_chunking_take_abandoned(chunks, ordinal)) return false;
    if (subscription->type == BROKER_SUB_KEY_SHARED) {  // it waits in its slot no longer
        broker_keys_sent(&subscription->keys, slot, ordinal);
        broker_keys_returned(&subscription->keys, slot);
    }
    chunk.key.slot = slot;
    const struct broker_chunked_message *message =
        broker_chunking_add(chunks, &chunk, ordinal, consumer);
    for (uint32_t i = 0; message && i < chunk.key.count; i++) {
        const struct broker_pending pending = {.ordinal = message->chunks[i].ordinal,
                                               .consumer = consumer,
                                               .messages = 1,
                                               .slot = slot};
        (void)broker_ordinal_set_remove(&subscription->again, pending.ordinal);
        pending_add(subscription, &pending);
    }
    if (message) broker_subscription_send_chunks(subscription);
    return true;
}

static void deliver_in_pulsar_form(struct broker_consumer *consumer,
                                   struct broker_delivery delivery) {
    struct managed_entry entry = *delivery.entry;
    struct broker_entry_facts facts = *delivery.facts;
    entry.payload = broker_pulsar_form_hold(consumer->subscription->topic, delivery.entry,
                                            BROKER_FOR_CONSUMER, &facts);
    delivery.entry = &entry;
    delivery.facts = &facts;
    consumer->events->deliver(consumer, &delivery);
    rt_slice_drop(&entry.payload);
}

void broker_consumer_hand_over(struct broker_consumer *consumer, struct broker_delivery *delivery,
                               uint32_t slot) {
    struct broker_subscription *subscription = consumer->subscription;
    bool is_shared = broker_subscription_is_shared(subscription);
    if (delivery->facts->is_chunk && is_shared && chunk_collect(consumer, delivery, slot)) return;
    if (delivery->facts->is_chunk && !is_shared) sent_chunk_track(subscription, delivery);
    uint32_t messages = delivery_prepare(consumer, delivery);
    if (is_shared)
        pending_add(subscription, &(struct broker_pending){.ordinal = delivery->entry->ordinal,
                                                           .consumer = consumer,
                                                           .messages = messages,
                                                           .slot = slot});
    if (delivery->facts->needs_conversion && !consumer->reads_any_form)
        return deliver_in_pulsar_form(consumer, *delivery);
    consumer->events->deliver(consumer, delivery);
}

// CHUNKS. A subscription has one chunk read at a time, and its messages take turns. Once a message
// has begun, only a full connection or a lack of memory holds it up.

// Returns the chunk that is to be sent now, or NULL. Skips chunks that are acknowledged.
static struct broker_pending *chunk_next(struct broker_chunked_message *message) {
    const struct broker_consumer *consumer = message->consumer;
    for (; message->sent < message->key.count; broker_chunked_advance(message)) {
        struct broker_pending *pending =
            broker_pending_of(consumer->subscription, message->chunks[message->sent].ordinal);
        if (pending) return consumer->events->is_full(consumer) ? NULL : pending;
    }
    return NULL;
}

// The message may have come back and gone to another consumer while the entry was read.
static void chunk_send(struct broker_subscription *subscription,
                       const struct managed_entry *entry) {
    struct broker_chunked_message *message = broker_chunked_of(subscription, entry->ordinal);
    struct broker_pending *pending = message ? chunk_next(message) : NULL;
    struct broker_entry_facts facts;
    if (!pending || pending->ordinal != entry->ordinal) return;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        return broker_pending_time_out(pending);  // dispatch reports the damage
    struct broker_delivery delivery = {.entry = entry, .facts = &facts};
    pending->sent_ns = rt_loop_now(subscription->topic->loop);
    HASH_DEL(subscription->pending, pending);  // the table is in the order of these times
    HASH_ADD(hh, subscription->pending, ordinal, sizeof(pending->ordinal), pending);
    (void)delivery_prepare(message->consumer, &delivery);
    struct rt_charge *reserved = &message->reserved;
    if (reserved->bytes > facts.parts.payload.size)
        rt_charge_set(reserved, reserved->budget, reserved->bytes - facts.parts.payload.size);
    else
        rt_charge_end(reserved);
    broker_chunked_advance(message);
    message->consumer->events->deliver(message->consumer, &delivery);
}

// A chunk that is lost for good is queued for redelivery, so that dispatch reports or skips it.
static void read_chunks_send(struct broker_subscription *subscription,
                             const struct managed_read *read, rt_err err) {
    if (err && !(err == RT_ENOTFOUND && read->gone)) return broker_topic_retry(subscription->topic);
    struct broker_pending *lost = err ? broker_pending_of(subscription, read->first) : NULL;
    if (lost) broker_pending_time_out(lost);
    for (unsigned i = 0; !err && i < read->count; i++) chunk_send(subscription, &read->entries[i]);
    broker_subscription_wake(subscription);
}

static void on_chunks_read(struct managed_read *read, rt_err err) {
    struct broker_chunk_reading *reading = rt_container_of(read, struct broker_chunk_reading, read);
    struct broker_topic *topic = reading->topic;
    if (reading->chunks) {
        reading->chunks->reading = NULL;
        read_chunks_send(reading->chunks->subscription, read, err);
    }
    managed_read_fini(read);
    rt_free(reading);
    broker_topic_drop(topic);
}

// Returns false if the message waits for memory.
static bool chunks_read(struct broker_chunking *chunks, struct broker_chunked_message *message) {
    struct broker_topic *topic = chunks->subscription->topic;
    uint64_t ordinals[MANAGED_GATHER_MAX] = {message->chunks[message->sent].ordinal};
    unsigned count = 1;
    if (!message->reserved.bytes &&
        broker_subscription_awaits_memory(chunks->subscription, ordinals[0]))
        return false;
    chunks->subscription->has_memory_turn = false;
    if (message->unreserved)
        rt_charge_set(&message->reserved, rt_flight_budget(topic->loop, topic->account),
                      message->unreserved);
    message->unreserved = 0;
    for (; count < MANAGED_GATHER_MAX && message->sent + count < message->key.count; count++)
        ordinals[count] = message->chunks[message->sent + count].ordinal;
    rt_list_remove(&message->link);
    rt_list_push_back(&chunks->sending, &message->link);
    chunks->reading = RT_NEW(struct broker_chunk_reading);
    *chunks->reading = (struct broker_chunk_reading){
        .read.size_max = BROKER_READ_BYTES_MAX, .topic = topic, .chunks = chunks};
    broker_topic_hold(topic);
    managed_ledger_read_scattered(topic->log, &chunks->reading->read, ordinals, count,
                                  on_chunks_read);
    return true;
}

void broker_subscription_send_chunks(struct broker_subscription *subscription) {
    struct broker_chunking *chunks = broker_chunking_of(subscription);
    if (!chunks || chunks->reading) return;
    rt_list_each_safe (node, &chunks->sending) {
        struct broker_chunked_message *message =
            rt_container_of(node, struct broker_chunked_message, link);
        if (chunk_next(message) && chunks_read(chunks, message)) return;
    }
}
