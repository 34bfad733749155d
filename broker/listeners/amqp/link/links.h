// How sessions, the management API and dead letters reach a queue, wherever it runs. A loop has one
// link to each queue in use, which opens with the first request and closes when it is idle. Callers
// do not notice when a queue moves. receiver.h is for consuming, replies.h for direct reply-to.
//
// Loop: the server's. No callback runs within a function of these three headers, and each callback
// may call all of them.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_LINKS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_LINKS_H

#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/queue_events.h"
#include "broker/listeners/amqp/core/server.h"

// A request fails after this time, unless a memory queue delays it because it is full.
enum { AMQP_LINK_TIMEOUT_MS = 30000 };

// Where a queue runs, by its record. It is copied when a link opens.
struct amqp_destination {
    struct amqp_queue_address address;
    struct rt_bytes topic;   // the full name of the topic at whose owner it runs; empty: in memory
    struct rt_bytes broker;  // of a memory queue (broker/service/rpc/brokers.h)
    uint32_t loop;           // of a memory queue
    bool counts_failures;
};

static inline struct amqp_destination amqp_destination_of(
    const struct amqp_queue_definition *queue) {
    return (struct amqp_destination){queue->address, queue->topic, queue->broker, queue->loop,
                                     queue->terms.is_quorum};
}

// `done` runs exactly once, and cannot be cancelled: the caller keeps `context` until then. The
// answer is valid during the call. Any request can have these results:
//
//   AMQP_QUEUE_DELETED  the queue is gone
//   AMQP_QUEUE_FAILED   no answer came in time, or the broker stops; it may have been carried out
struct amqp_completion {
    void (*done)(void *context, uint64_t cookie, const struct amqp_queue_event *answer);  // or NULL
    void *context;
    uint64_t cookie;
};

// Holds the message until the answer. The publishes of a loop reach a queue in their order. The
// caller limits how many are under way.
void amqp_link_publish(struct amqp_server *server, const struct amqp_destination *queue,
                       const struct amqp_message *message, struct amqp_completion completion);
struct amqp_letter {
    uint64_t identity;  // A stored queue drops a dead letter whose identity it has stored lately.
    bool is_copy;       // The queue may have it already. It is delivered with `redelivered`.
};
void amqp_link_publish_letter(struct amqp_server *server, const struct amqp_destination *queue,
                              const struct amqp_message *message, struct amqp_letter letter,
                              struct amqp_completion completion);
// Sends DECLARE, PURGE, DELETE or STATS; of `request` only `kind` and `deletion` are read. Any
// result but DELETED and FAILED means that the queue runs and its topic exists.
void amqp_link_ask(struct amqp_server *server, const struct amqp_destination *queue,
                   const struct amqp_queue_request *request, struct amqp_completion completion);

// FOR THE LISTENER, on each loop

void amqp_links_open(struct amqp_server *server);
// Detaches from the queues of this loop; pending and later requests fail. Runs before the other
// modules stop, since they may wait for a completion.
void amqp_links_stop(struct amqp_server *server, struct rt_task *stopped);
// Waits until all receivers have closed and all completions have run.
void amqp_links_close(struct amqp_server *server, struct rt_task *closed);
// Called in destroy(), also if the links were never opened.
void amqp_links_free(struct amqp_server *server);

#endif
