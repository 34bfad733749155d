// The connections of one loop, in the steps of the listener's life. The ports have closed before
// the drain and before the stop.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SESSIONS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SESSIONS_H

#include "broker/listeners/amqp/core/server.h"

void amqp_sessions_open(struct amqp_server *server);
// Answers the commands that have arrived, and then closes each connection with 320.
void amqp_sessions_drain(struct amqp_server *server, struct rt_task *drained);
// Closes the sockets.
void amqp_sessions_stop(struct amqp_server *server, struct rt_task *stopped);
// Waits for the completions of the links and the topology, which have stopped.
void amqp_sessions_close(struct amqp_server *server, struct rt_task *closed);

#endif
