// The queues that run on one loop. Links reach them through `queue_host` of the server.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUES_H

#include "broker/listeners/amqp/core/queue_events.h"
#include "runtime/loop.h"

void amqp_queues_open(struct amqp_server *server);
// Sends no more dead letters, and waits a short time for the answers to letters under way.
void amqp_queues_drain(struct amqp_server *server, struct rt_task *drained);
// Ends all queues. A later attachment gets ENDED.
void amqp_queues_stop(struct amqp_server *server, struct rt_task *stopped);
// Waits for the operations of the queues. The links have stopped, and nothing attaches any more.
void amqp_queues_close(struct amqp_server *server, struct rt_task *closed);
void amqp_queues_free(struct amqp_server *server);  // also if they were never opened

// Calls `visit` for the queue with this number if it is open. Returns the next number, or 0 at the
// end. A loop numbers its queues in rising order from 1. `visit` must not send requests.
typedef void amqp_queue_visit_fn(void *context, const struct amqp_queue_address *address,
                                 const struct amqp_queue_stats *stats);
uint64_t amqp_queues_visit(struct amqp_server *server, uint64_t number, amqp_queue_visit_fn *visit,
                           void *context);
// Reports the queue with this id if it is open on this loop.
void amqp_queues_visit_id(struct amqp_server *server, uint64_t id, amqp_queue_visit_fn *visit,
                          void *context);
// Returns false if no queue with this id is open on this loop.
bool amqp_queues_stats(struct amqp_server *server, uint64_t id, struct amqp_queue_stats *stats);
// Returns the longest time for which a client of the queue has held messages and settled none.
uint64_t amqp_queues_silence_s(struct amqp_server *server, uint64_t id);

#endif
