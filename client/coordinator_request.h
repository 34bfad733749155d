// Requests to transaction coordinators. Coordinator i is at the broker of partition i of the topic
// transaction_coordinator_assign. Private to client/.
//
// A request is repeated while its coordinator moves to another broker, until the operation timeout.
#ifndef GEMINGA_CLIENT_COORDINATOR_REQUEST_H
#define GEMINGA_CLIENT_COORDINATOR_REQUEST_H

#include "client/internal.h"
#include "client/topic_request.h"

// Owned by the caller, borrowed until `done` runs.
struct client_coordinator_request {
    void (*fill)(struct client_coordinator_request *request, uint64_t request_id,
                 struct proto_pulsar_command *command);
    // `answer` is NULL if the request has failed.
    void (*done)(struct client_coordinator_request *request, client_result result, const char *why,
                 const struct proto_pulsar_command *answer);
    uint64_t coordinator;
    // Storage for `fill`, since lists in a command are pointers.
    struct rt_bytes topic;
    struct proto_pulsar_txn_subscription subscription;

    struct client *client;  // private from here
    struct client_retried_request count;
    struct rt_timer timer;
    uint64_t deadline_ns;
    unsigned failures;
    bool connects;       // the attempt under way asks for the coordinator to be loaded
    bool was_loaded;     // an earlier attempt has loaded it
    char assigned[100];  // the partition
};
void client_coordinator_ask(struct client *client, uint64_t coordinator,
                            struct client_coordinator_request *self);
// As client_coordinator_ask, to the next coordinator in turn.
void client_coordinator_choose(struct client *client, struct client_coordinator_request *self);

#endif
