// What happens to the head of a queue: it dies, goes to a consumer or a get, or stays.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DISPATCH_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DISPATCH_H

#include "broker/listeners/amqp/queue/queue.h"

// Returns true if the queue is calm: nothing more will happen to it without a request or an alarm.
// Otherwise it is woken again.
bool amqp_queue_dispatch(struct amqp_queue *queue);

#endif
