// The request that rules decide on: an operation on a resource of one namespace. Pure.
#ifndef GEMINGA_BROKER_AUTH_RULES_REQUEST_H
#define GEMINGA_BROKER_AUTH_RULES_REQUEST_H

#include "runtime/arena.h"

// Up to BROKER_ON_USER the numbers are those of Kafka's protocol.
enum broker_resource {
    BROKER_ON_DEFAULT = 0,  // the topic or the namespace of the access
    BROKER_ON_TOPIC = 2,
    BROKER_ON_GROUP,
    BROKER_ON_CLUSTER,
    BROKER_ON_TRANSACTIONAL_ID,
    BROKER_ON_DELEGATION_TOKEN,
    BROKER_ON_USER,

    BROKER_ON_VHOST,  // with BROKER_OP_CONNECT
    BROKER_ON_QUEUE,  // these three with BROKER_OP_CONFIGURE, _WRITE and _READ
    BROKER_ON_EXCHANGE,
    BROKER_ON_ROUTING_KEY,  // of a topic exchange

    // The name is a topic name for BROKER_OP_WRITE and _READ, a filter for _SUBSCRIBE, and unused
    // for _CONNECT.
    BROKER_ON_MQTT,
    BROKER_RESOURCES
};

// Up to BROKER_OP_TWO_PHASE_COMMIT the numbers are those of Kafka's protocol.
enum broker_operation {
    // Derives the operation from the access request's action: Describe for lookup, Write for
    // produce, Read for consume. No rule allows the other actions, and only a Deny of All denies
    // them.
    BROKER_OP_DEFAULT = 0,
    BROKER_OP_ALL = 2,  // only in ACLs
    BROKER_OP_READ,
    BROKER_OP_WRITE,
    BROKER_OP_CREATE,
    BROKER_OP_DELETE,
    BROKER_OP_ALTER,
    BROKER_OP_DESCRIBE,
    BROKER_OP_CLUSTER_ACTION,
    BROKER_OP_DESCRIBE_CONFIGS,
    BROKER_OP_ALTER_CONFIGS,
    BROKER_OP_IDEMPOTENT_WRITE,
    BROKER_OP_CREATE_TOKENS,
    BROKER_OP_DESCRIBE_TOKENS,
    BROKER_OP_TWO_PHASE_COMMIT,

    BROKER_OP_CONNECT,
    BROKER_OP_CONFIGURE,
    BROKER_OP_SUBSCRIBE,
    BROKER_OPERATIONS
};

// A zeroed request means the action and topic of the enclosing access request. A request about a
// topic also takes its topic from the access request. If that has none, it is about all topics of
// the namespace, or about any one (`accepts_any_topic`).
struct broker_request {
    enum broker_resource resource;
    enum broker_operation operation;
    // The name of the group, transactional id, queue or exchange (also for a routing key), or the
    // MQTT name.
    struct rt_bytes name;
    struct rt_bytes key;  // the routing key
    // For MQTT the client id, for %c. For a routing key the vhost, for {vhost}. For a group see
    // broker/auth/owners.h.
    struct rt_bytes client;
    // An ACL that allows this operation on the cluster permits the access, whatever the ACLs of the
    // resource say. With BROKER_ON_DEFAULT, this is implied for Create and Delete.
    enum broker_operation or_cluster;
};

static inline struct broker_request broker_request_copy(struct rt_arena *arena,
                                                        const struct broker_request *request) {
    return (struct broker_request){request->resource,
                                   request->operation,
                                   rt_arena_copy(arena, request->name),
                                   rt_arena_copy(arena, request->key),
                                   rt_arena_copy(arena, request->client),
                                   request->or_cluster};
}

#endif
