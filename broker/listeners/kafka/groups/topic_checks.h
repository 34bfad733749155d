// Checks the topics of a request about offsets: whether the client may use them, and which
// topics have these names now.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TOPIC_CHECKS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TOPIC_CHECKS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/topics/directory.h"

struct kafka_topic_check {
    struct kafka_topic_key key;
    struct rt_bytes group;
    enum broker_operation operation;
    bool is_quiet;  // the request does not name the topic
    bool needs_only_permission;

    // Results. The error is 0, TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION, or
    // COORDINATOR_LOAD_IN_PROGRESS if nothing is known now.
    int16_t error;
    const struct kafka_topic *topic;  // NULL with an error, or if it was not looked up
};

// `done` may run before this call returns. The request's `state` stays the handler's.
void kafka_topics_check(struct kafka_request *request, struct kafka_topic_check *checks,
                        size_t count, void (*done)(struct kafka_request *request));

// Returns the name under which the offsets of a topic are stored, which is a part of `given`. Pure.
struct rt_bytes kafka_offset_topic_name(const char *space, struct rt_bytes given);
bool kafka_topic_has_id(const struct kafka_topic *topic, const struct proto_kafka_uuid *id);

#endif
