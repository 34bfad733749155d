// Accepts the clients of a broker whose topics are on several loops.
//
// A client has one connection for all its topics. It is accepted on one of the process's loops, in
// turn, and each command is forwarded to the shard of its topic (broker/types/topic_loop.h). A
// shard has a complete server (broker/listeners/pulsar) on its own loop, which does not know of the
// other shards. It sees the client as a connection over an in-process stream, which passes payloads
// by reference and has backpressure. So no topic is used by two loops, and no locks are needed.
//
// Loop: the broker's first; client connections are on all loops.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_FRONT_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_FRONT_H

#include "broker/listeners/pulsar/server.h"

struct broker_front;

enum { BROKER_SHARD_ADDRESS_SIZE = 32 };
// Writes the in-process address on which the server of a shard listens.
void broker_shard_address(unsigned shard, char address[BROKER_SHARD_ADDRESS_SIZE]);

// Called once the shards accept connections. If *front is set after an error, the caller has to
// close it. The names of networks in `plans` are borrowed.
rt_err broker_front_open(const struct broker_listener *listener,
                         const struct broker_port_plans *plans, struct broker_front **front,
                         struct rt_why *why);
uint16_t broker_front_port(const struct broker_front *front, size_t index);  // of its plan
// Called before the shards are closed.
void broker_front_close(struct broker_front *front, struct rt_task *closed);

#endif
