// The life of a connection: its socket, its time limits, and its end.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SERVING_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SERVING_H

#include "broker/listeners/amqp/session/conn.h"

void amqp_serving_accept(struct amqp_sessions *sessions, struct rt_incoming *incoming,
                         uint16_t port, bool has_tls);
// Goes on with a connection that was woken. This may free it.
void amqp_serving_continue(struct amqp_conn *conn);

#endif
