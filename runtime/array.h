// Arrays on the heap that grow at their end.
#ifndef GEMINGA_RUNTIME_ARRAY_H
#define GEMINGA_RUNTIME_ARRAY_H

#include "runtime/mem.h"

// Returns `items`, which may have moved, with room for one item after the first `count`. An empty
// array is NULL with a capacity of 0.
[[nodiscard]] static inline void *rt_array_grow(void *items, size_t count, size_t *capacity,
                                                size_t item_size) {
    if (count < *capacity) return items;
    *capacity = *capacity ? 2 * *capacity : 8;
    return rt_realloc(items, *capacity * item_size);
}

#endif
