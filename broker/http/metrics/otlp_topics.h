// The metrics of topics under the names of Pulsar's OpenTelemetry export. Their values are those of
// topic_metrics.c.
#ifndef GEMINGA_BROKER_HTTP_METRICS_OTLP_TOPICS_H
#define GEMINGA_BROKER_HTTP_METRICS_OTLP_TOPICS_H

#include "broker/http/metrics/otlp.h"
#include "broker/topic/topic.h"

struct admin_metric_family;
enum { OTLP_TOPIC_METRICS_MAX = 32 };

// The points of several topics. Begins zeroed.
struct otlp_topics {
    struct otlp_metric metrics[OTLP_TOPIC_METRICS_MAX];
    size_t count;  // of the metrics
    // The metric family of each row of the table; NULL until it has been looked up.
    const struct admin_metric_family *families[OTLP_TOPIC_METRICS_MAX];
    uint64_t now_ns;
};

// Adds the points of a topic. On the topic's loop.
void otlp_topics_add(struct otlp_topics *topics, const struct broker_topic *topic);
// Frees the points, to begin again.
void otlp_topics_clear(struct otlp_topics *topics);

#endif
