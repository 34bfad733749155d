// Kafka's names of topics, and the topics that they stand for. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_NAMES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_NAMES_H

#include "broker/service/service.h"
#include "runtime/arena.h"

// Whether Kafka permits this name: 1 to 249 of A-Z a-z 0-9 . _ -, but not "." or "..".
bool kafka_topic_name_is_legal(struct rt_bytes local);
// Whether this is a "tenant/namespace" in which topics can have names.
bool kafka_namespace_is_legal(struct rt_bytes space);
// Finds the topic that a client in the namespace `space` means by "t" or "tenant/namespace/t".
// Returns false if the name is not legal, or is that of a system topic or its partition.
// The topic's local name may differ from `given` (broker/names/kafka.h).
bool kafka_topic_name_resolve(const char *space, struct rt_bytes given, struct rt_arena *arena,
                              struct broker_name *name);

#endif
