// A receiver takes messages from one queue: for one consumer, or for the gets of one channel. It
// keeps its place and its unsettled messages when the queue moves, and waits for the queue for as
// long as that takes.
//
//   open -> consume -> [cancel] -> close          open -> get, get, ... -> close
//
// Loop: the server's; links.h has the rules for callbacks.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_RECEIVER_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_RECEIVER_H

#include "broker/listeners/amqp/link/links.h"

struct amqp_receiver;
struct amqp_held;  // an unsettled message; valid until it is settled or its receiver is closed

struct amqp_receiver_events {
    // Called for each delivery. For a get it is called just before the completion, and
    // `event->messages` is the number of messages that remain.
    void (*delivered)(void *context, struct amqp_held *held, const struct amqp_queue_event *event);
    // Called when an accepted consumer has ended without a cancel: the queue was deleted, or has
    // refused the consumer after a move. Its messages may still be settled. May be NULL for gets.
    void (*cancelled)(void *context);
};

struct amqp_receiver *amqp_receiver_open(struct amqp_server *server,
                                         const struct amqp_destination *queue,
                                         const struct amqp_receiver_events *events, void *context);

// Called at most once. After any result but AMQP_QUEUE_OK the caller closes the receiver.
void amqp_receiver_consume(struct amqp_receiver *receiver, const struct amqp_consume *consume,
                           struct amqp_completion completion);
// Credit in bytes is the only limit of the deliveries under way, so it should stay below a few MiB.
// The calls of one turn are sent as one request.
void amqp_receiver_credit(struct amqp_receiver *receiver, struct amqp_credit credit);
// Deliveries may come until the completion, and none comes after it.
void amqp_receiver_cancel(struct amqp_receiver *receiver, struct amqp_completion completion);
void amqp_receiver_get(struct amqp_receiver *receiver, struct amqp_completion completion);

// Claims a message that the caller took while it owned the queue.
struct amqp_held *amqp_receiver_adopt(struct amqp_receiver *receiver, struct amqp_message_id id);
// In a stream, a message may be released only within `delivered`, and all later ones in flight must
// be released, too. The stream then resumes at the first of them.
void amqp_receiver_settle(struct amqp_receiver *receiver, struct amqp_held *held,
                          enum amqp_outcome outcome);
// Completes when the acknowledgements so far are stored.
void amqp_receiver_flush(struct amqp_receiver *receiver, struct amqp_completion completion);

// Ends a receiver, whatever its state, and requeues its unsettled messages. No event follows, but
// pending completions still run. `completion` runs when the receiver's acknowledgements are stored
// and an auto-delete is done.
void amqp_receiver_close(struct amqp_receiver *receiver, struct amqp_completion completion);

#endif
