// A call (remote.h) that is repeated, with backoff, after temporary refusals.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_RPC_RETRY_H
#define GEMINGA_BROKER_SERVICE_RPC_RETRY_H

#include "broker/service/rpc/remote.h"

// Owned by the caller.
struct broker_retried_call {
    // The caller sets the handler, the destination and the bytes. They are copied at the start.
    struct broker_remote_call remote;
    uint64_t retry_ms;  // no attempt begins later than this after the start
    // Runs once, in a later turn, with the result of the last attempt.
    void (*done)(struct broker_retried_call *call, const struct broker_refusal *refusal,
                 struct rt_bytes answer);

    struct broker_service *service;  // private from here; NULL: the call is not under way
    struct rt_arena arena;
    struct rt_timer pause;
    uint64_t end_ns;
    unsigned failures;
};
void broker_retried_call_start(struct broker_service *service, struct broker_retried_call *call);
// `done` is not called, and the struct may be freed at once. Harmless if it is zeroed or has ended.
void broker_retried_call_abandon(struct broker_retried_call *call);

#endif
