// A parcel is what travels through a pipe (pipes.h), between loops or between brokers. No I/O.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_PARCELS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_PARCELS_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/link/links.h"

enum amqp_parcel_kind {
    AMQP_PARCEL_ATTACH,
    AMQP_PARCEL_REQUEST,
    AMQP_PARCEL_DETACH,
    AMQP_PARCEL_EVENT,  // the only kind that comes from a queue
    AMQP_PARCEL_KIND_COUNT
};

struct amqp_parcel {
    enum amqp_parcel_kind kind;
    uint64_t pipe;
    union {
        const struct amqp_destination *destination;
        struct amqp_queue_request request;
        bool may_return;
        struct amqp_queue_event event;
    };
};

const struct amqp_message *amqp_parcel_message(const struct amqp_parcel *parcel);  // or NULL
// The copy and its texts are one block, for rt_free().
struct amqp_destination *amqp_destination_copy(const struct amqp_destination *destination);

// A first-in, first-out queue that owns what its parcels point to. A zeroed one is empty, and an
// empty one has no memory. It may be handed to another loop.
struct amqp_parcels {
    struct amqp_parcel_block *first, *last;
};
// Holds the parcel's message, and copies everything else.
void amqp_parcels_push(struct amqp_parcels *parcels, const struct amqp_parcel *parcel);
// Returns NULL if there are not so many. Index 0 is the oldest.
const struct amqp_parcel *amqp_parcels_at(const struct amqp_parcels *parcels, size_t index);
void amqp_parcels_pop(struct amqp_parcels *parcels);
void amqp_parcels_clear(struct amqp_parcels *parcels);

#endif
