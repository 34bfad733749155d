// Pipes between brokers. One stream carries all pipes from a loop to a broker. Its uplink makes the
// calls; its downlink answers them, and continues each pipe to the loop of its queue.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_STREAMS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_STREAMS_H

#include "broker/listeners/amqp/link/pipes.h"

// Returns the carrier to a broker (broker/service/machines/brokers.h), for a pipe that opens now.
struct amqp_carrier *amqp_uplink_carrier(struct amqp_links *links, struct rt_bytes broker);
void amqp_uplinks_stop(struct amqp_links *links);

void amqp_downlinks_open(struct amqp_links *links);
void amqp_downlinks_stop(struct amqp_links *links);

enum { AMQP_PIECE_SIZE_MAX = 1 << 20 };

// A piece has to fit into a frame of Pulsar's protocol.
static inline size_t amqp_piece_size_max(const struct amqp_links *links) {
    size_t size = broker_service_message_size_max(links->server->service);
    return size < AMQP_PIECE_SIZE_MAX ? size : AMQP_PIECE_SIZE_MAX;
}

#endif
