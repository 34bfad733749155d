// For charging many small objects to a budget.
#ifndef GEMINGA_RUNTIME_RESIDENT_SIZE_H
#define GEMINGA_RUNTIME_RESIDENT_SIZE_H

#include <stddef.h>

// The memory of an allocation. The allocator has four size classes for each power of two.
static inline size_t rt_resident_size(size_t size) {
    size_t step = size <= 128 ? 16 : (size_t)1 << (61 - __builtin_clzll(size - 1));
    return (size + step - 1) & ~(step - 1);
}

#endif
