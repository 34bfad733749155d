// Turns a request and a model into a refusal, or into the record edits that carry it out. Pure. The
// edits fail as a whole if a relevant part of the model was out of date.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_PLAN_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_PLAN_H

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/change.h"
#include "broker/listeners/amqp/topology/model.h"
#include "runtime/arena.h"

// Limits of one record and of one vhost.
enum {
    AMQP_ARGUMENTS_SIZE_MAX = 16 << 10,
    AMQP_VHOST_RECORDS_MAX = 1000000,
    AMQP_VHOST_BYTES_MAX = 128 << 20,  // resident, on one loop
    AMQP_VHOST_POLICIES_MAX = 1024
};

// A request, and what its caller adds for a new exchange or queue.
struct amqp_intent {
    struct amqp_change_request request;
    uint64_t new_id;
    struct rt_bytes generated_name;  // of a server-named queue, whose request has no name
    struct rt_bytes broker;          // this broker
    uint32_t loop;
};
struct rt_bytes amqp_intent_name(const struct amqp_intent *intent);

struct amqp_stripped_names {
    struct amqp_name name, source;
};
// Makes the checks that do not depend on the vhost's state, and strips the names of the request.
enum proto_amqp_code amqp_request_prepare(struct amqp_change_request *request,
                                          struct amqp_stripped_names *room, const char *vhost_name,
                                          struct proto_amqp_error *error);

// Zeroed at first, and again after amqp_plan_fini.
struct amqp_plan {
    struct broker_folder_edit *edits;
    size_t count, capacity;
    bool adds_stored_queue, adds_stream;
    bool deletes_candidate;  // a queue that x-consistent-hash or x-local-random may choose
    struct rt_arena arena;
};
// The request must have passed amqp_request_prepare. Success without edits means that there is
// nothing to do.
enum proto_amqp_code amqp_plan_build(struct amqp_plan *plan, const struct amqp_model *model,
                                     const struct amqp_intent *intent,
                                     struct proto_amqp_error *error);
// Adds the deletion of an orphan, a tombstone, or an unused exchange. It fails if the exchange was
// bound meanwhile.
void amqp_plan_add_removal(struct amqp_plan *plan, const struct amqp_item *item);
void amqp_plan_fini(struct amqp_plan *plan);

#endif
