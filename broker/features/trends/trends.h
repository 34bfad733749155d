// The last hour of rates and backlogs on one loop. A series outlasts the unloading of its topic, so
// the sum over all loops and brokers is the whole history.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_TRENDS_H
#define GEMINGA_BROKER_FEATURES_TRENDS_TRENDS_H

#include "broker/features/trends/series.h"
#include "broker/topic/topic.h"

// The sums of a loop and of a namespace leave out system topics.
enum trend_scope { TREND_OF_LOOP, TREND_OF_NAMESPACE, TREND_OF_TOPIC, TREND_SCOPES };

// Partitions share the series of their partitioned topic. Returns its full name.
struct rt_bytes broker_trend_name(const struct broker_name *topic);
// The number of steps since the start, at most TREND_STEPS.
size_t broker_trends_length(const struct broker_topics *topics);
// Adds the last `count` steps to `sums`. `name` is empty, "tenant/namespace" or a topic's. Returns
// false if samples may be missing, because busier topics or namespaces filled the table.
bool broker_trends_read(struct broker_topics *topics, enum trend_scope scope, struct rt_bytes name,
                        struct trend_sample *sums, size_t count);

#endif
