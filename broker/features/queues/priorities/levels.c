#include "broker/features/queues/priorities/levels.h"

#include <assert.h>

#include "runtime/mem.h"

enum { ENTRIES = PRIORITY_BLOCK_ENTRIES, NINTH_BIT = UINT8_MAX + 1 };

// BLOCKS

static void block_free(struct priority_block *block) {
    if (!block) return;
    rt_free(block->labels);
    rt_free(block->extension);
    rt_free(block);
}

void priority_levels_clear(struct priority_levels *levels) {
    for (size_t i = 0; i < levels->span; i++) block_free(levels->blocks[i]);
    rt_free(levels->blocks);
    *levels = (struct priority_levels){0};
}

static const struct priority_block *block_of(const struct priority_levels *levels,
                                             uint64_t ordinal) {
    static const struct priority_block unknown = {.counts[PRIORITY_UNKNOWN] = ENTRIES,
                                                  .common = PRIORITY_UNKNOWN};
    uint64_t number = ordinal / ENTRIES;
    bool is_covered = number >= levels->first && number - levels->first < levels->span;
    const struct priority_block *block = is_covered ? levels->blocks[number - levels->first] : NULL;
    return block ? block : &unknown;
}

static void block_array_extend(struct priority_levels *levels, uint64_t number) {
    uint64_t end = levels->first + levels->span;
    if (number >= levels->first && number < end) return;
    uint64_t first = levels->span && levels->first < number ? levels->first : number;
    size_t span = (size_t)((levels->span && end > number ? end : number + 1) - first);
    struct priority_block **blocks = rt_alloc_zero(span, sizeof(struct priority_block *));
    if (levels->span)
        memcpy(blocks + (levels->first - first), levels->blocks,
               levels->span * sizeof(struct priority_block *));
    rt_free(levels->blocks);
    levels->blocks = blocks;
    levels->first = first;
    levels->span = span;
}

static struct priority_block *block_get_or_create(struct priority_levels *levels,
                                                  uint64_t ordinal) {
    block_array_extend(levels, ordinal / ENTRIES);
    struct priority_block **place = &levels->blocks[ordinal / ENTRIES - levels->first];
    if (*place) return *place;
    struct priority_block *block = *place = RT_NEW(struct priority_block);
    block->counts[PRIORITY_UNKNOWN] = ENTRIES;
    block->labels = memset(rt_alloc(ENTRIES), PRIORITY_UNKNOWN, ENTRIES);
    return block;
}

void priority_levels_forget(struct priority_levels *levels, uint64_t ordinal) {
    size_t gone = 0;
    for (; gone < levels->span && (levels->first + gone + 1) * ENTRIES <= ordinal + 1; gone++)
        block_free(levels->blocks[gone]);
    if (!gone) return;
    levels->first += gone;
    levels->span -= gone;
    memmove(levels->blocks, levels->blocks + gone, levels->span * sizeof(struct priority_block *));
}

// LABELS

static unsigned block_label_of(const struct priority_block *block, uint64_t ordinal) {
    size_t at = ordinal % ENTRIES;
    if (!block->labels) return block->common;
    bool is_high = block->extension && (block->extension->ninth_bits[at / 64] >> at % 64 & 1);
    return block->labels[at] + (is_high ? NINTH_BIT : 0U);
}

static unsigned block_label_count(const struct priority_block *block, unsigned label) {
    if (label < PRIORITY_LABELS) return block->counts[label];
    return block->extension ? block->extension->counts[label - PRIORITY_LABELS] : 0;
}

// Returns the last ordinal of the block, but at most `last`.
static uint64_t block_end(uint64_t ordinal, uint64_t last) {
    uint64_t end = ordinal | (ENTRIES - 1);
    return end < last ? end : last;
}

// Labels an entry, which must be unknown so far.
static void entry_set(struct priority_block *block, size_t at, unsigned label) {
    block->labels[at] = (uint8_t)label;
    block->counts[PRIORITY_UNKNOWN]--;
    if (label < PRIORITY_LABELS) {
        block->counts[label]++;
        return;
    }
    if (!block->extension) block->extension = RT_NEW(struct priority_extension);
    block->extension->counts[label - PRIORITY_LABELS]++;
    if (label >= NINTH_BIT) block->extension->ninth_bits[at / 64] |= UINT64_C(1) << at % 64;
}

static void block_set(struct priority_block *block, uint64_t first, uint64_t last, unsigned label) {
    if (!block->labels) return;
    for (uint64_t ordinal = first; ordinal <= last; ordinal++) {
        if (block_label_of(block, ordinal) == PRIORITY_UNKNOWN)
            entry_set(block, ordinal % ENTRIES, label);
    }
    if (block_label_count(block, label) < ENTRIES) return;
    rt_free(block->labels);
    block->labels = NULL;
    block->common = (uint16_t)label;
}

static void range_set(struct priority_levels *levels, uint64_t first, uint64_t last, unsigned label,
                      bool is_new) {
    assert(label != PRIORITY_UNKNOWN && label < priority_levels_width(levels));
    if (label > levels->highest_label) levels->highest_label = label;
    for (; first <= last; first = block_end(first, last) + 1) {
        struct priority_block *block = block_get_or_create(levels, first);
        block_set(block, first, block_end(first, last), label);
        block->is_unsaved |= is_new;
    }
}

void priority_levels_set(struct priority_levels *levels, uint64_t first, uint64_t last,
                         unsigned label) {
    range_set(levels, first, last, label, true);
}

void priority_levels_restore(struct priority_levels *levels, uint64_t first, uint64_t last,
                             unsigned label) {
    range_set(levels, first, last, label, false);
}

unsigned priority_levels_get(const struct priority_levels *levels, uint64_t ordinal) {
    return block_label_of(block_of(levels, ordinal), ordinal);
}

// SEARCHING AND COUNTING

// Returns the first entry at or after `from` in its block that has the label, or else the first
// entry of the next block.
static uint64_t block_search(const struct priority_block *block, unsigned label, uint64_t from) {
    size_t at = from % ENTRIES;
    if (!block_label_count(block, label)) return from - at + ENTRIES;
    if (!block->labels) return from;
    for (size_t next = at; next < ENTRIES; next++) {
        const uint8_t *found = memchr(block->labels + next, (uint8_t)label, ENTRIES - next);
        if (!found) break;
        next = (size_t)(found - block->labels);
        if (block_label_of(block, next) == label) return from - at + next;
    }
    return from - at + ENTRIES;
}

uint64_t priority_levels_next(const struct priority_levels *levels, const struct broker_acks *acks,
                              unsigned label, uint64_t from, uint64_t last) {
    while (from <= last && (from = broker_acks_next_open(acks, from)) <= last) {
        uint64_t found = block_search(block_of(levels, from), label, from);
        if (found == from) return from;
        from = found;
    }
    return 0;
}

// Counts a block's unacknowledged entries by label. Adds the counts of the whole block and
// subtracts the acknowledged entries, which are few in most blocks of a backlog.
static void block_count(const struct priority_block *block, const struct broker_acks *acks,
                        uint64_t first, uint64_t counts[PRIORITY_WIDE_LABELS]) {
    unsigned end = block->extension ? PRIORITY_WIDE_LABELS : PRIORITY_LABELS;
    for (unsigned label = 0; label < end; label++) counts[label] += block_label_count(block, label);
    for (uint64_t from = first; from < first + ENTRIES; from += 64) {
        uint64_t acked = broker_acks_word(acks, from);
        uint64_t passed = acks->done >= from ? acks->done - from + 1 : 0;
        acked |= passed < 64 ? (UINT64_C(1) << passed) - 1 : UINT64_MAX;
        if (!block->labels) counts[block->common] -= (unsigned)__builtin_popcountll(acked);
        for (; acked && block->labels; acked &= acked - 1)
            counts[block_label_of(block, from + (unsigned)__builtin_ctzll(acked))]--;
    }
}

void priority_levels_count(const struct priority_levels *levels, const struct broker_acks *acks,
                           uint64_t last, uint64_t counts[PRIORITY_WIDE_LABELS]) {
    uint64_t from = acks->done + 1, known = 0;
    memset(counts, 0, PRIORITY_WIDE_LABELS * sizeof(*counts));
    while (from <= last && (from = broker_acks_next_open(acks, from)) <= last) {
        const struct priority_block *block = block_of(levels, from);
        if (block->counts[PRIORITY_UNKNOWN] < ENTRIES)
            block_count(block, acks, from - from % ENTRIES, counts);
        from = block_end(from, last) + 1;
    }
    counts[PRIORITY_UNKNOWN] = 0;
    for (unsigned label = 0; label < priority_levels_end(levels); label++) known += counts[label];
    counts[PRIORITY_UNKNOWN] = broker_acks_backlog(acks, last) - known;
}
