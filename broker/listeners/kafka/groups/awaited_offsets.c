#include "broker/listeners/kafka/groups/awaited_offsets.h"

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/names/mirrors.h"
#include "broker/service/groups/topics.h"
#include "broker/service/mirrors/commits.h"
#include "broker/service/regions.h"
#include "broker/service/rpc/retry.h"
#include "proto/kafka/errors.h"

enum { WORKERS = 32, CALL_TIMEOUT_MS = 2000 };

// Asks the owners of partitions, one after the other.
struct worker {
    struct broker_retried_call call;
    struct filling *filling;
    struct proto_kafka_offset_fetch_response_partition *partition;
};

// Processes the topics of the response in turn. Lives in the arena of its request.
struct filling {
    struct kafka_request *request;
    void (*done)(struct kafka_request *request, bool has_asked);
    struct proto_kafka_offset_fetch_response_group *group, *groups_end;
    size_t next_topic, next_partition;
    struct proto_kafka_offset_fetch_response_topic *topic;
    struct rt_arena arena;  // for this topic
    struct broker_region_ask region;
    struct kafka_topic_key key;
    struct kafka_lookup lookup;
    struct rt_bytes mirror;
    struct worker *workers;
    unsigned busy;
    bool has_asked;
    bool lacks_policies;  // they could not be read, so any topic may be replicated
};

static bool lacks_offset(const struct proto_kafka_offset_fetch_response_partition *partition) {
    return partition->committed_offset < 0 && !partition->error_code;
}

static void next_topic_fill(struct filling *self);

static void group_fail_as_loading(struct filling *self) {
    self->group->error_code = PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

static bool group_check_failed(struct filling *self) {
    if (self->request->conn->is_closed ||
        broker_service_is_stopping(self->request->server->service))
        group_fail_as_loading(self);
    return self->group->error_code != 0;
}

// ASKING THE OWNERS

static void worker_query_next_partition(struct worker *worker);

static void on_awaited_offset_answered(struct broker_retried_call *call,
                                       const struct broker_refusal *refusal,
                                       struct rt_bytes answer) {
    struct worker *worker = rt_container_of(call, struct worker, call);
    struct rt_reader reader = rt_reader_over(answer);
    const int64_t offset = (int64_t)rt_read_be64(&reader);
    if (refusal || rt_reader_failed(&reader))
        group_fail_as_loading(worker->filling);
    else if (offset >= 0)
        worker->partition->committed_offset = offset;
    worker_query_next_partition(worker);
}

static void busy_workers_count_down(struct filling *self) {
    if (--self->busy == 0) next_topic_fill(self);
}

static void worker_query_next_partition(struct worker *worker) {
    struct filling *self = worker->filling;
    const struct kafka_topic *found = self->lookup.topics;
    while (!group_check_failed(self) && self->next_partition < self->topic->partitions_count) {
        worker->partition = &self->topic->partitions[self->next_partition++];
        const uint32_t index = (uint32_t)worker->partition->partition_index;
        struct rt_arena arena = {0};
        if (!lacks_offset(worker->partition) || index >= found->partitions) continue;
        worker->call = (struct broker_retried_call){
            .remote = {.handler = BROKER_MIRROR_AWAITED,
                       .topic = kafka_topic_partition_name(found, index, &arena).full,
                       .bytes = self->mirror},
            .retry_ms = CALL_TIMEOUT_MS,
            .done = on_awaited_offset_answered};
        self->has_asked = true;
        broker_retried_call_start(self->request->server->service, &worker->call);
        return rt_arena_fini(&arena);
    }
    busy_workers_count_down(self);
}

static void on_topic_found(struct kafka_lookup *lookup) {
    struct filling *self = rt_container_of(lookup, struct filling, lookup);
    const char *space = self->request->conn->space;
    if (lookup->topics->presence == KAFKA_TOPIC_UNDECIDED) group_fail_as_loading(self);
    if (lookup->topics->presence != KAFKA_TOPIC_EXISTS) return next_topic_fill(self);
    if (!self->lacks_policies && !self->region.replicates && !lookup->topics->is_restored)
        return next_topic_fill(self);
    self->mirror = coord_mirror_name(BROKER_MIRRORS_OF_KAFKA, space, self->group->group_id,
                                     coord_offset_topic_name(space, self->key.name), &self->arena);
    self->next_partition = 0;
    self->workers = rt_arena_zero(&self->arena, WORKERS, sizeof(*self->workers));
    self->busy = WORKERS + 1;
    for (struct worker *worker = self->workers; worker < self->workers + WORKERS; worker++) {
        worker->filling = self;
        worker_query_next_partition(worker);
    }
    busy_workers_count_down(self);
}

static void topic_find(struct filling *self) {
    kafka_request_charge_memory(self->request);
    self->key = (struct kafka_topic_key){.name = self->topic->name};
    for (size_t i = 0; i < self->topic->partitions_count; i++) {
        const int32_t index = self->topic->partitions[i].partition_index;
        if (index >= 0 && (uint32_t)index >= self->key.partitions_min)
            self->key.partitions_min = (uint32_t)index + 1;
    }
    self->lookup = (struct kafka_lookup){.space = self->request->conn->space,
                                         .keys = &self->key,
                                         .count = 1,
                                         .arena = &self->arena,
                                         .done = on_topic_found};
    kafka_lookup_start(self->request->server, &self->lookup);
}

// CHOOSING THE TOPIC

static bool topic_may_be_restored(const struct filling *self) {
    const struct kafka_topic *cached =
        kafka_directory_peek(self->request->server, self->request->conn->space, self->topic->name);
    return !cached || cached->is_restored;
}

static void on_replication_policy_read(struct broker_region_ask *ask, rt_err err) {
    struct filling *self = rt_container_of(ask, struct filling, region);
    self->lacks_policies = err != RT_OK;
    if (!(err || ask->replicates || topic_may_be_restored(self)) || group_check_failed(self))
        return next_topic_fill(self);
    topic_find(self);
}

static bool topic_lacks_offset(const struct proto_kafka_offset_fetch_response_topic *topic) {
    for (size_t i = 0; i < topic->partitions_count; i++) {
        if (lacks_offset(&topic->partitions[i])) return true;
    }
    return false;
}

static void next_topic_fill(struct filling *self) {
    struct kafka_request *request = self->request;
    for (; self->group < self->groups_end; self->group++, self->next_topic = 0) {
        while (self->next_topic < self->group->topics_count) {
            self->topic = &self->group->topics[self->next_topic++];
            rt_arena_clear(&self->arena);
            if (!topic_lacks_offset(self->topic) || group_check_failed(self) ||
                !kafka_topic_name_resolve(request->conn->space, self->topic->name, &self->arena,
                                          &self->region.topic))
                continue;
            if (self->lacks_policies) return topic_find(self);
            self->region.done = on_replication_policy_read;
            return broker_region_ask(request->server->service, &self->region);
        }
    }
    rt_arena_fini(&self->arena);
    self->done(request, self->has_asked);
}

void kafka_awaited_offsets_fill(struct kafka_request *request,
                                void (*done)(struct kafka_request *request, bool has_asked)) {
    struct proto_kafka_offset_fetch_response *response = request->response;
    struct filling *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->done = done;
    self->group = response->groups;
    self->groups_end = response->groups + response->groups_count;
    next_topic_fill(self);
}
