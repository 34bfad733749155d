// What a connection keeps from one pull to the next: a scan for each queue of each group, and the
// compiled filters. It is only a cache, so any of it may be dropped.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_PULL_PLACES_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_PULL_PLACES_H

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/service/offsets/scan.h"
#include "runtime/hash.h"

struct rocketmq_place {
    struct broker_scan *scan;
    struct filter_expression *filter;  // NULL: every message passes

    struct rocketmq_conn *conn;  // private from here
    struct rocketmq_filter *shared;
    struct rt_timer idle;
    struct rt_charge charge;
    UT_hash_handle hh;
    size_t key_size;
    uint8_t key[];
};

// Lends a place to one pull. Returns NULL after refusing the request, if the filter is invalid or
// the tenant has no memory.
struct rocketmq_place *rocketmq_place_acquire(struct rocketmq_request *request,
                                              struct rt_bytes group,
                                              const struct rocketmq_topic *topic, uint32_t queue,
                                              const struct rocketmq_subscription *subscription);
void rocketmq_place_cache(struct rocketmq_place *place);  // its scan has no read under way
void rocketmq_place_free(struct rocketmq_place *place);  // instead; may be NULL
void rocketmq_places_forget(struct rocketmq_conn *conn);

// Returns the byte limit of one read, chosen so that the reads of all the connection's places are
// bounded.
size_t rocketmq_place_read_bytes(const struct rocketmq_place *place);

#endif
