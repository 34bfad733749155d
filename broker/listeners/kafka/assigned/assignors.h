// Assignors: which member of a group is to get which partition. Members are numbers. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_ASSIGNORS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_ASSIGNORS_H

#include <stddef.h>
#include <stdint.h>

#define KAFKA_NO_MEMBER UINT32_MAX

struct kafka_assignor_topic {
    uint32_t *subscribers;  // ascending; at least one
    // The owner of each partition: a subscriber, or KAFKA_NO_MEMBER before an assignment.
    uint32_t *owners;
    uint32_t subscriber_count, partition_count;
};

// Moves partitions until no member has two more than another member that could take one of them. If
// all members have the same topics, it moves as few as possible.
void kafka_assign_uniform(const struct kafka_assignor_topic *topics, size_t topic_count,
                          uint32_t member_count);

// The partitions from `first` to before `end`.
struct kafka_partition_range {
    uint32_t first, end;
};
// Both return the partitions of the topic's subscriber with this rank. With kafka_assign_range,
// topics of equal size have the same owners. With kafka_assign_shared every subscriber gets a
// partition, and neighbors may share one.
struct kafka_partition_range kafka_assign_range(uint32_t rank, uint32_t subscribers,
                                                uint32_t partitions);
struct kafka_partition_range kafka_assign_shared(uint32_t rank, uint32_t subscribers,
                                                 uint32_t partitions);

#endif
