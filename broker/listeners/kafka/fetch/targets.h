// The topics that a request names: whether they exist, and whether the client may use them.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_TARGETS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_TARGETS_H

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/offsets/lookup.h"
#include "proto/kafka/errors.h"

// Lives in the request's arena, and is its `state` until `done`.
struct kafka_targets {
    struct kafka_request *request;
    struct kafka_topic_key *keys;  // the caller fills them
    size_t count;
    struct kafka_lookup lookup;  // result: `topics`
    int16_t *errors;             // result, for each topic

    struct broker_access access;  // private from here
    void (*done)(struct kafka_targets *targets);
};

void kafka_targets_init(struct kafka_targets *targets, struct kafka_request *request, size_t count);
// The topic with this index is expected to have the partition.
void kafka_targets_expect_partition(struct kafka_targets *targets, size_t index, int32_t partition);
// `access` is that of each topic, without the topic. `done` runs in a later turn.
void kafka_targets_find(struct kafka_targets *targets, struct broker_access access,
                        void (*done)(struct kafka_targets *targets));
// Like kafka_targets_find for topics by name, but `done` runs before the call returns if nothing
// has to be read.
void kafka_targets_find_cached_first(struct kafka_targets *targets, struct broker_access access,
                                     void (*done)(struct kafka_targets *targets));
// The error for a partition of __consumer_offsets. Requests that read ignore it and serve the
// partition.
enum { KAFKA_TARGET_IS_INTERNAL = PROTO_KAFKA_INVALID_TOPIC_EXCEPTION };
// Returns the error of a partition, or else sets its name. `name` may be NULL.
int16_t kafka_targets_resolve_partition(const struct kafka_targets *targets, size_t index,
                                        int32_t partition, struct broker_name *name);

int16_t kafka_offsets_error(enum broker_offset_outcome outcome);

#endif
