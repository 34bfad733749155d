// Claims and acknowledgements of single messages.
#include "broker/service/backlogs/state.h"
#include "broker/topic/chunks.h"

bool broker_backlog_claim(struct broker_backlog *backlog, struct broker_backlog_id id) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    if (!key.ordinal || backlog_is_acked(backlog, key) || !backlog_taken_add(&backlog->taken, key))
        return false;
    if (key.ordinal <= backlog->counter.counted) backlog_counter_claim(backlog, key.ordinal);
    return true;
}

bool broker_backlog_is_taken(const struct broker_backlog *backlog, struct broker_backlog_id id) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    return key.ordinal && backlog_taken_has(&backlog->taken, key);
}

// `count` is the number of messages that are acknowledged by this.
static void entry_ack(struct broker_backlog *self, uint64_t ordinal,
                      const struct broker_entry_id *id, uint32_t count) {
    if (broker_acks_has(backlog_acks(self), ordinal)) return;
    const uint64_t partial_acks = self->subscription->partial_acks;
    broker_consumer_ack(&self->consumer, id);
    self->counter.known.partial_acks += self->subscription->partial_acks - partial_acks;
    bool is_finished = !id->unacked_words || broker_acks_has(backlog_acks(self), ordinal);
    backlog_counter_record_ack(&self->counter, ordinal, count, is_finished);
}

void backlog_ack_in_batch(struct broker_backlog *self, struct backlog_key key, uint32_t count) {
    size_t word_count = backlog_word_count(key.batch_size);
    uint64_t *words = rt_alloc(word_count * sizeof(*words));
    uint32_t open_count = 0;
    memset(words, UINT8_MAX, word_count * sizeof(*words));
    words[word_count - 1] >>= word_count * 64 - key.batch_size;
    for (; count--; key.index++) {
        open_count += !backlog_is_acked(self, key);
        words[key.index / 64] &= ~(UINT64_C(1) << key.index % 64);
    }
    const struct broker_entry_id id = {.position =
                                           broker_position_of(backlog_spans(self), key.ordinal),
                                       .unacked = words,
                                       .unacked_words = word_count};
    entry_ack(self, key.ordinal, &id, open_count);
    rt_free(words);
}

// Acknowledges the earlier chunks of a message. If a claimed message has not been read yet,
// dispatch discards them later.
static void earlier_chunks_ack(struct broker_backlog *self, uint64_t last) {
    const struct broker_chunked_message *message = broker_chunked_of(self->subscription, last);
    for (uint32_t i = 0; message && i + 1 < message->key.count; i++) {
        uint64_t ordinal = message->chunks[i].ordinal;
        const struct broker_entry_id id = {.position =
                                               broker_position_of(backlog_spans(self), ordinal)};
        entry_ack(self, ordinal, &id, 0);
    }
}

void broker_backlog_ack(struct broker_backlog *backlog, struct broker_backlog_id id) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    backlog_mark_forget(backlog, id);
    if (!key.ordinal || !backlog_taken_remove(&backlog->taken, key)) return;
    backlog_failures_forget(backlog, key);
    backlog_wake(backlog);
    if (key.batch_size) return backlog_ack_in_batch(backlog, key, 1);
    if (id.index && broker_pending_of(backlog->subscription, key.ordinal))
        earlier_chunks_ack(backlog, key.ordinal);
    entry_ack(backlog, key.ordinal, &(struct broker_entry_id){.position = id.position}, 1);
}
