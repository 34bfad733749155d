#include "broker/listeners/kafka/shares/offsets.h"

#include "broker/listeners/kafka/assigned/topic_access.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/shares/kind.h"
#include "proto/kafka/shares.h"

// The group that a request is currently working on.
struct errand {
    struct kafka_request *request;
    struct rt_bytes group;
    enum broker_lease_act act;
    struct kafka_fanout_topic *topics;
    size_t topic_count, stop_total;
    int16_t error;
    void (*checked)(struct kafka_request *request);
    struct kafka_fanout fanout;  // of a description
    struct rt_task next_group;
};

static struct errand *operation_new(struct kafka_request *request, enum broker_lease_act act) {
    struct errand *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->act = act;
    return self;
}

static void operation_begin_group(struct errand *self, struct rt_bytes group, size_t topic_count) {
    self->group = group;
    self->error = 0;
    self->topic_count = topic_count;
    self->topics = rt_arena_zero(&self->request->arena, topic_count, sizeof(*self->topics));
}

static void partitions_alloc(struct errand *self, struct kafka_fanout_topic *topic, size_t count) {
    self->stop_total += count;
    if (self->stop_total > KAFKA_FANOUT_STOPS_MAX) self->error = PROTO_KAFKA_INVALID_REQUEST;
    topic->stop_count = self->error ? 0 : count;
    topic->stops = rt_arena_zero(&self->request->arena, topic->stop_count, sizeof(*topic->stops));
}

static void operation_fail(struct kafka_request *request, size_t index, int16_t error) {
    (void)index;  // each call has one group
    ((struct errand *)request->state)->error = error;
}

static void on_topics_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct errand *self = request->state;
    for (size_t i = 0; i < self->topic_count; i++) {
        struct kafka_fanout_topic *topic = &self->topics[i];
        if (!kafka_topic_name_is_legal(topic->name))
            topic->error = PROTO_KAFKA_INVALID_TOPIC_EXCEPTION;
        if (verdicts[i] == KAFKA_DENIED) topic->error = PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (verdicts[i] == KAFKA_UNDECIDED) self->error = PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    self->checked(request);
}

static void topics_check(struct errand *self, enum kafka_topic_use use,
                         void (*checked)(struct kafka_request *request)) {
    if (self->error) return checked(self->request);
    struct rt_bytes *names =
        rt_arena_zero(&self->request->arena, self->topic_count, sizeof(*names));
    for (size_t i = 0; i < self->topic_count; i++) names[i] = self->topics[i].name;
    self->checked = checked;
    kafka_group_topics_check(self->request, self->group,
                             (struct kafka_name_set){names, self->topic_count}, use,
                             on_topics_checked);
}

// DESCRIBING, one group after the other

static const struct proto_kafka_describe_share_group_offsets_request_group *asked_group(
    const struct kafka_request *request) {
    const struct proto_kafka_describe_share_group_offsets_request *body = request->body;
    const struct proto_kafka_describe_share_group_offsets_response *response = request->response;
    return response->groups_count < body->groups_count ? &body->groups[response->groups_count]
                                                       : NULL;
}

// As in Kafka, a partition that does not exist has no offset and no error.
static struct proto_kafka_describe_share_group_offsets_response_topic topic_describe(
    const struct kafka_fanout_topic *topic, struct rt_arena *arena) {
    struct proto_kafka_describe_share_group_offsets_response_partition *partitions =
        rt_arena_zero(arena, topic->stop_count, sizeof(*partitions));
    for (size_t i = 0; i < topic->stop_count; i++) {
        const struct kafka_fanout_stop *stop = &topic->stops[i];
        partitions[i] = (struct proto_kafka_describe_share_group_offsets_response_partition){
            .partition_index = stop->partition,
            .start_offset = stop->error ? -1 : stop->offset,
            .leader_epoch = -1,
            .lag = stop->error ? -1 : stop->lag,
            .error_code = stop->error == PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? 0 : stop->error,
            .error_message = stop->message};
    }
    return (struct proto_kafka_describe_share_group_offsets_response_topic){
        topic->name, topic->id, partitions, topic->stop_count};
}

static void description_add(struct errand *self) {
    struct kafka_request *request = self->request;
    struct proto_kafka_describe_share_group_offsets_response *response = request->response;
    struct proto_kafka_describe_share_group_offsets_response_group *out =
        &response->groups[response->groups_count++];
    out->group_id = self->group;
    out->error_code = self->error;
    out->topics = rt_arena_zero(&request->arena, self->topic_count, sizeof(*out->topics));
    for (size_t i = 0; !self->error && i < self->topic_count; i++) {
        if (self->topics[i].stops)
            out->topics[out->topics_count++] = topic_describe(&self->topics[i], &request->arena);
    }
    rt_defer(request->server->loop, &self->next_group);
}

static void on_offsets_described(struct kafka_fanout *fanout) {
    struct errand *self = rt_container_of(fanout, struct errand, fanout);
    if (fanout->is_undecided) self->error = PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE;
    description_add(self);
}

static void offsets_describe_fan_out(struct kafka_request *request) {
    struct errand *self = request->state;
    if (self->error) return description_add(self);
    self->fanout = (struct kafka_fanout){.server = request->server,
                                         .arena = &request->arena,
                                         .space = request->conn->space,
                                         .group = self->group,
                                         .act = self->act,
                                         .topics = self->topics,
                                         .topic_count = self->topic_count,
                                         .done = on_offsets_described};
    kafka_fanout_start(&self->fanout);
}

static void described_topics_check_access(struct kafka_request *request) {
    topics_check(request->state,
                 asked_group(request)->topics ? KAFKA_TOPICS_DESCRIBED : KAFKA_TOPICS_FILTERED,
                 offsets_describe_fan_out);
}

static void group_topics_list(struct kafka_group_call *call) {
    struct errand *self = call->request->state;
    if (!asked_group(call->request)->topics && call->group->kind == &kafka_share_group_kind)
        self->topics =
            kafka_share_group_topics(call->group, &self->topic_count, &call->request->arena);
    kafka_group_call_end(call);
}

static void description_continue(struct rt_task *task) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DESCRIBE,
                                               .run = group_topics_list,
                                               .fail = operation_fail,
                                               .finish = described_topics_check_access};
    struct errand *self = rt_container_of(task, struct errand, next_group);
    const struct proto_kafka_describe_share_group_offsets_request_group *asked =
        asked_group(self->request);
    if (!asked || self->request->conn->is_closed) return kafka_request_answer(self->request);
    operation_begin_group(self, asked->group_id, asked->topics_count);
    for (size_t t = 0; t < asked->topics_count; t++) {
        struct kafka_fanout_topic *topic = &self->topics[t];
        topic->name = asked->topics[t].topic_name;
        partitions_alloc(self, topic, asked->topics[t].partitions_count);
        for (size_t i = 0; i < topic->stop_count; i++)
            topic->stops[i].partition = asked->topics[t].partitions[i];
    }
    kafka_group_request_run(self->request, &self->group, 1, &api);
}

void kafka_share_offsets_describe_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_share_group_offsets_request *body = request->body;
    struct proto_kafka_describe_share_group_offsets_response *response = request->response;
    struct errand *self = operation_new(request, BROKER_LEASE_DESCRIBE);
    response->groups =
        rt_arena_zero(&request->arena, body->groups_count, sizeof(*response->groups));
    rt_task_init(&self->next_group, description_continue, "kafka.share_offsets");
    description_continue(&self->next_group);
}

// ALTERING AND DELETING

static void alter_response_fill(const struct errand *self,
                                struct proto_kafka_alter_share_group_offsets_response *response) {
    struct rt_arena *arena = &self->request->arena;
    response->error_code = self->error;
    response->responses = rt_arena_zero(arena, self->topic_count, sizeof(*response->responses));
    for (size_t t = 0; !self->error && t < self->topic_count; t++) {
        const struct kafka_fanout_topic *topic = &self->topics[t];
        struct proto_kafka_alter_share_group_offsets_response_partition *partitions =
            rt_arena_zero(arena, topic->stop_count, sizeof(*partitions));
        for (size_t i = 0; i < topic->stop_count; i++) {
            partitions[i].partition_index = topic->stops[i].partition;
            partitions[i].error_code = topic->stops[i].error;
            partitions[i].error_message = topic->stops[i].message;
        }
        response->responses[response->responses_count++] =
            (struct proto_kafka_alter_share_group_offsets_response_topic){
                topic->name, topic->id, partitions, topic->stop_count};
    }
}

static void delete_response_fill(const struct errand *self,
                                 struct proto_kafka_delete_share_group_offsets_response *response) {
    response->error_code = self->error;
    response->responses =
        rt_arena_zero(&self->request->arena, self->topic_count, sizeof(*response->responses));
    for (size_t t = 0; !self->error && t < self->topic_count; t++) {
        const struct kafka_fanout_topic *topic = &self->topics[t];
        response->responses[response->responses_count++] =
            (struct proto_kafka_delete_share_group_offsets_response_topic){
                topic->name, topic->id, .error_code = kafka_fanout_topic_error(topic)};
    }
}

static void change_answer(struct kafka_request *request) {
    const struct errand *self = request->state;
    if (self->error != PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED)
        kafka_change_audit(request, "group", self->group, NULL, self->error);
    if (self->act == BROKER_LEASE_RESET)
        alter_response_fill(self, request->response);
    else
        delete_response_fill(self, request->response);
    kafka_request_answer(request);
}

static void offsets_change(struct kafka_group_call *call) {
    const struct errand *self = call->request->state;
    kafka_share_group_change(call, self->act, self->topics, self->topic_count);
}

static void change_start(struct kafka_request *request) {
    static const struct kafka_group_api resets = {.operation = BROKER_OP_READ,
                                                  .run = offsets_change,
                                                  .fail = operation_fail,
                                                  .finish = change_answer},
                                        deletes = {.operation = BROKER_OP_DELETE,
                                                   .run = offsets_change,
                                                   .fail = operation_fail,
                                                   .finish = change_answer};
    struct errand *self = request->state;
    if (self->error) return change_answer(request);
    kafka_group_request_run(request, &self->group, 1,
                            self->act == BROKER_LEASE_RESET ? &resets : &deletes);
}

void kafka_share_offsets_alter_handle(struct kafka_request *request) {
    const struct proto_kafka_alter_share_group_offsets_request *body = request->body;
    struct errand *self = operation_new(request, BROKER_LEASE_RESET);
    operation_begin_group(self, body->group_id, body->topics_count);
    for (size_t t = 0; t < body->topics_count; t++) {
        struct kafka_fanout_topic *topic = &self->topics[t];
        topic->name = body->topics[t].topic_name;
        partitions_alloc(self, topic, body->topics[t].partitions_count);
        for (size_t i = 0; i < topic->stop_count; i++) {
            topic->stops[i].partition = body->topics[t].partitions[i].partition_index;
            topic->stops[i].offset = body->topics[t].partitions[i].start_offset;
            if (topic->stops[i].offset < 0) topic->stops[i].error = PROTO_KAFKA_INVALID_REQUEST;
        }
    }
    topics_check(self, KAFKA_TOPICS_READ, change_start);
}

void kafka_share_offsets_delete_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_share_group_offsets_request *body = request->body;
    struct errand *self = operation_new(request, BROKER_LEASE_DELETE);
    struct rt_bytes *given = rt_arena_zero(&request->arena, body->topics_count, sizeof(*given));
    for (size_t t = 0; t < body->topics_count; t++) given[t] = body->topics[t].topic_name;
    struct kafka_name_set names = kafka_name_set_from(given, body->topics_count, &request->arena);
    operation_begin_group(self, body->group_id, names.items_count);
    for (size_t t = 0; t < names.items_count; t++) self->topics[t].name = names.items[t];
    topics_check(self, KAFKA_TOPICS_READ, change_start);
}
