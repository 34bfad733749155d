// Finds the offsets of the messages with a given key, in all partitions of a topic on any brokers,
// using broker/features/queues/trace. It searches only the log, so it may find aborted or deleted
// messages; a scan reveals that. The caller has checked the permission.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_KEYS_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_KEYS_H

#include "broker/service/rpc/fan_out.h"

enum { BROKER_KEY_HITS_MAX = 64, BROKER_KEY_SEARCH_MS = 5000 };

// Lets this loop make and answer the calls. Called once on every loop.
void broker_key_queries_serve(struct broker_service *service);

struct broker_key_hit {
    uint32_t partition;
    int64_t offset;
    uint64_t publish_ms;
};

// Owned by the caller, and borrowed with its inputs until `done`. Zeroed but for its inputs.
struct broker_key_query {
    const struct broker_name *topic;
    uint32_t partitions;  // 0: it is not partitioned
    struct rt_bytes key;
    struct rt_bytes property;     // whose value counts as a key, too; may be empty
    uint64_t since_ms, until_ms;  // as broker_entry_time(); both are included
    // Runs once, in a later turn, after about BROKER_KEY_SEARCH_MS at most while all brokers
    // answer.
    void (*done)(struct broker_key_query *query);

    struct broker_key_hit hits[BROKER_KEY_HITS_MAX];  // results; the newest, and that first
    size_t count;
    bool is_partial;  // not every entry was examined

    struct broker_fan_out fan_out;  // private from here
    struct rt_loop *loop;
    uint64_t deadline_ns;
};
void broker_key_query_start(struct broker_service *service, struct broker_key_query *query);

#endif
