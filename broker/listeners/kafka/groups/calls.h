// Runs a request at the coordinators of the groups that it names, or at all machines of a kind.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CALLS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CALLS_H

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/groups/group.h"

// Returns Kafka's error for the end of a machine's call or append: 0, COORDINATOR_LOAD_IN_PROGRESS,
// COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR. Both arguments may be NULL.
int16_t kafka_coordinator_error(const struct broker_refusal *refusal,
                                const struct broker_location *owner);

// REQUESTS ABOUT GROUPS

// One group of a request. It borrows the request's body, response, arena and `state` until it ends.
// If the machine stops first, it fails by itself after the kind's `close`.
struct kafka_group_call {
    struct kafka_request *request;
    size_t index;               // among the names
    struct coord_group *group;  // it need not exist
    const char *client_host;    // "/127.0.0.1"
    // For an append whose completion ends the call. Its `done` is preset to do that, and may be
    // replaced.
    struct broker_machine_write write;

    struct rt_list link;  // private
};

struct kafka_group_api {
    enum broker_operation operation;  // that the client needs on each group
    // On the coordinator's loop, while no append of the group's kind is under way. Ends the call
    // now or later.
    void (*run)(struct kafka_group_call *call);
    // Called on the connection's loop if the name is invalid, the group is not permitted, or its
    // call has failed. Puts the error into the response, and removes what `run` has put there.
    void (*fail)(struct kafka_request *request, size_t index, int16_t error);
    // On the connection's loop, after the last group: ends the request. If NULL, the response is
    // sent.
    void (*finish)(struct kafka_request *request);
    // For a single-group API whose calls wait long. Runs on the coordinator's loop and forgets the
    // call, because its client has gone or the broker stops. The call then fails by itself.
    void (*withdraw)(struct kafka_group_call *call);
    bool takes_empty_name;
};

// Checks the permission for each group, and runs them one after the other. `names` is borrowed.
// The request's `state` stays the handler's, unless the API has `withdraw`.
void kafka_group_request_run(struct kafka_request *request, const struct rt_bytes *names,
                             size_t count, const struct kafka_group_api *api);
// As kafka_request_check_operations(), for these groups.
void kafka_groups_check_operations(struct kafka_request *request, const struct rt_bytes *names,
                                   size_t count, kafka_verdicts_fn *done);
// Each of these ends the call, on the coordinator's loop.
void kafka_group_call_end(struct kafka_group_call *call);
void kafka_group_call_fail(struct kafka_group_call *call, int16_t error);  // 0: as the former
void kafka_group_call_delete(struct kafka_group_call *call);  // after `prepare_deletion`

// Fails all calls of a group whose namespace was deleted.
void kafka_group_calls_fail(struct coord_group *group);

// ALL MACHINES OF THIS BROKER

// `visit` runs on the loop of each machine, one after the other, and borrows the request. `done`
// runs on the connection's loop. After an error the list is incomplete, and must not be sent.
void kafka_machines_visit(struct kafka_request *request, struct broker_machines *machines,
                          void (*visit)(struct kafka_request *request, void *state),
                          void (*done)(struct kafka_request *request, int16_t error));

#endif
