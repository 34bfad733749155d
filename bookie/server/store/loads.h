// Loads: reads of extents from disk. All reads of entries in the same extent share one load.
//
// A SPAN is a row of extents that are neighbours in a file. One read takes it past the page cache
// into one slab, from which the entries go to their readers by reference. Only large batch reads
// form spans: the others gain more from the kernel's read-ahead.
//
// The pass that verifies the extents of a span also verifies the CRC32C digests of large entries.
// If all fit, the slab is marked, and a client in this process need not read the entries again.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_LOADS_H
#define GEMINGA_BOOKIE_SERVER_STORE_LOADS_H

#include "bookie/server/store/store_internal.h"

struct bookie_load {
    struct rt_list link;  // in reads->loads
    struct rt_list queue_link;
    struct bookie_store *store;
    struct bookie_reads *reads;
    struct bookie_location location;
    bool is_covered;  // a newer extent overlaps it, or the index has changed: it is not cached
    bool is_queued;
    bool is_bulk;        // of a large batch read: it may be part of a span
    int64_t single;      // the first entry of `singles`; -1: the whole extent is read
    struct rt_list ops;  // struct bookie_read_op; empty: read-ahead
    // Used by the worker.
    struct rt_work work;
    struct bookie_load *chained;  // the next load of the same work; NULL: none
    struct bookie_file *file;     // counted in file->uses
    struct rt_file *handle;       // the file's handle, if it had one when the job was submitted
    struct rt_file *opened;       // a handle that the worker has opened
    struct bookie_span *span;     // that begins with this load; NULL: none
    struct rt_slab *slab;
    uint8_t *memory;  // in the slab, for the header and the uncompressed payload
    size_t charge;
    struct bookie_extent extent;
    struct bookie_singles singles;
    rt_err err;
};

// RT_EAGAIN: the file was removed after the lookup; look the extent up again. The load waits
// for bookie_loads_submit().
rt_err bookie_load_start(struct bookie_reads *reads, const struct bookie_location *location,
                         bool is_covered, int64_t single, struct bookie_load **load);
void bookie_loads_submit(struct bookie_store *store);
// Called when a load has ended. Completes its operations, but does not free the load.
void bookie_reads_loaded(struct bookie_load *load);
// Reads and verifies the extent at `location`. `memory` must have room for the header and the
// uncompressed payload.
rt_err bookie_extent_read_now(struct rt_file *file, const struct bookie_location *location,
                              uint8_t *memory, struct bookie_extent *extent);

// An entry that the index lookup searches, and the result.
struct bookie_target {
    struct bookie_read_op *op;  // NULL: cancelled
    int64_t entry;
    uint64_t before;
    unsigned ahead;
    size_t ahead_bytes;
    bool is_single;  // the lookup clears it if a single read does not pay
    struct bookie_location location;
    bool is_covered;
    rt_err err;
};
enum { BOOKIE_TARGETS_MAX = 64, BOOKIE_AHEAD_MAX = 64 };
// An extent that a sequential reader will probably need next.
struct bookie_ahead {
    struct bookie_location location;
    bool is_covered;
};
// The reads of one ledger that are in progress.
struct bookie_reads {
    struct rt_list link;  // in store->reading.groups
    struct bookie_store *store;
    struct bookie_ledger *ledger;
    struct rt_list waiting;  // struct bookie_read_op that need an index lookup
    struct rt_list loads;
    bool is_outdated;  // the index has changed during the lookup, which has to be repeated
    // The index lookup, on a worker.
    bool is_looking;
    struct rt_work work;
    int64_t ledger_id;
    uint32_t span_max;
    uint64_t removals;
    struct bookie_target targets[BOOKIE_TARGETS_MAX];
    unsigned target_count;
    struct bookie_ahead ahead[BOOKIE_AHEAD_MAX];
    unsigned ahead_count;
    size_t batch_bytes;  // of the extents that the lookup has found for batch reads, each once
};

#endif
