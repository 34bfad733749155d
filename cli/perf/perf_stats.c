#include "cli/perf/perf_stats.h"

#include <stdio.h>

#include "runtime/host.h"
#include "runtime/terminal.h"

static const double quantiles[] = {0.5, 0.95, 0.99, 0.999, 0.9999, 0.99999};
static const char *const labels[] = {"med", "95pct", "99pct", "99.9pct", "99.99pct", "99.999pct"};
enum { QUANTILES = sizeof(quantiles) / sizeof(quantiles[0]), QUANTILES_SHORT = QUANTILES - 1 };

static double ms_of_ns(uint64_t ns) {
    return (double)ns / (double)RT_NS_PER_MS;
}

static double seconds_of(const struct perf_stats *stats, const struct perf_counts *counts) {
    uint64_t passed_ns = rt_loop_clock(stats->loop) - counts->since_ns;
    return passed_ns ? (double)passed_ns / (double)RT_NS_PER_S : 1e-9;
}

static double mbit_of(const struct perf_counts *counts, double seconds) {
    return (double)counts->bytes / seconds / 1024 / 1024 * 8;
}

// TEXT OUTPUT

static void latency_print(FILE *out, const struct rt_histogram *latency, unsigned count) {
    fprintf(out, "Latency: mean: %.3f ms", ms_of_ns(rt_histogram_mean(latency)));
    for (unsigned i = 0; i < count; i++)
        fprintf(out, " - %s: %.3f", labels[i],
                ms_of_ns(rt_histogram_quantile(latency, quantiles[i])));
    fprintf(out, " - Max: %.3f", ms_of_ns(rt_histogram_quantile(latency, 1)));
}

static void interval_print(const struct perf_stats *stats) {
    const struct perf_counts *counts = &stats->interval;
    double seconds = seconds_of(stats, counts);
    FILE *out = stats->is_live ? stderr : stdout;
    if (stats->is_live) rt_terminal_erase_line();
    fprintf(out, "Throughput %s: %7llu msg --- %.3f msg/s --- %.3f Mbit/s --- ", stats->verb,
            (unsigned long long)stats->whole.messages, (double)counts->messages / seconds,
            mbit_of(counts, seconds));
    if (stats->counts_failures)
        fprintf(out, "failure %llu msg --- ", (unsigned long long)stats->whole.failures);
    latency_print(out, &counts->latency, QUANTILES_SHORT);
    if (!stats->is_live) fputc('\n', out);
    fflush(out);
}

static void totals_print(const struct perf_stats *stats) {
    const struct perf_counts *counts = &stats->whole;
    double seconds = seconds_of(stats, counts);
    printf("Aggregated throughput stats --- %llu records %s --- %.3f msg/s --- %.3f Mbit/s\n",
           (unsigned long long)counts->messages, stats->records, (double)counts->messages / seconds,
           mbit_of(counts, seconds));
    printf("Aggregated latency stats --- ");
    latency_print(stdout, &counts->latency, QUANTILES);
    putchar('\n');
}

// JSON OUTPUT

void perf_latency_print(const struct rt_histogram *latency, bool json) {
    static const char *const names[] = {"p50", "p95", "p99", "p99.9", "p99.99", "p99.999"};
    if (!json) return latency_print(stdout, latency, QUANTILES_SHORT);
    printf("\"latencyMs\":{\"mean\":%.3f", ms_of_ns(rt_histogram_mean(latency)));
    for (unsigned i = 0; i < QUANTILES; i++)
        printf(",\"%s\":%.3f", names[i], ms_of_ns(rt_histogram_quantile(latency, quantiles[i])));
    printf(",\"max\":%.3f}", ms_of_ns(rt_histogram_quantile(latency, 1)));
}

static void json_print(const struct perf_stats *stats, const struct perf_counts *counts,
                       const char *kind) {
    double seconds = seconds_of(stats, counts);
    printf(
        "{\"kind\":\"%s\",\"seconds\":%.3f,\"messages\":%llu,\"bytes\":%llu,\"failures\":%llu,"
        "\"messagesPerSecond\":%.3f,\"mbitPerSecond\":%.3f,",
        kind, seconds, (unsigned long long)counts->messages, (unsigned long long)counts->bytes,
        (unsigned long long)counts->failures, (double)counts->messages / seconds,
        mbit_of(counts, seconds));
    perf_latency_print(&counts->latency, true);
    puts("}");
    fflush(stdout);
}

bool perf_histogram_write(const struct perf_stats *stats, const char *path) {
    const struct rt_histogram *latency = &stats->whole.latency;
    uint64_t total = 0, seen = 0;
    FILE *file = fopen(path, "w");
    if (!file) return false;
    for (unsigned i = 0; i < RT_HISTOGRAM_BUCKETS; i++)
        total += rt_histogram_bucket_count(latency, i);
    fprintf(file, "%12s %14s %10s %14s\n\n", "Value", "Percentile", "TotalCount",
            "1/(1-Percentile)");
    for (unsigned i = 0; i < RT_HISTOGRAM_BUCKETS; i++) {
        uint64_t count = rt_histogram_bucket_count(latency, i);
        seen += count;
        if (!count) continue;
        double quantile = (double)seen / (double)total;
        fprintf(file, "%12.3f %14.12f %10llu", ms_of_ns(rt_histogram_bucket_low(i + 1) - 1),
                quantile, (unsigned long long)seen);
        if (seen < total) fprintf(file, " %14.2f", 1 / (1 - quantile));
        fputc('\n', file);
    }
    fprintf(file, "#[Mean    = %12.3f, Total count    = %12llu]\n",
            ms_of_ns(rt_histogram_mean(latency)), (unsigned long long)total);
    fprintf(file, "#[Max     = %12.3f]\n", ms_of_ns(rt_histogram_quantile(latency, 1)));
    return fclose(file) == 0;
}

// COUNTING

static void counts_reset(struct perf_stats *stats, struct perf_counts *counts) {
    counts->messages = counts->bytes = counts->failures = 0;
    rt_histogram_reset(&counts->latency);
    counts->since_ns = rt_loop_clock(stats->loop);
}

static void report_fire(struct rt_timer *timer) {
    struct perf_stats *stats = rt_container_of(timer, struct perf_stats, timer);
    if (stats->json)
        json_print(stats, &stats->interval, "interval");
    else
        interval_print(stats);
    counts_reset(stats, &stats->interval);
    rt_timer_after(timer, stats->report_ns);
}

void perf_begin(struct perf_stats *stats, struct rt_loop *loop, uint64_t report_s,
                uint64_t warmup_s) {
    stats->loop = loop;
    stats->is_live = !stats->json && rt_host_has_terminal();
    stats->report_ns = stats->is_live ? RT_NS_PER_S : report_s * RT_NS_PER_S;
    counts_reset(stats, &stats->interval);
    counts_reset(stats, &stats->whole);
    stats->latency_from_ns = stats->whole.since_ns + warmup_s * RT_NS_PER_S;
    rt_timer_init(&stats->timer, loop, report_fire, "perf report");
    rt_timer_after(&stats->timer, stats->report_ns);
}

void perf_count(struct perf_stats *stats, size_t bytes, uint64_t latency_ns) {
    stats->interval.messages++;
    stats->interval.bytes += bytes;
    stats->whole.messages++;
    stats->whole.bytes += bytes;
    if (rt_loop_now(stats->loop) < stats->latency_from_ns) return;
    rt_histogram_record(&stats->interval.latency, latency_ns);
    rt_histogram_record(&stats->whole.latency, latency_ns);
}

void perf_failed(struct perf_stats *stats) {
    stats->interval.failures++;
    stats->whole.failures++;
}

void perf_end(struct perf_stats *stats) {
    if (!stats->loop) return;  // perf_begin was never called
    rt_timer_cancel(&stats->timer);
    if (stats->is_live) fputc('\n', stderr);
    if (stats->json)
        json_print(stats, &stats->whole, "whole");
    else
        totals_print(stats);
    if (stats->whole.messages && rt_loop_now(stats->loop) < stats->latency_from_ns)
        fputs("geminga perf: no latency was measured, because the run ended within --warmup-time\n",
              stderr);
}
