#include "broker/service/rpc/fan_out.h"

#include <assert.h>

#include "broker/service/rpc/retry.h"

// Carries one call after another.
struct broker_fan_out_slot {
    struct broker_retried_call call;
    struct broker_fan_out *fan_out;
    size_t index;
};

static size_t slot_count(const struct broker_fan_out *fan_out) {
    bool is_limited = fan_out->concurrency && fan_out->concurrency < fan_out->count;
    return is_limited ? fan_out->concurrency : fan_out->count;
}

static bool slot_start(struct broker_fan_out_slot *slot, size_t index) {
    struct broker_fan_out *fan_out = slot->fan_out;
    struct rt_arena scratch = {0};
    slot->index = index;
    slot->call.remote = (struct broker_remote_call){0};
    bool calls = fan_out->prepare(fan_out, index, &slot->call.remote, &scratch);
    if (calls) broker_retried_call_start(fan_out->service, &slot->call);
    fan_out->in_flight += calls;
    rt_arena_fini(&scratch);
    return calls;
}

static void slot_advance(struct broker_fan_out_slot *slot) {
    struct broker_fan_out *fan_out = slot->fan_out;
    while (fan_out->next < fan_out->count) {
        if (slot_start(slot, fan_out->next++)) return;
    }
}

static void on_reply(struct broker_retried_call *call, const struct broker_refusal *refusal,
                     struct rt_bytes answer) {
    struct broker_fan_out_slot *slot = rt_container_of(call, struct broker_fan_out_slot, call);
    struct broker_fan_out *fan_out = slot->fan_out;
    fan_out->in_flight--;
    bool repeats = fan_out->answered(fan_out, slot->index, refusal, answer);
    if (!repeats || !slot_start(slot, slot->index)) slot_advance(slot);
    if (fan_out->in_flight) return;
    broker_fan_out_abandon(fan_out);
    fan_out->done(fan_out);
}

bool broker_fan_out_start(struct broker_service *service, struct broker_fan_out *fan_out) {
    assert(!fan_out->slots);
    if (!fan_out->count) return false;
    fan_out->service = service;
    fan_out->next = fan_out->in_flight = 0;
    fan_out->slots = rt_alloc_zero(slot_count(fan_out), sizeof(*fan_out->slots));
    for (size_t i = 0; i < slot_count(fan_out); i++) {
        fan_out->slots[i] = (struct broker_fan_out_slot){
            .call = {.retry_ms = fan_out->retry_ms, .done = on_reply}, .fan_out = fan_out};
        slot_advance(&fan_out->slots[i]);
    }
    if (!fan_out->in_flight) broker_fan_out_abandon(fan_out);
    return broker_fan_out_is_active(fan_out);
}

void broker_fan_out_abandon(struct broker_fan_out *fan_out) {
    for (size_t i = 0; fan_out->slots && i < slot_count(fan_out); i++)
        broker_retried_call_abandon(&fan_out->slots[i].call);
    rt_free(fan_out->slots);
    fan_out->slots = NULL;
}
