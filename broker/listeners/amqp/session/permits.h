// What a connection may do. Rights that it has are cached and watched, so using them costs nothing.
// A missing right is looked up again before a refusal. channel.h explains `again`.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PERMITS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_PERMITS_H

#include "broker/listeners/amqp/session/channel.h"
#include "broker/listeners/amqp/topology/route.h"

void amqp_permits_set_rights(struct amqp_conn *conn, unsigned rights);
void amqp_permits_end(struct amqp_conn *conn);

bool amqp_permits_allow_change(struct amqp_channel *channel,
                               const struct amqp_change_request *request, amqp_step_fn *again);
// Returns the method's queue if it exists and the connection may take its messages.
const struct amqp_queue_definition *amqp_permits_readable_queue(
    struct amqp_channel *channel, const struct proto_amqp_method *method, amqp_step_fn *again);
// `queue` is NULL if there is none of that name.
bool amqp_permits_allow_deletion(struct amqp_channel *channel, struct rt_bytes name,
                                 const struct amqp_queue_definition *queue, amqp_step_fn *again);
// Closes the subscriber's channel when it may not read its queue any more.
void amqp_permits_watch(struct amqp_subscriber *subscriber);
// Closes the channel if the message is a dead letter from a topic that the client is denied.
void amqp_permits_check_delivery(struct amqp_channel *channel, const struct amqp_message *message);

// A publish calls these three in this order. The connection caches their results.
bool amqp_permits_allow_publish(struct amqp_channel *channel, struct rt_bytes exchange,
                                amqp_step_fn *again);
bool amqp_permits_allow_any_user_id(const struct amqp_conn *conn);
bool amqp_permits_allow_route(struct amqp_channel *channel, const struct amqp_message *message,
                              const struct amqp_route *route, amqp_step_fn *again);

#endif
