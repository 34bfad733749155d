// The record of a partitioned topic: {"partitions":3,"deleted":false,"properties":{...}} at
// /admin/partitioned-topics/tenant/namespace/domain/topic.
#ifndef GEMINGA_BROKER_RECORDS_PARTITIONS_H
#define GEMINGA_BROKER_RECORDS_PARTITIONS_H

#include "broker/names/topic.h"

enum { BROKER_PARTITIONS_MAX = 100000 };
// Returns how many partitions a topic may get. `configured`: maxNumPartitionsPerPartitionedTopic.
static inline uint32_t broker_partitions_max(int64_t configured) {
    bool is_lower = configured > 0 && configured < BROKER_PARTITIONS_MAX;
    return is_lower ? (uint32_t)configured : BROKER_PARTITIONS_MAX;
}

// JSON members that are stored before any new partition is created, when the partition count grows.
// Clients do not see them.
#define BROKER_PARTITIONS_ADDED_FROM "geminga_addedFrom"
#define BROKER_PARTITIONS_PREPARED "geminga_prepared"

struct broker_partitions {
    uint32_t count;
    uint32_t added_from;  // the first partition that was added after the creation; 0: none
    uint32_t prepared;    // `count`, or more if a growth is under way or has failed
    bool is_deleted;  // the topic is being deleted
    bool is_broken;   // the record is invalid, and the number of partitions is not known
};
// An invalid record gives count 0 and is_broken.
struct broker_partitions broker_partitions_read(struct rt_bytes record);
// Appends the name of the source topic, or of this partition of it (-1: none), if the record is
// that of a shadow topic.
void broker_partitions_shadow_source(struct rt_bytes record, int64_t partition,
                                     struct rt_buf *source);
// Appends the path of the partitioned topic's record. `name` may be that of a partition.
void broker_partitions_path(const struct broker_name *name, struct rt_buf *path);

struct meta_records;
// Whether a missing record proves that there is no such partitioned topic. It does not while a
// configuration store of several clusters is unreachable.
bool broker_partitions_are_current(const struct meta_records *records);

#endif
