// Direct writes: entries that are written only once, to their final place in a ledger file, and are
// acknowledged after that write's sync. They have no journal record.
//
// A direct entry is put into the write cache like any other, so reads, lists and deletions need no
// second case. It also joins a RUN: entries that one ledger got in a row. The waiting runs are
// encoded as extents and written to a DIRECT FILE as one BATCH, with a sync. Then the write cache
// marks the entries as placed. The next flush does not write them again, and only adds their
// locations to the index.
//
// Only an entry above the ledger's last one is written directly. Any other version of it is
// therefore newer and in the journal, so a start replays the direct files before the journals.
//
// A DIRECT FILE is an ordinary ledger file (ledger_file.h) that the state of the index lists. It is
// created, synced and listed before its first batch. The part behind the size in its index record
// is its TAIL, which the write cache limits. A start puts the entries of each tail into the write
// cache. A flush removes a file from the list when no more batches go to it and it has no tail.
// A store that was closed cleanly lists none.
//
// A BATCH begins at a page boundary and is padded with zeroes to the next one, so a write never
// touches a page that contains durable data. One batch is written at a time, so a crash can tear
// only the last one. While the journal is in use, a large batch is written and synced in pieces,
// because a disk makes the journal's sync wait for all earlier writes. The generation of its
// extents (extent.h) makes it recognisable:
//
//   BITS     FIELD
//   63..24   the same as in the generation of the flush that will add it to the index
//   23..1    tag: a hash of the store's owner id, the file's id and the offset of the batch
//   0        set in the last extent of the batch
//
// The lower 24 bits of that flush's own generation are all set, so its extents replace direct ones.
// A tail ends at the first extent that does not verify. If a later page begins a batch, or the
// watermark (store.h) lies behind it, the extent had been durable: the file is damaged.
//
// ERRORS. After a failed write the file gets no more batches. The entries are left to a flush, and
// their operations complete with it. They fail only if the flush fails or finds no space.
//
// An entry above BOOKIE_LARGE_BYTES that cannot be written directly waits for a flush in the same
// way.
//
// Private to bookie/server/store.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_DIRECT_H
#define GEMINGA_BOOKIE_SERVER_STORE_DIRECT_H

#include "bookie/server/store/compression.h"
#include "bookie/server/store/flush.h"

// Entries that one ledger got in a row, all in the same half of the write cache.
struct bookie_direct_run {
    struct rt_list link;           // in the queue, in a batch, or in `stranded`
    struct bookie_ledger *ledger;  // held by the owners of the operations
    int64_t ledger_id;
    unsigned half;
    uint64_t generation;  // without the lower 24 bits
    struct rt_buf items;  // of struct bookie_extent_item
    struct rt_buf slabs;  // of struct rt_slab *, held: the memory of the items
    size_t bytes;         // upper bound of its extents
    struct bookie_journal_op *first_op, *last_op;
    struct bookie_flush_op flush;  // of a stranded run
};

struct bookie_direct_file {
    struct rt_list link;
    uint64_t id;
    unsigned dir;
    struct rt_file *handle;  // NULL: an earlier process has written the file
    uint64_t end;            // offset of the next batch
    uint64_t synced_end;     // of the last durable batch; 0: not known
    // For each half of the write cache: whether one of its batches was assigned to this file, and
    // the end of its last durable batch here, or 0.
    bool has_batch[2];
    uint64_t durable_end[2];
    bool is_retired;  // gets no further entries; waiting runs may still be written to it
    bool is_ended;    // gets no further batches
    // The file ends with leftover bytes from a failed write or an earlier process. They are cut off
    // when it is removed from the list of direct files.
    bool has_rest;
    unsigned failed_half;  // of the batch that could not be written
};

struct bookie_direct_batch {
    struct rt_list runs;
    struct bookie_direct_file *file;
    unsigned half;
    uint64_t offset, generation;
    struct rt_slab *slab;  // kept for the next batch
    uint8_t *memory;       // in the slab, aligned
    size_t capacity, size;
    struct rt_buf locations;  // of struct bookie_location, in the order of the runs
    bool is_encoded;
};

struct bookie_direct {
    struct rt_list queue;  // runs that are in no batch yet, oldest first
    size_t queue_bytes;
    struct rt_list stranded;  // runs that wait for a flush after an error
    // For each half of the write cache: whether it has direct entries, and how many of its runs are
    // neither written nor stranded.
    bool has_entries[2];
    size_t run_count[2];
    void (*frozen_written)(struct bookie_store *store);  // set by a flush that waits for its runs

    struct bookie_direct_batch batches[2];
    struct bookie_direct_batch *writing, *next;  // NULL: none
    struct rt_flush turn_end;
    struct rt_work work;  // encodes `next`, and owns `scratch` and `compression` meanwhile
    struct rt_buf scratch;
    struct bookie_compression compression;
    struct rt_file_op file_op;
    struct rt_bytes part;  // the piece of `writing` that is being written
    size_t piece_bytes;
    uint64_t other_puts;  // entries for the journal since the previous batch began

    struct rt_list files;                     // as listed in the index, oldest first
    struct bookie_direct_creation *creation;  // of the next file; NULL: none
    uint64_t retry_ns;                        // no file is created before this time
};

// RUNS AND BATCHES (direct.c)

void bookie_direct_init(struct bookie_store *store);
void bookie_direct_fini(struct bookie_store *store);  // closes the files, so it blocks
bool bookie_direct_is_idle(const struct bookie_store *store);
// Adds an entry of the active half to `run`, or to a new run if `run` is NULL or cannot take it.
void bookie_direct_add(struct bookie_store *store, struct bookie_direct_run *run,
                       struct bookie_ledger *ledger, int64_t entry, struct bookie_journal_op *op);
// Fails the operations that wait for a flush. Called when the flush has found no disk space.
void bookie_direct_fail_flush_waiters(struct bookie_store *store);
void bookie_direct_memory_free(struct bookie_store *store);  // of the batches, if none is in use

// ENCODING (direct_batch.c)

// Returns the generation for the next flush with direct entries, given that of the previous flush.
uint64_t bookie_direct_generation_after(uint64_t generation);
uint64_t bookie_direct_generation(uint64_t flush_generation, uint64_t owner, uint64_t file,
                                  uint64_t offset);
bool bookie_direct_generation_matches_batch(uint64_t generation, uint64_t owner, uint64_t file,
                                            uint64_t offset);
static inline bool bookie_direct_is_last(uint64_t generation) {
    return generation & 1;
}
void bookie_direct_encode(struct bookie_store *store, struct bookie_direct_batch *batch);
// Marks the entries of a durable batch as placed, unless they were replaced or deleted since.
void bookie_direct_set_locations(struct bookie_store *store,
                                 const struct bookie_direct_batch *batch);

// FILES (direct_files.c)

struct bookie_direct_file *bookie_direct_file_add(struct bookie_store *store,
                                                  const struct bookie_file_record *record);
// Whether a file has room for the queue and `size` more bytes. Starts the creation of the next file
// when it will be needed.
bool bookie_direct_has_capacity(struct bookie_store *store, size_t size);
// Returns the file for a batch of `size` bytes, or NULL. Files that are skipped get no further
// batches.
struct bookie_direct_file *bookie_direct_file_choose(struct bookie_store *store, size_t size);
void bookie_direct_file_fail(struct bookie_store *store, const struct bookie_direct_batch *batch,
                             rt_err err);
// Ends the files that are to get no further entries, unless runs are waiting.
void bookie_direct_files_end_unusable(struct bookie_store *store);
void bookie_direct_files_end(struct bookie_store *store);  // all of them; no run may wait
bool bookie_direct_needs_flush(const struct bookie_store *store);
// Describes the file for the commit of the current flush. Needs the index lock.
struct bookie_flush_file bookie_direct_file_commit(const struct bookie_store *store,
                                                   const struct bookie_direct_file *file);
void bookie_direct_on_flush_committed(
    struct bookie_store *store);  // after store->state was updated

// REPLAY (direct_replay.c)

rt_err bookie_direct_replay_now(struct bookie_store *store, struct rt_why *why);
// Only checks that the replay would find no damage.
rt_err bookie_direct_check_now(struct bookie_store *store, struct rt_why *why);

#endif
