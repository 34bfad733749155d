#include "broker/http/metrics/otlp_topics.h"

#include <assert.h>
#include <string.h>

#include "broker/http/metrics/topic_metrics.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/transactions/stats.h"
#include "broker/records/partitions.h"

enum { ATTRIBUTES = 7 };  // field of a data point
#define MS_PER_S 1000.0

enum kind { GAUGE, SUM, COUNTER };

#define T "pulsar.broker.topic."
// `family` is the same metric at /metrics. A metric of subscriptions is summed over the topic.
static const struct row {
    const char *name, *unit, *family;
    enum kind kind;
    const char *key, *value;  // an attribute of its own; NULL: none
    double divisor;           // 0: none
} rows[] = {
    {T "subscription.count", "{subscription}", "pulsar_subscriptions_count", .kind = SUM},
    {T "producer.count", "{producer}", "pulsar_producers_count", .kind = SUM},
    {T "consumer.count", "{consumer}", "pulsar_consumers_count", .kind = SUM},
    {T "message.incoming.count", "{message}", "pulsar_in_messages_total", .kind = COUNTER},
    {T "message.outgoing.count", "{message}", "pulsar_out_messages_total", .kind = COUNTER},
    {T "message.incoming.size", "By", "pulsar_in_bytes_total", .kind = COUNTER},
    {T "message.outgoing.size", "By", "pulsar_out_bytes_total", .kind = COUNTER},
    {T "publish.rate.limit.count", "{event}", "pulsar_publish_rate_limit_times", .kind = COUNTER},
    {T "storage.size", "By", "pulsar_storage_size", .kind = SUM},
    {T "storage.logical.size", "By", "pulsar_storage_logical_size", .kind = SUM},
    {T "storage.backlog.size", "By", "pulsar_storage_backlog_size", .kind = SUM},
    {T "storage.offloaded.size", "By", "pulsar_storage_offloaded_size", .kind = SUM},
    {T "storage.backlog.quota.limit.size", "By", "pulsar_storage_backlog_quota_limit", .kind = SUM},
    {T "storage.backlog.quota.limit.time", "s", "pulsar_storage_backlog_quota_limit_time",
     .kind = GAUGE},
    {T "storage.entry.outgoing.count", "{entry}", "pulsar_storage_write_latency_count",
     .kind = COUNTER},
    {T "subscription.delayed.entry.count", "{entry}", "pulsar_subscription_delayed", .kind = SUM},
    {T "compaction.removed.message.count", "{message}", "pulsar_compaction_removed_event_count",
     .kind = COUNTER},
    {T "compaction.operation.count", "{operation}", "pulsar_compaction_succeed_count",
     .kind = COUNTER, .key = "pulsar.compaction.status", .value = "success"},
    {T "compaction.operation.count", "{operation}", "pulsar_compaction_failed_count",
     .kind = COUNTER, .key = "pulsar.compaction.status", .value = "failure"},
    {T "compaction.duration", "s", "pulsar_compaction_duration_time_in_mills", .kind = SUM,
     .divisor = MS_PER_S},
    {T "compaction.compacted.entry.count", "{entry}", "pulsar_compaction_compacted_entries_count",
     .kind = COUNTER},
    {T "compaction.compacted.entry.size", "By", "pulsar_compaction_compacted_entries_size",
     .kind = COUNTER},
    {T "transaction.count", "{transaction}", "pulsar_txn_tb_active_total", .kind = SUM,
     .key = "pulsar.transaction.status", .value = "active"},
    {T "transaction.count", "{transaction}", "pulsar_txn_tb_committed_total", .kind = SUM,
     .key = "pulsar.transaction.status", .value = "committed"},
    {T "transaction.count", "{transaction}", "pulsar_txn_tb_aborted_total", .kind = SUM,
     .key = "pulsar.transaction.status", .value = "aborted"},
};
enum { ROWS = sizeof(rows) / sizeof(rows[0]) };

_Static_assert((int)ROWS <= (int)OTLP_TOPIC_METRICS_MAX, "the metrics of a topic");

static const struct admin_metric_family *family_of(const struct row *row) {
    size_t i = 0;
    while (i < admin_metric_family_count && strcmp(admin_metric_families[i].name, row->family) != 0)
        i++;
    assert(i < admin_metric_family_count);
    return &admin_metric_families[i];
}

// Rows with the same name are one metric.
static struct otlp_metric *metric_get_or_add(struct otlp_topics *topics, const struct row *row) {
    for (size_t i = 0; i < topics->count; i++) {
        if (strcmp(topics->metrics[i].name, row->name) == 0) return &topics->metrics[i];
    }
    struct otlp_metric *metric = &topics->metrics[topics->count++];
    metric->name = row->name;
    metric->unit = row->unit;
    metric->is_sum = row->kind != GAUGE;
    metric->is_monotonic = row->kind == COUNTER;
    return metric;
}

static void attributes_add(struct rt_buf *out, const struct broker_name *name) {
    struct rt_bytes whole = name->full;
    otlp_attribute(out, ATTRIBUTES, "pulsar.domain",
                   rt_bytes_of(name->is_persistent ? "persistent" : "non-persistent"));
    otlp_attribute(out, ATTRIBUTES, "pulsar.tenant", name->tenant);
    otlp_attribute(out, ATTRIBUTES, "pulsar.namespace", broker_name_namespace(name));
    if (name->partition >= 0) whole.size -= name->local.size - broker_name_base_local(name).size;
    otlp_attribute(out, ATTRIBUTES, "pulsar.topic", whole);
    if (name->partition >= 0)
        otlp_attribute_number(out, ATTRIBUTES, "pulsar.partition.index", name->partition);
}

static double value_of(const struct admin_metric_family *family,
                       struct admin_metric_subject *subject) {
    double sum = 0;
    subject->index = family->index;
    if (!family->of_subscriptions) return family->value(subject);
    for (subject->subscription = subject->topic->subscriptions; subject->subscription;
         subject->subscription = subject->subscription->hh.next)
        sum += family->value(subject);
    return sum;
}

static bool topic_has(const struct broker_topic *topic, const struct admin_metric_family *family) {
    return (!family->of_writes || topic->writes) &&
           (!family->of_transactions || broker_txn_is_used(topic)) &&
           (!family->of_compactions || broker_compaction_stats(topic).status);
}

void otlp_topics_add(struct otlp_topics *topics, const struct broker_topic *topic) {
    struct admin_metric_subject subject = {.topic = topic, .now_ns = rt_loop_now(topic->loop)};
    struct rt_buf attributes = {0};
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    attributes_add(&attributes, &topic->name);
    size_t size = attributes.size;
    for (size_t i = 0; i < ROWS; i++) {
        const struct admin_metric_family *family = topics->families[i];
        if (!family) family = topics->families[i] = family_of(&rows[i]);
        if (!topic_has(topic, family)) continue;
        attributes.size = size;
        if (rows[i].key)
            otlp_attribute(&attributes, ATTRIBUTES, rows[i].key, rt_bytes_of(rows[i].value));
        double value = value_of(family, &subject);
        const struct otlp_point point = {
            .start_ns = rows[i].kind == GAUGE ? 0 : topic->began_ms * RT_NS_PER_MS,
            .now_ns = topics->now_ns,
            .value = rows[i].divisor > 0 ? value / rows[i].divisor : value,
            .attributes = rt_buf_bytes(&attributes)};
        otlp_point(&metric_get_or_add(topics, &rows[i])->points, &point);
    }
    rt_buf_fini(&attributes);
}

void otlp_topics_clear(struct otlp_topics *topics) {
    for (size_t i = 0; i < topics->count; i++) rt_buf_fini(&topics->metrics[i].points);
    *topics = (struct otlp_topics){.now_ns = topics->now_ns};
}
