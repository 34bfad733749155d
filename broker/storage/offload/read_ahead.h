// Read-ahead in an offloaded ledger. Reads that follow each other form a STREAM, and a ledger has
// one for each place at which it is read. From its fourth read on, a stream fetches a window in
// front of it. The window grows only when the reader had to wait, and never beyond what the stream
// has read. Its chunks are kept in the cache until they are read, as far as its share permits
// (cache.h), or until the stream has been idle for half a minute.
//
// Loop: that of the storage.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_READ_AHEAD_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_READ_AHEAD_H

#include "broker/storage/offload/cache.h"
#include "broker/storage/offload/fine_index.h"

enum { OFFLOAD_STREAMS = 32 };

struct offload_stream {  // private
    struct offload_keeper keeper;
    struct rt_list link;         // of cache->streams, while it reads ahead
    struct offload_extent last;  // its latest read; zeroed: the stream is not used
    uint64_t used_ns;
    uint64_t passed;  // bytes since it began
    uint64_t reach;   // the offset up to which it has read ahead
    size_t window;    // 0: it does not read ahead
    unsigned reads;
    bool has_named_next;
};

struct offload_streams {
    struct offload_object *object;
    struct offload_stream items[OFFLOAD_STREAMS];
};
void offload_streams_init(struct offload_streams *streams, struct offload_object *object);
void offload_streams_fini(struct offload_streams *streams);  // before the object is closed

// Returns the end of a recent read if one lies between `place` and `entry`; otherwise `place`.
struct offload_place offload_streams_nearest_known_place(const struct offload_streams *streams,
                                                         struct offload_place place, int64_t entry);
// Notes the entries that a read has returned, and reads ahead. `wanted` is the number of bytes that
// it would fetch by itself. Returns how many bytes to read ahead in the next ledger.
size_t offload_streams_record_read(struct offload_streams *streams, struct offload_extent read,
                                   size_t wanted, bool has_waited);
// Continues a stream from the previous ledger at the first entry. Returns how many bytes to read
// ahead in the next ledger.
size_t offload_streams_enter(struct offload_streams *streams, struct offload_place first,
                             size_t window);
// Prefetches what a read from this place will need, and keeps it until that read. Starts no
// read-ahead window.
void offload_streams_expect(struct offload_streams *streams, struct offload_place begin,
                            size_t bytes);

#endif
