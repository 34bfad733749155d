#include "broker/listeners/kafka/shares/fanout.h"

#include "broker/listeners/kafka/shares/acquisition.h"

#define HANDLER "kafka.share-offsets"

enum { CONCURRENCY = 16 };

// clang-format off
PROTO_KAFKA_RECORD(stop_request,
    (string, group),
    (boolean, resets),
    (boolean, deletes),
    (int64, offset),
    (int64, born_ms, .tagged = true, .tag = 0));
PROTO_KAFKA_RECORD(stop_answer,
    (int64, offset),
    (int64, lag));
// clang-format on

// AT THE OWNER

struct serving {
    struct broker_lease_call call;
    struct broker_remote_request *request;
};

static void on_lease_call_done(struct broker_lease_call *call, const struct broker_refusal *refusal,
                               const struct broker_lease_result *result) {
    struct serving *self = rt_container_of(call, struct serving, call);
    if (refusal)
        kafka_query_refuse(self->request, refusal->reason, refusal->why);
    else
        kafka_query_answer(self->request, &stop_answer_table,
                           &(struct stop_answer){result->offset, result->lag});
    rt_free(self);
}

static void lease_request_serve(struct broker_remote_request *request) {
    if (!request->topic->is_persistent)
        return kafka_query_refuse(request, BROKER_REASON_TOPIC_NAME, "The topic is not persistent");
    struct rt_arena arena = {0};
    const struct stop_request *query = kafka_query_read(request, &stop_request_table, &arena);
    if (query) {
        struct broker_lease_order order = {
            .act = query->resets ? BROKER_LEASE_RESET : BROKER_LEASE_DESCRIBE,
            .subscription = kafka_share_subscription(query->group, &arena),
            .born_ms = query->born_ms,
            .start.value = query->offset};
        if (query->deletes) order.act = BROKER_LEASE_DELETE;
        struct serving *self = RT_NEW(struct serving);
        *self = (struct serving){.call.done = on_lease_call_done, .request = request};
        broker_lease_call_start(request->service, request->topic, &order, &self->call);
    }
    rt_arena_fini(&arena);
}

void kafka_fanout_handler_register(struct kafka_server *server) {
    broker_remote_handler_add(server->service, &(struct broker_remote_handler){
                                                   .name = HANDLER, .run = lease_request_serve});
}

// THE FAN-OUT

// A partition (stop) to call, with its topic.
struct kafka_fanout_target {
    struct kafka_fanout_stop *stop;
    const struct kafka_topic *topic;
};

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    const struct kafka_fanout *self = rt_container_of(fan_out, struct kafka_fanout, fan_out);
    const struct kafka_fanout_target *target = &self->targets[index];
    if (self->is_undecided) return false;
    const struct stop_request query = {self->group, self->act == BROKER_LEASE_RESET,
                                       self->act == BROKER_LEASE_DELETE, target->stop->offset,
                                       self->born_ms};
    call->handler = HANDLER;
    call->topic =
        kafka_topic_partition_name(target->topic, (uint32_t)target->stop->partition, scratch).full;
    call->bytes = kafka_query_encode(&stop_request_table, &query, scratch);
    return true;
}

static bool on_partition_answered(struct broker_fan_out *fan_out, size_t index,
                                  const struct broker_refusal *refusal, struct rt_bytes bytes) {
    struct kafka_fanout *self = rt_container_of(fan_out, struct kafka_fanout, fan_out);
    struct kafka_fanout_stop *stop = self->targets[index].stop;
    const struct stop_answer *answer =
        refusal ? NULL : kafka_query_decode(&stop_answer_table, bytes, self->arena, &refusal);
    if (answer) {
        stop->offset = answer->offset;
        stop->lag = answer->lag;
    } else {
        stop->error = kafka_share_error(refusal);
        stop->message = rt_arena_copy(self->arena, rt_bytes_of(refusal->why));
        self->is_undecided |= broker_reason_is_temporary(refusal->reason);
    }
    return false;
}

static void on_all_answered(struct broker_fan_out *fan_out) {
    struct kafka_fanout *self = rt_container_of(fan_out, struct kafka_fanout, fan_out);
    self->done(self);
}

static void topic_partitions_prepare(struct kafka_fanout *self, struct kafka_fanout_topic *topic,
                                     const struct kafka_topic *found) {
    if (!topic->error && found->presence == KAFKA_TOPIC_UNDECIDED) self->is_undecided = true;
    if (!topic->error && found->presence != KAFKA_TOPIC_EXISTS)
        topic->error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!topic->error) topic->id = found->id;
    if (!topic->error && !topic->stops) {
        topic->stop_count = found->partitions;
        topic->stops = rt_arena_zero(self->arena, found->partitions, sizeof(*topic->stops));
        for (size_t i = 0; i < topic->stop_count; i++) topic->stops[i].partition = (int32_t)i;
    }
    for (size_t i = 0; topic->stops && i < topic->stop_count; i++) {
        if (topic->error)
            topic->stops[i].error = topic->error;
        else if ((uint32_t)topic->stops[i].partition >= found->partitions)
            topic->stops[i].error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_fanout *self = rt_container_of(lookup, struct kafka_fanout, lookup);
    size_t stop_count = 0;
    for (size_t i = 0; i < self->topic_count; i++) {
        topic_partitions_prepare(self, &self->topics[i], &lookup->topics[i]);
        stop_count += self->topics[i].stop_count;
    }
    self->targets = rt_arena_zero(self->arena, stop_count, sizeof(*self->targets));
    self->fan_out = (struct broker_fan_out){.concurrency = CONCURRENCY,
                                            .retry_ms = KAFKA_REQUEST_TIMEOUT_MS,
                                            .prepare = call_prepare,
                                            .answered = on_partition_answered,
                                            .done = on_all_answered};
    for (size_t t = 0; t < self->topic_count; t++) {
        for (size_t i = 0; i < self->topics[t].stop_count; i++) {
            struct kafka_fanout_target target = {&self->topics[t].stops[i], &lookup->topics[t]};
            if (!target.stop->error) self->targets[self->fan_out.count++] = target;
        }
    }
    if (!broker_fan_out_start(self->server->service, &self->fan_out)) self->done(self);
}

void kafka_fanout_start(struct kafka_fanout *fanout) {
    struct kafka_topic_key *keys = rt_arena_zero(fanout->arena, fanout->topic_count, sizeof(*keys));
    for (size_t i = 0; i < fanout->topic_count; i++)
        keys[i].name = fanout->topics[i].error ? RT_BYTES_LITERAL("") : fanout->topics[i].name;
    fanout->lookup = (struct kafka_lookup){.space = fanout->space,
                                           .keys = keys,
                                           .count = fanout->topic_count,
                                           .is_fresh = true,
                                           .arena = fanout->arena,
                                           .done = on_topics_found};
    kafka_lookup_start(fanout->server, &fanout->lookup);
}

void kafka_fanout_abandon(struct kafka_fanout *fanout) {
    kafka_lookup_abandon(&fanout->lookup);
    broker_fan_out_abandon(&fanout->fan_out);
}

int16_t kafka_fanout_topic_error(const struct kafka_fanout_topic *topic) {
    int16_t error = topic->error;
    for (size_t i = 0; !error && i < topic->stop_count; i++) error = topic->stops[i].error;
    return error;
}
