// Calls (retry.h) to many destinations, which the caller numbers from 0.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_RPC_FAN_OUT_H
#define GEMINGA_BROKER_SERVICE_RPC_FAN_OUT_H

#include "broker/service/rpc/remote.h"

// Owned by the caller. Only `done` may abandon, free or restart it.
struct broker_fan_out {
    size_t count;
    size_t concurrency;  // calls in flight; 0: all
    uint64_t retry_ms;   // of each call
    // Sets the handler, the destination and the bytes of a zeroed call, which may point into
    // `scratch`. Returns false to leave the destination out.
    bool (*prepare)(struct broker_fan_out *fan_out, size_t index, struct broker_remote_call *call,
                    struct rt_arena *scratch);
    // Returns true to call the same destination again, such as for its next page.
    bool (*answered)(struct broker_fan_out *fan_out, size_t index,
                     const struct broker_refusal *refusal, struct rt_bytes answer);
    void (*done)(struct broker_fan_out *fan_out);  // after the last answer

    struct broker_service *service;  // private from here
    struct broker_fan_out_slot *slots;
    size_t next, in_flight;
};
// Returns false if there is no call to make. Then `done` is not called.
bool broker_fan_out_start(struct broker_service *service, struct broker_fan_out *fan_out);
// No callback follows. Harmless if it is zeroed or has ended.
void broker_fan_out_abandon(struct broker_fan_out *fan_out);

static inline bool broker_fan_out_is_active(const struct broker_fan_out *fan_out) {
    return fan_out->slots;
}

#endif
