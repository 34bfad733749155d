// Whether a process is short of memory for payloads or of file descriptors, judged by the metrics
// and the thresholds of the alerts.
//
// Loop: the one that samples.
#ifndef GEMINGA_RUNTIME_METRICS_SCARCITY_H
#define GEMINGA_RUNTIME_METRICS_SCARCITY_H

#include "runtime/metrics/metrics.h"

enum { RT_MEMORY_FULL_PERCENT = 90, RT_FILES_FULL_PERCENT = 80 };

// Starts zeroed.
struct rt_scarcity {
    // "memory", "files", both with a space between them, or NULL. A shortage of memory counts once
    // it has lasted for 20 s.
    const char *text;
    uint64_t next_ns;  // private from here
    unsigned full_samples;
};

// Must be called every few seconds or more often, and samples every 5 s. Returns whether `text` has
// changed.
bool rt_scarcity_update(struct rt_scarcity *self, struct rt_metrics *metrics, uint64_t now_ns);

#endif
