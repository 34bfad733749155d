#include "broker/storage/log/acks.h"

#include <assert.h>
#include <string.h>

enum { BLOCK_BITS = 4096, WORD_BITS = 64, BLOCK_WORDS = BLOCK_BITS / WORD_BITS };

struct broker_acks_block {
    unsigned count;
    uint64_t words[BLOCK_WORDS];
};

// Shared by all blocks whose entries are all acknowledged. Never written to.
static const struct broker_acks_block full_block = {.count = BLOCK_BITS};

static struct broker_acks_block *full_block_get(void) {
    return (struct broker_acks_block *)(uintptr_t)&full_block;
}

static void block_free(struct broker_acks_block *block) {
    if (block != full_block_get()) rt_free(block);
}

// CREATION AND RESET

void broker_acks_init(struct broker_acks *acks, uint64_t done) {
    *acks = (struct broker_acks){.done = done, .first_block = done / BLOCK_BITS};
}

static void batch_drop(struct broker_acks *acks, struct broker_batch_acks *batch) {
    HASH_DEL(acks->batches, batch);
    rt_free(batch);
}

void broker_acks_fini(struct broker_acks *acks) {
    struct broker_batch_acks *batch, *next;
    HASH_ITER (hh, acks->batches, batch, next) batch_drop(acks, batch);
    for (size_t i = 0; i < acks->block_count; i++) block_free(acks->blocks[i]);
    rt_free(acks->blocks);
    *acks = (struct broker_acks){0};
}

void broker_acks_reset(struct broker_acks *acks, uint64_t done) {
    broker_acks_fini(acks);
    broker_acks_init(acks, done);
}

// BLOCKS

static void blocks_reserve(struct broker_acks *acks, size_t count) {
    if (count > acks->block_capacity) {
        size_t capacity = acks->block_capacity ? acks->block_capacity : 4;
        while (capacity < count) capacity *= 2;
        acks->blocks = rt_realloc(acks->blocks, capacity * sizeof(struct broker_acks_block *));
        acks->block_capacity = capacity;
    }
    while (acks->block_count < count) acks->blocks[acks->block_count++] = NULL;
}

// Returns the block of an ordinal and allocates it if there is none.
static struct broker_acks_block **block_at(struct broker_acks *acks, uint64_t ordinal) {
    size_t index = (size_t)(ordinal / BLOCK_BITS - acks->first_block);
    blocks_reserve(acks, index + 1);
    if (!acks->blocks[index]) acks->blocks[index] = RT_NEW(struct broker_acks_block);
    return &acks->blocks[index];
}

static void block_set(struct broker_acks_block **at, unsigned bit) {
    struct broker_acks_block *block = *at;
    assert(block != full_block_get());
    block->words[bit / WORD_BITS] |= UINT64_C(1) << bit % WORD_BITS;
    if (++block->count < BLOCK_BITS) return;
    rt_free(block);
    *at = full_block_get();
}

static bool block_has(const struct broker_acks_block *block, unsigned bit) {
    if (!block || block == full_block_get()) return block != NULL;
    return block->words[bit / WORD_BITS] >> bit % WORD_BITS & 1;
}

// Returns the first bit from `bit` on that is set or, if `set` is false, clear. BLOCK_BITS: none.
static unsigned block_next(const struct broker_acks_block *block, unsigned bit, bool set) {
    if (!block || block == full_block_get()) return (block != NULL) == set ? bit : BLOCK_BITS;
    uint64_t flip = set ? 0 : UINT64_MAX;
    uint64_t word = (block->words[bit / WORD_BITS] ^ flip) & UINT64_MAX << bit % WORD_BITS;
    unsigned at = bit / WORD_BITS;
    while (!word) {
        if (++at == BLOCK_WORDS) return BLOCK_BITS;
        word = block->words[at] ^ flip;
    }
    return at * WORD_BITS + (unsigned)__builtin_ctzll(word);
}

// QUERIES

static const struct broker_acks_block *block_find(const struct broker_acks *acks,
                                                  uint64_t ordinal) {
    uint64_t index = ordinal / BLOCK_BITS - acks->first_block;
    return index < acks->block_count ? acks->blocks[index] : NULL;
}

bool broker_acks_has(const struct broker_acks *acks, uint64_t ordinal) {
    return ordinal <= acks->done ||
           block_has(block_find(acks, ordinal), (unsigned)(ordinal % BLOCK_BITS));
}

static uint64_t next_ordinal_with_ack_state(const struct broker_acks *acks, uint64_t from,
                                            bool acked) {
    uint64_t end = (acks->first_block + acks->block_count) * BLOCK_BITS;
    while (from < end) {
        unsigned bit = (unsigned)(from % BLOCK_BITS);
        uint64_t base = from - bit;
        unsigned next = block_next(block_find(acks, from), bit, acked);
        if (next < BLOCK_BITS) return base + next;
        from = base + BLOCK_BITS;
    }
    return acked ? 0 : from;
}

uint64_t broker_acks_next_open(const struct broker_acks *acks, uint64_t from) {
    return next_ordinal_with_ack_state(acks, from > acks->done ? from : acks->done + 1, false);
}

uint64_t broker_acks_next_acked(const struct broker_acks *acks, uint64_t from) {
    if (from && from <= acks->done) return from;
    return next_ordinal_with_ack_state(acks, from > acks->done ? from : acks->done + 1, true);
}

// Returns the word of the bitmap that contains this ordinal.
static uint64_t bitmap_word(const struct broker_acks *acks, uint64_t ordinal) {
    uint64_t index = ordinal / BLOCK_BITS;
    if (index < acks->first_block || index - acks->first_block >= acks->block_count) return 0;
    const struct broker_acks_block *block = acks->blocks[index - acks->first_block];
    if (!block || block == full_block_get()) return block ? UINT64_MAX : 0;
    return block->words[ordinal % BLOCK_BITS / WORD_BITS];
}

uint64_t broker_acks_word(const struct broker_acks *acks, uint64_t from) {
    unsigned shift = (unsigned)(from % WORD_BITS);
    uint64_t word = bitmap_word(acks, from) >> shift;
    if (shift) word |= bitmap_word(acks, from + WORD_BITS) << (WORD_BITS - shift);
    if (from > acks->done) return word;
    return acks->done - from + 1 < WORD_BITS ? word & UINT64_MAX << (acks->done - from + 1) : 0;
}

uint32_t broker_batch_acks_left(const struct broker_batch_acks *batch, uint32_t messages) {
    uint32_t left = 0;
    if (!batch) return messages;
    for (size_t i = 0; i < batch->word_count; i++)
        left += (uint32_t)__builtin_popcountll(batch->words[i]);
    return left < messages ? left : messages;
}

uint64_t broker_acks_backlog(const struct broker_acks *acks, uint64_t last) {
    return last > acks->done + acks->behind ? last - acks->done - acks->behind : 0;
}

// ACKNOWLEDGING ENTRIES

static void batch_forget(struct broker_acks *acks, uint64_t ordinal) {
    struct broker_batch_acks *batch = NULL;
    if (!acks->batches) return;
    HASH_FIND(hh, acks->batches, &ordinal, sizeof(ordinal), batch);
    if (batch) batch_drop(acks, batch);
}

// Forgets the batches with ordinals from `first` to `last`: by one lookup for each ordinal or by
// one pass over all batches, whichever is cheaper.
static void batches_forget(struct broker_acks *acks, uint64_t first, uint64_t last) {
    struct broker_batch_acks *batch, *next;
    if (last - first < HASH_COUNT(acks->batches)) {
        for (uint64_t ordinal = first; ordinal <= last; ordinal++) batch_forget(acks, ordinal);
        return;
    }
    HASH_ITER (hh, acks->batches, batch, next) {
        if (batch->ordinal <= last) batch_drop(acks, batch);
    }
}

static void blocks_forget(struct broker_acks *acks) {
    uint64_t first = acks->done / BLOCK_BITS;
    size_t gone = (size_t)(first - acks->first_block);
    if (!gone) return;
    if (gone > acks->block_count) gone = acks->block_count;
    for (size_t i = 0; i < gone; i++) block_free(acks->blocks[i]);
    acks->block_count -= gone;
    if (acks->block_count)
        memmove(acks->blocks, acks->blocks + gone, acks->block_count * sizeof(acks->blocks[0]));
    acks->first_block = first;
}

// Returns how many entries from `first` to `last` have a set bit in the bitmap.
static uint64_t acked_count(const struct broker_acks *acks, uint64_t first, uint64_t last) {
    uint64_t count = 0;
    for (uint64_t at = next_ordinal_with_ack_state(acks, first, true); at && at <= last;
         at = next_ordinal_with_ack_state(acks, at, true)) {
        uint64_t end = next_ordinal_with_ack_state(acks, at, false);
        if (end > last + 1) end = last + 1;
        count += end - at;
        at = end;
    }
    return count;
}

// Moves `done` to `ordinal` and on over acknowledged entries that follow it directly.
static void mark_delete_move(struct broker_acks *acks, uint64_t ordinal) {
    uint64_t through = next_ordinal_with_ack_state(acks, ordinal + 1, false) - 1;
    acks->behind -= acked_count(acks, acks->done + 1, through);
    batches_forget(acks, acks->done + 1, through);
    acks->done = through;
    blocks_forget(acks);
}

bool broker_acks_add(struct broker_acks *acks, uint64_t ordinal) {
    if (broker_acks_has(acks, ordinal)) return false;
    if (ordinal == acks->done + 1) {
        mark_delete_move(acks, ordinal);
        return true;
    }
    block_set(block_at(acks, ordinal), (unsigned)(ordinal % BLOCK_BITS));
    acks->behind++;
    batch_forget(acks, ordinal);
    return true;
}

uint64_t broker_acks_add_range(struct broker_acks *acks, uint64_t first, uint64_t last) {
    uint64_t added = 0;
    if (first <= acks->done + 1) {
        uint64_t before = acks->done + acks->behind;
        if (last > acks->done) mark_delete_move(acks, last);
        return acks->done + acks->behind - before;
    }
    for (uint64_t ordinal = broker_acks_next_open(acks, first); ordinal <= last;
         ordinal = broker_acks_next_open(acks, ordinal + 1)) {
        added += broker_acks_add(acks, ordinal);
    }
    return added;
}

bool broker_acks_add_upto(struct broker_acks *acks, uint64_t ordinal) {
    if (ordinal <= acks->done) return false;
    mark_delete_move(acks, ordinal);
    return true;
}

// BATCHES

const struct broker_batch_acks *broker_acks_batch(const struct broker_acks *acks,
                                                  uint64_t ordinal) {
    struct broker_batch_acks *batch = NULL;
    if (acks->batches) HASH_FIND(hh, acks->batches, &ordinal, sizeof(ordinal), batch);
    return batch;
}

static struct broker_batch_acks *batch_add(struct broker_acks *acks, uint64_t ordinal,
                                           const uint64_t *words, size_t count) {
    size_t size = count * sizeof(uint64_t);
    struct broker_batch_acks *batch = rt_alloc(sizeof(*batch) + size);
    *batch = (struct broker_batch_acks){.ordinal = ordinal, .word_count = count};
    memcpy(batch->words, words, size);
    HASH_ADD(hh, acks->batches, ordinal, sizeof(batch->ordinal), batch);
    return batch;
}

bool broker_acks_add_batch(struct broker_acks *acks, uint64_t ordinal, const uint64_t *words,
                           size_t word_count) {
    struct broker_batch_acks *batch = NULL;
    uint64_t left = 0;
    if (broker_acks_has(acks, ordinal)) return false;
    if (acks->batches) HASH_FIND(hh, acks->batches, &ordinal, sizeof(ordinal), batch);
    if (!batch && word_count) batch = batch_add(acks, ordinal, words, word_count);
    for (size_t i = 0; batch && i < batch->word_count; i++) {
        batch->words[i] &= i < word_count ? words[i] : 0;  // missing words count as zero
        left |= batch->words[i];
    }
    return left == 0 && broker_acks_add(acks, ordinal);
}
