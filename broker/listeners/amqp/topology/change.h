// Declares, deletes, binds and unbinds, with RabbitMQ's checks, codes and texts. Before a change is
// refused because of the vhost's state, it syncs the vhost. No permission is checked.
//
// Any number of changes may be under way. Changes of one exchange, queue, binding or policy keep
// their order; a caller awaits a declare before it binds.
//
// Loop: the vhost's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_CHANGE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_CHANGE_H

#include "broker/listeners/amqp/topology/vhost.h"

// Each comment names the members that the action reads.
enum amqp_action {
    // `name`, `type`, `arguments`, `is_passive`, `is_durable`, `is_auto_delete`, `is_internal`
    AMQP_DECLARE_EXCHANGE,
    AMQP_DELETE_EXCHANGE,  // `name`, `if_unused`
    // `name` (empty: it is generated), `arguments`, `is_passive`, `is_durable`, `is_auto_delete`,
    // `is_exclusive`, `connection`. The topic of a new queue is created by its first attachment.
    AMQP_DECLARE_QUEUE,
    // `name`, `queue_id`: removes the record, its bindings, and the auto-delete exchanges that this
    // leaves unused. A client's queue.delete goes to the running queue first. For an in-memory
    // queue the deletion is retried after an error.
    AMQP_DELETE_QUEUE,
    // `source`, `name` (the destination), `is_to_exchange`, `key`, `arguments`, `connection`
    AMQP_BIND,
    AMQP_UNBIND,  // the same
    // `name`, `is_of_operator`, `pattern`, `apply_to`, `priority`, `arguments` (the definition)
    AMQP_PUT_POLICY,
    AMQP_DELETE_POLICY,  // `name`, `is_of_operator`
    // `type` (the default x-queue-type), `arguments` (description and tags).
    // What the request lacks stays as it is.
    AMQP_PUT_VHOST,
    AMQP_ACTION_COUNT
};

// Names are as the client sent them, except for the rule about a channel's last declared queue.
struct amqp_change_request {
    enum amqp_action action;
    struct rt_bytes name, type, source, key, pattern, apply_to;
    struct rt_bytes arguments;  // a valid table
    bool is_passive, is_durable, is_auto_delete, is_internal, is_exclusive, if_unused;
    bool is_to_exchange, is_of_operator;
    int32_t priority;
    uint64_t queue_id;
    // If not 0, the declare, bind or unbind replicates another cluster's change. A new exchange or
    // queue gets this id. A binding from the default exchange then stands for an alias.
    uint64_t copied_id;
    uint64_t connection;  // random, since all brokers share these ids; 0: the management API
};

// Set `done` and zero the rest before use.
struct amqp_change {
    void (*done)(struct amqp_change *change);

    // The results. Code 0 is success. After 541 (internal error) the change may have been made.
    struct proto_amqp_error error;
    bool has_changed;  // something was created, replaced or removed
    // After a successful AMQP_DECLARE_QUEUE: the queue of the vhost, as from amqp_queue_find.
    const struct amqp_queue_definition *queue;

    struct amqp_job *job;  // private
};

// Returns true if the results are ready at once, as for most repeated declares. Otherwise `done` is
// called once all loops have the change. The request is copied. If `change` is NULL, no result is
// reported, and the caller need not keep holding the vhost.
bool amqp_change_start(struct amqp_change *change, struct amqp_vhost *vhost,
                       const struct amqp_change_request *request);
// Cancels the callback: `done` is not called, and the struct may be freed. The change continues,
// but an exclusive or server-named queue that it creates is deleted again. Harmless if no change is
// under way.
void amqp_change_abandon(struct amqp_change *change);

// Makes the checks that do not depend on the vhost's contents. It does not check that the named
// objects exist. Pure.
enum proto_amqp_code amqp_change_check(const struct amqp_change_request *request,
                                       struct rt_bytes space, const char *vhost_name,
                                       struct proto_amqp_error *error);
// Checks a bind against the type of its source. `queue_arguments` are those of the destination,
// if that is a queue. Pure.
enum proto_amqp_code amqp_change_check_binding(const struct amqp_change_request *request,
                                               const struct amqp_exchange *source,
                                               struct rt_bytes queue_arguments,
                                               struct proto_amqp_error *error);

#endif
