// The life of a connection: its socket, its time limits, and its end.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SERVING_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SERVING_H

#include "broker/listeners/amqp/session/conn.h"

// The owner of a loop's connections is its struct amqp_sessions.
extern const struct broker_net_protocol amqp_protocol;
rt_err amqp_serving_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size);
// Continues the work of a connection that was woken. This may free it.
void amqp_serving_continue(struct amqp_conn *conn);

#endif
