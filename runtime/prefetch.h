// Prefetching for loops over many small messages, whose memory is rarely in the processor's cache.
#ifndef GEMINGA_RUNTIME_PREFETCH_H
#define GEMINGA_RUNTIME_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

enum { RT_PREFETCH_MAX = 4096 };  // a larger copy hides the wait for memory by itself

// Starts to fetch memory that will be used soon.
static inline void rt_prefetch(const void *memory, size_t size) {
    enum { LINE_BYTES = 64 };
    if (size >= RT_PREFETCH_MAX) return;
    for (size_t at = 0; at < size; at += LINE_BYTES)
        __builtin_prefetch((const uint8_t *)memory + at, 1);
}

// `size` bytes were just copied to `record`, and `room` bytes are free behind them. Fetches the
// place of a next record of the same size, so that its copy does not wait for memory.
static inline void rt_prefetch_next(const uint8_t *record, size_t size, size_t room) {
    if (size <= room) rt_prefetch(record + size, size);
}

#endif
