// The metrics of topics, subscriptions and replicators: a table of their names and values.
// metrics.c prints it.
#ifndef GEMINGA_BROKER_HTTP_METRICS_TOPIC_METRICS_H
#define GEMINGA_BROKER_HTTP_METRICS_TOPIC_METRICS_H

#include "broker/http/stats/lag.h"
#include "broker/topic/topic.h"

// The object that a value belongs to. `subscription` is set for metrics of a subscription, or is
// the cursor of a replicator.
struct admin_metric_subject {
    const struct broker_topic *topic;
    const struct broker_subscription *subscription;
    const struct broker_feature_stats *stats;  // of queues
    struct admin_lag lag;                  // of groups
    uint64_t now_ns;
    unsigned index;  // index of a histogram's bucket, or of a statistic
};

struct admin_metric_family {
    const char *name;
    double (*value)(const struct admin_metric_subject *of);
    const char *help;
    bool of_subscriptions, is_counter;
    bool of_writes;        // only for topics with writes since they were loaded
    bool of_transactions;  // only for topics that had transactions since they were loaded
    bool of_compactions;   // only for topics that were compacted since they were loaded
    bool of_queues;        // only for topics that use a feature of queues
    bool of_replicators;
    bool of_applications;  // only for subscriptions of Pulsar's consumers on users' topics
    bool of_kafka_groups, of_rocketmq_groups, of_mqtt_groups;
    bool of_offsets, of_ages;  // only while that part of a group's lag is known
    unsigned index;
};
extern const struct admin_metric_family admin_metric_families[];
extern const size_t admin_metric_family_count;

// Sums over topics, for the metrics of a broker.
struct admin_metric_sums {
    uint64_t topics, subscriptions, producers, consumers, backlog, bytes;
    double messages_in, bytes_in, messages_out, bytes_out;
};
void admin_metric_sums_add(struct admin_metric_sums *sums, const struct broker_topic *topic);

#endif
