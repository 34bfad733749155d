// Kinds of resources that have configs. The module of topics answers DescribeConfigs, AlterConfigs
// and IncrementalAlterConfigs, and passes each resource of a request to its kind.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CONFIG_RESOURCES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CONFIG_RESOURCES_H

#include "broker/listeners/kafka/core/request.h"

// The numbers of these enums are Kafka's.
enum kafka_config_resource {
    KAFKA_RESOURCE_TOPIC = 2,
    KAFKA_RESOURCE_BROKER = 4,
    KAFKA_RESOURCE_BROKER_LOGGER = 8,
    KAFKA_RESOURCE_CLIENT_METRICS = 16,
    KAFKA_RESOURCE_GROUP = 32
};
enum kafka_config_operation {
    KAFKA_CONFIG_SET,
    KAFKA_CONFIG_DELETE,
    KAFKA_CONFIG_APPEND,
    KAFKA_CONFIG_SUBTRACT
};
enum kafka_config_source {
    KAFKA_CONFIG_OF_TOPIC = 1,
    KAFKA_CONFIG_OF_ALL_BROKERS = 3,
    KAFKA_CONFIG_OF_BROKER = 4,
    KAFKA_CONFIG_DEFAULT = 5,
    KAFKA_CONFIG_OF_GROUP = 8
};
enum kafka_config_type {
    KAFKA_CONFIG_BOOLEAN = 1,
    KAFKA_CONFIG_STRING = 2,
    KAFKA_CONFIG_INT = 3,
    KAFKA_CONFIG_LONG = 5,
    KAFKA_CONFIG_DOUBLE = 6,
    KAFKA_CONFIG_LIST = 7
};

struct kafka_config_change {
    struct rt_bytes name, value;  // only the value of KAFKA_CONFIG_DELETE may be null
    enum kafka_config_operation operation;
};

struct kafka_config {
    const char *name;
    struct rt_bytes value;
    enum kafka_config_source source;
    enum kafka_config_type type;
    bool is_read_only;
    const char *source_name;  // its name at the source; NULL: `name`
};

// One resource of a request. A request has one call under way at a time, and its `state` points to
// that call.
struct kafka_config_call {
    struct kafka_request *request;    // its arena holds the results
    enum broker_operation operation;  // DescribeConfigs or AlterConfigs
    struct rt_bytes name;
    const struct kafka_config_change *changes;  // their names differ
    size_t change_count;
    bool replaces;        // configs that `changes` does not name return to their defaults
    bool only_validates;  // nothing is stored
    void *state;          // the kind's
    bool was_tried;       // set by the kind when it begins to store the changes

    const struct kafka_config *configs;  // result of `describe`: all configs of the resource
    size_t config_count;
    // The resource's kind calls this once, now or later. `message` may be NULL.
    void (*done)(struct kafka_config_call *call, int16_t error, const char *message);
};
// Returns the call under way, for callbacks that get only the request.
static inline struct kafka_config_call *kafka_config_call_of(const struct kafka_request *request) {
    return request->state;
}

// `names` has struct rt_bytes from the request's arena, and is borrowed for the call.
typedef void kafka_names_fn(struct kafka_request *request, int16_t error,
                            const struct rt_buf *names);

struct kafka_config_kind {
    // These two check the permission.
    void (*describe)(struct kafka_config_call *call);
    void (*alter)(struct kafka_config_call *call);
    // Only for groups: lists the groups of the connection's namespace that have configs, in a later
    // turn.
    void (*list)(struct kafka_request *request, kafka_names_fn *done);
};
// Called by the `open` of the module that has the configs of groups.
void kafka_group_configs_register(struct kafka_server *server,
                                  const struct kafka_config_kind *kind);

#endif
