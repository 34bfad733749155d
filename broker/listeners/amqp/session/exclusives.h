// The exclusive queues of a connection, which end with it.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_EXCLUSIVES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_EXCLUSIVES_H

#include "broker/listeners/amqp/session/conn.h"

// `queue` must be the vhost's own definition. Does nothing if the connection has it already.
void amqp_exclusives_add(struct amqp_conn *conn, const struct amqp_queue_definition *queue);
// Deletes all exclusive queues. The connection is woken whenever its count `deletions` falls.
void amqp_exclusives_delete(struct amqp_conn *conn);

#endif
