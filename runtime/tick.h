// Ticks: periodic timers that share their wake-ups. A tick fires at multiples of its period on the
// loop's clock, so an idle loop wakes once for all timers with periods of 1, 2 or 5 seconds.
//
// Use it for upkeep that exists once per server, loop or shard. Timers per topic or connection
// would all fire in one turn, and retries need their jitter (backoff.h).
#ifndef GEMINGA_RUNTIME_TICK_H
#define GEMINGA_RUNTIME_TICK_H

#include "runtime/loop.h"

// Returns the first tick after `now_ns`. It is at most one period away, and may be much closer.
static inline uint64_t rt_tick_after(uint64_t now_ns, uint64_t period_ns) {
    return period_ns ? now_ns - now_ns % period_ns + period_ns : now_ns;
}

static inline void rt_timer_at_tick(struct rt_timer *timer, uint64_t period_ns) {
    rt_timer_at(timer, rt_tick_after(rt_loop_now(timer->loop), period_ns));
}

#endif
