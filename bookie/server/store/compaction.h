// Compaction and verification of ledger files, for garbage collection and the scrubber.
//
// Deleting a ledger only makes its extents in the ledger files dead. Compaction of a file copies
// its live extents unchanged, with their generation, to the file of earlier compactions and syncs
// it. Then one durable index batch stores the new locations and removes the old file from the
// index. The old file is removed from disk when no read uses it any more. A file without live
// extents is removed without copying. Damaged live extents are copied too, so that reads of them
// still fail instead of finding nothing, until they are repaired.
//
// Loop: the store's. One compaction and one verification at a time. Both stop with RT_ECLOSED when
// the store is closed. A compaction that fails with RT_ENOSPACE has changed nothing.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_COMPACTION_H
#define GEMINGA_BOOKIE_SERVER_STORE_COMPACTION_H

#include "bookie/server/store/store.h"

// Finds files of which at most live_percent_max percent are live, lowest percentage first. Skips
// files that are being written, and missing ones. Returns the number of ids written to `files`.
unsigned bookie_store_compactable(struct bookie_store *store, unsigned live_percent_max,
                                  uint64_t *files, unsigned count_max);

// That search retires the mostly dead files of direct writes, which it finds only after a flush.
// Returns whether such a file is left, and requests the flush. False while flushes lack space.
bool bookie_store_retirement_advance(struct bookie_store *store);

struct bookie_compact_op {
    uint64_t bytes_per_s;  // for reads and writes together; 0: no limit
    void (*done)(struct bookie_compact_op *op, rt_err err);
    uint64_t file;
    uint64_t copied_extents, copied_bytes, freed_bytes;  // results
    uint64_t damaged_extents;                            // among the copied ones
};
// Compacts a file. RT_ENOTFOUND: no such file, or it is being written. RT_ECORRUPT: the file is
// missing on disk. RT_EIO: it cannot be read.
void bookie_store_compact(struct bookie_store *store, struct bookie_compact_op *op, uint64_t file);

// The first file with an id above `file`, and the file with the highest id. 0: none.
uint64_t bookie_store_file_after(const struct bookie_store *store, uint64_t file);
uint64_t bookie_store_file_newest(const struct bookie_store *store);

// A damaged extent.
struct bookie_damage {
    int64_t ledger, first, last;  // ledger -1: the damaged extent cannot be identified
    uint64_t generation;  // ledger, first and generation identify the extent, also after compaction
    uint64_t offset;
};
// Reads and verifies every extent of a file.
struct bookie_verify_op {
    uint64_t bytes_per_s;
    void (*done)(struct bookie_verify_op *op, rt_err err);
    uint64_t file;
    uint64_t extents, bytes;
    struct rt_buf damaged;  // of struct bookie_damage, at most 1000; freed by the caller
};
void bookie_store_verify_file(struct bookie_store *store, struct bookie_verify_op *op,
                              uint64_t file);

// Removes a damaged extent from the index, after its entries were put again and flushed. Durable
// when done. RT_OK also if the extent no longer exists. RT_ENOSPACE: it was not removed.
struct bookie_drop_op {
    struct bookie_damage damage;
    void (*done)(struct bookie_drop_op *op, rt_err err);
};
void bookie_store_drop_extent(struct bookie_store *store, struct bookie_drop_op *op);

#endif
