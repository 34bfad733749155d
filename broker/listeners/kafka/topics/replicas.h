// The replication factor of a topic. The real replicas are on bookies (broker/topic/log_rules.h),
// which Kafka clients cannot see. Clients still get one node id per replica, because tools such as
// Terraform replace a topic whose factor differs from the configured one. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_REPLICAS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_REPLICAS_H

#include "broker/listeners/kafka/topics/nodes.h"
#include "broker/listeners/kafka/topics/subject.h"

// Returns `count` different ids: the leader, the brokers after it, then ids that no broker has.
// `leader` is one of `nodes`, which has at least one, or NULL.
int32_t *kafka_replicas_list(const struct kafka_nodes *nodes, const struct kafka_node *leader,
                             size_t count, struct rt_arena *arena);
// How many of these replicas of a partition with a leader are in sync: at most one per writable
// bookie, and at least the leader.
size_t kafka_replicas_in_sync(const struct kafka_request *request, size_t count);
// Checks a replication factor. If it is refused, ends the work on the topic and returns false.
bool kafka_replication_factor_check(struct kafka_subject *subject, int64_t factor);
void kafka_replication_factor_put(json_t *properties, int64_t factor);

#endif
