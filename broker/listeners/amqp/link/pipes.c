#include "broker/listeners/amqp/link/pipes.h"

#include <assert.h>

void amqp_pipe_open(struct amqp_pipe *pipe, struct amqp_carrier *carrier,
                    const struct amqp_destination *destination) {
    assert(!pipe->carrier);
    pipe->carrier = carrier;
    pipe->id = ++carrier->last_id;
    HASH_ADD(hh, carrier->pipes, id, sizeof(pipe->id), pipe);
    const struct amqp_packet packet = {AMQP_PACKET_ATTACH, pipe->id, .destination = destination};
    carrier->send(carrier, &packet);
}

void amqp_pipe_send(const struct amqp_pipe *pipe, const struct amqp_queue_request *request) {
    const struct amqp_packet packet = {AMQP_PACKET_REQUEST, pipe->id, .request = *request};
    pipe->carrier->send(pipe->carrier, &packet);
}

void amqp_pipe_close(struct amqp_pipe *pipe, bool may_return) {
    const struct amqp_packet packet = {AMQP_PACKET_DETACH, pipe->id, .may_return = may_return};
    struct amqp_carrier *carrier = pipe->carrier;
    if (!carrier) return;
    HASH_DEL(carrier->pipes, pipe);
    pipe->carrier = NULL;
    carrier->send(carrier, &packet);
}

void amqp_carrier_receive(struct amqp_carrier *carrier, const struct amqp_packet *packet) {
    struct amqp_pipe *pipe;
    assert(packet->kind == AMQP_PACKET_EVENT);
    HASH_FIND(hh, carrier->pipes, &packet->pipe, sizeof(packet->pipe), pipe);
    if (pipe) pipe->on_event(pipe, &packet->event);
}

void amqp_carrier_break(struct amqp_carrier *carrier) {
    const struct amqp_queue_event ended = {.kind = AMQP_EVENT_ENDED, .result = AMQP_QUEUE_MOVED};
    while (carrier->pipes) {
        struct amqp_pipe *pipe = carrier->pipes;
        amqp_pipe_close(pipe, true);
        pipe->on_event(pipe, &ended);
    }
}
