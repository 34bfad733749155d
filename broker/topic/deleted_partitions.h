// Remembers partitions that were deleted while they had clients. A topic may be named x-partition-3
// without a partitioned topic x, so reconnecting clients would otherwise recreate them.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_TOPIC_DELETED_PARTITIONS_H
#define GEMINGA_BROKER_TOPIC_DELETED_PARTITIONS_H

#include "broker/topic/topic.h"

// Called when a topic is about to be deleted, before its clients are disconnected.
void broker_deleted_partition_record(const struct broker_topic *topic);
// Whether a topic with a partition's name may be created without a partitioned topic. False for a
// replicator, and while the clients of a deleted partition keep asking for it.
bool broker_partition_may_stand_alone(const struct broker_topic *topic);

#endif
