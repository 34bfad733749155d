#include "broker/listeners/kafka/assigned/questions.h"

#include "runtime/mem.h"

enum { RETRY_MS = 100 };

static const struct broker_refusal malformed = {BROKER_REASON_OTHER,
                                                "A call between brokers is malformed"};

static const void *bytes_decode(const struct proto_kafka_table *table, struct rt_bytes bytes,
                                struct rt_arena *arena) {
    struct rt_reader reader = rt_reader_over(rt_arena_copy(arena, bytes));
    void *value = NULL;
    return proto_kafka_struct_decode(table, 0, true, &reader, arena, &value) ? NULL : value;
}

static void on_retry(struct rt_timer *timer) {
    struct kafka_question *self = rt_container_of(timer, struct kafka_question, retry);
    broker_remote_call_start(self->server->service, &self->call);
}

static void on_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                        struct rt_bytes bytes) {
    struct kafka_question *self = rt_container_of(call, struct kafka_question, call);
    if (!refusal) {
        const void *answer = bytes_decode(self->answer_table, bytes, self->arena);
        return self->done(self, answer ? NULL : &malformed, answer);
    }
    if (!broker_reason_is_temporary(refusal->reason) || self->server->is_stopping ||
        rt_loop_now(self->server->loop) >= self->end_ns)
        return self->done(self, refusal, NULL);
    rt_timer_after(&self->retry, RETRY_MS * RT_NS_PER_MS);
}

void kafka_question_ask(struct kafka_question *question, const struct proto_kafka_table *table,
                        const void *value) {
    struct rt_loop *loop = question->server->loop;
    struct rt_buf out = {0};
    if (table) proto_kafka_struct_encode(table, 0, true, value, &out);
    question->call.bytes = rt_arena_copy(question->arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    question->call.done = on_answered;
    question->end_ns = rt_loop_now(loop) + question->patience_ms * RT_NS_PER_MS;
    rt_timer_init(&question->retry, loop, on_retry, "kafka.question");
    on_retry(&question->retry);
}

void kafka_question_abandon(struct kafka_question *question) {
    if (question->call.done) rt_timer_cancel(&question->retry);
    broker_remote_call_abandon(&question->call);
}

const void *kafka_question_read(struct broker_remote_request *request,
                                const struct proto_kafka_table *table, struct rt_arena *arena) {
    const void *value = bytes_decode(table, request->bytes, arena);
    if (!value) kafka_question_refuse(request, malformed.reason, malformed.why);
    return value;
}

void kafka_question_answer(struct broker_remote_request *request,
                           const struct proto_kafka_table *table, const void *answer) {
    struct rt_buf out = {0};
    proto_kafka_struct_encode(table, 0, true, answer, &out);
    broker_remote_answer(request, NULL, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

void kafka_question_refuse(struct broker_remote_request *request, enum broker_reason reason,
                           const char *why) {
    broker_remote_answer(request, &(struct broker_refusal){reason, why}, RT_BYTES(NULL, 0));
}
