#include "broker/listeners/amqp/management/meters.h"

#include "broker/listeners/amqp/management/values.h"
#include "broker/listeners/amqp/queue/queues.h"
#include "runtime/digest/siphash.h"
#include "runtime/hash.h"
#include "runtime/machine.h"
#include "runtime/metrics/metrics.h"
#include "runtime/random.h"
#include "runtime/utf8.h"

struct statistic {
    // The names in JSON, or NULL if the statistic is not shown there. Only a total has details,
    // which hold its rate.
    const char *member, *details;
    const char *metric, *help;  // NULL: none
};
#define LEVEL(member) member, NULL
#define TOTAL(member) member, member "_details"

enum {
    MESSAGES,
    READY,
    UNACKED,
    DELAYED,
    DEAD_WAITING,
    BYTES,
    READY_BYTES,
    UNACKED_BYTES,
    CONSUMERS,
    SILENCE,
    PUBLISHED,
    REFUSED,
    DELIVERED,
    PUSHED,
    GOTTEN,
    REDELIVERED,
    ACKED,
    DIED,
    QUEUE_STATS
};
static const struct statistic queue_stats[QUEUE_STATS] = {
    [MESSAGES] = {LEVEL("messages"), NULL, NULL},
    [READY] = {LEVEL("messages_ready"), "geminga_amqp_queue_messages_ready",
               "Messages that wait for a consumer."},
    [UNACKED] = {LEVEL("messages_unacknowledged"), "geminga_amqp_queue_messages_unacked",
                 "Delivered messages that are not acknowledged."},
    [DELAYED] = {LEVEL("messages_delayed"), "geminga_amqp_queue_messages_delayed",
                 "Messages that wait for their time or for a retry."},
    [DEAD_WAITING] = {LEVEL("messages_dlx"), "geminga_amqp_queue_dead_letters_waiting",
                      "Dead letters whose copies are not stored yet."},
    [BYTES] = {LEVEL("message_bytes"), NULL, NULL},
    [READY_BYTES] = {LEVEL("message_bytes_ready"), NULL, NULL},
    [UNACKED_BYTES] = {LEVEL("message_bytes_unacknowledged"), NULL, NULL},
    [CONSUMERS] = {LEVEL("consumers"), "geminga_amqp_queue_consumers", "Consumers of the queue."},
    [SILENCE] = {LEVEL(NULL), "geminga_amqp_queue_unacked_seconds",
                 "Longest time for which a consumer has held messages and settled none."},
    [PUBLISHED] = {TOTAL("publish"), "geminga_amqp_queue_published_total",
                   "Messages that the queue has taken."},
    [REFUSED] = {TOTAL("refuse"), "geminga_amqp_queue_refused_total",
                 "Messages that the queue has refused."},
    [DELIVERED] = {TOTAL("deliver_get"), "geminga_amqp_queue_delivered_total",
                   "Deliveries to consumers and by basic.get."},
    [PUSHED] = {TOTAL("deliver"), NULL, NULL},
    [GOTTEN] = {TOTAL("get"), NULL, NULL},
    [REDELIVERED] = {TOTAL("redeliver"), "geminga_amqp_queue_redelivered_total",
                     "Deliveries with the flag redelivered."},
    [ACKED] = {TOTAL("ack"), "geminga_amqp_queue_acked_total", "Acknowledged messages."},
    [DIED] = {TOTAL("discard"), "geminga_amqp_queue_discarded_total",
              "Messages that were rejected, have expired or have exceeded a limit."},
};

enum { ARRIVED, ROUTED, UNROUTABLE, EXCHANGE_STATS };
static const struct statistic exchange_stats[EXCHANGE_STATS] = {
    [ARRIVED] = {TOTAL("publish_in"), "geminga_amqp_exchange_published_total",
                 "Messages that were published to the exchange."},
    [ROUTED] = {TOTAL("publish_out"), NULL, NULL},
    [UNROUTABLE] = {TOTAL("unroutable"), "geminga_amqp_exchange_unroutable_total",
                    "Messages of the exchange that matched no queue."},
};

// The statistics of a queue or an exchange at one time.
struct sample {
    const struct statistic *stats;
    size_t count;
    struct rt_bytes space, name;
    uint64_t values[QUEUE_STATS];
    bool is_counting;
};

// Whether the value is partial, and so is not shown.
static bool sample_omits(const struct sample *sample, size_t index) {
    return sample->is_counting && (index == MESSAGES || index == READY || index == DELAYED ||
                                   index == BYTES || index == READY_BYTES);
}

union series {
    struct rt_counter counter;
    struct rt_gauge gauge;
};

struct meter {
    UT_hash_handle hh;
    uint64_t key, sampled_ns;
    uint64_t values[QUEUE_STATS];
    double rates[QUEUE_STATS];
    union series *series;  // one for each statistic; NULL: it has no metrics
    size_t series_count;
    bool is_counting;  // of the sample for which the series were registered
};

struct amqp_meters {
    struct amqp_server *server;
    struct meter *table;
    uint64_t seed;
    struct rt_timer timer;
    uint64_t sampled_ns;
    int64_t metrics_left;  // so many more queues and exchanges may get metrics
};

static struct sample queue_sample(const struct amqp_queue_address *address,
                                  const struct amqp_queue_stats *f) {
    return (struct sample){queue_stats,
                           QUEUE_STATS,
                           address->space,
                           address->name,
                           {[MESSAGES] = f->ready + f->unacked + f->dead_waiting,
                            [READY] = f->ready,
                            [UNACKED] = f->unacked,
                            [DELAYED] = f->delayed,
                            [DEAD_WAITING] = f->dead_waiting,
                            [BYTES] = f->ready_bytes + f->unacked_bytes,
                            [READY_BYTES] = f->ready_bytes,
                            [UNACKED_BYTES] = f->unacked_bytes,
                            [CONSUMERS] = f->consumers,
                            [PUBLISHED] = f->published,
                            [REFUSED] = f->refused,
                            [DELIVERED] = f->delivered + f->gotten,
                            [PUSHED] = f->delivered,
                            [GOTTEN] = f->gotten,
                            [REDELIVERED] = f->redelivered,
                            [ACKED] = f->acked,
                            [DIED] = f->rejected + f->expired + f->overflowed + f->exhausted},
                           f->is_counting};
}

static struct sample exchange_sample(struct rt_bytes space, const struct amqp_exchange *exchange) {
    return (struct sample){exchange_stats,
                           EXCHANGE_STATS,
                           space,
                           exchange->name,
                           {[ARRIVED] = exchange->published,
                            [ROUTED] = exchange->published - exchange->unroutable,
                            [UNROUTABLE] = exchange->unroutable},
                           false};
}

static struct meter *meter_find(const struct amqp_meters *meters, const struct sample *sample,
                                uint64_t *key) {
    uint64_t scope = rt_siphash(meters->seed, sample->stats == queue_stats, sample->space);
    struct meter *meter;
    *key = rt_siphash(meters->seed, scope, sample->name);
    HASH_FIND(hh, meters->table, key, sizeof(*key), meter);
    return meter;
}

// SAMPLING

// Registers the series that the sample has a value for, and withdraws the others.
static void series_register(const struct amqp_meters *meters, struct meter *meter,
                            const struct sample *sample) {
    const struct amqp_server *server = meters->server;
    struct rt_metrics *metrics = rt_loop_machine(server->loop)->metrics;
    struct rt_buf labels = {0};
    bool is_queue = sample->stats == queue_stats;
    if (!is_queue) rt_buf_print(&labels, "loop=\"%u\"", server->service->index);
    rt_metric_label(&labels, "namespace", sample->space);
    rt_metric_label(&labels, is_queue ? "queue" : "exchange",
                    sample->name.size ? sample->name : RT_BYTES_LITERAL("amq.default"));
    meter->is_counting = sample->is_counting;
    for (size_t i = 0; i < sample->count; i++) {
        const struct statistic *statistic = &sample->stats[i];
        struct rt_metric *metric = &meter->series[i].counter.metric;
        if (sample_omits(sample, i))
            rt_metric_unregister(metric);
        else if (!statistic->metric || metric->metrics)
            continue;
        else if (statistic->details)
            rt_counter_register(&meter->series[i].counter, metrics, statistic->metric,
                                statistic->help, (const char *)labels.data);
        else
            rt_gauge_register(&meter->series[i].gauge, metrics, statistic->metric, statistic->help,
                              (const char *)labels.data);
    }
    rt_buf_fini(&labels);
}

static void sample_record(struct amqp_meters *meters, const struct sample *sample,
                          bool is_lasting) {
    uint64_t key, now_ns = rt_loop_now(meters->server->loop);
    struct meter *meter = meter_find(meters, sample, &key);
    if (!meter) {
        meter = RT_NEW(struct meter);
        meter->key = key;
        HASH_ADD(hh, meters->table, key, sizeof(key), meter);
    }
    // A name that is not UTF-8 gets no series, because two such names could get the same label.
    const bool gets_series = is_lasting && !meter->series && meters->metrics_left > 0 &&
                             rt_utf8_valid_size(sample->name) == sample->name.size;
    if (gets_series) {
        meters->metrics_left--;
        meter->series = rt_alloc_zero(sample->count, sizeof(*meter->series));
        meter->series_count = sample->count;
    }
    meter->sampled_ns = now_ns;
    for (size_t i = 0; i < sample->count; i++) {
        // A total that has fallen was reset to 0.
        uint64_t value = sample->values[i];
        uint64_t more = value < meter->values[i] ? value : value - meter->values[i];
        meter->values[i] = value;
        meter->rates[i] = (double)more * RT_NS_PER_S / (double)(now_ns - meters->sampled_ns);
        if (meter->series && sample->stats[i].details)
            rt_counter_add(&meter->series[i].counter, more);
        else if (meter->series && !sample_omits(sample, i))
            rt_gauge_set(&meter->series[i].gauge, (int64_t)value);
    }
    if (gets_series || (meter->series && meter->is_counting != sample->is_counting))
        series_register(meters, meter, sample);
}

static void vhost_sample(struct amqp_meters *meters, const struct amqp_vhost *vhost) {
    for (const struct amqp_queue_definition *at = NULL; (at = amqp_queue_next(vhost, at));) {
        struct amqp_queue_stats stats;
        if (!amqp_queues_stats(meters->server, at->address.id, &stats)) continue;
        struct sample sample = queue_sample(&at->address, &stats);
        sample.values[SILENCE] = amqp_queues_silence_s(meters->server, at->address.id);
        if (at->terms.is_stream) sample.values[READY] = 0;  // What it keeps is no backlog.
        sample_record(meters, &sample, !at->is_exclusive && !at->is_auto_delete);
    }
    for (const struct amqp_exchange *at = NULL; (at = amqp_exchange_next(vhost, at));) {
        if (!at->published) continue;
        const struct sample sample = exchange_sample(amqp_vhost_space(vhost), at);
        sample_record(meters, &sample, !at->is_auto_delete);
    }
}

static void meters_drop_older(struct amqp_meters *meters, uint64_t time_ns) {
    struct meter *meter, *next;
    HASH_ITER (hh, meters->table, meter, next) {
        if (meter->sampled_ns >= time_ns) continue;
        HASH_DEL(meters->table, meter);
        for (size_t i = 0; i < meter->series_count; i++)
            rt_metric_unregister(&meter->series[i].counter.metric);
        if (meter->series) meters->metrics_left++;
        rt_free(meter->series);
        rt_free(meter);
    }
}

static void interval_begin(struct amqp_meters *meters) {
    meters->sampled_ns = rt_loop_now(meters->server->loop);
    rt_timer_after(&meters->timer, (uint64_t)meters->server->settings->sample_ms * RT_NS_PER_MS);
}

static void on_sample_interval(struct rt_timer *timer) {
    struct amqp_meters *meters = rt_container_of(timer, struct amqp_meters, timer);
    for (const struct amqp_vhost *vhost = NULL; (vhost = amqp_vhost_next(meters->server, vhost));)
        vhost_sample(meters, vhost);
    interval_begin(meters);
    meters_drop_older(meters, meters->sampled_ns);
}

void amqp_meters_open(struct amqp_server *server) {
    struct amqp_meters *meters = server->meters = RT_NEW(struct amqp_meters);
    int64_t loops = server->service->count;
    meters->server = server;
    meters->metrics_left = (server->settings->metered_max + loops - 1) / loops;
    meters->seed = rt_random_u64(rt_loop_random(server->loop));
    rt_timer_init(&meters->timer, server->loop, on_sample_interval, "amqp.meters");
    interval_begin(meters);
}

void amqp_meters_close(struct amqp_server *server) {
    rt_timer_cancel(&server->meters->timer);
    meters_drop_older(server->meters, UINT64_MAX);
    rt_free(server->meters);
    server->meters = NULL;
}

// JSON

static const double *rates_of(const struct amqp_meters *meters, const struct sample *sample) {
    static const double none[QUEUE_STATS] = {0};
    uint64_t key;
    const struct meter *meter = meters ? meter_find(meters, sample, &key) : NULL;
    return meter ? meter->rates : none;
}

static json_t *sample_json(const struct sample *sample, const double *rates) {
    json_t *levels = json_object(), *totals = json_object();
    for (size_t i = 0; i < sample->count; i++) {
        const struct statistic *statistic = &sample->stats[i];
        if (!statistic->member || sample_omits(sample, i)) continue;
        amqp_member_set_count(statistic->details ? totals : levels, statistic->member,
                              sample->values[i]);
        if (statistic->details)
            json_object_set_new(totals, statistic->details, json_pack("{s:f}", "rate", rates[i]));
    }
    json_object_set_new(levels, "message_stats", totals);
    return levels;
}

json_t *amqp_meters_queue_json(const struct amqp_server *server,
                               const struct amqp_queue_address *address,
                               const struct amqp_queue_stats *stats) {
    const struct sample sample = queue_sample(address, stats);
    json_t *row = sample_json(&sample, rates_of(server->meters, &sample));
    if (stats->is_estimate) json_object_set_new(row, "messages_estimated", json_true());
    return row;
}

json_t *amqp_meters_exchange_json(const struct amqp_server *server, struct rt_bytes space,
                                  const struct amqp_exchange *exchange) {
    const struct sample sample = exchange_sample(space, exchange);
    return sample_json(&sample, rates_of(server->meters, &sample));
}

uint64_t amqp_queue_checksum(const struct amqp_queue_address *address) {
    return rt_siphash(0, address->id, address->name);
}

json_t *amqp_meters_sums_json(struct amqp_server *server, const struct amqp_vhost *vhost,
                              uint64_t *checksum) {
    struct sample sums = {.stats = queue_stats, .count = QUEUE_STATS};
    double rate_sums[QUEUE_STATS] = {0};
    bool has_any = false;
    *checksum = 0;
    for (const struct amqp_queue_definition *at = NULL; (at = amqp_queue_next(vhost, at));) {
        struct amqp_queue_stats stats;
        if (!amqp_queues_stats(server, at->address.id, &stats) || stats.is_counting) continue;
        const struct sample sample = queue_sample(&at->address, &stats);
        const double *rates = rates_of(server->meters, &sample);
        for (size_t i = 0; i < QUEUE_STATS; i++) {
            sums.values[i] += sample.values[i];
            rate_sums[i] += rates[i];
        }
        *checksum += amqp_queue_checksum(&at->address);
        has_any = true;
    }
    return has_any ? sample_json(&sums, rate_sums) : NULL;
}

void amqp_stats_add(json_t *sum, json_t *more) {
    const char *name;
    json_t *value;
    json_object_foreach(more, name, value) {
        const json_t *former = json_object_get(sum, name);
        if (json_is_integer(value)) {
            amqp_member_set_count(
                sum, name,
                (uint64_t)json_integer_value(former) + (uint64_t)json_integer_value(value));
        } else if (json_is_real(value)) {
            json_object_set_new(sum, name,
                                json_real(json_real_value(former) + json_real_value(value)));
        } else if (json_is_object(value)) {
            if (!former) json_object_set_new(sum, name, json_object());
            amqp_stats_add(json_object_get(sum, name), value);
        }
    }
}
