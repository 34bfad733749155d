// The head of a queue: the first of its requeued messages and the ready messages of its backlog.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_HEAD_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_HEAD_H

#include "broker/listeners/amqp/queue/taken.h"

struct amqp_head {
    struct amqp_traits traits;
    struct amqp_taken *returned;         // NULL: the message is still in the backlog
    const struct amqp_message *message;  // borrowed; NULL: its body has not been fetched
};

enum amqp_head_state {
    AMQP_HEAD_FOUND,
    AMQP_HEAD_NONE,
    AMQP_HEAD_UNREAD  // The queue is woken when it is known.
};

// With `wants_bodies` it fetches the first requeued messages. The head is valid until the queue or
// its backlog changes.
enum amqp_head_state amqp_head_find(struct amqp_queue *queue, bool wants_bodies,
                                    struct amqp_head *head);
// Takes the head off the queue. The result has the head's `message`; the caller moves it to its
// next place.
struct amqp_taken *amqp_head_take(struct amqp_queue *queue, const struct amqp_head *head);
// Call this before each take. If it returns false, the queue is woken when the backlog is ready.
bool amqp_head_may_take(struct amqp_queue *queue, const struct amqp_head *head);

#endif
