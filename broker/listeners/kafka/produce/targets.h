// The topics that a request names: whether the client may use them, and whether they exist. A
// client without the permission does not learn the latter.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_TARGETS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_TARGETS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "proto/kafka/errors.h"

struct kafka_produce_target {
    struct kafka_topic_key key;  // set by the caller
    struct kafka_topic topic;    // its name is set unless it is illegal
    bool is_denied;
};

// Zeroed but for its first four members. It becomes the `state` of the request.
struct kafka_produce_targets {
    struct kafka_request *request;
    struct kafka_produce_target *items;
    size_t count;
    // Runs before kafka_produce_targets_find returns if nothing has to be read.
    void (*done)(struct kafka_produce_targets *targets);

    struct kafka_lookup lookup;  // private from here
    struct kafka_produce_target **looked_up;
};

// Makes sure that a cached topic with too few partitions for this one is not believed.
void kafka_produce_target_expect(struct kafka_produce_target *target, int32_t partition);
void kafka_produce_targets_find(struct kafka_produce_targets *targets, enum broker_action action);
// Returns why the partition cannot be used, or PROTO_KAFKA_NONE.
enum proto_kafka_error kafka_produce_target_error(const struct kafka_produce_target *target,
                                                  int32_t partition);

static inline bool kafka_partition_exists(const struct kafka_topic *topic, int32_t partition) {
    return topic->presence == KAFKA_TOPIC_EXISTS && (uint32_t)partition < topic->partitions;
}

#endif
