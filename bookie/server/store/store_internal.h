// Internals shared by the files of bookie/server/store, and private to them. Everything here
// belongs to the store's loop; members that workers access are marked.
//
// THE INDEX LOCK. Flushes, deletions and compactions change the index one at a time. An operation
// takes the lock (bookie_index_lock) before it changes the index, and releases it when its batch
// is durable and the tables in memory match the index. So a ledger is never deleted in the middle
// of a flush's commit, and the worker of the flush can safely check which ledgers were deleted.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_STORE_INTERNAL_H
#define GEMINGA_BOOKIE_SERVER_STORE_STORE_INTERNAL_H

#include "bookie/server/store/direct.h"
#include "bookie/server/store/files.h"
#include "bookie/server/store/flush.h"
#include "bookie/server/store/pace.h"
#include "bookie/server/store/read_cache.h"
#include "bookie/server/store/single_read.h"
#include "bookie/server/store/store.h"
#include "bookie/server/store/write_cache.h"
#include "runtime/log.h"

enum {
    BOOKIE_CLEAN_LEDGERS_MAX = 16384,  // records in memory that no caller holds
    BOOKIE_DIRTY_LEDGERS_MAX = 32768,  // with this many changed records a flush begins
    BOOKIE_READS_MAX = 8192,
    BOOKIE_DAMAGE_MAX = 64
};

struct bookie_dir {
    char *path;  // DIRECTORY/current
    char *given;
    // The file to which flushes append. NULL with a file_size: has to be opened again.
    struct rt_file *file;
    uint64_t file_id, file_size;  // file_size 0: no such file
    bool is_full, has_failed, has_no_space;
    uint64_t no_space_ns;  // time at which has_no_space was set
    struct rt_disk_space space;
};

struct bookie_ledgers {
    struct rt_buf unsure;  // of int64_t
    struct bookie_ledger **buckets;
    size_t bucket_count, count;
    struct rt_list clean;  // records that no caller holds, least recently used first
    size_t clean_count;
    struct rt_list dirty, flushing;
    size_t dirty_count;
    uint8_t round;
    struct rt_list loads;  // struct ledger_load
    struct rt_list ready;  // struct bookie_ledger_op, of acquired records
    struct rt_task ready_task;
};

struct bookie_damaged {
    uint64_t file, offset;
};

struct bookie_reading {
    struct rt_list groups;     // struct bookie_reads
    struct rt_list queued;     // struct bookie_load that wait because of load_bytes_max
    struct rt_list completed;  // struct bookie_read_op whose `done` is to be called
    struct rt_task completed_task;
    bool is_completing;   // The task is queued, even if cancelled reads have emptied the list.
    unsigned count;       // reads in progress
    unsigned jobs;        // index lookups and loads that workers have
    unsigned load_count;  // chains of loads that workers have
    size_t load_bytes;    // memory of the loads in progress
    size_t load_bytes_max;
    struct bookie_neighbourhoods recent;
    struct bookie_damaged damaged[BOOKIE_DAMAGE_MAX];
    unsigned damaged_count;
};

struct bookie_deleting {
    struct rt_list waiting;  // bookie_ledger_delete_op.acquire.link
    struct bookie_deletion *running;
};

struct bookie_compacting {
    struct bookie_compaction *running;
    struct bookie_verification *verifying;
    // The file to which compactions append; out_size 0: none.
    uint64_t out_id, out_size;
    unsigned out_dir;
};

struct bookie_commit {
    uint64_t last;  // number of the last durable batch of the index
    struct rt_kv_op kv_op;
    struct rt_kv_op *caller;  // NULL: no batch is being written
    rt_kv_done_fn *done;
};

struct bookie_store {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct bookie_store_events *events;
    struct bookie_dir *dirs;
    unsigned dir_count, dir_next;
    unsigned journal_count;
    uint64_t file_bytes_max, flush_ms;
    size_t extent_bytes;
    bool compress, planted_no_sync;

    struct rt_kv *kv;
    struct bookie_state state;  // as in the index, except for next_file, which may be ahead
    unsigned flags;
    struct bookie_commit commit;
    struct bookie_file_end flushed_end;  // of the file that a flush has extended last
    bool is_index_damaged;
    struct bookie_files files;
    struct rt_list doomed;  // files to be removed from disk
    bool is_removing;       // one of them (removal.c)
    unsigned scans;         // worker jobs that open files by name: no file is removed meanwhile
    unsigned closings;      // operations for which closing has to wait

    struct bookie_ledgers ledgers;
    struct rt_budget write_budget, read_budget;
    struct bookie_cache_half halves[2];
    unsigned active;  // the half that takes entries; the other one is empty or being flushed
    struct bookie_read_cache read_cache;
    struct bookie_reading reading;
    struct bookie_flush flush;
    struct bookie_direct direct;
    struct bookie_pace pace;
    struct bookie_deleting deleting;
    struct bookie_compacting compacting;
    struct rt_list index_waiters;  // operations that wait for the index lock
    bool index_locked;

    struct rt_task started;
    bool is_booting;           // the loop has not run yet since the store was opened
    bool wants_room;           // a put returned RT_EBUSY
    bool is_starved;           // the current flush has found no space
    rt_err failure;            // error of a failed write: nothing is written any more
    struct rt_list flush_ops;  // operations that the next flush completes
    struct rt_task flush_task;
    bool flush_asked;
    struct rt_timer flush_timer;
    struct rt_timer spares_timer;  // frees what a flush has kept for a next one that does not come
    size_t spares_seen;            // spare segments of the write cache when that timer was armed

    struct rt_task *closed;  // not NULL: the store is being closed
    void (*close_go_on)(struct bookie_store *store);
    bool has_flushed_last, ends_cleanly;
    struct rt_work close_work;
    struct bookie_store_stats stats;
};

// Called when an operation has ended, since closing waits for all of them.
static inline void bookie_store_maybe_close(struct bookie_store *store) {
    if (store->closed) store->close_go_on(store);
}
static inline struct bookie_cache_half *bookie_store_active(struct bookie_store *store) {
    return &store->halves[store->active];
}
static inline struct bookie_cache_half *bookie_store_frozen(struct bookie_store *store) {
    return &store->halves[store->active ^ 1];  // may be empty
}
static inline bool bookie_flush_is_under_way(const struct bookie_store *store) {
    return store->flush.step != BOOKIE_FLUSH_IDLE;
}
static inline bool bookie_flush_waits_for_space(const struct bookie_store *store) {
    return store->flush.step == BOOKIE_FLUSH_WAIT || store->flush.step == BOOKIE_FLUSH_HELD;
}

// COMMON (common.c)
void bookie_store_fail(struct bookie_store *store, rt_err err, const char *what);
void bookie_index_lock(struct bookie_store *store, struct bookie_index_waiter *waiter);
void bookie_index_unlock(struct bookie_store *store);
// Returns a slice of the slab, or a copy of the body if the slice would keep too much memory
// allocated.
struct rt_slice bookie_store_slice(struct bookie_store *store, struct rt_slab *slab,
                                   struct rt_bytes body);
void bookie_flush_soon(struct bookie_store *store);   // in a later turn of the loop
void bookie_flush_retry(struct bookie_store *store);  // after space may have become free

// Charges a step of background work to the budget of the disk, and returns how long the next one
// has to wait.
uint64_t bookie_store_pace_background_work(struct bookie_store *store, uint64_t begun_ns);

// COMMITS (commit.c)

// Numbers the batch (index.h), and writes it durably. Needs the index lock. `op` is only passed to
// `done`.
void bookie_index_commit(struct bookie_store *store, struct rt_kv_op *op, struct rt_kv_batch *batch,
                         rt_kv_done_fn *done);
// The same while the store is opened or closed. Blocks, and does not report the watermark.
rt_err bookie_index_commit_now(struct bookie_store *store, struct rt_kv_batch *batch);
void bookie_watermark_report(struct bookie_store *store);
// If the error means damage, fails the store, and the next start rebuilds the index.
void bookie_index_read_failed(struct bookie_store *store, rt_err err);

// LEDGER FILES AT START-UP (open_files.c)

// Compares the directories with the table of files, and changes nothing. Appends what unfinished
// work has left to `leftovers`.
rt_err bookie_files_compare_now(struct bookie_store *store, struct rt_buf *leftovers,
                                bool *has_moved, struct rt_why *why);
rt_err bookie_leftovers_remove_now(struct bookie_store *store, const struct rt_buf *leftovers,
                                   struct rt_why *why);

// OPENING (open.c)
void bookie_store_free(struct bookie_store *store);

// FLAGS (flags.c)
void bookie_store_end_cleanly_now(struct bookie_store *store);

// LEDGERS (ledgers.c)
void bookie_ledgers_init(struct bookie_store *store);
void bookie_ledgers_fini(struct bookie_store *store);
struct bookie_ledger *bookie_ledgers_find(const struct bookie_store *store, int64_t id);
// Moves the changed records to the list of the flush that begins.
void bookie_ledgers_turn(struct bookie_store *store);
void bookie_ledger_flushed(struct bookie_store *store, struct bookie_ledger *ledger);
bool bookie_ledgers_are_loading(const struct bookie_store *store);

// FLUSHING (flush.c, flush_start.c)
void bookie_flush_init(struct bookie_store *store);
void bookie_flush_fini(struct bookie_store *store);
void bookie_flush_start(struct bookie_store *store);

// READING (reads.c, loads.c)
void bookie_reading_init(struct bookie_store *store, size_t read_cache_bytes);
bool bookie_reading_is_quiet(const struct bookie_store *store);
// Marks the reads of the ledger as outdated, because the index has changed.
void bookie_reads_outdate(struct bookie_store *store, struct bookie_ledger *ledger);

// DELETING (delete.c)
void bookie_deleting_init(struct bookie_store *store);
bool bookie_deleting_is_quiet(const struct bookie_store *store);

// COMPACTING (compaction.c, verify.c)
// End the current pause, because the store is being closed.
void bookie_compaction_hurry(struct bookie_store *store);
void bookie_verification_hurry(struct bookie_store *store);
bool bookie_compaction_is_quiet(const struct bookie_store *store);

// FILES (dirs.c)
// Whether a directory is full, so that freeing space is more urgent than the latency of adds.
bool bookie_dirs_need_space(const struct bookie_store *store);
// Picks the directory for the next file. -1: all are full.
int bookie_dirs_pick(struct bookie_store *store);
// The same for a flush. If all directories are marked as full, picks one that still has space,
// because the entries have to be stored.
int bookie_dirs_pick_for_flush(struct bookie_store *store);
// Whether there is another directory than `dir` that has not failed.
bool bookie_dirs_have_other(const struct bookie_store *store, unsigned dir);
// The same for the output of a compaction. If all directories are marked as full, the file's own
// directory is used, because compaction frees more there than it takes.
int bookie_dirs_pick_for(struct bookie_store *store, const struct bookie_file_record *source);
void bookie_handle_close_later(struct bookie_store *store, struct rt_file *handle);
void bookie_files_remove_obsolete(struct bookie_store *store);

// The error of a failed write while the store is opened (bookie_store_open_now()).
static inline rt_err bookie_opening_write_err(rt_err err) {
    return err == RT_EIO ? RT_EFAILED : err;
}

#endif
