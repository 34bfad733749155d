// Exponential backoff with jitter: the pause before the next attempt of an operation that failed.
// Callers choose one of the named policies below; only a setting may supply other numbers.
#ifndef GEMINGA_RUNTIME_BACKOFF_H
#define GEMINGA_RUNTIME_BACKOFF_H

#include "runtime/loop.h"

struct rt_backoff {
    uint64_t first_ms;  // after the first failure; each further failure doubles the pause
    uint64_t max_ms;
};

// For when a client's request waits, and the cause passes quickly: an owner moves, a leader
// changes.
#define RT_RETRY_FAST ((struct rt_backoff){20, 300})
// A connection between servers of one cluster.
#define RT_RETRY_CONNECT ((struct rt_backoff){50, 1000})
// For when messages or an operator wait for another server.
#define RT_RETRY_SHORT ((struct rt_backoff){200, 5000})
// Requests wait for a service that others run, such as an identity provider.
#define RT_RETRY_REMOTE ((struct rt_backoff){1000, 10000})
// The default: a read or write of storage or metadata has failed.
#define RT_RETRY_NORMAL ((struct rt_backoff){1000, 30000})
// Background work for which no request waits.
#define RT_RETRY_LONG ((struct rt_backoff){5000, 3600000})
// Background work whose attempts are expensive.
#define RT_RETRY_RARE ((struct rt_backoff){60000, 3600000})

// Raises the longest pause by 10 ms for each of `count` operations that may fail together, so
// that their attempts add up to at most about 100 a second.
static inline struct rt_backoff rt_backoff_for_many(struct rt_backoff backoff, uint64_t count) {
    backoff.max_ms += 10 * count;
    return backoff;
}

// Returns the pause after `failures` failures in a row without jitter, or 0 without a failure.
static inline uint64_t rt_backoff_max_ns(struct rt_backoff backoff, unsigned failures) {
    if (!failures) return 0;
    uint64_t pause_ms = backoff.first_ms;
    for (unsigned i = 1; i < failures && pause_ms < backoff.max_ms; i++) pause_ms *= 2;
    return (pause_ms < backoff.max_ms ? pause_ms : backoff.max_ms) * RT_NS_PER_MS;
}

// Like rt_backoff_max_ns, with up to a fifth taken off at random, so that operations that failed
// together are not retried together.
static inline uint64_t rt_backoff_ns(struct rt_backoff backoff, unsigned failures,
                                     struct rt_random *random) {
    const uint64_t pause_ns = rt_backoff_max_ns(backoff, failures);
    return pause_ns ? pause_ns - rt_random_below(random, pause_ns / 5 + 1) : 0;
}

// rt_backoff_ns with the random numbers of `loop`.
static inline uint64_t rt_retry_ns(struct rt_loop *loop, struct rt_backoff backoff,
                                   unsigned failures) {
    return rt_backoff_ns(backoff, failures, rt_loop_random(loop));
}

// Arms `timer` for the attempt after `failures` failures in a row.
static inline void rt_timer_backoff(struct rt_timer *timer, struct rt_backoff backoff,
                                    unsigned failures) {
    rt_timer_after(timer, rt_retry_ns(timer->loop, backoff, failures));
}

// Arms `timer` with the policy's first pause, for a caller that does not count its failures.
static inline void rt_timer_retry(struct rt_timer *timer, struct rt_backoff backoff) {
    rt_timer_backoff(timer, backoff, 1);
}

#endif
