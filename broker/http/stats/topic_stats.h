// Statistics of topics as JSON with Pulsar's members: docs/protocols/pulsar-admin.md, 13 and 14.
#ifndef GEMINGA_BROKER_HTTP_STATS_TOPIC_STATS_H
#define GEMINGA_BROKER_HTTP_STATS_TOPIC_STATS_H

#include <jansson.h>

#include "broker/http/stats/stats_tree.h"
#include "broker/topic/topic.h"

struct topic_stats_options {
    struct rt_arena *arena;
    const char *broker;  // id of this broker
    bool without_publishers, without_consumers, without_sizes;
};
// The result is in the arena of the options, and may outlive the topic.
struct stats_value *topic_stats_build(const struct broker_topic *topic,
                                      const struct topic_stats_options *options);

// Returns the number of entries in the backlog that are delayed and not due yet.
uint64_t topic_stats_delayed(const struct broker_subscription *subscription);
uint64_t topic_stats_offloaded(const struct broker_topic *topic);  // bytes

// Internal statistics of the managed ledger and its cursors.
json_t *topic_internals_json(const struct broker_topic *topic, struct rt_arena *arena);
// Name and internal statistics of a managed ledger alone.
json_t *topic_log_json(const struct managed_ledger *log, struct rt_arena *arena);
// The records of the managed ledger and its cursors.
json_t *topic_info_json(const struct broker_topic *topic);

#endif
