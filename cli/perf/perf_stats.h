// Statistics of `geminga perf`, printed in the format of pulsar-perf.
#ifndef GEMINGA_CLI_PERF_PERF_STATS_H
#define GEMINGA_CLI_PERF_PERF_STATS_H

#include "runtime/loop.h"
#include "runtime/metrics/metrics.h"

#define PERF_DURATION_MAX (INT64_C(1) << 40)  // of flags, in their unit

struct perf_counts {
    uint64_t messages, bytes, failures;
    struct rt_histogram latency;  // nanoseconds
    uint64_t since_ns;
};

struct perf_stats {
    struct rt_loop *loop;
    const char *verb, *records;  // "produced", "sent"
    bool json, counts_failures, is_live;
    uint64_t report_ns, latency_from_ns;  // latencies before that time are ignored (warm-up)
    struct perf_counts interval, whole;
    struct rt_timer timer;
};

// On a terminal, updates one line every second; otherwise prints a line for each report interval.
void perf_begin(struct perf_stats *stats, struct rt_loop *loop, uint64_t report_s,
                uint64_t warmup_s);
void perf_count(struct perf_stats *stats, size_t bytes, uint64_t latency_ns);
void perf_failed(struct perf_stats *stats);
void perf_end(struct perf_stats *stats);  // prints the totals
// Prints the mean and the quantiles as text, or as the JSON member "latencyMs".
void perf_latency_print(const struct rt_histogram *latency, bool json);
// Writes the distribution in the format of HdrHistogram's plotter (value, quantile, count,
// 1/(1-quantile)).
bool perf_histogram_write(const struct perf_stats *stats, const char *path);

#endif
