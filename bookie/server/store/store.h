// The ledger storage of a bookie: a write cache in memory, ledger files with extents of entries on
// disk, and an index in the key-value store. Also keeps the record of each ledger: master key,
// fenced and limbo flags, last entry, explicit LAC.
//
// WRITING. A put entry is readable at once. A flush switches the two halves of the write cache,
// sorts the entries of the full half by ledger and entry id, appends them to ledger files as
// extents (entries of one ledger under one checksum, compressed with LZ4 if that saves space) and
// syncs the files. Then it writes one durable batch to the index: the locations of the new extents,
// all changed ledger records, and the journal marks up to which the flush is complete. So the marks
// never pass entries, fences or keys that are not durable yet (docs/protocols/bookkeeper.md, traps
// 9 and 10).
//
// DIRECT WRITES. A large entry need not be journaled: the store can append it to a ledger file at
// once, with a sync, and the flush then only adds its location to the index (store/direct.h).
//
// READING. An entry that is in no cache is read by a worker, which finds its extent in the index
// and loads the whole extent into the read cache, unless reads are scattered. Damage is reported as
// RT_ECORRUPT. RT_ENOTFOUND means that the entry was never put (trap 4).
//
// Loop: the one on which the store was opened. Workers do everything that may access a disk. The
// formats are described in store/extent.h, store/ledger_file.h and store/index.h.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_STORE_H
#define GEMINGA_BOOKIE_SERVER_STORE_STORE_H

#include "bookie/server/journal/journal.h"
#include "runtime/slab.h"
#include "runtime/work.h"

struct bookie_store;
struct bookie_damage;  // store/compaction.h
struct bookie_call;    // core/core.h

enum { BOOKIE_DIRS_MAX = 64, BOOKIE_JOURNALS_MAX = 16, BOOKIE_KEY_MAX = 64 };

enum { BOOKIE_DIRECT_FILES_MAX = 16 };

// What a store has made durable. Its owner keeps this outside of the store's files. At the next
// start it tells an index that has lost its end, or a file that was cut, from an interrupted write.
// It may be behind the truth, but never ahead.
struct bookie_store_watermark {
    uint64_t owner;
    uint64_t commit;  // number of the last batch of the index; UINT64_MAX: the index is damaged
    // Of the file that a flush has extended last, and of the direct files.
    struct bookie_file_end {
        uint64_t file, end;  // file 0: none
    } ends[1 + BOOKIE_DIRECT_FILES_MAX];
};

// How much of the file was durable; 0: not known. `watermark` may be NULL.
uint64_t bookie_watermark_end(const struct bookie_store_watermark *watermark, uint64_t owner,
                              uint64_t file);

struct bookie_store_events {
    // Returns the end of a journal. Called when a flush begins: the flush will contain all entries
    // that were put, and all ledger records that were changed, before this call.
    struct bookie_mark (*journal_end)(struct bookie_store_events *events, unsigned journal);
    // A flush is durable. `marks` has one mark for each journal, up to which the journal can be
    // released. Not called by bookie_store_flush_now(); the next flush reports its marks.
    void (*flushed)(struct bookie_store_events *events, const struct bookie_mark *marks,
                    unsigned count);
    // The write cache has room again after RT_EBUSY.
    void (*drained)(struct bookie_store_events *events);
    // A write to a disk failed: the bookie has to stop. Acknowledged entries are in the journal.
    void (*failed)(struct bookie_store_events *events, rt_err err, const char *what);
    // Called with true when a flush has to wait because there is no space in any ledger directory
    // or for the index, and with false when it has ended. Puts are accepted until the write cache
    // is full. May be NULL.
    void (*starved)(struct bookie_store_events *events, bool is_starved);
    // A read found a damaged or unreadable extent. Called once for each extent. May be NULL.
    void (*damaged)(struct bookie_store_events *events, const struct bookie_damage *damage);
    // More has become durable. `watermark` is borrowed. May be NULL.
    void (*advanced)(struct bookie_store_events *events,
                     const struct bookie_store_watermark *watermark);
    // Called at start-up, before the store removes what an unfinished flush has left: checks that
    // the journal can be replayed from `from`. An error fails the opening. May be NULL.
    rt_err (*journal_check)(struct bookie_store_events *events, unsigned journal,
                            struct bookie_mark from, struct rt_why *why);
};

struct bookie_store_options {
    const char *const *ledger_dirs;  // ledger files are in current/ of each directory
    unsigned ledger_dir_count;
    const char *index_dir;  // the index is in index/ of this directory
    unsigned journal_count;
    size_t write_cache_bytes;  // [64 MiB] for both halves
    size_t read_cache_bytes;   // [64 MiB]
    size_t index_cache_bytes;  // [32 MiB] for the key-value store
    size_t file_bytes_max;     // logSizeLimit [1 GiB]
    size_t extent_bytes;  // [64 KiB] uncompressed size; a larger entry gets an extent of its own
    bool compress;        // LZ4
    // flushInterval [60000]; 0: flushes only when the cache is full or on request.
    uint64_t flush_ms;
    unsigned new_flags;  // enum bookie_store_flag; initial flags if the store is created
    unsigned
        disk_sharers;      // [1] stores on the same disk, which divide its time for background work
    bool planted_no_sync;  // tests only: completes direct writes before the sync
    const struct bookie_store_watermark *watermark;  // of the previous run; NULL: not known
    struct bookie_store_events *events;
};

// Also replays direct writes, which may flush and so call `journal_end`. RT_ECORRUPT: the index,
// a ledger file or a journal is damaged, and nothing was removed (store/salvage.h).
// RT_EIO: a read has failed. RT_EFAILED: a write has failed, which is no sign of damage.
rt_err bookie_store_open_now(struct rt_machine *machine, struct rt_loop *loop,
                             const struct bookie_store_options *options,
                             struct bookie_store **store, struct rt_why *why);
// The mark up to which the last flush covers the journal: the start of the replay.
struct bookie_mark bookie_store_mark(const struct bookie_store *store, unsigned journal);
// Flushes, closes the files, and runs `closed`. If nothing failed, also clears
// BOOKIE_STORE_AT_RISK, unless the store is BOOKIE_STORE_UNCHECKED.
void bookie_store_close(struct bookie_store *store, struct rt_task *closed);

// FLAGS are stored in the index.
enum bookie_store_flag {
    BOOKIE_STORE_AT_RISK = 1 << 0,   // the bookie acknowledges adds that are only in memory
    BOOKIE_STORE_IN_DOUBT = 1 << 1,  // entries may be lost, and are not all restored yet
    // Entries or fences may be lost, and the affected ledgers are not marked yet. Comes with
    // BOOKIE_STORE_AT_RISK, which is the flag that earlier releases know.
    BOOKIE_STORE_UNCHECKED = 1 << 2,
    // With BOOKIE_STORE_UNCHECKED: nothing shows that a ledger had an entry above the last one in
    // its record.
    BOOKIE_STORE_ENDS_KNOWN = 1 << 3,
    // Ledger files were missing once, and an operator may return them.
    BOOKIE_STORE_LOST_FILES = 1 << 4,
    // The latest writes may be lost, and ledgers may still be unsure (integrity/loss_check.h).
    BOOKIE_STORE_UNSURE = 1 << 6
};
unsigned bookie_store_flags(const struct bookie_store *store);
rt_err bookie_store_set_flags_now(struct bookie_store *store, unsigned flags);  // only at start-up
// Adds BOOKIE_STORE_UNSURE durably. Only at start-up, before the evidence is removed.
rt_err bookie_store_set_unsure_now(struct bookie_store *store, struct rt_why *why);
// Made durable in the background.
void bookie_store_set_flags(struct bookie_store *store, unsigned flags);

// LEDGER RECORDS. A record stays in memory while a caller holds it or it has changes that were not
// flushed.

struct bookie_ledger {
    int64_t id;
    int64_t last_entry;               // the highest entry id ever put; -1: none
    int64_t lac;                      // the highest LAC seen in an entry since the start; -1: none
    struct rt_buf explicit_lac;       // as the client sent it; empty: none
    void *user;                       // state of the core
    struct bookie_call *last_append;  // also of the core: the last call that waits for a sync
    struct bookie_direct_run *run;    // not NULL: the last entry waits for its direct write
    bool exists;                      // false: unknown to this bookie, or deleted
    bool fenced;
    bool limbo : 1;
    // Not stored, so the record stays in memory meanwhile. A holder may clear it.
    bool is_unsure : 1;
    uint8_t key_size;  // 0: no key yet, or a stored key of zeroes only
    uint8_t key[BOOKIE_KEY_MAX];
    // The members below are private to the store.
    bool dirty;        // has changes to flush; `round` tells for which flush
    bool dirty_again;  // changed again since the current flush began
    uint8_t round;
    bool is_unstored;     // deleted, but the index still has its data, which must be ignored
    int64_t stored_last;  // last_entry of the flushed entries
    uint32_t holds;
    uint32_t span_max;    // no extent of the ledger has a larger last - first
    struct rt_list list;  // in the dirty, flushing or clean list
    struct bookie_ledger *hash_next;
    struct bookie_reads *reads;  // reads in progress
};

struct bookie_ledger_op {
    struct rt_list link;  // private
    int64_t id;
    void (*done)(struct bookie_ledger_op *op, rt_err err, struct bookie_ledger *ledger);
};
// Returns the record, held, if it is in memory, else NULL: then use bookie_ledger_acquire(). Never
// blocks.
struct bookie_ledger *bookie_ledger_try_acquire(struct bookie_store *store, int64_t id);
// Acquires the record and loads it if necessary. An unknown ledger is no error: its record has
// exists = false. RT_EIO, RT_ECORRUPT.
void bookie_ledger_acquire(struct bookie_store *store, struct bookie_ledger_op *op, int64_t id);
// Like bookie_ledger_acquire(), but blocks. Only at start-up.
rt_err bookie_ledger_acquire_now(struct bookie_store *store, int64_t id,
                                 struct bookie_ledger **ledger, struct rt_why *why);
void bookie_ledger_release(struct bookie_store *store, struct bookie_ledger *ledger);
// Must be called after a change of the record, so that the next flush stores it.
void bookie_ledger_changed(struct bookie_store *store, struct bookie_ledger *ledger);

// Sets `is_unsure` of a held ledger. The second function returns the ids for which this was done.
void bookie_ledger_set_unsure(struct bookie_store *store, struct bookie_ledger *ledger);
const int64_t *bookie_ledgers_unsure(const struct bookie_store *store, size_t *count);

// Lowers the last entry of a held ledger, after the entries above `last` were lost.
void bookie_ledger_shorten(struct bookie_store *store, struct bookie_ledger *ledger, int64_t last);

// Lists the ids of existing ledgers from `from` on, ascending, at most count_max. For garbage
// collection.
struct bookie_ledger_list_op {
    struct rt_work work;  // private
    struct bookie_store *store;
    int64_t from;
    size_t count_max;
    struct rt_buf ids;  // of int64_t; freed by the caller
    rt_err err;
    void (*done)(struct bookie_ledger_list_op *op, rt_err err);
};
void bookie_ledger_list(struct bookie_store *store, struct bookie_ledger_list_op *op);
// Deletes the ledger and its entries. Compaction frees the disk space later. Durable when done.
struct bookie_ledger_delete_op {
    struct bookie_ledger_op acquire;  // private
    struct rt_work work;              // private
    struct bookie_store *store;
    int64_t id;
    rt_err err;
    void (*done)(struct bookie_ledger_delete_op *op, rt_err err);
};
void bookie_ledger_delete(struct bookie_store *store, struct bookie_ledger_delete_op *op,
                          int64_t id);

// ENTRIES

// Copies the entry, which is the parts in a row, into the write cache and updates the ledger
// record; creates the ledger if it does not exist. An entry that was put before is replaced.
// RT_EBUSY: the cache is full and a flush is in progress; nothing was changed. Wait for `drained`.
rt_err bookie_store_put(struct bookie_store *store, struct bookie_ledger *ledger, int64_t entry,
                        int64_t lac, const struct rt_bytes *parts, unsigned part_count);
// A put in two steps, for an entry whose body gets its memory in between. Returns false if the
// entry cannot be put now; bookie_store_put() says why.
bool bookie_store_make_room(struct bookie_store *store, const struct bookie_ledger *ledger,
                            size_t size);
// The second step, without any other call to the store before it. The write cache holds the slab of
// the body. A body without a slab is copied.
void bookie_store_put_shared(struct bookie_store *store, struct bookie_ledger *ledger,
                             int64_t entry, int64_t lac, struct rt_slice body);
// Like bookie_store_put(), and also writes the entry to a ledger file. `op` completes in a later
// turn, with RT_OK when the entry is durable. The caller holds the ledger until then. Operations
// may complete in any order. RT_EAGAIN: this entry cannot be written directly, or not now; nothing
// was changed.
rt_err bookie_store_put_direct(struct bookie_store *store, struct bookie_ledger *ledger,
                               int64_t entry, int64_t lac, const struct rt_bytes parts[static 2],
                               struct bookie_journal_op *op);

// Reports how long an add took to become durable; background work gives way while adds are slow
// (store/pace.h). A copy by re-replication is such work: for it the result is the time by which its
// answer should be delayed, else 0.
uint64_t bookie_store_record_add_latency(struct bookie_store *store, uint64_t took_ns,
                                         bool is_copy);

// Reads from the caches. RT_EAGAIN: use bookie_store_read(). The caller has to drop the slice.
rt_err bookie_store_try_read(struct bookie_store *store, struct bookie_ledger *ledger,
                             int64_t entry, struct rt_slice *body);
enum { BOOKIE_SMALL_BYTES = 2048, BOOKIE_SMALL_COUNT = 64 };
// The same for up to BOOKIE_SMALL_COUNT consecutive entries, which share one copy. It ends before
// an entry that is not cached or has more than BOOKIE_SMALL_BYTES, and returns their number.
unsigned bookie_store_try_read_small(struct bookie_store *store, struct bookie_ledger *ledger,
                                     int64_t first, unsigned count_max, struct rt_slice *bodies);
struct bookie_read_op {
    struct rt_list link;           // private
    struct bookie_ledger *ledger;  // held by the caller until done
    int64_t entry;                 // -1: the last one
    unsigned ahead;        // number of entries after this one that will probably be read next
    size_t ahead_bytes;    // how much the caller takes of them at most; 0: not known
    int64_t found;         // id of the entry that was read
    struct rt_slice body;  // dropped by the caller
    void (*done)(struct bookie_read_op *op, rt_err err);
    struct bookie_reads *reads;  // private, as are the members below
    bool is_scattered;           // may be read without its extent (store/single_read.h)
    uint64_t before;             // only considers extents of earlier generations
    rt_err err;
};
// RT_ENOTFOUND, RT_ECORRUPT, RT_EIO, RT_EBUSY (too many reads in progress).
void bookie_store_read(struct bookie_store *store, struct bookie_read_op *op);
// `done` is not called.
void bookie_store_read_cancel(struct bookie_store *store, struct bookie_read_op *op);
// Lists the entry ids of a ledger, ascending (GET_LIST_OF_ENTRIES_OF_LEDGER). RT_ETOOBIG: the ids
// have millions of irregular gaps.
struct bookie_entries_op {
    struct rt_work work;  // private
    struct bookie_store *store;
    struct bookie_ledger *ledger;  // held by the caller until done
    struct rt_buf entries;         // as in proto/bookkeeper/entry_groups.h; freed by the caller
    rt_err err;
    void (*done)(struct bookie_entries_op *op, rt_err err);
};
void bookie_store_entries(struct bookie_store *store, struct bookie_entries_op *op);

// FLUSHING

struct bookie_flush_op {
    struct rt_list link;  // private
    void (*done)(struct bookie_flush_op *op, rt_err err);
};
// Completes when all earlier puts and ledger changes are on disk. Changed ledger records are
// flushed even if the write cache is empty.
void bookie_store_flush(struct bookie_store *store, struct bookie_flush_op *op);
// For an entry that was put and is not journaled: completes like a direct write, once a flush has
// stored it or has found no space. RT_EFAILED: the store has failed, and `op` does not complete.
rt_err bookie_store_await_flush(struct bookie_store *store, struct bookie_journal_op *op);
// Like bookie_store_flush(), but blocks. For the replay at start-up, when bookie_store_put()
// returned RT_EBUSY and the loop does not run yet.
rt_err bookie_store_flush_now(struct bookie_store *store, struct rt_why *why);

// DIRECTORIES
struct bookie_dir_status {
    const char *path;
    uint64_t total_bytes, free_bytes;  // as of the last flush, or of the start
    uint64_t file_bytes, live_bytes;
    bool is_full, has_failed;  // full: set by bookie_store_dir_set_full(); gets no new ledger files
};
unsigned bookie_store_dirs(const struct bookie_store *store, struct bookie_dir_status *dirs,
                           unsigned count_max);
void bookie_store_dir_set_full(struct bookie_store *store, unsigned dir, bool is_full);

struct bookie_store_stats {
    uint64_t ledgers_in_memory, write_cache_bytes, write_cache_entries, read_cache_bytes;
    uint64_t puts, put_bytes, flushes, flushed_extents, flushed_bytes, index_records, index_bytes;
    uint64_t write_cache_hits, read_cache_hits, disk_reads, disk_read_bytes, corrupt_extents;
    uint64_t files, file_bytes, live_bytes;
    uint64_t direct_entries, direct_bytes, replayed_direct_entries;
};
struct bookie_store_stats bookie_store_stats(const struct bookie_store *store);

#endif
