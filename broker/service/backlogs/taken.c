#include "broker/service/backlogs/taken.h"

static uint64_t bit_of(struct backlog_key key) {
    return UINT64_C(1) << key.index % 64;
}

struct backlog_taken_batch *backlog_taken_batch(const struct backlog_taken *taken,
                                                uint64_t ordinal) {
    struct backlog_taken_batch *batch = NULL;
    HASH_FIND(hh, taken->batches, &ordinal, sizeof(ordinal), batch);
    return batch;
}

bool backlog_taken_has(const struct backlog_taken *taken, struct backlog_key key) {
    if (!broker_ordinal_set_has(&taken->entries, key.ordinal)) return false;
    const struct backlog_taken_batch *batch = backlog_taken_batch(taken, key.ordinal);
    return !batch || (key.index < batch->size && (batch->words[key.index / 64] & bit_of(key)));
}

bool backlog_taken_add(struct backlog_taken *taken, struct backlog_key key) {
    struct backlog_taken_batch *batch = backlog_taken_batch(taken, key.ordinal);
    if (backlog_taken_has(taken, key) || (batch && key.index >= batch->size)) return false;
    if (!batch && key.batch_size) {
        batch = rt_alloc_zero(
            1, sizeof(*batch) + backlog_word_count(key.batch_size) * sizeof(uint64_t));
        batch->ordinal = key.ordinal;
        batch->size = key.batch_size;
        HASH_ADD(hh, taken->batches, ordinal, sizeof(batch->ordinal), batch);
    }
    if (batch) {
        batch->words[key.index / 64] |= bit_of(key);
        batch->count++;
    }
    (void)broker_ordinal_set_add(&taken->entries, key.ordinal);
    taken->count++;
    return true;
}

static void entry_remove(struct backlog_taken *taken, uint64_t ordinal) {
    struct backlog_taken_batch *batch = backlog_taken_batch(taken, ordinal);
    (void)broker_ordinal_set_remove(&taken->entries, ordinal);
    taken->count -= batch ? batch->count : 1;
    if (!batch) return;
    HASH_DEL(taken->batches, batch);
    rt_free(batch);
}

bool backlog_taken_remove(struct backlog_taken *taken, struct backlog_key key) {
    struct backlog_taken_batch *batch = backlog_taken_batch(taken, key.ordinal);
    if (!backlog_taken_has(taken, key)) return false;
    if (!batch || batch->count == 1) {
        entry_remove(taken, key.ordinal);
        return true;
    }
    batch->words[key.index / 64] &= ~bit_of(key);
    batch->count--;
    taken->count--;
    return true;
}

uint64_t backlog_taken_last(const struct backlog_taken *taken) {
    uint64_t last = 0;
    for (uint64_t next; (next = broker_ordinal_set_next(&taken->entries, last + 1));) last = next;
    return last;
}

void backlog_taken_withdraw(struct backlog_taken *taken, uint64_t ordinal) {
    if (!broker_ordinal_set_has(&taken->entries, ordinal)) return;
    entry_remove(taken, ordinal);
    taken->withdrawals++;
}

void backlog_taken_keep_only(struct backlog_taken *taken, struct backlog_taken_batch *batch,
                             const uint64_t *words, size_t word_count) {
    uint32_t removed = 0;
    for (size_t i = 0; i < backlog_word_count(batch->size); i++) {
        const uint64_t kept = i < word_count ? words[i] : 0;
        removed += (uint32_t)__builtin_popcountll(batch->words[i] & ~kept);
        batch->words[i] &= kept;
    }
    batch->count -= removed;
    taken->count -= removed;
    taken->withdrawals += removed > 0;
    if (!batch->count) entry_remove(taken, batch->ordinal);
}

void backlog_taken_remove_upto(struct backlog_taken *taken, uint64_t ordinal) {
    for (uint64_t at = 1; (at = broker_ordinal_set_next(&taken->entries, at)) && at <= ordinal;)
        entry_remove(taken, at);
}

void backlog_taken_fini(struct backlog_taken *taken) {
    backlog_taken_remove_upto(taken, UINT64_MAX);
    broker_ordinal_set_clear(&taken->entries);
}
