// Sends routed messages to their queues, and answers the publisher in the order of its publishes.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CONFIRMS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_CONFIRMS_H

#include "broker/listeners/amqp/session/channel.h"
#include "broker/listeners/amqp/topology/route.h"

// Whether the message is for a requester's address of direct reply-to.
bool amqp_confirms_is_reply(const struct amqp_message *message);
// Sends the message to the targets, and to its requester if it is a reply. Keeps a reference to it.
// In a transaction a failure sets the channel's `answer`.
void amqp_confirms_send(struct amqp_channel *channel, const struct amqp_message *message,
                        const struct amqp_route_target *targets, size_t count);
// Answers the next publish with a nack at once.
void amqp_confirms_refuse(struct amqp_channel *channel);
void amqp_confirms_return(struct amqp_channel *channel, const struct amqp_message *message);
// Answers the publishes whose turn has come.
void amqp_confirms_flush(struct amqp_channel *channel);
// Whether the channel's publishes have reached their queues; if not, it is woken when they have.
// The wait for a full in-memory queue is short, since the next command may be the one that empties
// it.
bool amqp_confirms_have_arrived(struct amqp_channel *channel, amqp_step_fn *again);
// Detaches the open publishes, which continue without the channel. If a publish without confirms
// fails later, the connection is closed.
void amqp_confirms_abandon(struct amqp_channel *channel);

#endif
