#include "broker/listeners/rocketmq/groups/calls.h"

#include "broker/service/groups/group.h"
#include "broker/service/rpc/retry.h"
#include "proto/rocketmq/message.h"

enum { CALL_TIMEOUT_MS = 2000 };

void rocketmq_mark_append(struct rt_buf *out, const struct rocketmq_mark *mark) {
    struct rt_writer writer = rt_writer_into(out);
    broker_sized_write(&writer, mark->topic);
    rt_write_be32(&writer, mark->queue);
    rt_write_bytes(&writer, RT_BYTES(&mark->topic_id, sizeof(mark->topic_id)));
    rt_write_be64(&writer, (uint64_t)mark->offset);
    rt_write_be64(&writer, mark->stamp_ns);
    rt_write_be64(&writer, mark->reset);
}

bool rocketmq_mark_read(struct rt_reader *reader, struct rocketmq_mark *mark) {
    if (!rt_reader_left(reader)) return false;
    *mark = (struct rocketmq_mark){.topic = broker_sized_read(reader)};
    mark->queue = rt_read_be32(reader);
    rt_read_into(reader, &mark->topic_id, sizeof(mark->topic_id));
    mark->offset = (int64_t)rt_read_be64(reader);
    mark->stamp_ns = rt_read_be64(reader);
    mark->reset = rt_read_be64(reader);
    if (!mark->topic.size || mark->topic.size > PROTO_ROCKETMQ_TOPIC_BYTES_MAX ||
        mark->queue > INT32_MAX || mark->offset < -1)
        rt_reader_fail(reader);
    return !rt_reader_failed(reader);
}

struct rt_bytes rocketmq_queue_key(struct rt_bytes topic, uint32_t queue,
                                   uint8_t key[ROCKETMQ_QUEUE_KEY_SIZE]) {
    struct rt_writer writer = rt_writer_over(key, ROCKETMQ_QUEUE_KEY_SIZE);
    rt_write_be32(&writer, queue);
    rt_write_bytes(&writer, topic);
    return RT_BYTES(key, writer.written);
}

uint64_t rocketmq_timestamp_next(struct rocketmq_server *server) {
    struct rocketmq_groups *groups = rocketmq_groups_of(server);
    const uint64_t now_ns = rt_machine_wall_ns(rt_loop_machine(server->loop));
    groups->stamp_ns = now_ns > groups->stamp_ns ? now_ns : groups->stamp_ns + 1;
    return groups->stamp_ns;
}

struct asking {
    struct broker_retried_call call;
    struct rocketmq_request *request;
    rocketmq_asked_fn *done;
};

static void on_coordinator_answered(struct broker_retried_call *call,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    const struct asking *self = rt_container_of(call, struct asking, call);
    rocketmq_conn_advance_later(self->request->conn);  // `done` may begin a wait
    self->done(self->request, refusal, answer);
}

void rocketmq_coordinator_ask(struct rocketmq_request *request, struct rt_bytes group,
                              enum rocketmq_verb verb, struct rt_bytes bytes,
                              rocketmq_asked_fn *done) {
    struct asking *self = rt_arena_alloc(&request->arena, sizeof(*self));
    const uint8_t first = (uint8_t)verb;
    struct rt_buf whole = {0};
    rt_buf_append(&whole, RT_BYTES(&first, 1));
    rt_buf_append(&whole, bytes);
    *self = (struct asking){
        .call = {.remote = {.handler = ROCKETMQ_GROUP_HANDLER,
                            .key = coord_group_key(request->conn->space, group, &request->arena),
                            .bytes = rt_buf_bytes(&whole)},
                 .retry_ms = CALL_TIMEOUT_MS,
                 .done = on_coordinator_answered},
        .request = request,
        .done = done};
    rocketmq_request_charge(request, 2 * whole.size);
    broker_retried_call_start(request->server->service, &self->call);
    rt_buf_fini(&whole);
}
