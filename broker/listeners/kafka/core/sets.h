// Sets of partitions and of names, as ascending arrays. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SETS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SETS_H

#include "proto/kafka/common.h"

// clang-format off
PROTO_KAFKA_RECORD(kafka_partition_id,
    (uuid, topic),
    (int32, index));
PROTO_KAFKA_RECORD(kafka_partition_set,
    (array_of(kafka_partition_id), items));
PROTO_KAFKA_RECORD(kafka_name_set,
    (strings, items));
// clang-format on

bool kafka_partitions_have_same_topic(const struct kafka_partition_id *a,
                                      const struct kafka_partition_id *b);

// Returns an empty set with room for `capacity` items.
struct kafka_partition_set kafka_partition_set_new(size_t capacity, struct rt_arena *arena);
void kafka_partition_set_sort(struct kafka_partition_set *set);  // also removes repetitions
// Returns the item, or NULL.
const struct kafka_partition_id *kafka_partition_set_find(struct kafka_partition_set set,
                                                          const struct kafka_partition_id *id);
bool kafka_partition_set_has(struct kafka_partition_set set, const struct kafka_partition_id *id);
size_t kafka_partition_set_count_common(struct kafka_partition_set a, struct kafka_partition_set b);
bool kafka_partition_set_equals(struct kafka_partition_set a, struct kafka_partition_set b);
struct kafka_partition_set kafka_partition_set_union(struct kafka_partition_set a,
                                                     struct kafka_partition_set b,
                                                     struct rt_arena *arena);
struct kafka_partition_set kafka_partition_set_without(struct kafka_partition_set set,
                                                       struct kafka_partition_set removed,
                                                       struct rt_arena *arena);

// These convert from and to the protocol's form. A null array gives `items` NULL.
struct kafka_partition_set kafka_partition_set_from_topics(
    const struct proto_kafka_topic_id_partitions *topics, size_t count, struct rt_arena *arena);
struct proto_kafka_topic_id_partitions *kafka_partition_set_to_topics(
    struct kafka_partition_set set, size_t *count, struct rt_arena *arena);

// Copies the names. A null array gives `items` NULL.
struct kafka_name_set kafka_name_set_from(const struct rt_bytes *names, size_t count,
                                          struct rt_arena *arena);
// Returns the item, or NULL.
const struct rt_bytes *kafka_name_set_find(struct kafka_name_set set, struct rt_bytes name);
bool kafka_name_set_has(struct kafka_name_set set, struct rt_bytes name);
bool kafka_name_set_equals(struct kafka_name_set a, struct kafka_name_set b);

#endif
