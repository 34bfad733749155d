// The metrics of topics, subscriptions and replicators for one scrape. The text format groups all
// samples of a metric, which would mean visiting each object once per metric. Instead, one visit
// copies the object's labels and non-zero values into a row. The rows are then printed metric by
// metric.
//
// A row of an idle topic takes about 150 bytes.
#ifndef GEMINGA_BROKER_HTTP_METRICS_METRIC_ROWS_H
#define GEMINGA_BROKER_HTTP_METRICS_METRIC_ROWS_H

#include "broker/http/metrics/topic_metrics.h"

enum admin_metric_kind {
    ADMIN_METRIC_TOPIC,
    ADMIN_METRIC_SUBSCRIPTION,
    ADMIN_METRIC_REPLICATOR,
    ADMIN_METRIC_KAFKA_GROUP,
    ADMIN_METRIC_ROCKETMQ_GROUP,
    ADMIN_METRIC_MQTT_GROUP,
    ADMIN_METRIC_KINDS
};

enum { ADMIN_METRIC_GROUPS_MAX = 50000 };  // rows of groups in one scrape

struct metric_block;
struct admin_metric_rows {  // begins zeroed
    struct metric_block *first[ADMIN_METRIC_KINDS], *last[ADMIN_METRIC_KINDS];
    uint64_t groups;       // one for each partition of a group, also beyond the limit
    struct rt_buf labels;  // private from here
    // The position at which printing continues.
    const struct metric_block *block;
    size_t family, at;
    unsigned column;
};

// Adds the rows of a topic, its subscriptions and its replicators. On the topic's loop.
void admin_metric_rows_add(struct admin_metric_rows *rows, const char *cluster,
                           const struct broker_topic *topic);
// Appends the next metrics to `out`, until it has more than `size` bytes. Returns false if all were
// printed.
bool admin_metric_rows_print(struct admin_metric_rows *rows, size_t size, struct rt_buf *out);
void admin_metric_rows_fini(struct admin_metric_rows *rows);

#endif
