// What `perf mqtt` and `perf amqp` share: a machine with one loop, meters and reports.
#ifndef GEMINGA_CLI_PERF_PERF_LOAD_H
#define GEMINGA_CLI_PERF_PERF_LOAD_H

#include "cli/perf/perf_stats.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/latch.h"

struct perf_load {
    // Set by the command. Both functions run on the loop, `stop` for each signal.
    struct rt_real_options machine;
    void (*start)(struct perf_load *load);
    void (*stop)(struct perf_load *load);

    struct rt_loop *loop;
    struct rt_latch *over;
    struct rt_signals signals;
    struct rt_task task;
};

// Returns after the command has opened the latch `over`.
rt_err perf_load_run(struct perf_load *load, struct rt_why *why);

// The rate counts from `since_ns` to the last event.
struct perf_meter {
    uint64_t count, since_ns, last_ns;
    struct rt_histogram latency;
};

static inline void perf_meter_count(struct perf_meter *meter, uint64_t now_ns, uint64_t began_ns) {
    meter->count++;
    meter->last_ns = now_ns;
    rt_histogram_record(&meter->latency, now_ns > began_ns ? now_ns - began_ns : 0);
}

struct perf_total {
    const char *name;
    uint64_t count;
};

// Both print text lines, or with `json` further members of an open object. The totals end the
// report.
void perf_meter_print(const struct perf_meter *meter, const char *name, bool json);
void perf_totals_print(const struct perf_total *totals, size_t count, bool json);

#endif
