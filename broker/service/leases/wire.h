// The bytes of calls for durable leases between brokers. A later release may append fields. Pure.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_WIRE_H
#define GEMINGA_BROKER_SERVICE_LEASES_WIRE_H

#include "broker/service/leases/leases.h"
#include "broker/service/rpc/remote.h"

enum {
    LEASE_WIRE_SINGLE_BYTES_MAX = 15 << 20,
    LEASE_WIRE_MESSAGES_MAX = 1024,  // of a taking
    LEASE_WIRE_LEASES_MAX = 10000,   // of a subscription
    LEASE_WIRE_WAIT_MAX_MS = BROKER_REMOTE_TIMEOUT_MS / 2
};

// Decoded values borrow from `bytes` and the arena. A decoded order is always for durable leases,
// and is within the limits above.
void lease_order_encode(const struct broker_lease_order *order, struct rt_buf *out);
bool lease_order_decode(struct rt_bytes bytes, struct rt_arena *arena,
                        struct broker_lease_order *order);
void lease_result_encode(const struct broker_lease_result *result, struct rt_buf *out);
bool lease_result_decode(struct rt_bytes bytes, struct rt_arena *arena,
                         struct broker_lease_result *result);

#endif
