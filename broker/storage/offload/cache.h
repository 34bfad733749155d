// Reads objects through a cache of chunks. Chunks are non-overlapping ranges, each fetched by one
// request, which all reads of the chunk share. Both the cache's size and the number of concurrent
// requests are limited, so reading old messages takes no memory from new ones.
//
// A KEEPER pins chunks that will be read soon, so that they are not evicted first. Keepers share
// three quarters of the cache, in equal parts if they want more than that.
//
// Loop: that of the storage.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CACHE_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CACHE_H

#include "broker/storage/objects/objects.h"

struct offload_chunk;

enum { OFFLOAD_REQUESTS_MAX = 32 };
enum { OFFLOAD_REQUEST_MIN = 64 << 10 };  // a smaller one takes as long

struct offload_cache {
    size_t bytes_max;
    uint64_t read_bytes;     // from stores, since the start
    struct rt_list streams;  // of read_ahead.c, least recently used first
    size_t bytes;            // private from here; of complete chunks
    size_t kept_bytes;       // of chunks that keepers hold, complete or not
    struct rt_list chunks;   // complete ones that nothing holds, least recently used first
    struct offload_chunk *requests[OFFLOAD_REQUESTS_MAX];  // the first `loading` are under way
    unsigned loading;
    struct rt_list waiting, ahead;  // chunks whose request has to wait: of ranges; of keepers only
};
void offload_cache_init(struct offload_cache *cache, size_t bytes_max);

// An object that is open for reading.
struct offload_object {
    struct offload_cache *cache;
    struct object_store *store;
    const char *key;
    uint64_t size;
    size_t chunk_size;  // at most
    // Bytes that the caller has checked. The range is emptied when any of them are fetched again.
    uint64_t verified_begin, verified_end;
    struct offload_chunk **chunks;  // private from here; by offset
    size_t chunk_count, chunk_capacity;
    unsigned loading;
    struct rt_task *closed;
};
// The caller has set the first five members; store and key outlive the object.
void offload_object_open(struct offload_object *object);
// No read may be waiting or completing, and no keeper may hold a chunk. `closed` is called later,
// when no request is in flight.
void offload_object_close(struct offload_object *object, struct rt_task *closed);

// A range of an object.
struct offload_range {
    struct offload_object *object;
    uint64_t offset;
    size_t size;
    // Called asynchronously when the range is in memory or could not be read.
    void (*done)(struct offload_range *range, rt_err err);
    struct rt_why why;
    struct rt_task task;  // private
    struct offload_hold *holds;
    unsigned hold_count, missing;
    rt_err err;
};
// Whether the range is in memory. Then `bytes` refers to it, as a new reference; a range that spans
// chunks is copied.
bool offload_object_has(struct offload_object *object, uint64_t offset, size_t size,
                        struct rt_slice *bytes);
// Copies a few bytes, if they are in memory.
bool offload_object_peek(struct offload_object *object, uint64_t offset, size_t size,
                         uint8_t *bytes);
// Reads the range into memory, where it stays at least until `done` returns.
void offload_object_read(struct offload_range *range);
// Ends a range that waits for the store with RT_ECANCELED, later. Requests in flight go on alone.
void offload_range_cancel(struct offload_range *range);

struct offload_keeper {
    struct offload_object *object;
    struct rt_list chunks;  // private; by offset
    size_t bytes;
};
void offload_keeper_init(struct offload_keeper *keeper, struct offload_object *object);
// Pins the chunk at `*offset`, unless another keeper has, and moves `*offset` past it. If there is
// no chunk, fetches one of at most `size` bytes. Returns false if the keeper's share is full. With
// `is_announced` the chunk is read next, so it may also use the cache's last quarter.
bool offload_keeper_extend(struct offload_keeper *keeper, uint64_t *offset, size_t size,
                           bool is_announced);
// Unpins the chunks that end at or before the offset, and leaves them to the cache.
void offload_keeper_release(struct offload_keeper *keeper, uint64_t offset);

#endif
