// Restores a deleted queue together with its topic.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_QUEUE_RECORDS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_QUEUE_RECORDS_H

#include "broker/records/queues.h"

extern const struct broker_queue_records amqp_queue_records;

// Appends the bindings of a queue in the format of its tombstone.
struct amqp_end;
void amqp_tombstone_bindings_write(const struct amqp_end *queue, struct rt_buf *out);

#endif
