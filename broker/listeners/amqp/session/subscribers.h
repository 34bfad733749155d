// The consumers and gets of a channel: their deliveries, their credit and their end.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SUBSCRIBERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_SUBSCRIBERS_H

#include "broker/listeners/amqp/session/channel.h"

// Both return a subscriber with an open receiver. With no queue the consumer is for direct
// reply-to.
struct amqp_subscriber *amqp_subscriber_for_consume(struct amqp_channel *channel,
                                                    const struct amqp_queue_definition *queue,
                                                    const struct proto_amqp_method *method,
                                                    struct rt_bytes tag);
struct amqp_subscriber *amqp_subscriber_for_get(struct amqp_channel *channel,
                                                const struct amqp_queue_definition *queue);
struct amqp_subscriber *amqp_subscriber_find(const struct amqp_channel *channel,
                                             struct rt_bytes tag);
void amqp_subscriber_unref(struct amqp_subscriber *subscriber);

// Returns the credit that a consumer should get now, and counts it as given.
struct amqp_credit amqp_subscriber_take_credit(struct amqp_subscriber *subscriber);
// Adjusts the credit of all consumers after the free capacity of the channel or the socket has
// changed.
void amqp_subscribers_give_credit(struct amqp_channel *channel);

// Call this once the delivery is removed from the channel's tags, and then
// amqp_subscriber_close_if_idle.
void amqp_subscriber_settle(const struct amqp_settlement *settlement);
// Closes the subscriber if it has no further use.
void amqp_subscriber_close_if_idle(struct amqp_subscriber *subscriber);
// Stops deliveries to the subscriber and frees its tag. This may close the subscriber.
void amqp_subscriber_retire(struct amqp_subscriber *subscriber);
// Closes all subscribers, which requeues their messages.
void amqp_subscribers_close(struct amqp_channel *channel);

#endif
