// Wakes and ends connections. Nothing is freed in this file; that happens in the sessions' next
// turn.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CONN_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CONN_H

#include "broker/listeners/amqp/session/output.h"

// Schedule the connection or the channel for the next turn of the sessions.
void amqp_sessions_wake(struct amqp_sessions *sessions);
void amqp_conn_wake(struct amqp_conn *conn);
void amqp_channel_wake(struct amqp_channel *channel);
// Makes the connection's timer fire no later than `deadline_ns`.
void amqp_conn_check_by(struct amqp_conn *conn, uint64_t deadline_ns);
// `limit_ms` is the time that the state may last, or AMQP_NEVER.
void amqp_conn_set_state(struct amqp_conn *conn, enum amqp_conn_state state, uint64_t limit_ms);
// Whether the connection's tenant has used up its time in this turn.
bool amqp_conn_should_yield(const struct amqp_conn *conn);
// Returns the uthash value of a key that a client chose.
unsigned amqp_conn_hash(const struct amqp_conn *conn, struct rt_bytes key);

void amqp_conn_log_close(struct amqp_conn *conn, const char *reason);
// Sends connection.close, unless the connection is closing already. `cause` is a method's id or 0.
void amqp_conn_refuse(struct amqp_conn *conn, uint32_t cause, const struct proto_amqp_error *error);
void amqp_conn_fail(struct amqp_conn *conn, uint32_t cause, enum proto_amqp_code code,
                    const char *format, ...) RT_PRINTF(4, 5);
// Ends the connection without sending a method, except a close-ok that is still owed. `reason` is
// for the log, or NULL.
void amqp_conn_hang_up(struct amqp_conn *conn, const char *reason);
// Ends AMQP_CONN_FINISHING. Sends close-ok if the client has asked to close and all its earlier
// commands are complete. Otherwise the client gets error 320.
void amqp_conn_conclude(struct amqp_conn *conn);

#endif
