// How long a topic's log is kept, when it gets a new ledger, and with how many replicas. For a
// topic that is read by offset, its configs (broker/config/log_configs.h) override the namespace's
// policies, and its own policies override both. A stream (queue_topic.h) has only its own limits.
//
// Loop: the topic's. Its log must be open.
#ifndef GEMINGA_BROKER_TOPIC_LOG_RULES_H
#define GEMINGA_BROKER_TOPIC_LOG_RULES_H

#include "bookie/client/ledger.h"
#include "broker/config/log_configs.h"

struct broker_topic;

// Whether the topic was created, configured or used as a log with offsets. Its readers have no
// cursors, so a missing subscription does not show that its messages are not needed.
bool broker_topic_is_read_by_offset(const struct broker_topic *topic);
struct broker_log_configs broker_topic_log_configs(const struct broker_topic *topic);
struct broker_retention broker_topic_retention(const struct broker_topic *topic);
// Returns the recipe for all ledgers of the topic. The persistence policy sets the minimum number
// of replicas, and a replication factor can raise it once the log is open. The namespace may name
// the bookies.
struct ledger_recipe broker_topic_ledger_recipe(const struct broker_topic *topic);
// Passes the retention, and the limits and replicas of ledgers on to the log.
void broker_topic_log_rules_apply(struct broker_topic *topic);

// -1: no limit. Only whole ledgers are removed, and one is full at `segment_bytes`.
struct broker_stream_limits {
    int64_t age_ms, bytes, segment_bytes;
};
// Reads the stream limits from the properties of a topic, on any loop. Returns false if the topic
// is not a stream. Text that is not a number counts as -1, which deletes nothing.
bool broker_stream_limits_read(broker_log_property_fn *property, const void *source,
                               struct broker_stream_limits *limits);

#endif
