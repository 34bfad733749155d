// Non-persistent topics: an entry is delivered to consumers that have permits now and is dropped
// for all others. See docs/protocols/pulsar-broker.md, 14.
#include <assert.h>

#include "broker/topic/blocked_reason.h"
#include "broker/topic/chunks.h"
#include "broker/topic/mixed_keys.h"
#include "broker/topic/pieces.h"
#include "broker/topic/topic.h"

static struct broker_consumer *owner_of_key(struct broker_subscription *subscription,
                                            const struct broker_entry_facts *facts) {
    struct broker_keys *keys = &subscription->keys;
    struct broker_member *member = broker_keys_owner(
        keys, keys->merged ? keys->merged : broker_keys_slot(keys, broker_entry_hash(facts)));
    struct broker_consumer *consumer =
        member ? rt_container_of(member, struct broker_consumer, member) : NULL;
    return consumer && broker_consumer_block(consumer) == BROKER_GOES_ON ? consumer : NULL;
}

// Returns the active consumer, or for Shared the least recently served consumer with permits, by
// priority level.
static struct broker_consumer *recipient_choose(struct broker_subscription *subscription,
                                                const struct broker_entry_facts *facts) {
    if (subscription->type == BROKER_SUB_KEY_SHARED) return owner_of_key(subscription, facts);
    return broker_ready_consumers_first(subscription);
}

static void entry_send_to_consumer(struct broker_consumer *consumer,
                                   const struct broker_delivery *delivery) {
    const struct broker_entry_facts *facts = delivery->facts;
    const struct broker_stored sent = {delivery->entry->payload.size,
                                       broker_batch_acks_left(delivery->batch, facts->messages),
                                       facts->is_chunk};
    consumer->permits -= sent.messages;
    broker_stats_delivered(consumer, &sent, false);
    broker_ready_consumers_put_last(consumer);
    consumer->events->deliver(consumer, delivery);
}

// Sends a later chunk to the consumer of the first one, even without permits: the first chunk's
// permit is still on its way back.
static void later_chunk_deliver(struct broker_subscription *subscription,
                                const struct broker_delivery *delivery,
                                const struct broker_chunk *chunk) {
    struct broker_consumer *consumer = broker_chunking_route_find(subscription, chunk);
    if (consumer && !consumer->events->is_full(consumer))
        entry_send_to_consumer(consumer, delivery);
}

// Delivers an entry; filters may divide the messages of a batch among several consumers. `chosen`
// is NULL if no consumer is chosen yet.
static void entry_deliver(struct broker_subscription *subscription,
                          const struct managed_entry *entry, const struct broker_entry_facts *facts,
                          struct broker_consumer *chosen) {
    const struct broker_batch_acks *rest = NULL;
    struct broker_chunk chunk = {0};
    bool is_chunk = facts->is_chunk && broker_subscription_is_shared(subscription) &&
                    broker_chunk_read(facts, &chunk);
    do {
        struct broker_delivery delivery = {.entry = entry, .facts = facts, .batch = rest};
        if (chunk.index) return later_chunk_deliver(subscription, &delivery, &chunk);
        struct broker_consumer *consumer = chosen ? chosen : recipient_choose(subscription, facts);
        if (!consumer) return;
        if (subscription->is_filtered) {
            if (broker_features_select_consumer(subscription, &delivery, &consumer)) return;
            broker_features_before_send(consumer, &delivery);
            rest = delivery.rest;
        }
        if (is_chunk) broker_chunking_route_add(consumer, &chunk);
        entry_send_to_consumer(consumer, &delivery);
    } while (rest);
}

// Key_Shared gets the pieces of a batch with several keys. As for a whole batch, a consumer needs
// only one permit for all of its pieces.
static void batch_pieces_deliver(struct broker_subscription *subscription,
                                 const struct broker_pieces *pieces) {
    struct {
        struct broker_entry_facts facts;
        struct broker_consumer *consumer;
    } *all = rt_alloc_zero(pieces->mark.count, sizeof(*all));
    for (uint32_t i = 0; i < pieces->mark.count; i++) {
        if (!broker_entry_facts(rt_slice_bytes(pieces->entries[i]), &all[i].facts))
            all[i].consumer = owner_of_key(subscription, &all[i].facts);
    }
    for (uint32_t i = 0; i < pieces->mark.count; i++) {
        const struct managed_entry entry = {.payload = pieces->entries[i]};
        if (all[i].consumer) entry_deliver(subscription, &entry, &all[i].facts, all[i].consumer);
    }
    rt_free(all);
}

void broker_topic_deliver_non_persistent(struct broker_topic *topic,
                                         const struct broker_entry_facts *facts,
                                         struct rt_slice payload) {
    const struct managed_entry entry = {.payload = payload};  // every entry has the position 0:0
    struct broker_subscription *subscription = topic->subscriptions;
    struct broker_pieces *pieces = NULL;
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (!feature->kind->on_nonpersistent_entry) continue;
        struct broker_pieces *made = feature->kind->on_nonpersistent_entry(feature, facts, payload);
        assert(!made || !pieces);  // only one feature splits batches
        if (made) pieces = made;
    }
    for (; subscription; subscription = subscription->hh.next) {
        const bool has_keys = subscription->type == BROKER_SUB_KEY_SHARED;
        if (has_keys && !pieces) broker_mixed_keys_merge_if_encrypted(subscription, facts);
        if (has_keys && pieces)
            batch_pieces_deliver(subscription, pieces);
        else
            entry_deliver(subscription, &entry, facts, NULL);
    }
    if (pieces) pieces->release(pieces);
}
