// ListConfigResources: brokers, topics, and the groups that have configs. There are no loggers and
// no subscriptions to client metrics. A grant on one topic permits the request, so each name is
// checked, too.
#include "broker/listeners/kafka/topics/config_resources.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "proto/kafka/configs.h"

// Each type is one bit.
enum {
    ALL_TYPES = KAFKA_RESOURCE_TOPIC | KAFKA_RESOURCE_BROKER | KAFKA_RESOURCE_BROKER_LOGGER |
                KAFKA_RESOURCE_CLIENT_METRICS | KAFKA_RESOURCE_GROUP
};

struct listing {
    struct kafka_view view;
    unsigned types;       // that are still to be listed
    struct rt_buf found;  // struct proto_kafka_list_config_resources_response_resource
    struct broker_access *groups;
    size_t group_count;
};

static void next_resource_type_list(struct kafka_request *request);

static void resource_add(struct listing *self, enum kafka_config_resource type,
                         struct rt_bytes name) {
    const struct proto_kafka_list_config_resources_response_resource item = {name, (int8_t)type};
    rt_buf_append(&self->found, RT_BYTES(&item, sizeof(item)));
}

static void listing_end(struct kafka_request *request, int16_t error) {
    struct listing *self = request->state;
    struct proto_kafka_list_config_resources_response *response = request->response;
    response->error_code = error;
    if (!error && self->found.size) {
        response->config_resources = memcpy(rt_arena_alloc(&request->arena, self->found.size),
                                            self->found.data, self->found.size);
        response->config_resources_count = self->found.size / sizeof(*response->config_resources);
    }
    rt_buf_fini(&self->found);
    kafka_request_answer(request);
}

static void on_topics_listed(struct kafka_view *view) {
    if (view->lookup.is_list_undecided)
        return listing_end(view->request, PROTO_KAFKA_REQUEST_TIMED_OUT);
    for (size_t i = 0; i < view->lookup.count; i++) {
        if (!view->errors[i])
            resource_add(view->request->state, KAFKA_RESOURCE_TOPIC,
                         kafka_topic_name(&view->lookup.topics[i], &view->request->arena));
    }
    next_resource_type_list(view->request);
}

static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    if (!nodes->count) return listing_end(request, PROTO_KAFKA_REQUEST_TIMED_OUT);
    for (size_t i = 0; i < nodes->count; i++)
        resource_add(request->state, KAFKA_RESOURCE_BROKER,
                     rt_bytes_of(rt_arena_print(&request->arena, "%d", nodes->items[i].id)));
    next_resource_type_list(request);
}

static void on_group_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    struct listing *self = request->state;
    for (size_t i = 0; i < self->group_count; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED)
            return listing_end(request, PROTO_KAFKA_REQUEST_TIMED_OUT);
        if (verdicts[i] == KAFKA_PERMITTED)
            resource_add(self, KAFKA_RESOURCE_GROUP, self->groups[i].query.name);
    }
    next_resource_type_list(request);
}

static void on_groups_listed(struct kafka_request *request, int16_t error,
                             const struct rt_buf *list) {
    struct listing *self = request->state;
    const struct rt_bytes *names = (const void *)list->data;
    if (error) return listing_end(request, error);
    self->group_count = list->size / sizeof(*names);
    self->groups = rt_arena_zero(&request->arena, self->group_count + 1, sizeof(*self->groups));
    for (size_t i = 0; i < self->group_count; i++) {
        self->groups[i] = kafka_group_access(request->conn, names[i], BROKER_OP_DESCRIBE);
        self->groups[i].query.or_cluster = BROKER_OP_DESCRIBE_CONFIGS;
        self->groups[i].is_quiet = true;
    }
    kafka_request_check_access(request, self->groups, self->group_count, on_group_access_checked);
}

static bool wanted_resource_type_take(struct listing *self, unsigned type) {
    bool is_wanted = self->types & type;
    self->types &= ~type;
    return is_wanted;
}

// Lists the topics first, since kafka_view_find() may end the request by itself.
static void next_resource_type_list(struct kafka_request *request) {
    struct listing *self = request->state;
    const struct kafka_config_kind *groups = kafka_directory_of(request->server)->group_configs;
    if (wanted_resource_type_take(self, KAFKA_RESOURCE_TOPIC))
        return kafka_view_find(&self->view, on_topics_listed);
    if (wanted_resource_type_take(self, KAFKA_RESOURCE_BROKER))
        return kafka_request_find_nodes(request, on_brokers_listed);
    if (wanted_resource_type_take(self, KAFKA_RESOURCE_GROUP) && groups)
        return groups->list(request, on_groups_listed);
    listing_end(request, PROTO_KAFKA_NONE);
}

// Version 0 asks only for client metrics.
static void on_cluster_access_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdict) {
    const struct proto_kafka_list_config_resources_request *body = request->body;
    struct listing *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    if (*verdict != KAFKA_PERMITTED)
        return listing_end(request, kafka_cluster_verdict_error(*verdict));
    if (request->header.api_version && !body->resource_types_count) self->types = ALL_TYPES;
    for (size_t i = 0; i < body->resource_types_count; i++) {
        const unsigned type = (uint8_t)body->resource_types[i];
        if (!(type & ALL_TYPES) || type & (type - 1))
            return listing_end(request, PROTO_KAFKA_UNSUPPORTED_VERSION);
        self->types |= type;
    }
    self->view = (struct kafka_view){
        .request = request, .lookup.lists = true, .or_cluster = BROKER_OP_DESCRIBE_CONFIGS};
    next_resource_type_list(request);
}

void kafka_list_config_resources_handle(struct kafka_request *request) {
    kafka_request_check_one(request,
                            kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE_CONFIGS),
                            on_cluster_access_checked);
}
