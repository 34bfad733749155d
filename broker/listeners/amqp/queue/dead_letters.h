// Publishes dead messages to the dead-letter exchange, in the order of their deaths. A message is
// acknowledged when each target has stored its copy or is gone. If a target refuses or does not
// answer, the message is set aside and resent later to the targets that still lack it. With the
// strategy at-least-once it also waits until at least one queue has stored it.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DEAD_LETTERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DEAD_LETTERS_H

#include "broker/listeners/amqp/queue/taken.h"

void amqp_dead_letters_send(struct amqp_queue *queue);
// Whether one more message would be sent at once, so that its body is worth keeping.
bool amqp_dead_letters_have_capacity(const struct amqp_queue *queue);

// The outcome of the attempt to dead-letter a refused publish. The queue is woken when it ends.
struct amqp_passing {
    struct amqp_passing **attempt;  // NULL unless it is under way
    bool is_stored;                 // by each target, and there is one
};
// Makes one attempt to dead-letter a refused publish, unless too many are under way. `passing` is
// zeroed or NULL, and is borrowed until the attempt ends or is abandoned.
void amqp_dead_letters_add_refused(struct amqp_queue *queue, const struct amqp_message *message,
                                   const struct amqp_publish_origin *origin,
                                   struct amqp_passing *passing);
void amqp_passing_abandon(struct amqp_passing *passing);

// Whether at least `total` attempts have ended. `total` is an earlier value of
// `taken.unsent_total`.
bool amqp_dead_letters_have_reached(const struct amqp_queue *queue, uint64_t total);
// Whether copies await answers, so that a move would need a handover.
bool amqp_dead_letters_are_under_way(const struct amqp_queue *queue);

void amqp_dead_letters_stop(struct amqp_queue *queue);
// Returns false while answers are missing; each of them wakes the queue.
bool amqp_dead_letters_free(struct amqp_queue *queue);

#endif
