// A request that is repeated in every tick, and whether its target answers. Silence is counted in
// ticks and not in time, so a broker that was paused does not blame others. Pure.
#ifndef GEMINGA_BROKER_SERVICE_REACH_PROBE_H
#define GEMINGA_BROKER_SERVICE_REACH_PROBE_H

#include <stdbool.h>

enum { REACH_SILENT_TICKS = 3 };

struct reach_probe {
    unsigned ticks;  // since the last answer
    bool is_in_flight;
};

// Counts a tick. Returns whether the caller has to send a request now.
static inline bool reach_probe_tick(struct reach_probe *probe) {
    bool sends = !probe->is_in_flight;
    probe->ticks++;
    probe->is_in_flight = true;
    return sends;
}

static inline void reach_probe_end(struct reach_probe *probe, bool is_answered) {
    probe->is_in_flight = false;
    if (is_answered) probe->ticks = 0;
}

static inline bool reach_probe_is_silent(const struct reach_probe *probe) {
    return probe->ticks >= REACH_SILENT_TICKS;
}

#endif
