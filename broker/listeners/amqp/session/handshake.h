// The class connection: the login, tuning, the vhost, new secrets, and the client's close.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_HANDSHAKE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_HANDSHAKE_H

#include "broker/listeners/amqp/session/conn.h"

// Answers the first eight bytes of a client.
void amqp_handshake_begin(struct amqp_conn *conn, struct rt_bytes header);
// Handles a method on channel 0, in any later state.
void amqp_handshake_method(struct amqp_conn *conn, const struct proto_amqp_method *method);

#endif
