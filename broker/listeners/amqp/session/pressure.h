// The memory of a connection, and whether its socket is read.
//
// When memory is short, reading pauses only at a publish. So a connection that has stopped
// publishing can always acknowledge, and one that only consumes is never held up.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PRESSURE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PRESSURE_H

#include "broker/listeners/amqp/session/conn.h"

void amqp_pressure_charge(struct amqp_conn *conn, enum amqp_memory kind, size_t size);
void amqp_pressure_release(struct amqp_conn *conn, enum amqp_memory kind, size_t size);
// Whether the role and the tenant may hold `size` more bytes for a long time. If so, call
// broker_principal_charge.
bool amqp_pressure_admits_state(struct amqp_conn *conn, size_t size);

// Called when the method frame of a publish has arrived.
void amqp_pressure_on_publish(struct amqp_conn *conn);
// Called when the header of a large body has arrived. No frame is read until the whole body is
// charged. Returns false if memory is short and the connection cannot wait, since other bodies are
// incomplete.
bool amqp_pressure_on_body(struct amqp_channel *channel);
void amqp_pressure_charge_incoming(struct amqp_channel *channel, size_t size);
void amqp_pressure_clear_incoming(struct amqp_channel *channel);  // the channel expects a method

// Pauses or resumes the reading, and sends connection.unblocked.
void amqp_pressure_update(struct amqp_conn *conn);
// For the connection's timer: sends connection.blocked, and begins to shed publishes.
void amqp_pressure_check(struct amqp_conn *conn);

#endif
