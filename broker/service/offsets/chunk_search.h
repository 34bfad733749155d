// Collects a chunked message by reading back from its last chunk. Private to this folder.
//
// Loop: the topic's, which the caller holds.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_CHUNK_SEARCH_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_CHUNK_SEARCH_H

#include "broker/features/offsets/walk.h"

struct broker_chunk_search {
    int64_t offset;  // of the last chunk
    void *context;
    bool is_over;
    struct rt_buf payload;  // the result; empty: the message is incomplete or too large
    bool is_incomplete;     // the log certainly lacks chunks of the message
    // The memory for the whole message, charged from the first step on: a search that holds chunks
    // must not wait for memory. The caller takes it over with the payload.
    struct rt_charge charge;
    struct rt_timer timeout;  // the caller arms it; calls `on_abandoned`

    void (*done)(void *context, rt_err err);  // private from here
    struct broker_topic *topic;
    struct rt_buf uuid;
    uint64_t missing;     // the number of chunks
    struct rt_buf found;  // struct rt_slice, from the last chunk back
    size_t found_bytes, announced_bytes, bytes_max;
    struct broker_walk_place place;  // behind the entry that is looked at next
    uint64_t floor;                  // entries up to this one are not looked at
    unsigned stride;
    struct managed_read read;
};

bool broker_entry_is_last_chunk(const struct broker_entry_facts *facts);

struct broker_chunk_search *broker_chunk_search_new(struct broker_topic *topic,
                                                    const struct broker_walked_entry *last,
                                                    size_t bytes_max,
                                                    void (*on_abandoned)(struct rt_timer *timer),
                                                    void *context);
// Starts one read, after which the search may be over. Returns false, and calls nothing, if the
// compacted ledger was replaced.
bool broker_chunk_search_step(struct broker_chunk_search *search,
                              void (*done)(void *context, rt_err err));
void broker_chunk_search_free(struct broker_chunk_search *search);  // may be NULL

#endif
