// Decides what a definition or a tombstone of another cluster changes in a vhost (README.md). Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_ARRIVALS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_ARRIVALS_H

#include "broker/listeners/amqp/topology/change.h"
#include "broker/listeners/amqp/topology/definitions.h"

enum amqp_arrival_step {
    AMQP_ARRIVAL_DONE,     // the vhost has it
    AMQP_ARRIVAL_CHANGES,  // `request` is to be carried out, and then the arrival decided again
    AMQP_ARRIVAL_WAITS,    // for another definition or tombstone
    AMQP_ARRIVAL_OFFERS,   // the same, after the key `offer` has been sent
    AMQP_ARRIVAL_CONFLICTS,
    AMQP_ARRIVAL_IS_INVALID
};

// Set the inputs and zero the rest before use.
struct amqp_arrival {
    const char *key;
    const json_t *value;  // NULL: a tombstone
    uint64_t unused_id;   // random

    struct amqp_change_request request;  // borrows from the arrival and from the model
    struct rt_buf offer;
    // The local queue, if `request` or `offer` merges it with the queue that has `twin_id`.
    const struct amqp_queue_item *twin;
    uint64_t twin_id;
    struct rt_buf memory;  // the record in `value`, if the request is made from that

    struct rt_buf arguments;  // private from here
    char digits[AMQP_ID_DIGITS + 1];
};

enum amqp_arrival_step amqp_arrival_decide(struct amqp_arrival *arrival,
                                           const struct amqp_model *model);
void amqp_arrival_fini(struct amqp_arrival *arrival);

#endif
