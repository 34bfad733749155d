// DescribeProducers. The request visits its partitions one after the other, each on its own loop.
#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/listeners/kafka/produce/handlers.h"
#include "broker/service/attach/idempotents.h"
#include "broker/service/attach/topic_load.h"
#include "proto/kafka/produce.h"

// Once a response has this many producers, further partitions get an error that makes clients ask
// for them again.
enum { PRODUCERS_MAX = 200000 };

struct description {
    struct kafka_targets targets;
    struct rt_task task;
    size_t topic, partition;  // the one that is visited next
    size_t producer_count;
    bool gives_up;  // the remaining partitions are not visited
    // The visit under way.
    struct proto_kafka_describe_producers_response_partition *answer;
    struct broker_name name;
    struct broker_service *service;
    struct service_topic_load load;
};

static void partitions_visit(struct rt_task *task);

// ON THE PARTITION'S LOOP

static bool producers_list(struct description *self) {
    struct rt_arena *arena = &self->targets.request->arena;
    size_t count;
    const struct service_idempotent *items =
        service_idempotents_list(self->service, self->name.full, arena, &count);
    if (!items) return false;
    self->producer_count += count;
    self->answer->active_producers_count = count;
    self->answer->active_producers =
        PROTO_KAFKA_NEW(arena, describe_producers_response_producer, count);
    for (size_t i = 0; i < count; i++)
        self->answer->active_producers[i] =
            (struct proto_kafka_describe_producers_response_producer){
                .producer_id = items[i].id,
                .producer_epoch = items[i].epoch,
                .last_sequence = items[i].last_sequence,
                .last_timestamp = items[i].last_timestamp,
                .coordinator_epoch = -1,
                .current_txn_start_offset = items[i].txn_offset};
    return true;
}

// A partition that has no log yet has no producers.
static void on_partition_loaded(struct service_topic_load *load, rt_err err) {
    struct description *self = rt_container_of(load, struct description, load);
    bool is_known = err ? err == RT_ENOTFOUND : producers_list(self);
    if (!is_known) self->answer->error_code = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    self->gives_up = err == RT_EUNREACHABLE || self->producer_count > PRODUCERS_MAX;
    rt_task_init(&self->task, partitions_visit, "kafka.producers_described");
    rt_post(self->targets.request->server->loop, &self->task);
}

static void partition_load(struct rt_task *task) {
    struct description *self = rt_container_of(task, struct description, task);
    self->load = (struct service_topic_load){.done = on_partition_loaded};
    service_topic_load(self->service, &self->name, &self->load);
}

// ON THE CONNECTION'S LOOP

// Returns false if the partition's result is known without a visit.
static bool partition_visit_start(struct description *self) {
    struct kafka_request *request = self->targets.request;
    int16_t error = kafka_targets_resolve_partition(&self->targets, self->topic,
                                                    self->answer->partition_index, &self->name);
    if (!error && (self->gives_up || request->conn->is_closed || request->server->is_stopping))
        error = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (error != KAFKA_TARGET_IS_INTERNAL) self->answer->error_code = error;
    if (error) return false;
    self->service = broker_service_of_topic(request->server->service, &self->name);
    rt_task_init(&self->task, partition_load, "kafka.producers_describe");
    rt_post(self->service->loop, &self->task);
    return true;
}

static void partitions_visit(struct rt_task *task) {
    struct description *self = rt_container_of(task, struct description, task);
    const struct proto_kafka_describe_producers_response *response =
        self->targets.request->response;
    for (; self->topic < response->topics_count; self->topic++, self->partition = 0) {
        while (self->partition < response->topics[self->topic].partitions_count) {
            self->answer = &response->topics[self->topic].partitions[self->partition++];
            if (partition_visit_start(self)) return;
        }
    }
    kafka_request_answer(self->targets.request);
}

static void on_target_topics_found(struct kafka_targets *targets) {
    partitions_visit(&rt_container_of(targets, struct description, targets)->task);
}

static void response_topic_prepare(struct kafka_targets *targets, size_t index,
                                   const struct proto_kafka_topic_indexes *asked,
                                   struct proto_kafka_describe_producers_response_topic *answer) {
    struct rt_arena *arena = &targets->request->arena;
    size_t count = answer->partitions_count = asked->partition_indexes_count;
    targets->keys[index].name = answer->name = asked->name;
    answer->partitions = PROTO_KAFKA_NEW(arena, describe_producers_response_partition, count);
    for (size_t i = 0; i < count; i++) {
        answer->partitions[i].partition_index = asked->partition_indexes[i];
        kafka_targets_expect_partition(targets, index, asked->partition_indexes[i]);
    }
}

void kafka_describe_producers_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_producers_request *body = request->body;
    struct proto_kafka_describe_producers_response *response = request->response;
    struct rt_arena *arena = &request->arena;
    size_t count = body->topics_count;
    struct description *self = rt_arena_zero(arena, 1, sizeof(*self));
    kafka_targets_init(&self->targets, request, count);
    response->topics_count = count;
    response->topics = PROTO_KAFKA_NEW(arena, describe_producers_response_topic, count);
    for (size_t i = 0; i < count; i++)
        response_topic_prepare(&self->targets, i, &body->topics[i], &response->topics[i]);
    struct broker_access access = broker_topic_access(NULL, BROKER_OP_READ);
    access.action = BROKER_LOOKUP;
    kafka_targets_find(&self->targets, access, on_target_topics_found);
}
