// Chooses one of an exchange's destinations by weighted rendezvous hashing. Pure.
//
// The choice depends only on the hash and on the destinations' names and weights, and not on their
// order. A new destination takes its share from all others, and nothing moves between those.
// Applications rely on a key keeping its queue, so none of these functions may change its results.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_CHOICE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_CHOICE_H

#include "broker/listeners/amqp/core/message.h"

// The arguments of an x-consistent-hash exchange.
#define AMQP_HASH_HEADER "hash-header"
#define AMQP_HASH_PROPERTY "hash-property"
bool amqp_hash_property_is_known(struct rt_bytes name);
// Hashes the header or property that the arguments name, or else the routing key. A missing value
// counts as the empty text.
uint64_t amqp_hash_message(struct rt_bytes arguments, const struct amqp_message *message);
// Reads the key of a binding. Returns false if it is no integer.
bool amqp_weight_read(struct rt_bytes key, int64_t *weight);

struct amqp_candidate {
    uint64_t seed;
    int64_t weight;  // Below 1 it is never chosen.
};
uint64_t amqp_candidate_seed(struct rt_bytes name, bool is_exchange);

// Set `hash` and zero the rest before use.
struct amqp_choice {
    uint64_t hash;
    void *target;  // the best so far
    double score;
};
// A destination that is offered several times counts with its greatest weight.
void amqp_choice_offer(struct amqp_choice *choice, struct amqp_candidate candidate, void *target);

#endif
