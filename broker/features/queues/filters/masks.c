#include "broker/features/queues/filters/masks.h"

#include <string.h>

static void tail_clear(uint64_t *mask, uint32_t count) {
    if (count % 64) mask[count / 64] &= (UINT64_C(1) << count % 64) - 1;
}

void filter_mask_fill(uint64_t *mask, uint32_t count) {
    for (size_t i = 0; i < filter_mask_words(count); i++) mask[i] = UINT64_MAX;
    tail_clear(mask, count);
}

void filter_mask_copy(uint64_t *mask, uint32_t count, const uint64_t *words, size_t word_count) {
    for (size_t i = 0; i < filter_mask_words(count); i++) mask[i] = i < word_count ? words[i] : 0;
    tail_clear(mask, count);
}

void filter_mask_and(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count) {
    for (size_t i = 0; i < filter_mask_words(count); i++) result[i] = a[i] & b[i];
}

void filter_mask_or(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count) {
    for (size_t i = 0; i < filter_mask_words(count); i++) result[i] = a[i] | b[i];
}

void filter_mask_without(uint64_t *result, const uint64_t *a, const uint64_t *b, uint32_t count) {
    for (size_t i = 0; i < filter_mask_words(count); i++) result[i] = a[i] & ~b[i];
}

uint32_t filter_mask_count_common(const uint64_t *a, const uint64_t *b, uint32_t count) {
    uint32_t size = 0;
    for (size_t i = 0; i < filter_mask_words(count); i++)
        size += (uint32_t)__builtin_popcountll(a[i] & b[i]);
    return size;
}

uint32_t filter_mask_size(const uint64_t *mask, uint32_t count) {
    return filter_mask_count_common(mask, mask, count);
}

void filter_mask_to_cut_indexes(uint64_t *cut, const uint64_t *stored, const uint64_t *layout,
                                uint32_t count) {
    memset(cut, 0, filter_mask_words(count) * sizeof(*cut));
    for (uint32_t i = 0, place = 0; i < count; i++) {
        if (!filter_mask_has(layout, i)) continue;
        if (filter_mask_has(stored, i)) filter_mask_set(cut, place);
        place++;
    }
}

void filter_mask_to_stored_indexes(uint64_t *stored, const uint64_t *words, size_t word_count,
                                   const uint64_t *layout, uint32_t count) {
    memset(stored, 0, filter_mask_words(count) * sizeof(*stored));
    for (uint32_t i = 0, place = 0; i < count && place / 64 < word_count; i++) {
        if (!filter_mask_has(layout, i)) continue;
        if (filter_mask_has(words, place)) filter_mask_set(stored, i);
        place++;
    }
}
