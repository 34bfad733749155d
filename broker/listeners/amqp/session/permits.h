// What a connection may do. A right that it has is watched, so its use costs nothing. A right that
// it lacks is looked up again before a refusal. channel.h explains `again`.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PERMITS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PERMITS_H

#include "broker/listeners/amqp/session/channel.h"

void amqp_permits_add_rights(struct amqp_conn *conn, unsigned rights);
void amqp_permits_end(struct amqp_conn *conn);

// Whether the connection has all these rights. `kind` is "queue" or "exchange".
bool amqp_permits_allow(struct amqp_channel *channel, unsigned rights, const char *kind,
                        struct rt_bytes name, amqp_step_fn *again);
// Whether it may use the queue's subscription on the topic of x-pulsar-topic, which may be empty.
bool amqp_permits_allow_topic(struct amqp_channel *channel, struct rt_bytes topic,
                              struct rt_bytes queue, amqp_step_fn *again);
// Returns the method's queue if it exists and the connection may take its messages.
const struct amqp_queue_definition *amqp_permits_readable_queue(
    struct amqp_channel *channel, const struct proto_amqp_method *method, amqp_step_fn *again);

#endif
