// One call (remote.h) to each broker that has a listener. It gives the answers of all, or fails.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_RPC_BROADCAST_H
#define GEMINGA_BROKER_SERVICE_RPC_BROADCAST_H

#include "broker/service/service.h"

// Owned by the caller.
struct broker_broadcast {
    const char *handler, *listener;  // static; the handler has `is_of_broker`
    bool wants_one;                  // the first answer that is not empty is enough
    uint64_t limit_ms;               // 0: as long as the calls last
    // Runs once, in a later turn, with the answers one after another. `why` is set instead if a
    // broker has not answered. The arguments are valid during the call.
    void (*done)(struct broker_broadcast *broadcast, const char *why, struct rt_bytes answers);

    struct broker_broadcast_round *round;  // private; NULL: it is not under way
};
// The request `request` is copied. Without `done` the struct need not stay in memory.
void broker_broadcast_start(struct broker_service *service, struct broker_broadcast *broadcast,
                            struct rt_bytes request);
// `done` is not called. Harmless if it is not under way.
void broker_broadcast_abandon(struct broker_broadcast *broadcast);

#endif
