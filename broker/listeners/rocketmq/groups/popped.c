#include "broker/listeners/rocketmq/groups/popped.h"

#include "broker/listeners/rocketmq/core/names.h"
#include "broker/names/share_groups.h"
#include "broker/service/leases/remote.h"
#include "broker/service/rpc/fan_out.h"

enum { CONCURRENCY = 32, CALL_TIMEOUT_MS = 2000 };

struct fanout {
    struct rocketmq_sheet *sheet;
    struct broker_lease_order order;
    void (*done)(struct rocketmq_sheet *sheet);
    struct broker_fan_out fan_out;
    struct broker_refusal refusal;
};

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    struct fanout *self = rt_container_of(fan_out, struct fanout, fan_out);
    const struct rocketmq_row *row = &self->sheet->rows[index];
    if (self->refusal.why) return false;
    if (self->order.act == BROKER_LEASE_RESET) self->order.start.value = row->offset;
    broker_lease_call_prepare(rocketmq_queue_name(&self->sheet->topic, row->queue, scratch).full,
                              &self->order, scratch, call);
    return true;
}

static bool on_answered(struct broker_fan_out *fan_out, size_t index,
                        const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct fanout *self = rt_container_of(fan_out, struct fanout, fan_out);
    struct rt_arena *arena = &self->sheet->request->arena;
    struct rocketmq_row *row = &self->sheet->rows[index];
    struct broker_lease_result result = {.offset = -1};
    refusal = broker_lease_answer_read(refusal, answer, arena, &result);
    if (refusal && refusal->reason != BROKER_REASON_NO_TOPIC)
        self->refusal = (struct broker_refusal){refusal->reason,
                                                rt_arena_text(arena, rt_bytes_of(refusal->why))};
    if (self->order.act == BROKER_LEASE_DESCRIBE && result.offset > row->offset)
        row->offset = result.offset;
    return false;
}

static void on_fanout_done(struct broker_fan_out *fan_out) {
    const struct fanout *self = rt_container_of(fan_out, struct fanout, fan_out);
    if (self->refusal.why) return rocketmq_fail(self->sheet->request, &self->refusal);
    self->done(self->sheet);
}

void rocketmq_pop_fanout_start(struct rocketmq_sheet *sheet, struct rt_bytes group,
                               enum broker_lease_act act, bool only_moves,
                               void (*done)(struct rocketmq_sheet *sheet)) {
    struct rocketmq_request *request = sheet->request;
    struct fanout *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct fanout){.sheet = sheet,
                            .order = {.act = act,
                                      .subscription = rocketmq_prefixed_name(
                                          BROKER_POP_GROUP_PREFIX, group, &request->arena),
                                      .start.only_moves = only_moves},
                            .done = done,
                            .fan_out = {.count = sheet->count,
                                        .concurrency = CONCURRENCY,
                                        .retry_ms = CALL_TIMEOUT_MS,
                                        .prepare = call_prepare,
                                        .answered = on_answered,
                                        .done = on_fanout_done}};
    if (!broker_fan_out_start(request->server->service, &self->fan_out)) done(sheet);
}
