// A queue may move while copies of its dead letters are in flight. The former owner then claims
// these messages at the new owner, like a consumer, and acknowledges them when the copies are
// stored. So the new owner does not send them again. A stopping broker waits for its handovers.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_HANDOVER_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_HANDOVER_H

#include "broker/listeners/amqp/queue/queue.h"

struct amqp_handover;

// The caller must add `count` messages right away. The handover frees itself when all are resolved.
struct amqp_handover *amqp_handover_start(const struct amqp_queue *queue, size_t count);
size_t amqp_handover_add(struct amqp_handover *handover, struct amqp_message_id id);  // its index
void amqp_handover_resolve(struct amqp_handover *handover, size_t index, bool is_stored);

#endif
