// The statistics belong to the loop, but metrics may be read on any thread. So the loop copies the
// values to the metrics every second.
#include "bookie/client/autorecovery/metrics.h"

#include "bookie/client/autorecovery/autorecovery.h"
#include "runtime/metrics/metrics.h"

enum { EVERY_MS = 1000 };

#define STAT(name, expression)                                      \
    static int64_t name(const struct autorecovery *self) {          \
        const struct auditor_stats *a = &self->auditor.stats;       \
        const struct replicator_stats *r = &self->replicator.stats; \
        (void)a, (void)r;                                           \
        return (int64_t)(expression);                               \
    }

STAT(elected_of, self->auditor.election.is_elected)
STAT(checked_of, a->ledgers)
// Reported by the elected auditor only, as in BookKeeper, so that a sum over all processes is
// correct.
STAT(lacking_of, self->auditor.election.is_elected ? r->marked : 0)
STAT(audits_of, a->audits)
STAT(audit_ms_of, a->audit_ns / RT_NS_PER_MS)
STAT(checks_of, a->checks)
STAT(check_ms_of, a->check_ns / RT_NS_PER_MS)
STAT(racks_of, self->auditor.election.is_elected ? self->placement.stats.ledgers : 0)
STAT(rack_checks_of, self->placement.stats.checks)
STAT(rack_check_ms_of, self->placement.stats.check_ns / RT_NS_PER_MS)
STAT(spread_of, r->copied.spread)
STAT(delays_of, a->delays)
STAT(cancelled_of, a->cancelled_delays)
STAT(marks_of, a->marks)
STAT(mended_of, r->ledgers)
STAT(tries_of, r->ledgers + r->failures)
STAT(mend_ms_of, r->busy_ns / RT_NS_PER_MS)
STAT(failures_of, r->failures)
STAT(entries_of, r->copied.entries)
STAT(bytes_of, r->copied.bytes)

#define COUNTER RT_METRIC_COUNTER
#define GAUGE RT_METRIC_GAUGE
#define AUDITOR(name) "replication_auditor_" name
#define WORKER(name) "replication_replication_worker_" name

static const struct row {
    const char *name, *help;
    enum rt_metric_kind kind;
    int64_t (*of)(const struct autorecovery *self);
} rows[] = {
    {"geminga_auditor_is_elected", "1: this process is the cluster's auditor.", GAUGE, elected_of},
    {AUDITOR("NUM_LEDGERS_CHECKED"), "Ledgers looked at.", COUNTER, checked_of},
    {AUDITOR("NUM_UNDER_REPLICATED_LEDGERS_GUAGE"), "Ledgers that lack replicas now.", GAUGE,
     lacking_of},
    {AUDITOR("AUDIT_BOOKIES_TIME_count"), "Audits.", COUNTER, audits_of},
    {AUDITOR("AUDIT_BOOKIES_TIME_sum"), "Milliseconds spent on them.", COUNTER, audit_ms_of},
    {AUDITOR("CHECK_ALL_LEDGERS_TIME_count"), "Audits that asked the bookies.", COUNTER, checks_of},
    {AUDITOR("CHECK_ALL_LEDGERS_TIME_sum"), "Milliseconds spent on them.", COUNTER, check_ms_of},
    {AUDITOR("NUM_LEDGERS_NOT_ADHERING_TO_PLACEMENT_POLICY"),
     "Closed ledgers with replicas in too few racks, as of the last check of racks.", GAUGE,
     racks_of},
    {AUDITOR("PLACEMENT_POLICY_CHECK_TIME_count"), "Checks of racks.", COUNTER, rack_checks_of},
    {AUDITOR("PLACEMENT_POLICY_CHECK_TIME_sum"), "Milliseconds spent on them.", COUNTER,
     rack_check_ms_of},
    {AUDITOR("NUM_BOOKIE_AUDITS_DELAYED"), "Audits put off for a lost bookie to come back.",
     COUNTER, delays_of},
    {AUDITOR("NUM_DELAYED_BOOKIE_AUDITS_CANCELLED"), "Those for which it came back.", COUNTER,
     cancelled_of},
    {"geminga_auditor_marks", "Bookies written into marks of ledgers.", COUNTER, marks_of},
    {WORKER("NUM_FULL_OR_PARTIAL_LEDGERS_REPLICATED"), "Ledgers made whole.", COUNTER, mended_of},
    {WORKER("NUM_NOT_ADHERING_PLACEMENT_LEDGERS_REPLICATED"),
     "Ledgers of which replicas were moved to other racks.", COUNTER, spread_of},
    {WORKER("rereplicate_count"), "Ledgers worked on.", COUNTER, tries_of},
    {WORKER("rereplicate_sum"), "Milliseconds spent on them.", COUNTER, mend_ms_of},
    {"geminga_replicator_failures", "Ledgers that could not be made whole.", COUNTER, failures_of},
    {WORKER("NUM_ENTRIES_WRITTEN"), "Entries copied.", COUNTER, entries_of},
    {WORKER("NUM_BYTES_WRITTEN"), "Bytes copied.", COUNTER, bytes_of},
};
enum { ROW_COUNT = sizeof(rows) / sizeof(rows[0]) };

struct autorecovery_metrics {
    const struct autorecovery *autorecovery;
    struct rt_timer timer;
    struct series {
        struct rt_gauge gauge;
        struct rt_counter counter;
        int64_t last;  // the value that has been added to the counter
    } series[ROW_COUNT];
};

static void tick(struct rt_timer *timer) {
    struct autorecovery_metrics *metrics =
        rt_container_of(timer, struct autorecovery_metrics, timer);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        struct series *series = &metrics->series[i];
        int64_t now = rows[i].of(metrics->autorecovery);
        if (rows[i].kind == GAUGE)
            rt_gauge_set(&series->gauge, now);
        else
            rt_counter_add(&series->counter, (uint64_t)(now - series->last));
        series->last = now;
    }
    rt_timer_after(timer, EVERY_MS * RT_NS_PER_MS);
}

struct autorecovery_metrics *autorecovery_metrics_new(const struct autorecovery *autorecovery) {
    struct rt_loop *loop = autorecovery->access.loop;
    struct rt_metrics *registry = rt_loop_machine(loop)->metrics;
    struct autorecovery_metrics *metrics = RT_NEW(struct autorecovery_metrics);
    metrics->autorecovery = autorecovery;
    for (size_t i = 0; i < ROW_COUNT; i++) {
        struct series *series = &metrics->series[i];
        if (rows[i].kind == GAUGE)
            rt_gauge_register(&series->gauge, registry, rows[i].name, rows[i].help, "");
        else
            rt_counter_register(&series->counter, registry, rows[i].name, rows[i].help, "");
    }
    rt_timer_init(&metrics->timer, loop, tick, "autorecovery.metrics");
    rt_timer_after(&metrics->timer, 0);
    return metrics;
}

void autorecovery_metrics_free(struct autorecovery_metrics *metrics) {
    rt_timer_cancel(&metrics->timer);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        rt_metric_unregister(&metrics->series[i].gauge.metric);
        rt_metric_unregister(&metrics->series[i].counter.metric);
    }
    rt_free(metrics);
}
