#include "broker/features/transactions/held_acks.h"

#include <string.h>

// WORDS: the bitmap of a partly acknowledged batch, with a set bit for each unacknowledged message.
// Missing words are all ones, but the bits after the last message are 0.

static uint64_t ack_set_word_at(const uint64_t *words, size_t count, size_t i) {
    return i < count ? words[i] : UINT64_MAX;
}

// Returns the number of messages, as far as the bits show it.
static uint32_t bit_length(const uint64_t *words, size_t count) {
    while (count && !words[count - 1]) count--;
    return count ? (uint32_t)(count * 64) - (uint32_t)__builtin_clzll(words[count - 1]) : 0;
}

// Returns whether `a` and `b` acknowledge a common message of a batch. `messages` is the size of
// the batch, or 0 if that is not known.
static bool acks_overlap(const uint64_t *a, size_t a_count, const uint64_t *b, size_t b_count,
                         uint32_t messages) {
    uint32_t a_size = bit_length(a, a_count), b_size = bit_length(b, b_count);
    if (!messages) messages = a_size > b_size ? a_size : b_size;
    for (size_t i = 0; i * 64 < messages && i < a_count && i < b_count; i++) {
        uint64_t left = messages - i * 64;
        uint64_t all = left < 64 ? (UINT64_C(1) << left) - 1 : UINT64_MAX;
        if (~(a[i] | b[i]) & all) return true;
    }
    return false;
}

// TABLES

static struct broker_held_entry *entry_find(const struct broker_held_acks *self, uint64_t ordinal) {
    struct broker_held_entry *entry = NULL;
    HASH_FIND(hh, self->entries, &ordinal, sizeof(ordinal), entry);
    return entry;
}

static void entry_free(struct broker_held_acks *self, struct broker_held_entry *entry) {
    HASH_DEL(self->entries, entry);
    rt_free(entry);
}

struct broker_acking_txn *broker_held_acks_find(const struct broker_held_acks *self,
                                                const struct broker_txn_id *id) {
    struct broker_acking_txn *txn = NULL;
    HASH_FIND(hh, self->txns, id, sizeof(*id), txn);
    return txn;
}

static struct broker_acking_txn *txn_get_or_add(struct broker_held_acks *self,
                                                const struct broker_txn_id *id) {
    struct broker_acking_txn *txn = broker_held_acks_find(self, id);
    if (txn) return txn;
    txn = RT_NEW(struct broker_acking_txn);
    txn->id = *id;
    HASH_ADD(hh, self->txns, id, sizeof(txn->id), txn);
    return txn;
}

static struct broker_held_ack *ack_new(const struct broker_ack_request *request) {
    size_t size = request->word_count * sizeof(uint64_t);
    struct broker_held_ack *ack = rt_alloc_zero(1, sizeof(*ack) + size);
    ack->ordinal = request->ordinal;
    ack->word_count = request->word_count;
    ack->messages = request->messages;
    if (size) memcpy(ack->words, request->words, size);
    return ack;
}

static void ack_drop(struct broker_held_acks *self, struct broker_held_ack *ack) {
    struct broker_held_entry *entry = entry_find(self, ack->ordinal);
    struct broker_held_ack **at = &entry->acks;
    while (*at != ack) at = &(*at)->other;
    *at = ack->other;
    if (!entry->acks) entry_free(self, entry);
    rt_free(ack);
}

void broker_held_acks_drop(struct broker_held_acks *self, struct broker_acking_txn *txn) {
    while (txn->acks) {
        struct broker_held_ack *ack = txn->acks;
        txn->acks = ack->next;
        ack_drop(self, ack);
    }
    if (self->cumulative == txn) self->cumulative = NULL;
    HASH_DEL(self->txns, txn);
    rt_free(txn->upto);
    rt_free(txn);
}

void broker_held_acks_fini(struct broker_held_acks *self) {
    while (self->txns) broker_held_acks_drop(self, self->txns);
    rt_free(self->left);
    self->left = NULL;
}

// CONFLICTS

static bool request_conflicts(const struct broker_held_acks *self, const struct broker_acks *acks,
                              const struct broker_ack_request *request) {
    const struct broker_held_entry *entry = entry_find(self, request->ordinal);
    const struct broker_batch_acks *batch = broker_acks_batch(acks, request->ordinal);
    if (!request->ordinal || broker_acks_has(acks, request->ordinal)) return true;
    if (!request->word_count) return entry != NULL;
    if (batch && acks_overlap(request->words, request->word_count, batch->words, batch->word_count,
                              request->messages))
        return true;
    for (const struct broker_held_ack *ack = entry ? entry->acks : NULL; ack; ack = ack->other) {
        if (!ack->word_count ||
            acks_overlap(request->words, request->word_count, ack->words, ack->word_count,
                         request->messages ? request->messages : ack->messages))
            return true;
    }
    return false;
}

static void held_ack_add(struct broker_held_acks *self, struct broker_acking_txn *txn,
                         const struct broker_ack_request *request) {
    struct broker_held_ack *ack = ack_new(request);
    struct broker_held_entry *entry = entry_find(self, ack->ordinal);
    if (!entry) {
        entry = RT_NEW(struct broker_held_entry);
        entry->ordinal = ack->ordinal;
        HASH_ADD(hh, self->entries, ordinal, sizeof(entry->ordinal), entry);
    }
    ack->other = entry->acks;
    entry->acks = ack;
    ack->next = txn->acks;
    txn->acks = ack;
}

// Forgets the `count` newest acknowledgements, and the transaction if it has no others.
static void last_acks_undo(struct broker_held_acks *self, struct broker_acking_txn *txn,
                           size_t count) {
    while (count--) {
        struct broker_held_ack *ack = txn->acks;
        txn->acks = ack->next;
        ack_drop(self, ack);
    }
    if (!txn->acks && !txn->upto) broker_held_acks_drop(self, txn);
}

bool broker_held_acks_add(struct broker_held_acks *self, const struct broker_acks *acks,
                          const struct broker_txn_id *id, const struct broker_ack_request *requests,
                          size_t count) {
    struct broker_acking_txn *txn = txn_get_or_add(self, id);
    for (size_t i = 0; i < count; i++) {
        if (request_conflicts(self, acks, &requests[i])) {
            last_acks_undo(self, txn, i);
            return false;
        }
        held_ack_add(self, txn, &requests[i]);
    }
    return true;
}

// Whether a cumulative acknowledgement reaches farther than the previous one.
static bool ack_reaches_farther(const struct broker_ack_request *request,
                                const struct broker_held_ack *before) {
    if (request->ordinal != before->ordinal) return request->ordinal > before->ordinal;
    if (!request->word_count || !before->word_count) return before->word_count > 0;
    for (size_t i = 0; i < before->word_count; i++) {
        if (before->words[i] & ~ack_set_word_at(request->words, request->word_count, i))
            return true;
    }
    return false;
}

bool broker_held_acks_add_upto(struct broker_held_acks *self, const struct broker_acks *acks,
                               const struct broker_txn_id *id,
                               const struct broker_ack_request *request) {
    struct broker_acking_txn *txn = broker_held_acks_find(self, id);
    if (request->ordinal <= acks->done || (self->cumulative && self->cumulative != txn))
        return false;
    if (txn && txn->upto && !ack_reaches_farther(request, txn->upto)) return false;
    txn = txn_get_or_add(self, id);
    rt_free(txn->upto);
    txn->upto = ack_new(request);
    self->cumulative = txn;
    return true;
}

// DELIVERY

// Removes the messages that `ack` has acknowledged.
static void ack_subtract(struct broker_batch_acks *left, const struct broker_held_ack *ack) {
    for (size_t i = 0; i < left->word_count; i++)
        left->words[i] &= ack_set_word_at(ack->words, ack->word_count, i);
}

bool broker_held_acks_cover_entry(struct broker_held_acks *self, uint64_t ordinal,
                                  const struct broker_batch_acks **left) {
    const struct broker_held_ack *upto = self->cumulative ? self->cumulative->upto : NULL;
    const struct broker_held_entry *entry = entry_find(self, ordinal);
    const struct broker_held_ack *acks = entry ? entry->acks : NULL, *ack;
    const struct broker_batch_acks *stored = *left;
    size_t count = stored ? stored->word_count : 0;
    if (upto && (ordinal < upto->ordinal || (ordinal == upto->ordinal && !upto->word_count)))
        return true;
    if (upto && ordinal != upto->ordinal) upto = NULL;
    if (!acks && !upto) return false;
    if (upto && upto->word_count > count) count = upto->word_count;
    for (ack = acks; ack; ack = ack->other) {
        if (!ack->word_count) return true;
        if (ack->word_count > count) count = ack->word_count;
    }
    rt_free(self->left);
    self->left = rt_alloc_zero(1, sizeof(*self->left) + count * sizeof(uint64_t));
    self->left->ordinal = ordinal;
    self->left->word_count = count;
    for (size_t i = 0; i < count; i++)
        self->left->words[i] =
            stored ? ack_set_word_at(stored->words, stored->word_count, i) : UINT64_MAX;
    if (upto) ack_subtract(self->left, upto);
    for (ack = acks; ack; ack = ack->other) ack_subtract(self->left, ack);
    *left = self->left;
    for (size_t i = 0; i < count; i++) {
        if (self->left->words[i]) return false;
    }
    return true;
}
