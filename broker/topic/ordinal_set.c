#include "broker/topic/ordinal_set.h"

#include <string.h>

#include "runtime/mem.h"

enum { WORDS = 64, BLOCK_ORDINALS = 64 * WORDS, CAPACITY_FIRST = 4 };

struct broker_ordinal_block {
    uint32_t count;
    uint64_t words[WORDS];
};

void broker_ordinal_set_clear(struct broker_ordinal_set *set) {
    for (size_t i = 0; i < set->span; i++) rt_free(set->blocks[i]);
    rt_free(set->blocks);
    *set = (struct broker_ordinal_set){0};
}

// Returns NULL if the block is empty.
static struct broker_ordinal_block *block_at(const struct broker_ordinal_set *set,
                                             uint64_t number) {
    return number >= set->first && number - set->first < set->span
               ? set->blocks[number - set->first]
               : NULL;
}

// Extends `blocks` to include the block `number`, at the front or at the end.
static void block_array_extend(struct broker_ordinal_set *set, uint64_t number) {
    if (!set->span) set->first = number;
    size_t before = number < set->first ? (size_t)(set->first - number) : 0;
    size_t last = number < set->first ? 0 : (size_t)(number - set->first);
    size_t span = last < set->span ? set->span : last + 1;
    span += before;
    if (span > set->capacity) {
        set->capacity = span > 2 * set->capacity ? span : 2 * set->capacity;
        if (set->capacity < CAPACITY_FIRST) set->capacity = CAPACITY_FIRST;
        set->blocks = rt_realloc(set->blocks, set->capacity * sizeof(*set->blocks));
    }
    if (before) memmove(set->blocks + before, set->blocks, set->span * sizeof(*set->blocks));
    for (size_t i = 0; i < before; i++) set->blocks[i] = NULL;
    for (size_t i = before + set->span; i < span; i++) set->blocks[i] = NULL;
    set->first -= before;
    set->span = span;
}

bool broker_ordinal_set_add(struct broker_ordinal_set *set, uint64_t ordinal) {
    uint64_t number = ordinal / BLOCK_ORDINALS, bit = UINT64_C(1) << ordinal % 64;
    struct broker_ordinal_block *block = block_at(set, number);
    if (!block) {
        block_array_extend(set, number);
        block = set->blocks[number - set->first] = RT_NEW(struct broker_ordinal_block);
    }
    uint64_t *word = &block->words[ordinal / 64 % WORDS];
    if (*word & bit) return false;
    *word |= bit;
    block->count++;
    set->count++;
    return true;
}

// Removes empty blocks at the front, so that the array does not grow with the age of the topic.
static void block_array_shrink(struct broker_ordinal_set *set) {
    size_t gone = 0;
    if (!set->count) return broker_ordinal_set_clear(set);
    while (!set->blocks[gone]) gone++;
    if (gone * 2 < set->span) return;
    memmove(set->blocks, set->blocks + gone, (set->span - gone) * sizeof(*set->blocks));
    set->first += gone;
    set->span -= gone;
}

bool broker_ordinal_set_remove(struct broker_ordinal_set *set, uint64_t ordinal) {
    uint64_t number = ordinal / BLOCK_ORDINALS, bit = UINT64_C(1) << ordinal % 64;
    struct broker_ordinal_block *block = block_at(set, number);
    if (!block || !(block->words[ordinal / 64 % WORDS] & bit)) return false;
    block->words[ordinal / 64 % WORDS] &= ~bit;
    set->count--;
    if (--block->count) return true;
    rt_free(block);
    set->blocks[number - set->first] = NULL;
    block_array_shrink(set);
    return true;
}

bool broker_ordinal_set_has(const struct broker_ordinal_set *set, uint64_t ordinal) {
    const struct broker_ordinal_block *block = block_at(set, ordinal / BLOCK_ORDINALS);
    return block && block->words[ordinal / 64 % WORDS] >> ordinal % 64 & 1;
}

// Searches the block from `from` on. Returns the first member, or the first non-member if `inverts`
// is set; 0: none.
static uint64_t next_in_block(const struct broker_ordinal_block *block, uint64_t from,
                              bool inverts) {
    uint64_t base = from - from % BLOCK_ORDINALS;
    for (unsigned i = (unsigned)(from / 64 % WORDS); i < WORDS; i++) {
        uint64_t word = inverts ? ~block->words[i] : block->words[i];
        if (base + 64 * (i + 1) <= from) continue;
        if (base + 64 * i < from) word &= UINT64_MAX << from % 64;
        if (word) return base + 64 * i + (unsigned)__builtin_ctzll(word);
    }
    return 0;
}

uint64_t broker_ordinal_set_next(const struct broker_ordinal_set *set, uint64_t from) {
    uint64_t end = set->first + set->span;
    if (from / BLOCK_ORDINALS < set->first) from = set->first * BLOCK_ORDINALS;
    for (uint64_t number = from / BLOCK_ORDINALS; number < end; number++) {
        const struct broker_ordinal_block *block = block_at(set, number);
        uint64_t found = block ? next_in_block(block, from, false) : 0;
        if (found) return found;
        from = (number + 1) * BLOCK_ORDINALS;
    }
    return 0;
}

uint64_t broker_ordinal_set_next_free(const struct broker_ordinal_set *set, uint64_t from) {
    for (;;) {
        const struct broker_ordinal_block *block = block_at(set, from / BLOCK_ORDINALS);
        uint64_t found = block ? next_in_block(block, from, true) : from;
        if (found) return found;
        from = (from / BLOCK_ORDINALS + 1) * BLOCK_ORDINALS;
    }
}

size_t broker_ordinal_set_bytes(const struct broker_ordinal_set *set) {
    size_t size = set->capacity * sizeof(*set->blocks);
    for (size_t i = 0; i < set->span; i++) size += set->blocks[i] ? sizeof(**set->blocks) : 0;
    return size;
}
