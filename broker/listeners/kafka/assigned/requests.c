#include "broker/listeners/kafka/assigned/requests.h"

static const struct broker_refusal malformed = {BROKER_REASON_OTHER,
                                                "A call between brokers is malformed"};

struct rt_bytes kafka_query_encode(const struct proto_kafka_table *table, const void *value,
                                   struct rt_arena *arena) {
    struct rt_buf out = {0};
    proto_kafka_struct_encode(table, 0, true, value, &out);
    struct rt_bytes bytes = rt_arena_copy(arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return bytes;
}

const void *kafka_query_decode(const struct proto_kafka_table *table, struct rt_bytes bytes,
                               struct rt_arena *arena, const struct broker_refusal **refusal) {
    struct rt_reader reader = rt_reader_over(rt_arena_copy(arena, bytes));
    void *value = NULL;
    if (!proto_kafka_struct_decode(table, 0, true, &reader, arena, &value)) return value;
    *refusal = &malformed;
    return NULL;
}

static void on_query_answered(struct broker_retried_call *call,
                              const struct broker_refusal *refusal, struct rt_bytes bytes) {
    struct kafka_query *self = rt_container_of(call, struct kafka_query, call);
    const void *answer =
        refusal ? NULL : kafka_query_decode(self->answer_table, bytes, self->arena, &refusal);
    self->done(self, refusal, answer);
}

void kafka_query_send(struct kafka_query *query, const struct proto_kafka_table *table,
                      const void *value) {
    if (table) query->call.remote.bytes = kafka_query_encode(table, value, query->arena);
    query->call.done = on_query_answered;
    broker_retried_call_start(query->server->service, &query->call);
}

const void *kafka_query_read(struct broker_remote_request *request,
                             const struct proto_kafka_table *table, struct rt_arena *arena) {
    const struct broker_refusal *refusal = NULL;
    const void *value = kafka_query_decode(table, request->bytes, arena, &refusal);
    if (!value) broker_remote_answer(request, refusal, RT_BYTES(NULL, 0));
    return value;
}

void kafka_query_answer(struct broker_remote_request *request,
                        const struct proto_kafka_table *table, const void *answer) {
    struct rt_buf out = {0};
    proto_kafka_struct_encode(table, 0, true, answer, &out);
    broker_remote_answer(request, NULL, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

void kafka_query_refuse(struct broker_remote_request *request, enum broker_reason reason,
                        const char *why) {
    broker_remote_answer(request, &(struct broker_refusal){reason, why}, RT_BYTES(NULL, 0));
}
