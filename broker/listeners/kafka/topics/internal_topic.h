// __consumer_offsets in the directory (core/offsets_topic.h). Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_INTERNAL_TOPIC_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_INTERNAL_TOPIC_H

#include "broker/listeners/kafka/topics/cache.h"

// If the topic is __consumer_offsets, which is not stored, fills it in. Its name must be set. It
// stays undecided while the number of coordinators is unknown.
void kafka_internal_topic_describe(const struct kafka_server *server, struct kafka_topic *topic);
json_t *kafka_internal_topic_properties(void);  // with its configs
// Returns the sorted names with __consumer_offsets inserted, if that topic can be described.
const struct rt_bytes *kafka_internal_topic_insert(const struct kafka_server *server,
                                                   const struct rt_bytes *locals, size_t *count,
                                                   struct rt_arena *arena);

// A loop learns the number of coordinators within seconds of its start. A lookup before that uses
// this struct to read the number itself. Starts zeroed.
struct kafka_count_wait {
    void (*done)(struct kafka_count_wait *wait);
    struct kafka_count_call *call;  // private from here
    bool has_begun;
};
// Returns whether the lookup has to wait for `done`. A lookup waits at most once.
bool kafka_partition_count_await(struct kafka_count_wait *wait, const struct kafka_server *server,
                                 const struct kafka_lookup *lookup);
void kafka_partition_count_abandon(struct kafka_count_wait *wait);

#endif
