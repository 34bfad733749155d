#include "broker/topic/mixed_keys.h"

#include "broker/topic/entry.h"
#include "broker/topic/pieces.h"
#include "broker/topic/topic.h"
#include "proto/pulsar/metadata_fields.h"

// After a batch with several keys, the hash slots stay merged for this many stored entries. More
// such batches are likely, and each merge or separation has to wait for acknowledgements.
enum { MERGED_ENTRIES = 1000 };
// Separating the slots waits for acknowledgements. If the mark-delete position stalls for this
// long, dispatch goes on with merged slots until it moves, so one unacknowledged message cannot
// stop the subscription. This does not apply to sticky ranges: a consumer would get messages of
// other ranges.
enum { SEPARATING_MS = 30000 };

static bool are_batch_keys_trusted(const struct broker_topic *topic, uint64_t ordinal) {
    const struct broker_trusted_keys *trusted = topic->trusted_keys;
    return trusted && (trusted->are_all || (trusted->first <= ordinal && ordinal < trusted->end));
}

static void key_slots_merge(struct broker_subscription *subscription, uint64_t ordinal,
                            const struct broker_entry_facts *facts) {
    struct broker_keys *keys = &subscription->keys;
    uint64_t last = broker_topic_last_readable(subscription->topic);
    if (last > ordinal + MERGED_ENTRIES) last = ordinal + MERGED_ENTRIES;
    broker_keys_merge(keys, broker_keys_slot(keys, broker_entry_hash(facts)));
    if (subscription->reads != BROKER_READS_NEW) return;
    keys->merged_last = last;
    keys->separating_ns = 0;
}

static void slot_separation_begin(struct broker_subscription *subscription) {
    subscription->keys.separating_ns = rt_loop_now(subscription->topic->loop) + 1;  // never 0
    subscription->keys.separating_mark = broker_subscription_acks(subscription)->done;
}

bool broker_mixed_keys_must_wait(struct broker_subscription *subscription) {
    struct broker_keys *keys = &subscription->keys;
    if (!keys->separating_ns) return false;
    if (broker_keys_separate(keys) || (subscription->consumer_count == 1 && !keys->is_sticky)) {
        keys->separating_ns = 0;
        return false;
    }
    if (keys->is_sticky) return true;
    if (keys->separating_mark != broker_subscription_acks(subscription)->done)
        slot_separation_begin(subscription);
    uint64_t end_ns = keys->separating_ns + SEPARATING_MS * RT_NS_PER_MS;
    if (rt_loop_now(subscription->topic->loop) >= end_ns) return false;
    rt_timer_at(&subscription->throttle, end_ns);
    return true;
}

// Also true for a single encrypted message. Batching producers send those between batches, and they
// must not cause the slots to be separated.
static bool is_encrypted(struct rt_bytes entry, struct broker_entry_messages *scratch) {
    return !broker_entry_messages_read(scratch, entry) && scratch->is_encrypted;
}

// Whether the slots stay merged for this entry. With sticky ranges, a piece of a split batch ends
// the merge: the topic now splits batches, so the consumers' ranges can apply again.
static bool slots_stay_merged(const struct broker_keys *keys, const struct managed_entry *entry,
                              const struct broker_entry_facts *facts,
                              struct broker_entry_messages *scratch) {
    bool is_near = entry->ordinal <= keys->merged_last;
    if (keys->is_sticky) return is_near && !broker_piece_mark_find(facts->parts.metadata).count;
    return is_near || is_encrypted(rt_slice_bytes(entry->payload), scratch);
}

bool broker_mixed_keys_admit(struct broker_subscription *subscription,
                             const struct managed_entry *entry, struct broker_entry_facts *facts,
                             struct broker_entry_messages *scratch) {
    struct broker_keys *keys = &subscription->keys;
    if (keys->is_loose) return true;
    if (facts->is_batch && !are_batch_keys_trusted(subscription->topic, entry->ordinal) &&
        broker_batch_keys(facts, scratch) != BROKER_KEYS_ONE) {
        key_slots_merge(subscription, entry->ordinal, facts);
        return true;
    }
    if (!keys->merged || subscription->reads != BROKER_READS_NEW ||
        slots_stay_merged(keys, entry, facts, scratch))
        return true;
    if (!keys->separating_ns) slot_separation_begin(subscription);
    return !broker_mixed_keys_must_wait(subscription);
}

static bool has_encryption_keys(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_ENCRYPTION_KEYS) return true;
    }
    return false;
}

void broker_mixed_keys_merge_if_encrypted(struct broker_subscription *subscription,
                                          const struct broker_entry_facts *facts) {
    struct broker_keys *keys = &subscription->keys;
    if (keys->merged || keys->is_loose || keys->is_sticky || facts->messages < 2) return;
    const struct broker_trusted_keys *trusted = subscription->topic->trusted_keys;
    if (!(trusted && trusted->are_all) && has_encryption_keys(facts))
        broker_keys_merge(keys, broker_keys_slot(keys, broker_entry_hash(facts)));
}
