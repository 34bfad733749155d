// The connections of one loop.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SESSIONS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SESSIONS_H

#include "broker/listeners/amqp/core/server.h"

void amqp_sessions_open(struct amqp_server *server);
// Waits for the completions of the links and the topology, which have stopped.
void amqp_sessions_close(struct amqp_server *server, struct rt_task *closed);

#endif
