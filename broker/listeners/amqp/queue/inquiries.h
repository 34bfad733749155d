// Requests whose answers depend on the queue's messages: GET, FLUSH, DECLARE, PURGE, DELETE and
// STATS. RabbitMQ delivers, expires and drops messages before it handles the next request. In
// Geminga that may need reads, so such a request waits, for a limited time, until the queue is calm
// (dispatch.h). A request whose answer has a count also waits until the messages that were stored
// before it are counted, and gets an estimate if that takes too long.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_INQUIRIES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_INQUIRIES_H

#include "broker/listeners/amqp/queue/queue.h"

struct amqp_inquiry {
    struct rt_list link;
    struct amqp_queue *queue;
    struct amqp_asker asker;
    struct amqp_queue_request request;
    uint64_t deadline_ns;  // of the wait for a calm queue
    uint64_t count_deadline_ns, give_up_ns;
    uint64_t end;         // of the backlog's counts at the request
    uint64_t dead_total;  // of the queue at the request
    uint64_t purged;      // requeued messages
    struct amqp_backlog_op op;
};

// Queues an inquiry. A GET is served by dispatch.c.
void amqp_inquiry_add(struct amqp_attachment *attachment, const struct amqp_queue_request *request);
// These two free the inquiry.
void amqp_inquiry_answer(struct amqp_inquiry *inquiry, struct amqp_queue_event answer);
void amqp_inquiry_forget(struct amqp_inquiry *inquiry);
// If this returns true, the queue is woken when the wait is over.
bool amqp_inquiry_awaits_count(const struct amqp_inquiry *inquiry);

void amqp_inquiries_serve(struct amqp_queue *queue, bool is_calm);
void amqp_inquiries_fini(struct amqp_queue *queue);

struct amqp_queue_stats amqp_queue_stats_of(const struct amqp_queue *queue);

#endif
