// Orders for qsort() and bsearch(), and sorting without repetitions. Pure.
#ifndef GEMINGA_RUNTIME_SORT_H
#define GEMINGA_RUNTIME_SORT_H

#include <stdlib.h>

#include "runtime/bytes.h"

static inline int rt_order_bytes(const void *a, const void *b) {
    return rt_bytes_compare(*(const struct rt_bytes *)a, *(const struct rt_bytes *)b);
}

static inline int rt_order_u64(const void *a, const void *b) {
    const uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

// Sorts, removes repetitions, and returns how many items are left. `items` may be NULL if there are
// none.
static inline size_t rt_sort_unique(void *items, size_t count, size_t size,
                                    int (*compare)(const void *, const void *)) {
    if (!count) return 0;
    qsort(items, count, size, compare);
    uint8_t *bytes = items;
    size_t kept = 1;
    for (size_t i = 1; i < count; i++) {
        if (compare(bytes + (kept - 1) * size, bytes + i * size) != 0)
            memmove(bytes + kept++ * size, bytes + i * size, size);
    }
    return kept;
}

#endif
