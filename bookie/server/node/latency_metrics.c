#include "bookie/server/node/latency_metrics.h"

#include "bookie/server/node/shard.h"
#include "runtime/metrics/metrics.h"

enum { WINDOW_MS = 60000 };

static const struct {
    const char *label;
    double value;
} quantiles[] = {{"0.5", 0.5},     {"0.75", 0.75},     {"0.95", 0.95}, {"0.99", 0.99},
                 {"0.999", 0.999}, {"0.9999", 0.9999}, {"1", 1}};
enum { QUANTILES = sizeof(quantiles) / sizeof(quantiles[0]) };

enum latency {
    ADD_FAILED,  // failures and successes of a kind of request follow each other (core.h)
    ADD_DONE,
    READ_FAILED,
    READ_DONE,
    JOURNAL_SYNC,
    JOURNAL_QUEUE,
    LATENCIES
};
static const struct {
    const char *name, *help;
    bool is_success;
} rows[LATENCIES] = {
    [ADD_FAILED] = {"bookkeeper_server_ADD_ENTRY", "Latency of adds in ms.", false},
    [ADD_DONE] = {"bookkeeper_server_ADD_ENTRY", "Latency of adds in ms.", true},
    [READ_FAILED] = {"bookkeeper_server_READ_ENTRY", "Latency of reads in ms.", false},
    [READ_DONE] = {"bookkeeper_server_READ_ENTRY", "Latency of reads in ms.", true},
    [JOURNAL_SYNC] = {"bookie_journal_JOURNAL_SYNC", "Latency of journal writes in ms.", true},
    [JOURNAL_QUEUE] = {"bookie_journal_JOURNAL_QUEUE_LATENCY",
                       "Time of records in the queue of the journal in ms.", true},
};

struct shown_quantile {
    struct rt_metric_read metric;
    const struct bookie_latency_metrics *metrics;
    int latency;
    double value;
};

struct bookie_latency_metrics {
    struct rt_timer timer;
    struct shown_quantile shown[LATENCIES][QUANTILES];
    struct rt_histogram last[LATENCIES];  // the whole minute before
    unsigned shard_count;
    // Each shard has its own histograms, so that loops do not write to the same memory.
    struct rt_histogram current[][LATENCIES];
};

static int64_t quantile_read(struct rt_metric_read *metric) {
    const struct shown_quantile *self = rt_container_of(metric, struct shown_quantile, metric);
    const struct bookie_latency_metrics *metrics = self->metrics;
    const struct rt_histogram *last = &metrics->last[self->latency];
    if (rt_histogram_mean(last)) return (int64_t)rt_histogram_quantile(last, self->value);
    struct rt_histogram all = {0};  // after the start there is no whole minute yet
    for (unsigned i = 0; i < metrics->shard_count; i++)
        rt_histogram_merge(&all, &metrics->current[i][self->latency]);
    return (int64_t)rt_histogram_quantile(&all, self->value);
}

static void latency_window_rotate(struct rt_timer *timer) {
    struct bookie_latency_metrics *self =
        rt_container_of(timer, struct bookie_latency_metrics, timer);
    for (int i = 0; i < LATENCIES; i++) {
        rt_histogram_reset(&self->last[i]);
        for (unsigned shard = 0; shard < self->shard_count; shard++) {
            rt_histogram_merge(&self->last[i], &self->current[shard][i]);
            rt_histogram_reset(&self->current[shard][i]);
        }
    }
    rt_timer_after(timer, WINDOW_MS * RT_NS_PER_MS);
}

static void latency_register(struct bookie_latency_metrics *self, int number, const char *labels) {
    struct rt_buf text = {0};
    for (int i = 0; i < QUANTILES; i++) {
        struct shown_quantile *shown = &self->shown[number][i];
        *shown = (struct shown_quantile){
            .metrics = self, .latency = number, .value = quantiles[i].value};
        rt_buf_clear(&text);
        rt_buf_append(&text, rt_bytes_of(labels));
        rt_metric_label(&text, "success", rt_bytes_of(rows[number].is_success ? "true" : "false"));
        rt_metric_label(&text, "quantile", rt_bytes_of(quantiles[i].label));
        rt_metric_read_register(&shown->metric, rt_loop_machine(self->timer.loop)->metrics,
                                RT_METRIC_GAUGE, quantile_read, rows[number].name,
                                rows[number].help, (const char *)text.data);
        shown->metric.decimals = 6;  // nanoseconds as milliseconds
    }
    rt_buf_fini(&text);
}

void bookie_latency_metrics_measure(struct bookie_latency_metrics *metrics,
                                    struct bookie_shard *shard) {
    struct rt_histogram *into = metrics->current[shard->options.index];
    bookie_core_measure(shard->core, PROTO_BK_ADD, &into[ADD_FAILED]);
    bookie_core_measure(shard->core, PROTO_BK_READ, &into[READ_FAILED]);
    for (unsigned i = 0; i < shard->journal_count; i++)
        bookie_journal_measure(shard->journals[i], &into[JOURNAL_SYNC], &into[JOURNAL_QUEUE]);
}

struct bookie_latency_metrics *bookie_latency_metrics_new(struct rt_loop *loop,
                                                          unsigned shard_count,
                                                          const char *labels) {
    struct bookie_latency_metrics *self =
        rt_alloc_zero(1, sizeof(*self) + shard_count * sizeof(self->current[0]));
    self->shard_count = shard_count;
    rt_timer_init(&self->timer, loop, latency_window_rotate, "bookie.latencies");
    for (int i = 0; i < LATENCIES; i++) latency_register(self, i, labels);
    rt_timer_after(&self->timer, WINDOW_MS * RT_NS_PER_MS);
    return self;
}

void bookie_latency_metrics_free(struct bookie_latency_metrics *metrics) {
    rt_timer_cancel(&metrics->timer);
    for (int i = 0; i < LATENCIES; i++) {
        for (int j = 0; j < QUANTILES; j++)
            rt_metric_unregister(&metrics->shown[i][j].metric.metric);
    }
    rt_free(metrics);
}
