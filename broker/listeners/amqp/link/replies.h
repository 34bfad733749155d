// Direct reply-to. A channel that consumes AMQP_REPLY_TO has a reply box, whose address names its
// broker and its loop and has a secret. Nothing is stored, and a reply arrives at most once.
//
// Loop: the server's; links.h has the rules for callbacks.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_REPLIES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_REPLIES_H

#include "broker/listeners/amqp/link/links.h"

#define AMQP_REPLY_TO "amq.rabbitmq.reply-to"

struct amqp_reply_box;
// The callback borrows the message. The session drops it if the client's output is full.
typedef void amqp_reply_fn(void *context, const struct amqp_message *message);

// Only publishers of the namespace `space` reach the box.
struct amqp_reply_box *amqp_reply_box_open(struct amqp_server *server, struct rt_bytes space,
                                           amqp_reply_fn *on_reply, void *context);
// The value for the property reply-to: AMQP_REPLY_TO, a dot and more. Valid as long as the box.
struct rt_bytes amqp_reply_box_address(const struct amqp_reply_box *box);
void amqp_reply_box_close(struct amqp_reply_box *box);

// Whether a routing key or the name of a queue begins with AMQP_REPLY_TO and a dot.
bool amqp_reply_is_address(struct rt_bytes name);
// Sends a reply. The result is AMQP_QUEUE_OK if the box is open, and AMQP_QUEUE_DELETED if there is
// none. With a NULL message it only checks that. The caller limits how many replies are in flight.
void amqp_reply_send(struct amqp_server *server, struct rt_bytes space, struct rt_bytes address,
                     const struct amqp_message *message, struct amqp_completion completion);

#endif
