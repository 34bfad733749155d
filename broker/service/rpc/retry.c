#include "broker/service/rpc/retry.h"

#include <assert.h>

#include "runtime/backoff.h"

enum { ARENA_CHUNK_SIZE = 256 };



static void attempt_start(struct rt_timer *pause) {
    struct broker_retried_call *call = rt_container_of(pause, struct broker_retried_call, pause);
    broker_remote_call_start(call->service, &call->remote);
}

static void on_reply(struct broker_remote_call *remote, const struct broker_refusal *refusal,
                     struct rt_bytes answer) {
    struct broker_retried_call *call = rt_container_of(remote, struct broker_retried_call, remote);
    struct rt_loop *loop = call->service->loop;
    if (refusal && broker_reason_is_temporary(refusal->reason) &&
        !broker_service_is_stopping(call->service)) {
        uint64_t next_ns = rt_loop_now(loop) + rt_retry_ns(loop, RT_RETRY_FAST, ++call->failures);
        if (next_ns < call->end_ns) return rt_timer_at(&call->pause, next_ns);
    }
    broker_retried_call_abandon(call);
    call->done(call, refusal, answer);
}

void broker_retried_call_start(struct broker_service *service, struct broker_retried_call *call) {
    struct broker_remote_call *remote = &call->remote;
    assert(!call->service);
    call->service = service;
    call->arena = (struct rt_arena){.chunk_size = ARENA_CHUNK_SIZE};
    call->end_ns = rt_loop_now(service->loop) + call->retry_ms * RT_NS_PER_MS;
    call->failures = 0;
    remote->key = rt_arena_copy(&call->arena, remote->key);
    remote->topic = rt_arena_copy(&call->arena, remote->topic);
    remote->broker = rt_arena_copy(&call->arena, remote->broker);
    remote->bytes = rt_arena_copy(&call->arena, remote->bytes);
    remote->done = on_reply;
    rt_timer_init(&call->pause, service->loop, attempt_start, "broker.call_retry");
    attempt_start(&call->pause);
}

void broker_retried_call_abandon(struct broker_retried_call *call) {
    if (!call->service) return;
    call->service = NULL;
    rt_timer_cancel(&call->pause);
    broker_remote_call_abandon(&call->remote);
    rt_arena_fini(&call->arena);
}
