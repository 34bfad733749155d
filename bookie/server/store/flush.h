// A flush writes the frozen half of the write cache and all changed ledger records to disk.
//
//   OPEN ── FILL ── WRITE ──┐
//     ^      ^        │     │      A chunk is written when it is full. If the ledger file is full,
//     │      └─pause──┘     │      the flush continues with OPEN and a new file.
//     └──────────────── SYNC ── NAME ── LOCK ── RECORDS ── EXTENTS ── INDEX ── SETTLE ── CLEAR
//
//   DIRECT   comes first: waits until the direct writes of the half have ended (direct.h). If they
//            have placed all its entries, the flush continues with LOCK
//   OPEN     [worker] opens or creates a ledger file in a directory that is not full
//   FILL     [worker] encodes extents into the chunk
//   WRITE    writes the chunk with direct I/O, in pieces and with pauses so that the journal can
//   use
//            the disk, unless an operation waits for the flush
//   SYNC     syncs the file
//   NAME     [worker] syncs the directory of a new file
//   LOCK     waits for the index lock (store_internal.h)
//   RECORDS  adds the changed ledger records to the index batch, some in each turn of the loop
//   EXTENTS  [worker] adds extents and files to the batch, without those of deleted ledgers
//   INDEX    writes the batch durably: this commits the flush
//   SETTLE   updates the tables in memory, some ledgers in each turn of the loop
//   CLEAR    [worker] frees the frozen half, except for segments that are used again, and cuts off
//            what is left of the tails of direct files
//
// ERRORS. If there is no space before INDEX, or a directory fails while others work, UNDO [worker]
// removes what was written, and the flush starts again in another directory, or waits for space
// (WAIT). If there is no space for the index, it waits in HELD and continues with LOCK. Any other
// error is final (bookie_store_fail); the entries are still in the journal.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_FLUSH_H
#define GEMINGA_BOOKIE_SERVER_STORE_FLUSH_H

#include "bookie/server/store/compression.h"
#include "bookie/server/store/index.h"
#include "bookie/server/store/ledger_file.h"
#include "bookie/server/store/write_cache.h"

enum bookie_flush_step {
    BOOKIE_FLUSH_IDLE,
    BOOKIE_FLUSH_DIRECT,
    BOOKIE_FLUSH_OPEN,
    BOOKIE_FLUSH_FILL,
    BOOKIE_FLUSH_WRITE,
    BOOKIE_FLUSH_SYNC,
    BOOKIE_FLUSH_NAME,
    BOOKIE_FLUSH_UNDO,
    BOOKIE_FLUSH_WAIT,
    BOOKIE_FLUSH_HELD,
    BOOKIE_FLUSH_LOCK,
    BOOKIE_FLUSH_RECORDS,
    BOOKIE_FLUSH_EXTENTS,
    BOOKIE_FLUSH_INDEX,
    BOOKIE_FLUSH_SETTLE,
    BOOKIE_FLUSH_CLEAR
};

// A ledger file whose new extents the flush commits.
struct bookie_flush_file {
    uint64_t id;
    unsigned dir;
    uint64_t size_before, size;  // size_before 0: a new file
    uint64_t live_before, live_added;
    bool is_direct;    // written by direct writes; such files come last
    bool is_unlisted;  // a direct file that leaves the list with this flush
    bool has_rest;     // and may have data behind `size`
};

// An operation that waits for the index lock, see store_internal.h.
struct bookie_index_waiter {
    struct rt_list link;
    void (*run)(struct bookie_index_waiter
                    *waiter);  // called when the operation has the lock, possibly at once
};

struct bookie_filling {
    struct bookie_cache_half *half;
    size_t ledger;  // index in half->ledgers of the ledger being encoded
    bool in_ledger;
    struct bookie_cache_cursor cursor;
    const struct bookie_cached_entry *next;  // taken from the cursor, not encoded yet
    struct bookie_extent_item *items;
    size_t item_count, item_capacity;
    struct rt_buf scratch;
    struct bookie_compression compression;
    struct bookie_location placed;  // location of the extent that was encoded last
    bool has_extent;                // the extent has no place in a file yet
    size_t inside;                  // its size if it was encoded directly into the chunk
    bool file_is_full, has_ended;
};

struct bookie_flush {
    struct bookie_store *store;
    enum bookie_flush_step step;
    bool is_now;  // blocking, during the replay at start-up
    unsigned dir;
    uint64_t generation;
    struct bookie_appender appender;
    struct bookie_filling filling;
    struct rt_buf locations;  // of struct bookie_location
    struct bookie_flush_file *files;
    unsigned file_count, file_capacity;
    bool has_file, file_is_new;
    struct bookie_mark marks[BOOKIE_JOURNALS_MAX];
    struct rt_kv_batch *batch;
    struct rt_buf record;    // scratch
    struct rt_list *cursor;  // next ledger of the RECORDS step
    struct bookie_cache_half garbage;
    struct rt_list ops;
    uint64_t started_ns, write_begun_ns, written_bytes;
    struct rt_disk_space *spaces;  // for each directory
    rt_err err;

    struct rt_work work;
    struct rt_task task;
    struct rt_file_op file_op;
    struct rt_bytes part;
    struct rt_kv_op kv_op;
    struct rt_timer pause;
    struct bookie_index_waiter waiter;
};

// STEPS (flush.c)
void bookie_flush_step_start(struct bookie_flush *flush);
// Picks a directory for the frozen half and returns the step to begin with.
enum bookie_flush_step bookie_flush_dir_begin(struct bookie_flush *flush);
// Returns the step that follows the direct writes of the frozen half.
enum bookie_flush_step bookie_flush_write_begin(struct bookie_flush *flush);
void bookie_flush_ops_answer(struct rt_list *ops, rt_err err);

// BEGINNING (flush_start.c)
void bookie_flush_start_init(struct bookie_store *store);
void bookie_flush_arm_spares_timer(struct bookie_store *store);  // frees them when adds have ended
bool bookie_flush_is_needed(const struct bookie_store *store);
// Switches the halves of the write cache. The flush contains all earlier puts and changes.
void bookie_flush_begin(struct bookie_flush *flush, bool is_now);

// WORK (flush_work.c)
struct bookie_dir *bookie_flush_dir(struct bookie_flush *flush);  // being written
rt_err bookie_flush_work(struct bookie_flush *flush);             // of the current step; blocks

// ENCODING (flush_fill.c)
void bookie_flush_fill_begin(struct bookie_flush *flush, struct bookie_cache_half *half);
// On a worker, until the chunk has to be written.
void bookie_flush_fill(struct bookie_flush *flush);

// COMMIT (flush_commit.c)
void bookie_flush_file_add(struct bookie_flush *flush, const struct bookie_flush_file *file);
void bookie_flush_records_begin(struct bookie_flush *flush);
bool bookie_flush_records(struct bookie_flush *flush);  // false: to be called again
void bookie_flush_extents(struct bookie_flush *flush);  // on a worker
void bookie_flush_indexed(struct bookie_flush *flush);
bool bookie_flush_settle(struct bookie_flush *flush);  // false: to be called again

#endif
