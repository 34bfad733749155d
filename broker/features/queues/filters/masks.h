// A mask has one bit for each message of an entry, as an `ack_set` has. The bits behind the last
// message are 0. `count` is the number of messages. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_MASKS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_MASKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Listeners refuse an `ack_set` for a larger batch.
enum { FILTER_MESSAGES_MAX = 1 << 16 };

static inline size_t filter_mask_words(uint32_t count) {
    return ((size_t)count + 63) / 64;
}
static inline bool filter_mask_has(const uint64_t *mask, uint32_t index) {
    return mask[index / 64] >> index % 64 & 1;
}
static inline void filter_mask_set(uint64_t *mask, uint32_t index) {
    mask[index / 64] |= UINT64_C(1) << index % 64;
}

void filter_mask_fill(uint64_t *mask, uint32_t count);
// Copies an `ack_set` of any length. Missing words are 0.
void filter_mask_copy(uint64_t *mask, uint32_t count, const uint64_t *words, size_t word_count);
// `result` may be the same array as an operand.
void filter_mask_and(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count);
void filter_mask_or(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count);
void filter_mask_without(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count);
uint32_t filter_mask_size(const uint64_t *mask, uint32_t count);
uint32_t filter_mask_count_common(const uint64_t *a, const uint64_t *b, uint32_t count);

// `layout` has the messages of a stored batch that form a cut batch.
// Turns a mask of the stored batch into one of the cut batch.
void filter_mask_to_cut_indexes(uint64_t *cut, const uint64_t *stored, const uint64_t *layout,
                                uint32_t count);
// Turns the `ack_set` of a cut batch into a mask of the stored batch, without messages outside the
// layout.
void filter_mask_to_stored_indexes(uint64_t *stored, const uint64_t *words, size_t word_count,
                                   const uint64_t *layout, uint32_t count);

#endif
