// Pipes between brokers. One stream carries all pipes from a loop to a broker. Its uplink makes the
// calls; its downlink answers them, and continues each pipe to the loop of its queue.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_STREAMS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_STREAMS_H

#include "broker/listeners/amqp/link/pipes.h"

// Returns the carrier to a broker (broker/service/rpc/brokers.h), for a pipe that opens now.
struct amqp_carrier *amqp_uplink_carrier(struct amqp_links *links, struct rt_bytes broker);
void amqp_uplinks_stop(struct amqp_links *links);

void amqp_downlinks_open(struct amqp_links *links);
void amqp_downlinks_stop(struct amqp_links *links);

#endif
