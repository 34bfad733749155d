// The memory of a connection, and whether its socket is read.
//
// For lack of room the reading stops only at a publish. So a connection that has stopped
// publishing can always acknowledge, and one that only consumes is never held up.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PRESSURE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PRESSURE_H

#include "broker/listeners/amqp/session/conn.h"

void amqp_pressure_charge(struct amqp_conn *conn, enum amqp_memory kind, size_t size);
void amqp_pressure_release(struct amqp_conn *conn, enum amqp_memory kind, size_t size);
// Whether the loop or the client's role has no memory left.
bool amqp_pressure_is_exhausted(struct amqp_conn *conn);

// The method frame of a publish has arrived.
void amqp_pressure_note_publish(struct amqp_conn *conn);
// Pauses or resumes the reading, and sends connection.unblocked.
void amqp_pressure_steer(struct amqp_conn *conn);
// For the connection's timer: sends connection.blocked, and begins to shed publishes.
void amqp_pressure_check(struct amqp_conn *conn);

#endif
