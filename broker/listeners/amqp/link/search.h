// Finds the carrier that leads to a queue now.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_SEARCH_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_SEARCH_H

#include "broker/listeners/amqp/link/pipes.h"
#include "broker/service/resolve.h"

enum amqp_search_result {
    AMQP_SEARCH_FOUND,
    AMQP_SEARCH_UNKNOWN,  // a later search may find it
    AMQP_SEARCH_GONE,     // it was in the memory of a broker that has ended
};

struct amqp_search {
    struct amqp_links *links;
    const struct amqp_destination *destination;
    // Runs once for each start, perhaps within it. `carrier` and `why` are valid during the call.
    void (*done)(struct amqp_search *search, enum amqp_search_result result);
    struct amqp_carrier *carrier;
    const char *why;  // with AMQP_SEARCH_UNKNOWN

    struct broker_owner_query owner;  // private from here
    struct amqp_broker_query *brokers;
    uint64_t unlisted_until_ns;  // when the broker counts as ended; 0: it was last seen registered
};

// `failures` counts the attempts since the queue was last reached.
void amqp_search_start(struct amqp_search *search, unsigned failures);
void amqp_search_abandon(struct amqp_search *search);  // harmless if it is not under way

// Clients can see and forge the addresses of reply boxes. So such a destination has this hash in
// `broker` instead of a name, and only a registered broker with that hash is called.
uint64_t amqp_broker_hash(struct rt_bytes name);
uint64_t amqp_own_broker_hash(const struct amqp_links *links);

#endif
