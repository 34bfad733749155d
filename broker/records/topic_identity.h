// What tells a topic from an earlier or later one of its name, in all clusters, and the record of
// its deletion. Pure.
//
//   identity  {"id": TEXT, "cluster": NAME, "madeMs": when its record was made in that cluster}
//   deletion  {"ids": those of the last topics of a name, "ms": when the last one was deleted,
//              "clusters": the clusters that the namespace listed then}
#ifndef GEMINGA_BROKER_RECORDS_TOPIC_IDENTITY_H
#define GEMINGA_BROKER_RECORDS_TOPIC_IDENTITY_H

#include "runtime/json/json.h"

// A property of a topic that another cluster has created here: the topic's id in that cluster.
#define BROKER_TOPIC_COPY_OF "geminga.copyOf"
// A property of a topic that was restored after its deletion: when its first record was made. It
// keeps the topic's id the same for Kafka's and RocketMQ's groups.
#define BROKER_TOPIC_FIRST_MADE "geminga.firstMadeMs"

// `properties` are those of the partitioned topic, or of a topic without partitions; may be NULL.
json_t *broker_topic_identity(const json_t *properties, int64_t made_ms, const char *cluster);
// Whether the deletion applies to this topic. Both arguments may be NULL. It also applies to a
// topic with another id, if that topic is older by more than the clock skew, since clusters may
// have created it independently.
bool broker_deletion_covers(const json_t *deletion, const json_t *identity);
// Returns the deletion that follows `former`, which may be NULL. `others` are the other clusters.
json_t *broker_deletion_extend(const json_t *former, const json_t *identity, json_t *others,
                               int64_t now_ms);
// Returns the deletion in a stored definition (definition.h); NULL: there is none.
json_t *broker_deletion_of_record(struct rt_bytes record);

// Returns those of a topic's properties that are the same in all clusters: Kafka's configs,
// RocketMQ's, and the settings of queues.
json_t *broker_topic_shared_properties(json_t *properties);

#endif
