// DescribeConfigs, AlterConfigs and IncrementalAlterConfigs: one resource after the other.
#include "proto/kafka/configs.h"

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/topics/config_resources.h"
#include "broker/listeners/kafka/topics/handlers.h"

struct configs_request {
    struct kafka_config_call call;  // first: see kafka_config_call_of
    struct kafka_sequence sequence;
    // Used by both AlterConfigs and IncrementalAlterConfigs.
    const struct proto_kafka_incremental_alter_configs_request_resource *resources;
    struct proto_kafka_alter_configs_response_resource *results;
    const bool *duplicates;
};

void kafka_group_configs_register(struct kafka_server *server,
                                  const struct kafka_config_kind *kind) {
    kafka_directory_of(server)->group_configs = kind;
}

// Returns NULL after ending the call.
static const struct kafka_config_kind *call_prepare(struct configs_request *self, int8_t type,
                                                    struct rt_bytes name) {
    struct kafka_config_call *call = &self->call;
    const struct kafka_config_kind *groups =
        kafka_directory_of(call->request->server)->group_configs;
    call->name = name;
    call->state = NULL;
    call->config_count = 0;
    if (type == KAFKA_RESOURCE_TOPIC) return &kafka_topic_config_kind;
    if (type == KAFKA_RESOURCE_BROKER) return &kafka_broker_config_kind;
    if (type == KAFKA_RESOURCE_GROUP && groups) return groups;
    call->done(call, PROTO_KAFKA_INVALID_REQUEST, "This type of resource has no configs");
    return NULL;
}

static struct configs_request *configs_request_new(struct kafka_request *request) {
    struct configs_request *self = request->state =
        rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->call.request = request;
    return self;
}

// DESCRIBING

static bool is_asked_for(const struct proto_kafka_describe_configs_request_resource *resource,
                         struct rt_bytes name) {
    for (size_t i = 0; i < resource->configuration_keys_count; i++) {
        if (rt_bytes_equal(resource->configuration_keys[i], name)) return true;
    }
    return !resource->configuration_keys_count;
}

static void config_describe(struct kafka_request *request, const struct kafka_config *config,
                            struct proto_kafka_describe_configs_response_config *item) {
    const struct proto_kafka_describe_configs_request *body = request->body;
    item->name = rt_bytes_of(config->name);
    item->value = config->value;
    item->read_only = config->is_read_only;
    item->config_source = (int8_t)config->source;
    item->config_type = (int8_t)config->type;
    if (!body->include_synonyms) return;
    item->synonyms = PROTO_KAFKA_NEW(&request->arena, describe_configs_response_synonym, 1);
    item->synonyms[item->synonyms_count++] = (struct proto_kafka_describe_configs_response_synonym){
        config->source_name ? rt_bytes_of(config->source_name) : item->name, item->value,
        item->config_source};
}

static void on_resource_described(struct kafka_config_call *call, int16_t error,
                                  const char *message) {
    struct kafka_request *request = call->request;
    struct configs_request *self = request->state;
    const struct proto_kafka_describe_configs_request *body = request->body;
    struct proto_kafka_describe_configs_response *response = request->response;
    const struct proto_kafka_describe_configs_request_resource *resource =
        &body->resources[self->sequence.at];
    struct proto_kafka_describe_configs_response_result *result =
        &response->results[self->sequence.at];
    result->resource_type = resource->resource_type;
    result->resource_name = resource->resource_name;
    result->error_code = error;
    result->error_message = kafka_message_copy(request, message);
    result->configs =
        PROTO_KAFKA_NEW(&request->arena, describe_configs_response_config, call->config_count);
    for (size_t i = 0; i < call->config_count && !error; i++) {
        if (is_asked_for(resource, rt_bytes_of(call->configs[i].name)))
            config_describe(request, &call->configs[i], &result->configs[result->configs_count++]);
    }
    kafka_sequence_next(&self->sequence);
}

static void resource_describe(struct kafka_request *request, size_t at) {
    struct configs_request *self = request->state;
    const struct proto_kafka_describe_configs_request *body = request->body;
    const struct kafka_config_kind *kind =
        call_prepare(self, body->resources[at].resource_type, body->resources[at].resource_name);
    if (kind) kind->describe(&self->call);
}

static void configs_describe_start(struct kafka_request *request) {
    const struct proto_kafka_describe_configs_request *body = request->body;
    struct proto_kafka_describe_configs_response *response = request->response;
    struct configs_request *self = configs_request_new(request);
    self->call.operation = BROKER_OP_DESCRIBE_CONFIGS;
    self->call.done = on_resource_described;
    response->results_count = body->resources_count;
    response->results =
        PROTO_KAFKA_NEW(&request->arena, describe_configs_response_result, body->resources_count);
    kafka_sequence_start(&self->sequence, request, body->resources_count, resource_describe);
}

void kafka_describe_configs_handle(struct kafka_request *request) {
    enum { RESOURCE_BYTES = 8192 };  // of all configs of a topic, in the arena and encoded
    const struct proto_kafka_describe_configs_request *body = request->body;
    if (kafka_sequence_check_length(request, body->resources_count) &&
        kafka_request_reserve(request, body->resources_count * RESOURCE_BYTES,
                              configs_describe_start))
        configs_describe_start(request);
}

// ALTERING

static void change_audit(struct kafka_config_call *call, int8_t type, int16_t error) {
    struct rt_buf names = {0};
    for (size_t i = 0; i < call->change_count; i++) {
        if (i) rt_buf_print(&names, ", ");
        rt_buf_append(&names, call->changes[i].name);
    }
    const char *kind = type == KAFKA_RESOURCE_TOPIC ? "topic" : "group";
    if (type == KAFKA_RESOURCE_BROKER) kind = "broker";
    kafka_change_audit(call->request, kind,
                       call->name.size ? call->name : RT_BYTES_LITERAL("<default>"),
                       rt_arena_text(&call->request->arena, rt_buf_bytes(&names)), error);
    rt_buf_fini(&names);
    call->was_tried = false;
}

static void on_resource_altered(struct kafka_config_call *call, int16_t error,
                                const char *message) {
    struct configs_request *self = call->request->state;
    size_t at = self->sequence.at;
    if (call->was_tried) change_audit(call, self->resources[at].resource_type, error);
    self->results[at] = (struct proto_kafka_alter_configs_response_resource){
        .error_code = error,
        .error_message = kafka_message_copy(call->request, message),
        .resource_type = self->resources[at].resource_type,
        .resource_name = self->resources[at].resource_name};
    kafka_sequence_next(&self->sequence);
}

// Returns why the changes are invalid for any kind of resource, or NULL.
static const char *changes_read(
    struct kafka_config_call *call,
    const struct proto_kafka_incremental_alter_configs_request_config *given, size_t count) {
    struct rt_arena *arena = &call->request->arena;
    if (count > KAFKA_SEQUENCE_MAX) return "The request names too many configs";
    struct kafka_config_change *changes = rt_arena_zero(arena, count + 1, sizeof(*changes));
    struct rt_bytes *names = rt_arena_zero(arena, count + 1, sizeof(*names));
    for (size_t i = 0; i < count; i++) names[i] = given[i].name;
    const bool *duplicates = kafka_duplicates(names, count, call->request);
    for (size_t i = 0; i < count; i++) {
        uint8_t operation = (uint8_t)given[i].config_operation;
        if (duplicates[i]) return "The request names a config twice";
        if (operation > KAFKA_CONFIG_SUBTRACT) return "The operation on a config is unknown";
        if (operation != KAFKA_CONFIG_DELETE && !given[i].value.data)
            return "A config has no value";
        changes[i] = (struct kafka_config_change){names[i], given[i].value, operation};
    }
    call->changes = changes;
    call->change_count = count;
    return NULL;
}

static void resource_alter(struct kafka_request *request, size_t at) {
    struct configs_request *self = request->state;
    const struct proto_kafka_incremental_alter_configs_request_resource *resource =
        &self->resources[at];
    const char *fault = self->duplicates[at]
                            ? "The request names the resource twice"
                            : changes_read(&self->call, resource->configs, resource->configs_count);
    if (fault) return on_resource_altered(&self->call, PROTO_KAFKA_INVALID_REQUEST, fault);
    const struct kafka_config_kind *kind =
        call_prepare(self, resource->resource_type, resource->resource_name);
    if (kind) kind->alter(&self->call);
}

// Returns the results, which are filled in from the next turn on.
static struct proto_kafka_alter_configs_response_resource *configs_alter_start(
    struct kafka_request *request, const struct proto_kafka_incremental_alter_configs_request *body,
    bool replaces) {
    struct configs_request *self = configs_request_new(request);
    size_t count = body->resources_count;
    struct rt_bytes *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes name = body->resources[i].resource_name;
        keys[i] =
            rt_bytes_of(rt_arena_print(&request->arena, "%d %.*s", body->resources[i].resource_type,
                                       (int)name.size, (const char *)name.data));
    }
    self->call.operation = BROKER_OP_ALTER_CONFIGS;
    self->call.replaces = replaces;
    self->call.only_validates = body->validate_only;
    self->call.done = on_resource_altered;
    self->resources = body->resources;
    self->duplicates = kafka_duplicates(keys, count, request);
    self->results = PROTO_KAFKA_NEW(&request->arena, alter_configs_response_resource, count);
    kafka_sequence_start(&self->sequence, request, count, resource_alter);
    return self->results;
}

void kafka_incremental_alter_configs_handle(struct kafka_request *request) {
    const struct proto_kafka_incremental_alter_configs_request *body = request->body;
    struct proto_kafka_incremental_alter_configs_response *response = request->response;
    if (!kafka_sequence_check_length(request, body->resources_count)) return;
    response->responses_count = body->resources_count;
    response->responses = configs_alter_start(request, body, false);
}

static void resource_to_incremental(
    const struct proto_kafka_alter_configs_request_resource *from,
    struct proto_kafka_incremental_alter_configs_request_resource *to, struct rt_arena *arena) {
    to->resource_type = from->resource_type;
    to->resource_name = from->resource_name;
    to->configs_count = from->configs_count;
    to->configs =
        PROTO_KAFKA_NEW(arena, incremental_alter_configs_request_config, from->configs_count);
    for (size_t i = 0; i < from->configs_count; i++) {
        to->configs[i].name = from->configs[i].name;
        to->configs[i].config_operation = KAFKA_CONFIG_SET;
        to->configs[i].value = from->configs[i].value;
    }
}

void kafka_alter_configs_handle(struct kafka_request *request) {
    const struct proto_kafka_alter_configs_request *body = request->body;
    struct proto_kafka_alter_configs_response *response = request->response;
    size_t count = body->resources_count;
    if (!kafka_sequence_check_length(request, count)) return;
    const struct proto_kafka_incremental_alter_configs_request incremental = {
        .resources =
            PROTO_KAFKA_NEW(&request->arena, incremental_alter_configs_request_resource, count),
        .resources_count = count,
        .validate_only = body->validate_only};
    for (size_t i = 0; i < count; i++)
        resource_to_incremental(&body->resources[i], &incremental.resources[i], &request->arena);
    response->responses_count = count;
    response->responses = configs_alter_start(request, &incremental, true);
}
