// The load manager of the leader: makes a plan once a minute and after a broker has joined, and
// moves and splits bundles by requests to their owners, as Pulsar's leader does. Brokers that are
// not the leader do nothing here.
//
// Loop: that of the owners.
#ifndef GEMINGA_BROKER_BALANCER_MANAGER_H
#define GEMINGA_BROKER_BALANCER_MANAGER_H

#include "broker/cluster/owners/owners.h"
#include "broker/cluster/placement/moves.h"

struct broker_load_manager;

// A request to the admin API of a broker.
struct broker_load_request {
    const char *method, *path;                                      // the path has the query
    const char *body;                                               // NULL: none
    struct broker_urls urls;                                        // of the broker
    void (*done)(struct broker_load_request *request, int status);  // 0: no answer
};

struct broker_load_manager_options {
    struct broker_owners *owners;
    const struct broker_load_settings *settings;  // borrowed; they may change
    // Sends a request and calls `done` later, once.
    void (*send)(void *context, struct broker_load_request *request);
    void *context;
};

struct broker_load_manager *broker_load_manager_open(
    struct rt_loop *loop, const struct broker_load_manager_options *options);
// Waits for requests under way, which the caller ends.
void broker_load_manager_close(struct broker_load_manager *manager, struct rt_task *closed);

struct broker_load_counts {  // since the start of this broker
    uint64_t moved_bundles, split_bundles;
    uint64_t relieved_brokers;  // one in each round in which it gave up bundles
};
struct broker_load_counts broker_load_manager_counts(const struct broker_load_manager *manager);

// Returns what the leader would move now, and its last decisions with their reasons.
json_t *broker_load_manager_explain(struct broker_load_manager *manager);

#endif
