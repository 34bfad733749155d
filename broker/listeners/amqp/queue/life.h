// Opening a queue from its record, the order of its work in a turn, and its end.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_LIFE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_LIFE_H

#include "broker/listeners/amqp/queue/queue.h"

// Adds the queue to the loop's table. It frees itself after its end.
struct amqp_queue *amqp_queue_start(struct amqp_server *server,
                                    const struct amqp_queue_address *address);
// Removes an attachment without consumers from its queue.
void amqp_attachment_leave(struct amqp_attachment *attachment);

#endif
