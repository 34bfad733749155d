// Calls (leases.h) for durable leases on a topic of any broker. The caller sends them through
// broker/service/rpc. Each may be retried, but a retried TAKE leases further messages, which hides
// them from other holders.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_REMOTE_H
#define GEMINGA_BROKER_SERVICE_LEASES_REMOTE_H

#include "broker/service/leases/leases.h"
#include "broker/service/rpc/remote.h"

void broker_leases_serve(struct broker_service *service);  // on every loop

// Sets the handler, the destination and the bytes. `topic` is a full name, and is borrowed. The
// limit of leases is the service's own.
void broker_lease_call_prepare(struct rt_bytes topic, const struct broker_lease_order *order,
                               struct rt_arena *arena, struct broker_remote_call *call);
// Decodes the arguments of a call's completion. Returns a refusal, or NULL after filling `result`,
// which borrows from `answer` and the arena. Its `appetite` is not set.
const struct broker_refusal *broker_lease_answer_read(const struct broker_refusal *refusal,
                                                      struct rt_bytes answer,
                                                      struct rt_arena *arena,
                                                      struct broker_lease_result *result);

#endif
