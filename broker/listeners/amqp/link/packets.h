// A packet is what travels through a pipe (pipes.h), between loops or between brokers. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_PACKETS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_PACKETS_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/link/links.h"

enum amqp_packet_kind {
    AMQP_PACKET_ATTACH,
    AMQP_PACKET_REQUEST,
    AMQP_PACKET_DETACH,
    AMQP_PACKET_EVENT,  // the only kind that comes from a queue
    AMQP_PACKET_KIND_COUNT
};

struct amqp_packet {
    enum amqp_packet_kind kind;
    uint64_t pipe;
    union {
        const struct amqp_destination *destination;
        struct amqp_queue_request request;
        bool may_return;
        struct amqp_queue_event event;
    };
};

const struct amqp_message *amqp_packet_message(const struct amqp_packet *packet);  // or NULL
// The copy and its texts are one block, for rt_free().
struct amqp_destination *amqp_destination_copy(const struct amqp_destination *destination);

// A first-in, first-out queue that owns what its packets point to. A zeroed one is empty, and an
// empty one has no memory. It may be handed to another loop.
struct amqp_packets {
    struct amqp_packet_block *first, *last;
};
// Holds the packet's message, and copies everything else.
void amqp_packets_push(struct amqp_packets *packets, const struct amqp_packet *packet);
// Returns the packet at `index`, where 0 is the oldest, or NULL if there is none.
const struct amqp_packet *amqp_packets_at(const struct amqp_packets *packets, size_t index);
void amqp_packets_pop(struct amqp_packets *packets);
void amqp_packets_clear(struct amqp_packets *packets);

#endif
