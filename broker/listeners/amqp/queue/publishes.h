// Appends or refuses publishes, and answers them in their order.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_PUBLISHES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_PUBLISHES_H

#include "broker/listeners/amqp/queue/queue.h"

void amqp_queue_publish(struct amqp_attachment *attachment,
                        const struct amqp_queue_request *request);
// Resumes the publishes that have waited to see whether consumers free capacity for them.
void amqp_queue_publishes_decide(struct amqp_queue *queue);
void amqp_queue_on_appended(void *context, rt_err err);  // the event of the backlog
void amqp_queue_publishes_fini(struct amqp_queue *queue);

#endif
