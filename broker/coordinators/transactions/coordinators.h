// The transaction coordinators of a loop. A coordinator is here while this broker owns the bundle
// of its partition (assignment.h): it is loaded when the broker gets the bundle, so that time-outs
// do not wait for a client, or when the first client connects to it. Its log is created for the
// first client, so unused coordinators cost nothing.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_COORDINATORS_H
#define GEMINGA_BROKER_COORDINATORS_TRANSACTIONS_COORDINATORS_H

#include "broker/cluster/placement/work.h"
#include "broker/config/config.h"
#include "broker/coordinators/transactions/coordinator.h"
#include "broker/coordinators/transactions/remote.h"
#include "broker/topic/topic.h"

struct txn_coordinators;

struct txn_coordinators_options {
    struct broker_topics *topics;
    const struct broker_config *config;  // borrowed, as `topics`
    unsigned shard, shard_count;         // broker/types/topic_loop.h
};

// A coordinator and its place on this loop.
struct txn_seat {
    uint64_t id;
    UT_hash_handle hh;
    struct txn_coordinators *all;
    struct txn_coordinator coordinator;  // valid if is_open
    bool is_open;
    // A human-readable reason why the coordinator is not open; empty if nothing has failed.
    char trouble[200];

    bool creates, is_closing, is_evicted, is_checking;  // private from here
    unsigned failures;
    uint64_t requests;
    struct broker_load_meter meter;
    struct rt_list waiting;  // TXN_CONNECT requests
    struct broker_ask ask;
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer retry;
    struct rt_task closed;
};

struct txn_coordinators *txn_coordinators_new(const struct txn_coordinators_options *options);
// Called when clients can reach this broker at these addresses; `url_tls` may be NULL. The
// coordinators also use them to find the brokers of topics.
void txn_coordinators_start(struct txn_coordinators *self, const char *url, const char *url_tls);
// Makes the coordinators use `carrier` instead of these addresses. Call it in the same turn as
// txn_coordinators_start.
void txn_coordinators_set_carrier(struct txn_coordinators *self, const struct txn_carrier *carrier);

// TXN_CONNECT loads the coordinator if this broker owns it.
void txn_coordinators_ask(struct txn_coordinators *self, uint64_t coordinator,
                          struct txn_request *request);

// Loads the coordinators of a bundle. Called when this broker has become its owner.
void txn_coordinators_load(struct txn_coordinators *self, struct rt_bytes space,
                           const struct broker_range *range);
// Closes the coordinators of a bundle, then calls `done`, perhaps at once.
struct txn_eviction {
    struct rt_bytes space;  // "tenant/namespace"; borrowed
    struct broker_range range;
    void (*done)(struct txn_eviction *eviction);
    unsigned left;  // private
    struct rt_list link;
};
void txn_coordinators_evict(struct txn_coordinators *self, struct txn_eviction *eviction);

// Reads the meter of each coordinator's requests for the load manager. `name` is the partition
// whose owner runs the coordinator.
void txn_coordinators_measure(struct txn_coordinators *self,
                              void (*add)(void *context, const struct broker_name *name,
                                          double work),
                              void *context);

const struct txn_seat *txn_coordinators_find(const struct txn_coordinators *self, uint64_t id);
const struct txn_seat *txn_coordinators_first(const struct txn_coordinators *self);  // by hh.next
struct txn_participant_counts txn_coordinators_participants(const struct txn_coordinators *self);

// Sets topics->coordinators to NULL before `closed` runs.
void txn_coordinators_close(struct txn_coordinators *self, struct rt_task *closed);

#endif
