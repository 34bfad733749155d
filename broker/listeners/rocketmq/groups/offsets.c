// The requests that read and store the offset of one queue.
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/offset_caches.h"
#include "broker/listeners/rocketmq/groups/popped.h"
#include "broker/names/mirrors.h"
#include "broker/service/mirrors/commits.h"
#include "broker/service/offsets/small_log.h"
#include "broker/service/rpc/retry.h"

enum { CALL_TIMEOUT_MS = 2000 };

struct offset_request {
    struct rocketmq_exchange exchange;
    int64_t queue;
    const struct rocketmq_topic *topic;
    struct rocketmq_sheet *sheet;  // of that queue, if the group has no offset
    struct broker_retried_call call;
};

static void offset_answer(struct rocketmq_request *request, int64_t offset) {
    if (offset < 0)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_FOUND, "The group has no offset here");
    rocketmq_answer_number(request, "offset", offset);
    rocketmq_answer_ok(request);
}

// Replies with the start offset if the queue is small or empty. After "no offset" a client would
// ask for the end, and skip the messages that arrive in between.
static void on_queue_bounds_found(struct rocketmq_sheet *sheet) {
    const struct broker_offset_answer *answer = &sheet->rows->lookup.answer;
    const struct broker_offset_bounds *bounds = &answer->bounds;
    if (bounds->start < 0)
        return rocketmq_fail_for_now(sheet->request, "The start of the queue is not known now");
    const bool is_small = broker_log_is_small(answer, ROCKETMQ_SMALL_QUEUE_MESSAGES);
    offset_answer(sheet->request, is_small || bounds->start == bounds->end ? bounds->start : -1);
}

// Reads the group's offset a second time: the partition's owner may have had no mirrored offset
// because the group has just committed one.
static void on_offset_read_again(struct rocketmq_exchange *exchange,
                                 const struct broker_refusal *refusal, int64_t offset) {
    struct offset_request *self = rt_container_of(exchange, struct offset_request, exchange);
    if (refusal) return rocketmq_fail(exchange->request, refusal);
    if (offset >= 0) return offset_answer(exchange->request, offset);
    self->sheet->rows->lookup.query.subject = BROKER_OFFSET_START;
    rocketmq_sheet_fill(self->sheet, NULL, on_queue_bounds_found);
}

// A group whose position has come from another region continues from it, even before it is
// committed.
static void on_mirrored_offset_answered(struct broker_retried_call *call,
                                        const struct broker_refusal *refusal,
                                        struct rt_bytes answer) {
    struct offset_request *self = rt_container_of(call, struct offset_request, call);
    struct rocketmq_request *request = self->exchange.request;
    struct rt_reader reader = rt_reader_over(answer);
    const int64_t awaited = (int64_t)rt_read_be64(&reader);
    if (refusal || rt_reader_failed(&reader))
        return rocketmq_fail_for_now(request, "The owner of the queue does not answer");
    if (awaited >= 0) return offset_answer(request, awaited);
    self->exchange.done = on_offset_read_again;
    rocketmq_offset_exchange_start(&self->exchange, self->topic, (uint32_t)self->queue);
}

// A group that has used POP continues from its POP position.
static void on_pop_offsets_found(struct rocketmq_sheet *sheet) {
    struct rocketmq_request *request = sheet->request;
    struct offset_request *self = request->state;
    if (sheet->rows->offset >= 0) return offset_answer(request, sheet->rows->offset);
    const char *prefix = broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix;
    self->call = (struct broker_retried_call){
        .remote =
            {.handler = BROKER_MIRROR_AWAITED,
             .topic = rocketmq_queue_name(self->topic, (uint32_t)self->queue, &request->arena).full,
             .bytes = rocketmq_prefixed_name(prefix, self->exchange.group, &request->arena)},
        .retry_ms = CALL_TIMEOUT_MS,
        .done = on_mirrored_offset_answered};
    broker_retried_call_start(request->server->service, &self->call);
}

static void on_offset_read_or_committed(struct rocketmq_exchange *exchange,
                                        const struct broker_refusal *refusal, int64_t offset) {
    struct offset_request *self = rt_container_of(exchange, struct offset_request, exchange);
    struct rocketmq_request *request = exchange->request;
    if (refusal) return rocketmq_fail(request, refusal);
    if (exchange->commit >= 0 && offset < 0)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR,
                               "The groups of the namespace have used up their memory");
    if (exchange->commit >= 0) return rocketmq_answer_ok(request);
    if (offset >= 0 ||
        rt_bytes_equal(rocketmq_field(request, "setZeroIfNotFound"), RT_BYTES_LITERAL("false")))
        return offset_answer(request, offset);
    self->sheet = rocketmq_sheet_new(request, self->topic, (uint32_t)self->queue, 1);
    rocketmq_pop_fanout_start(self->sheet, exchange->group, BROKER_LEASE_DESCRIBE, false,
                              on_pop_offsets_found);
}

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct offset_request *self = request->state;
    self->topic = topic;
    rocketmq_offset_exchange_start(&self->exchange, topic, (uint32_t)self->queue);
}

void rocketmq_offset_handle(struct rocketmq_request *request) {
    struct offset_request *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->exchange = (struct rocketmq_exchange){
        .request = request, .commit = -1, .done = on_offset_read_or_committed};
    self->exchange.group = rocketmq_field(request, "consumerGroup");
    if (!rocketmq_need_number(request, "queueId", 0, INT32_MAX, &self->queue)) return;
    if (request->header.code == PROTO_ROCKETMQ_GET_OFFSET ||
        rocketmq_need_number(request, "commitOffset", 0, INT64_MAX, &self->exchange.commit))
        rocketmq_request_find_queue_for_group(request, rocketmq_field(request, "topic"),
                                              self->queue, self->exchange.group, on_topic_found);
}
