// The queues that run on one loop. Links reach them through `queue_host` of the server.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUES_H

#include "broker/listeners/amqp/core/queue_events.h"
#include "runtime/loop.h"

void amqp_queues_open(struct amqp_server *server);
// Ends all queues, and defers `closed` when their operations have completed. Links and topology
// close afterwards; until then an attachment gets ENDED.
void amqp_queues_close(struct amqp_server *server, struct rt_task *closed);

// Reports each open queue of this loop. `visit` must not send requests.
typedef void amqp_queue_visit_fn(void *context, const struct amqp_queue_address *address,
                                 const struct amqp_queue_figures *figures);
void amqp_queues_visit(struct amqp_server *server, amqp_queue_visit_fn *visit, void *context);
// False: no queue with this id is open on this loop.
bool amqp_queues_figures(struct amqp_server *server, uint64_t id,
                         struct amqp_queue_figures *figures);

#endif
