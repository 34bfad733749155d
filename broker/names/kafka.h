// Kafka's topics whose names look like those of partitions. Pure; names.c has the functions.
//
// Kafka's topic "orders-partition-0" is the topic "orders-partition=0", so no code and no client of
// Pulsar takes it for a partition of "orders". Kafka permits no "=" in a name, so no two of its
// names share a topic. All other names are the same on both sides.
//
// A `name` here is a local name, or ends in one behind a slash. It has no suffix of a partition.
#ifndef GEMINGA_BROKER_NAMES_KAFKA_H
#define GEMINGA_BROKER_NAMES_KAFKA_H

#include "runtime/arena.h"

// Turns a Kafka topic name into the stored topic's name, in place.
void broker_kafka_name_escape(void *name, size_t size);
// Whether this stored topic name is spelled differently in Kafka.
bool broker_kafka_name_is_escaped(struct rt_bytes name);
// Returns Kafka's name of a topic: `name` itself, or a changed copy in `arena`.
struct rt_bytes broker_kafka_name_of(struct rt_bytes name, struct rt_arena *arena);
// Like rt_bytes_starts_with, but both spellings count as the same, also within a longer name such
// as that of a topic's dead letters.
bool broker_unescaped_name_starts_with(struct rt_bytes name, struct rt_bytes start);

#endif
