#include "broker/features/offsets/log_start.h"

#include "broker/forms/form.h"
#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/cut_chunks.h"
#include "broker/features/offsets/state.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/chunks.h"
#include "broker/topic/queue_topic.h"

#define START_NUMBER "geminga.logStart"

enum { WORD_BITS = 64 };

uint64_t broker_offsets_last_deleted(const struct broker_topic *topic) {
    const struct broker_offsets *self = broker_offsets_of(topic);
    if (!self || !self->is_known || !self->deleted_below) return 0;
    const struct broker_segments *segments = &self->segments;
    size_t at =
        broker_segments_find(segments, (struct broker_offset_point){0, self->deleted_below});
    if (at == segments->count) return segments->end.ordinal;
    const struct broker_segment *cut = &segments->items[at];
    if (cut->begin.offset > self->deleted_below) return 0;  // It is the first segment.
    const uint64_t left = (uint64_t)(cut->end.offset - self->deleted_below);
    return left < cut->end.ordinal - cut->begin.ordinal ? cut->end.ordinal - left
                                                        : cut->begin.ordinal;
}

// Returns how many chunks of the message follow this one. The message has the offset of its last
// chunk, which is at least that much later.
static uint32_t later_chunks_count(const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    return broker_chunk_read(facts, &chunk) ? chunk.key.count - 1 - chunk.index : 0;
}

// Returns how many of the entry's messages lie below `start`. The offset of an entry without a
// stamp is not known, so only its segment decides.
static uint32_t messages_below_start_count(const struct broker_offsets *self, int64_t start,
                                           const struct managed_entry *entry,
                                           const struct broker_entry_facts *facts, uint32_t later) {
    struct broker_offset_stamp stamp;
    if (!broker_offset_stamp_read(&facts->parts, &stamp)) {
        uint64_t last = self->is_known ? broker_segments_last_below(&self->segments, start) : 0;
        return entry->ordinal && entry->ordinal + later <= last ? facts->messages : 0;
    }
    if (stamp.offset >= start - later) return 0;
    return start - stamp.offset < facts->messages ? (uint32_t)(start - stamp.offset)
                                                  : facts->messages;
}

// Returns the log start that holds for a reader; 0: none. `subscription` may be NULL.
static int64_t log_start_for_reader(const struct broker_topic *topic,
                                    const struct broker_subscription *subscription) {
    const struct broker_offsets *self = broker_offsets_of(topic);
    int64_t start = self ? self->deleted_below : 0;
    if (start && subscription && subscription->cursor &&
        !managed_cursor_number(subscription->cursor, START_NUMBER, &start))
        return 0;
    return start;
}

uint32_t broker_offsets_count_deleted(const struct broker_topic *topic,
                                      const struct broker_subscription *subscription,
                                      const struct managed_entry *entry,
                                      const struct broker_entry_facts *facts) {
    const int64_t start = log_start_for_reader(topic, subscription);
    if (!start) return 0;
    return messages_below_start_count(broker_offsets_of(topic), start, entry, facts,
                                      later_chunks_count(facts));
}

// SUBSCRIPTIONS

static int64_t start_of(const struct broker_subscription *subscription) {
    int64_t start = 0;
    (void)managed_cursor_number(subscription->cursor, START_NUMBER, &start);
    return start;
}

void broker_offsets_bind_to_start(struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    const struct broker_offsets *self = broker_offsets_of(topic);
    if (!self || !self->deleted_below || subscription->is_system || subscription->is_mirror) return;
    managed_cursor_set_number(subscription->cursor, START_NUMBER, &self->deleted_below);
}

// Binds only new subscriptions: existing ones open during the load.
void broker_log_start_on_subscription_open(struct broker_subscription *subscription) {
    if (subscription->topic->state == BROKER_TOPIC_READY)
        broker_offsets_bind_to_start(subscription);
}

static void batch_leading_messages_ack(struct broker_subscription *subscription, uint64_t ordinal,
                                       uint32_t count, uint32_t messages) {
    size_t word_count = (messages + WORD_BITS - 1) / WORD_BITS;
    uint64_t *left = rt_alloc_zero(word_count, sizeof(*left));
    for (uint32_t i = count; i < messages; i++) left[i / WORD_BITS] |= UINT64_C(1) << i % WORD_BITS;
    if (subscription->cursor)
        (void)managed_cursor_ack_batch(subscription->cursor, ordinal, left, word_count);
    else
        (void)broker_acks_add_batch(subscription->own, ordinal, left, word_count);
    subscription->partial_acks++;
    rt_free(left);
}

static struct broker_log_cut log_start_cut_of(const struct broker_subscription *subscription) {
    const struct broker_offsets *self = broker_offsets_of(subscription->topic);
    const int64_t start = subscription->cursor ? start_of(subscription) : self->deleted_below;
    return (struct broker_log_cut){
        .offset = start,
        .ordinal = self->is_known ? broker_segments_last_below(&self->segments, start) : 0};
}

enum broker_dispatch_decision broker_log_start_filter_entry(
    struct broker_subscription *subscription, const struct managed_entry *entry,
    const struct broker_entry_facts *facts) {
    const int64_t start = log_start_for_reader(subscription->topic, subscription);
    // The later chunks may never come, so they do not count.
    const uint32_t count = start
                               ? messages_below_start_count(broker_offsets_of(subscription->topic),
                                                            start, entry, facts, 0)
                               : 0;
    if (!count) return BROKER_DISPATCH_SEND;
    if (later_chunks_count(facts))
        return broker_cut_chunks_decision(subscription, log_start_cut_of(subscription), entry,
                                          facts);
    if (count == facts->messages) return BROKER_DISPATCH_SKIP;
    // Some Pulsar clients never acknowledge a batch of which they have skipped a part.
    bool takes_parts = !subscription->cursor || broker_subscription_feeds_queue(subscription);
    if (!takes_parts || !subscription->consumer_count || !entry->ordinal ||
        facts->messages > BROKER_FORM_RECORDS_MAX)
        return BROKER_DISPATCH_SEND;
    batch_leading_messages_ack(subscription, entry->ordinal, count, facts->messages);
    // A compacted entry may be delivered although its ordinal counts as acknowledged.
    bool is_done = !subscription->place &&
                   broker_acks_has(broker_subscription_acks(subscription), entry->ordinal);
    return is_done ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
}
