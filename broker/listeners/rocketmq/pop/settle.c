// Acknowledgements, and changes of a message's invisible time. The `popTime` of a receipt handle
// identifies the holder of its lease, and stays the same through a change.
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/pop/popper.h"
#include "broker/service/leases/terms.h"
#include "proto/decimal.h"

struct settle {
    struct rocketmq_popper popper;
    struct broker_retried_call call;
    int64_t offset, holder, revive_queue;
    int64_t hides_ms;  // negative: it is an acknowledgement
    int64_t asked_ms;
};

// As in RocketMQ, an acknowledgement that comes too late is no error.
static void on_ack_or_hide_done(struct broker_retried_call *call,
                                const struct broker_refusal *refusal, struct rt_bytes answer) {
    (void)answer;
    const struct settle *self = rt_container_of(call, struct settle, call);
    struct rocketmq_request *request = self->popper.request;
    if (refusal && refusal->reason != BROKER_REASON_NO_CONSUMER)
        return rocketmq_fail(request, refusal);
    if (self->hides_ms < 0) return rocketmq_answer_ok(request);
    rocketmq_answer_number(request, "popTime", self->holder);
    rocketmq_answer_number(request, "invisibleTime",
                           self->asked_ms + self->hides_ms - self->holder);
    rocketmq_answer_number(request, "reviveQid", self->revive_queue);
    if (!refusal) return rocketmq_answer_ok(request);
    rocketmq_answer_remark(request, PROTO_ROCKETMQ_NO_MESSAGE,
                           RT_BYTES_LITERAL("The message was popped again, or the group was reset"),
                           RT_BYTES(NULL, 0));
}

static void ack_or_hide_start(struct rocketmq_popper *popper) {
    static const struct broker_refusal foreign = {BROKER_REASON_NO_CONSUMER, "It is not from here"};
    struct settle *self = rt_container_of(popper, struct settle, popper);
    self->asked_ms = (int64_t)rocketmq_wall_ms(popper->request->server);
    if (self->revive_queue != rocketmq_popper_identity_checksum(popper))
        return on_ack_or_hide_done(&self->call, &foreign, RT_BYTES(NULL, 0));
    self->call.done = on_ack_or_hide_done;
    rocketmq_request_charge(popper->request, 0);
    rocketmq_popper_ack_or_hide(popper, (uint32_t)popper->queue, self->offset,
                                (uint64_t)self->holder, self->hides_ms, &self->call);
}

static bool word_read(struct rt_bytes *words, int64_t *number) {
    return proto_decimal_read(proto_text_take(words, ' '), number);
}

void rocketmq_on_ack_or_hide(struct rocketmq_request *request) {
    struct settle *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    struct rt_bytes handle = rocketmq_field(request, "extraInfo");
    int64_t unused;
    self->popper = (struct rocketmq_popper){.request = request, .next = ack_or_hide_start};
    self->hides_ms = -1;
    if (!rocketmq_need_number(request, "queueId", 0, INT32_MAX, &self->popper.queue) ||
        !rocketmq_need_number(request, "offset", 0, INT64_MAX, &self->offset))
        return;
    if (request->header.code == PROTO_ROCKETMQ_CHANGE_INVISIBLE_TIME &&
        !rocketmq_need_number(request, "invisibleTime", 0, BROKER_LEASE_DURATION_MAX_MS,
                              &self->hides_ms))
        return;
    if (!word_read(&handle, &unused) || !word_read(&handle, &self->holder) || self->holder <= 0 ||
        !word_read(&handle, &unused) || !word_read(&handle, &self->revive_queue))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The field extraInfo is no handle of a message");
    rocketmq_popper_open(&self->popper);
}
