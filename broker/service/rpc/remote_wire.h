// The form in which calls (remote.h) and their answers travel between brokers. See
// docs/protocols/pulsar-wire-behaviour.md, 9.4. Pure.
#ifndef GEMINGA_BROKER_SERVICE_RPC_REMOTE_WIRE_H
#define GEMINGA_BROKER_SERVICE_RPC_REMOTE_WIRE_H

#include "broker/service/rpc/remote.h"
#include "broker/types/sized_field.h"

// Decoded values borrow from `bytes` and the arena.
void broker_remote_call_encode(const struct broker_remote_call *call, struct rt_buf *out);
bool broker_remote_call_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct broker_remote_call *call);
void broker_remote_answer_encode(const struct broker_refusal *refusal, struct rt_bytes answer,
                                 struct rt_buf *out);
// Sets either `refusal` or `answer`.
bool broker_remote_answer_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                 struct broker_refusal *refusal, struct rt_bytes *answer);

#endif
