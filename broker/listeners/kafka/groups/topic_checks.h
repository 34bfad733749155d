// Checks the topics of a request about offsets: whether the client may use them, and which topic
// each name currently refers to.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TOPIC_CHECKS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TOPIC_CHECKS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/groups/topics.h"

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

bool kafka_topic_has_id(const struct kafka_topic *topic, const struct coord_topic_id *id);
struct coord_topic_id kafka_topic_id_stored(const struct kafka_topic *topic);
struct proto_kafka_uuid kafka_topic_id_to_uuid(const struct coord_topic_id *id);

// For struct coord_protocol.
void kafka_group_lookup_start(struct coord_groups *groups, struct coord_lookup *lookup);
void kafka_group_lookup_abandon(struct coord_lookup *lookup);
bool kafka_group_topic_is_replaced(struct coord_groups *groups, const char *space,
                                   const struct coord_topic_key *key);

#endif
