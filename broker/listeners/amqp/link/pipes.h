// A pipe is one attachment to a queue, seen from the loop that sends the requests. It is lossless
// and ordered until it ends. A carrier transports the packets of many pipes to one loop of this
// broker (posts.h) or to another broker (streams.h).
//
// Loop: the sender's. No event runs within a call from the pipe's owner.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_PIPES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_PIPES_H

#include "broker/listeners/amqp/link/packets.h"
#include "broker/listeners/amqp/link/state.h"

struct amqp_carrier {
    void (*send)(struct amqp_carrier *carrier, const struct amqp_packet *packet);
    struct amqp_pipe *pipes;  // uthash by id
    uint64_t last_id;
};

struct amqp_pipe {
    // The callback may close and free this pipe.
    void (*on_event)(struct amqp_pipe *pipe, const struct amqp_queue_event *event);
    struct amqp_carrier *carrier;  // NULL: the pipe is closed
    uint64_t id;
    UT_hash_handle hh;
};

void amqp_pipe_open(struct amqp_pipe *pipe, struct amqp_carrier *carrier,
                    const struct amqp_destination *destination);
void amqp_pipe_send(const struct amqp_pipe *pipe, const struct amqp_queue_request *request);
void amqp_pipe_close(struct amqp_pipe *pipe, bool may_return);  // harmless if it is closed

// Passes an event to its pipe, if that is still open.
void amqp_carrier_receive(struct amqp_carrier *carrier, const struct amqp_packet *packet);
// Closes all pipes, and gives each ENDED with AMQP_QUEUE_MOVED.
void amqp_carrier_break(struct amqp_carrier *carrier);

#endif
