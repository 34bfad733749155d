// The consumers of a stream. Each reads with its own replay and holds no messages: a settlement
// only frees prefetch. Its link tracks its position, and tells the next owner.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_READERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_READERS_H

#include "broker/listeners/amqp/queue/consumers.h"

// For a stream, these replace the corresponding functions of consumers.h.
void amqp_reader_subscribe(struct amqp_queue_consumer *consumer,
                           const struct amqp_queue_request *consume);
void amqp_reader_settle(struct amqp_queue_consumer *consumer, struct amqp_message_id id,
                        enum amqp_outcome outcome);
// Admits the new consumers whose start position is known, and delivers messages.
void amqp_readers_serve(struct amqp_queue *queue);

#endif
