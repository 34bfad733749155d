// Cuts a client's bytes into frames, and joins the frames of each channel into commands.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_INPUT_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_INPUT_H

#include "broker/listeners/amqp/session/state.h"

// Returns the size of the next piece for amqp_input_receive, or 0 if more bytes are needed to know
// it.
size_t amqp_input_measure(const struct amqp_conn *conn, struct rt_bytes have);
void amqp_input_receive(struct amqp_conn *conn, struct rt_bytes piece);

#endif
