// Exponential backoff with jitter: the pause before the next attempt of an operation that failed.
#ifndef GEMINGA_RUNTIME_BACKOFF_H
#define GEMINGA_RUNTIME_BACKOFF_H

#include "runtime/loop.h"

struct rt_backoff {
    uint64_t first_ms;  // after the first failure; each further failure doubles the pause
    uint64_t max_ms;
};

// Returns the pause after `failures` failures in a row, or 0 without a failure. Up to a fifth is
// taken off at random, so that operations that failed together are not repeated together.
static inline uint64_t rt_backoff_ns(struct rt_backoff backoff, unsigned failures,
                                     struct rt_random *random) {
    if (!failures) return 0;
    uint64_t pause_ms = backoff.first_ms;
    for (unsigned i = 1; i < failures && pause_ms < backoff.max_ms; i++) pause_ms *= 2;
    uint64_t pause_ns = (pause_ms < backoff.max_ms ? pause_ms : backoff.max_ms) * RT_NS_PER_MS;
    return pause_ns - rt_random_below(random, pause_ns / 5 + 1);
}

#endif
