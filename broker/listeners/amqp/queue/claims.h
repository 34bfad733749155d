// How consumers keep their place and their messages when a queue moves or a link breaks.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_CLAIMS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_CLAIMS_H

#include "broker/listeners/amqp/queue/consumers.h"

// Begins the grace time if consumers of the last owner may come back.
void amqp_grace_begin(struct amqp_queue *queue, struct amqp_backlog_notes notes, bool is_exact);
void amqp_grace_check(struct amqp_queue *queue);
// Tells the backlog how many consumers the next owner has to wait for.
void amqp_grace_store_notes(struct amqp_queue *queue);

// Returns the consumer with this id, creating it or taking it from an earlier attachment if
// necessary. Returns NULL if a later attachment has it.
struct amqp_queue_consumer *amqp_claim_consumer(struct amqp_attachment *attachment, uint64_t id);
// Does nothing if the message is gone or being dead-lettered, or if another consumer holds it.
void amqp_claim_message(struct amqp_queue_consumer *consumer, struct amqp_message_id id);
void amqp_claims_finish(struct amqp_attachment *attachment);

#endif
