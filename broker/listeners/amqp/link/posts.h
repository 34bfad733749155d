// Pipes within a broker. The packets of one turn for one loop are sent as one post, and messages go
// by reference. A loop also posts to itself, so a queue and a session never call each other
// re-entrantly.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_POSTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_POSTS_H

#include "broker/listeners/amqp/link/pipes.h"

void amqp_posts_open(struct amqp_links *links);
// Returns the carrier to the loop on which this broker would run the queue; NULL: there is none.
struct amqp_carrier *amqp_posts_carrier(struct amqp_links *links,
                                        const struct amqp_destination *destination);
// Detaches from the queues of this loop, and drops the packets that were not posted.
void amqp_posts_stop(struct amqp_links *links);

#endif
