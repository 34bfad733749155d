#include "broker/service/leases/remote.h"

#include "broker/service/leases/wire.h"

#define HANDLER "leases.durable"

static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED,
                                                "A call for leases is malformed"};

struct serving {
    struct broker_lease_call call;
    struct broker_remote_request *request;
};

static void on_lease_call_done(struct broker_lease_call *call, const struct broker_refusal *refusal,
                               const struct broker_lease_result *result) {
    struct serving *self = rt_container_of(call, struct serving, call);
    struct rt_buf answer = {0};
    if (result) lease_result_encode(result, &answer);
    broker_remote_answer(self->request, refusal, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
    rt_free(self);
}

static void call_serve(struct broker_remote_request *request) {
    struct rt_arena arena = {.chunk_size = sizeof(struct broker_lease_order)};
    struct broker_lease_order order;
    if (request->topic->is_persistent && lease_order_decode(request->bytes, &arena, &order)) {
        struct serving *self = RT_NEW(struct serving);
        *self = (struct serving){.call.done = on_lease_call_done, .request = request};
        broker_lease_call_start(request->service, request->topic, &order, &self->call);
    } else {
        broker_remote_answer(request, &malformed, RT_BYTES(NULL, 0));
    }
    rt_arena_fini(&arena);
}

void broker_leases_serve(struct broker_service *service) {
    broker_remote_handler_add(service, &(struct broker_remote_handler){
                                           .name = HANDLER, .run = call_serve, .is_bulk = true});
}

void broker_lease_call_prepare(struct rt_bytes topic, const struct broker_lease_order *order,
                               struct rt_arena *arena, struct broker_remote_call *call) {
    struct rt_buf bytes = {0};
    lease_order_encode(order, &bytes);
    call->handler = HANDLER;
    call->topic = topic;
    call->bytes = rt_arena_copy(arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
}

const struct broker_refusal *broker_lease_answer_read(const struct broker_refusal *refusal,
                                                      struct rt_bytes answer,
                                                      struct rt_arena *arena,
                                                      struct broker_lease_result *result) {
    if (refusal) return refusal;
    return lease_result_decode(answer, arena, result) ? NULL : &malformed;
}
