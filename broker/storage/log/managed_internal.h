// Internals of a managed ledger. Private to managed_*.c, whose calls go down this list:
//
//   managed_open.c     reads the topic's record, recovers its last ledger, takes ownership
//   managed_jobs.c     chooses the next job: a new ledger, a change of the record, closing
//   managed_rollover.c replaces the current ledger by a new one
//   managed_close.c    loses the topic to another broker, and closes
//   managed_append.c   the queue of appends, and their retry in the next ledger
//   managed_mirror.c   copies of entries in the next ledger while the record is uncertain
//   managed_shadow.c   shadow topics, which follow the ledgers of another topic
//   managed_read.c     reads from memory or from ledgers
//   managed_probe.c    asks the bookies again while reads wait for tiered storage
//   absence.c          entries that cannot be read now
//   managed_info.c     the topic's record, and drafts of its next version
//   managed_release.c  deletes offloaded ledgers from the bookies
//   managed_delete.c   deletes ledgers in the background
//   intent.c           notes offloaded ledgers before the record drops them
//   managed_handles.c  ledgers that are open
//   managed_tenant.c   what the logs of a tenant share
//   managed_read_cache.c    cache of entries that were read from ledgers
//   managed_tail.c     cache of the newest entries
//
// One job at a time changes the record. Meanwhile entries are appended to the current ledger, so an
// append waits for the metadata service only if there is no writable ledger. The first append
// creates the first ledger of a topic.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_INTERNAL_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_INTERNAL_H

#include <assert.h>

#include "broker/storage/log/absence.h"
#include "broker/storage/log/loading_reads.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/pages/table.h"
#include "broker/storage/log/window.h"
#include "meta/client/records_mount.h"
#include "runtime/hash.h"

// A topic's record, decoded.
struct managed_info {
    struct rt_arena arena;
    struct proto_ml_info info;
    struct broker_directory directory;
    enum proto_ml_compression compression;  // of the stored record
    size_t size;                            // likewise, without the directory
};

// An open ledger, for reads, writes or both.
struct managed_handle {
    struct rt_list link;
    struct managed_ledger *owner;
    int64_t id;
    const struct managed_source_kind *kind;
    struct managed_source *source;  // NULL while it is being opened
    struct ledger *writer;          // of the current ledger; owned by `source`
    unsigned users;               // number of reads, plus one while it is opened, written or closed
    bool is_gone;                 // not to be used for new reads; freed with its last user
    bool has_served;              // a read from it has succeeded
    struct managed_probe *probe;  // managed_probe.c, as is the next; NULL: none
    bool are_bookies_back;
    uint64_t used_ms;       // of a source that reads ahead
    size_t ahead_bytes;     // are read ahead when it is open
    size_t expected_bytes;  // the same for an announced read
    int64_t expected_entry;
    struct managed_source_open open;
    struct rt_list waiting;  // reads
};

// A tenant's part of the caches of a loop.
struct managed_cache_share {
    size_t bytes;              // of managed_tails.bytes
    struct rt_budget *budget;  // its memory in flight
    bool is_short;  // since the last check, other caches have left a tail too little room
};

// Whether the tenant's caches may grow by `more`. They get at most a quarter of its memory, so that
// they do not force small reads when other tenants leave little.
static inline bool managed_cache_share_fits(const struct managed_cache_share *share, size_t more) {
    return share->bytes + more <= rt_budget_room(share->budget) / 4;
}

struct managed_tenant {
    UT_hash_handle hh;
    struct rt_account *account;  // borrowed from its ledgers
    size_t ledgers;
    struct managed_window appends, reads;
    struct managed_cache_share share;
    struct rt_list caching;  // ledgers that may have cached entries
    struct rt_list lagging;  // ledgers whose tail may be above its usual size
    struct rt_timer cache_check;
    size_t check_sooner_bytes;  // a cache of this size makes `cache_check` fire sooner
};

struct managed_tail {
    struct managed_entry *entries;  // ring buffer
    size_t first, count, capacity;
    size_t bytes, bytes_max;
    size_t lag_bytes;                   // a higher limit, for readers that were behind lately
    struct rt_list lagging;             // in the tenant's list, if `is_lagging`
    size_t copy_room;                   // free bytes behind the newest entry, if that is a copy
    struct managed_tails *all;          // limit shared by the loop; may be NULL
    struct managed_cache_share *share;  // NULL: it has no tenant
    struct managed_tail_run {        // the latest payloads that lie one after the other in one slab
        const struct rt_slab *slab;  // for comparison only: it may have been freed
        const uint8_t *end;
        size_t bytes, slab_size;
    } run;
    uint64_t idle_since;  // the first trim after the newest entry; 0: there was none yet
    bool has_full_slabs;  // the run before filled at least half of its slab
    bool is_lagging;
    bool is_used;         // by a put or a read, since the tenant last looked for idle topics
    bool is_unread;       // the topic was not read since it was opened, so few entries are kept
};

enum managed_job {
    MANAGED_JOB_NONE,
    MANAGED_JOB_OPEN,
    MANAGED_JOB_ROLLOVER,
    MANAGED_JOB_CHANGE,  // a managed_op changes the topic's record
    MANAGED_JOB_CLOSE
};

// A ledger to delete once the record without it is written.
struct managed_removal {
    struct proto_ml_ledger ledger;
    bool stays_offloaded;  // deletes only the copy on the bookies
    bool spares_bookies;   // these have deleted it before
};

// State of the job that is running: changes of the record and operations on a ledger.
struct managed_job_state {
    struct managed_ledger *owner;
    struct meta_record_op record;
    struct rt_task write_skipped;
    struct rt_buf next;  // the encoded record that is being written
    void (*written)(struct managed_ledger *ledger, rt_err err);
    struct rt_arena arena;  // for the change of the record that is being prepared
    struct managed_removal *removals;
    size_t removal_count;
    struct managed_intent *intent;  // of the change that is being written; NULL: none
    // The draft's page directory; the page records to create before the draft is written; the table
    // block of a page that the draft adds.
    struct broker_directory directory;
    struct broker_built_page created[2];
    unsigned created_count;
    void (*on_created)(struct managed_ledger *ledger, rt_err err);
    struct broker_table_block block;
    const struct broker_page *wanted;  // the edit needs its rows; NULL: none
    struct managed_page_fetch fetch;
    struct ledger_open open;
    struct ledger_op close;
    rt_err err;         // why there is no new ledger
    const char *step;   // that failed
    bool is_next_kept;  // the record may name the next ledger
    // The record to be written; while opening, the index of the ledger to be recovered next.
    struct managed_draft draft;
    size_t at;
};

struct managed_ledger {
    const struct managed_context *context;
    struct managed_options options;
    char *path;
    const char *name;  // points into `path`
    struct rt_buf intent_policy;  // MANAGED_INTENT_POLICY
    struct managed_open *opening;

    // The topic's record in the metadata service.
    const struct managed_info *info;
    int32_t version;
    uint8_t record_percent;  // record_room.h
    int64_t made_zxid;       // tells it from the record of a later topic with the same name

    struct broker_ledger_list ledger_list;
    struct managed_pages *pages;  // NULL: it has had none
    bool is_page_due;
    struct managed_shadow *shadow;  // NULL: the topic has its own ledgers

    struct managed_tenant *tenant;  // NULL: none
    struct managed_window_user appending, reading;
    struct rt_list queued_reads;  // wait for the window
    struct rt_list caching;
    bool is_caching;  // it is in the tenant's list

    // Appending.
    struct managed_handle *current;  // the ledger that is written; NULL: none
    uint64_t current_since_ms;
    // Length of the last ledger. has_closed: it is closed, but the record does not contain its end
    // yet.
    int64_t closed_bytes;
    bool has_closed;
    bool dates_ledgers;  // ledger_dates.h
    // Lists of struct managed_add: those waiting, those sent, and those that failed and must be
    // resent.
    struct rt_list queue, sent, again;
    size_t pending_bytes, sent_count;
    uint64_t progress_ns;  // when an add last ended, or began while no other was pending
    rt_err failure;        // of the current ledger
    struct rt_flush run;
    struct rt_timer retry;        // delays the next attempt after a ledger could not be created
    uint64_t rollover_failed_ms;  // wall clock of that failure; 0: never
    struct rt_timer wait_limit;   // limits how long entries wait for the next ledger
    uint64_t wait_limit_ms;
    bool is_paused;  // sends nothing while the current ledger is replaced in the record
    // The next ledger, during the time when the record may name it but the current one still
    // accepts entries.
    struct ledger *next;
    struct managed_mirror *mirror;  // NULL: appends go to the current ledger only
    bool
        exceeds_limits;  // the next ledger was not created in time, so the current one accepts more
    bool is_roll_wanted;  // managed_rollover.h
    unsigned acks_min;    // managed_ledger_demand_acks
    size_t demanding_bytes;  // of `pending_bytes`, up to the first of the last append that needs it
    void (*appends_ended)(
        struct managed_ledger *ledger);  // called once all sent appends have completed

    // Jobs.
    enum managed_job job;
    struct rt_list ops;
    struct managed_op *op;           // the operation that the job belongs to
    struct managed_job_state *work;  // state of the job; NULL while no job needs it
    struct managed_proof *proof;     // the next one (managed_proof.h); NULL: none is asked for
    uint64_t proof_due_ns;
    void (*current_closed)(struct managed_ledger *ledger, rt_err err);
    bool is_non_persistent;  // non-persistent topic: the record exists only in memory
    rt_err lost;
    // A forced opening has not found all entries. The stored state of the log and its cursors may
    // be deleted, but must not be changed, since the planned deletion may never happen.
    bool is_partial;
    bool is_terminating, is_closing, is_losing;  // is_losing: events->lost is about to be called
    struct managed_close_ticket close_ticket;
    struct rt_task *closed;
    struct rt_list deletions;  // of ledgers, in the background

    // Reading.
    struct rt_list handles;  // least recently used first
    unsigned handle_count;
    struct managed_tail tail;
    struct rt_list fetches;     // shared reads from ledgers that are under way
    struct rt_list read_cache;  // cached results of shared reads
    size_t read_cache_bytes;
    struct managed_chunk *round, *former_round;  // in `read_cache` (prefetched.h); NULL: none
    size_t largest_read_bytes;  // the largest entry of the latest read from a ledger
    uint64_t tiered_down_ms;    // when tiered storage did not answer; 0: never
    bool has_left_tiered;       // managed_ledger_leave_tiered
    bool pauses_tiered;         // managed_ledger_pause_tiered
    struct rt_list paused;      // the reads that wait for its end; only valid while it lasts
    uint64_t replayed_from;     // managed_ledger_replay_from; 0: nothing is replayed
    struct managed_absence absence;
    struct managed_ties *ties;  // thinning.c; NULL: none
};

static inline uint64_t managed_now_ms(const struct managed_ledger *ledger) {
    return rt_machine_wall_ns(rt_loop_machine(ledger->context->loop)) / RT_NS_PER_MS;
}

// Sends appends and starts the next job at the end of this turn (ledger_run in managed_jobs.c).
static inline void managed_run_later(struct managed_ledger *ledger) {
    rt_flush_later(ledger->context->loop, &ledger->run);
}

// managed_info.c
rt_err managed_info_decode(struct rt_bytes bytes, const char *name,
                           const struct managed_info **result, struct rt_why *why);
rt_err managed_info_load(struct managed_ledger *ledger, struct rt_bytes bytes, struct rt_why *why);
void managed_info_free(const struct managed_info *info);
// Leaves only the rows of the record itself, or none if it was not loaded.
void managed_info_drop_pages(struct managed_ledger *ledger);
// Makes this the record of a shadow topic. `source` is copied; NULL: nothing changes.
void managed_info_add_source(struct managed_ledger *ledger, const char *source);
// Removes the ledgers from the list that are not in the record any more.
void managed_trimmed_remove(struct managed_ledger *ledger);
// Whether the next owner has to recover this ledger although it is not the last one in the record.
bool managed_info_is_unclosed(const struct proto_ml_ledger *item);
// Whether the last ledger may hold only copies of entries of the one before it (managed_mirror.c).
bool managed_info_may_end_in_mirror(const struct proto_ml_info *info);
void managed_draft_mark_mirror(struct managed_draft *draft);  // says so of its new last ledger
// Records that thinning has dropped the ledger after this one.
void managed_draft_mark_gap(struct managed_draft *draft, size_t index);
bool managed_info_is_before_gap(const struct proto_ml_ledger *item);
// Copies the record for a change and fills in the end of the last ledger if it was closed. Valid
// until the next call.
void managed_draft_begin(struct managed_ledger *ledger, struct managed_draft *draft);
// Fills in the end of the current ledger, which was closed or is being replaced.
void managed_draft_end(struct managed_draft *draft);
void managed_draft_write(const struct managed_draft *draft,
                         void (*written)(struct managed_ledger *ledger, rt_err err));
struct managed_job_state *managed_job_state(
    struct managed_ledger *ledger);                          // state of the running job
void managed_job_state_free(struct managed_ledger *ledger);  // frees it with its buffers
void managed_job_end(struct managed_ledger *ledger);

// absence.c
// Returns the error that the caller of a read gets, and notes what readers wait for.
rt_err managed_absence_judge(struct managed_read *read, rt_err err);

// managed_probe.c: while tiered storage does not answer, probes the bookies for this entry, and
// cancels the handle's reads once they can serve it.
void managed_probe_bookies(struct managed_handle *handle, int64_t entry);
// Called when a read or the opening of the handle has ended, while it still counts as a user of the
// handle.
void managed_probe_on_answer(struct managed_handle *handle);

// intent.c: stores an intent for the offloaded ledgers that `next` drops, if any, as the job's
// `intent`. The job holds a reference to it.
void managed_intent_store(struct managed_ledger *ledger, const struct proto_ml_info *next,
                          void (*intended)(struct managed_ledger *ledger));
// Turns the record at `path`, which lists these ledgers, into an intent. The caller gets a
// reference to it.
struct managed_intent *managed_intent_adopt(struct managed_ledger *ledger, struct rt_bytes path,
                                            const struct proto_ml_info *dropped);
// Take and drop a reference; both accept NULL. Dropping the last one deletes the intent if the
// objects of all its ledgers are erased.
struct managed_intent *managed_intent_hold(struct managed_intent *intent);
void managed_intent_drop(struct managed_intent *intent, bool has_erased);
void managed_intent_end(struct managed_ledger *ledger);  // drops the job's hold

// managed_delete.c
void managed_delete_with_intent(struct managed_ledger *owner, const struct managed_removal *removal,
                                struct managed_intent *intent);
// Calls managed_delete_with_intent with the intent of the running job.
static inline void managed_delete(struct managed_ledger *owner,
                                  const struct managed_removal *removal) {
    managed_delete_with_intent(owner, removal, owner->work->intent);
}
// Makes deletions that wait for a retry try one last time. Deletions in tiered storage continue on
// their own. Returns whether all others have ended; if not, ledger_run is called again when they
// have.
bool managed_deletions_end(struct managed_ledger *ledger);

// managed_mirror.c
void managed_mirror_begin(struct managed_ledger *ledger, struct ledger *next);
// Calls `ended` once no copy is in flight. With `is_unneeded` the record does not name the next
// ledger, so entries without a copy are acknowledged, too. Without it the topic is lost, and those
// entries fail.
void managed_mirror_end(struct managed_ledger *ledger, bool is_unneeded,
                        void (*ended)(struct managed_ledger *ledger));
void managed_mirror_finish_if_due(struct managed_ledger *ledger);  // to be called regularly
// Appends a copy if one is needed and was not sent yet.
rt_err managed_mirror_append(struct managed_ledger *ledger, struct managed_add *add);
bool managed_mirror_is_open(const struct managed_ledger *ledger);
enum managed_copy { MANAGED_COPY_STORED, MANAGED_COPY_PENDING, MANAGED_COPY_FAILED };
// Without a mirror, all entries count as stored.
enum managed_copy managed_mirror_copy_state(const struct managed_ledger *ledger,
                                            const struct managed_add *add);

// managed_shadow.c
// Returns false if the record is not that of a shadow topic. Otherwise calls `known` when the
// ledgers of the source topic are known.
[[nodiscard]]
bool managed_shadow_begin(struct managed_ledger *ledger,
                          void (*known)(struct managed_ledger *ledger, rt_err err));
// Whether the source topic's record may have changed since it was read. A missing ledger may then
// be offloaded rather than lost.
bool managed_shadow_is_behind(const struct managed_ledger *ledger);
// Records that the source topic has a confirmed entry at this position, which may not be known yet.
void managed_shadow_note_confirmed_entry(struct managed_ledger *ledger,
                                         struct proto_ml_position position);
// Whether the ledger list has entries of a mirror ledger that the source topic has since dropped.
// Entries cannot be removed from the list, so the topic has to be reloaded.
bool managed_shadow_has_read_mirror(const struct managed_ledger *ledger);
void managed_shadow_adds_complete(struct managed_ledger *ledger);  // to be called regularly
// Returns whether all has ended; otherwise ledger_run is called again when it has.
bool managed_shadow_end(struct managed_ledger *ledger);

// managed_append.c
void managed_append_init(struct managed_ledger *ledger);
// Sends waiting appends. Returns whether the next job may start.
bool managed_append_advance(struct managed_ledger *ledger);
// Whether there is a ledger that accepts entries.
static inline bool managed_is_writable(const struct managed_ledger *ledger) {
    return ledger->current && !ledger->failure;
}
bool managed_is_full(const struct managed_ledger *ledger);   // the current ledger
void managed_wait_limit_end(struct managed_ledger *ledger);  // the next ledger is in use
void managed_appends_fail(struct managed_ledger *ledger, rt_err err);

// managed_close.c
void managed_topic_lost(struct managed_ledger *ledger, rt_err err);
// Gives the topic up if the ledger store is suspended: the broker then owns no topics, and retries
// would keep it from closing. Called before a ledger's creation is retried.
void managed_lose_if_suspended(struct managed_ledger *ledger);
// Writes the end of the current ledger, which was closed, and frees the managed ledger.
void managed_close_record_write(struct managed_ledger *ledger, rt_err err);
// Frees a managed ledger that is closing and has lost its topic, once all operations have ended.
void managed_close_lost(struct managed_ledger *ledger);

// managed_rollover.c
void managed_rollover(struct managed_ledger *ledger);
// Closes the current ledger, if there is one. Its end is stored with the next change of the record.
void managed_current_close(struct managed_ledger *ledger,
                           void (*current_closed)(struct managed_ledger *ledger, rt_err err));

// managed_jobs.c
void managed_jobs_init(struct managed_ledger *ledger);
// Completes `op` with a deferred task.
void managed_op_end(struct rt_loop *loop, struct managed_op *op, rt_err err);

// managed_handles.c
// Adds a handle with one user, whose source the caller sets.
struct managed_handle *managed_handle_add(struct managed_ledger *ledger, int64_t id,
                                          const struct managed_source_kind *kind);
struct managed_handle *managed_handle_find(const struct managed_ledger *ledger, int64_t id,
                                           const struct managed_source_kind *kind);
void managed_handle_release(struct managed_handle *handle);
// Ends the handle's opening and its reads without waiting for tiered storage.
void managed_handle_cancel(struct managed_handle *handle);
void managed_handles_forget(struct managed_ledger *ledger, int64_t id);  // the ledger is deleted
bool managed_handles_close(struct managed_ledger *ledger);  // false: some are still being opened

// managed_read.c
void managed_reads_init(struct managed_ledger *ledger);

// managed_tenant.c
void managed_tenant_join(struct managed_ledger *ledger);
void managed_tenant_leave(struct managed_ledger *ledger);  // its caches are empty
void managed_tenant_note_read(struct managed_ledger *ledger, uint64_t ordinal);
void managed_tenant_on_cached(struct managed_ledger *ledger);

// managed_read_cache.c
bool managed_read_cache_serve(struct managed_read *read);  // true: the cache had the entries
// Caches the entries and copies the requested ones.
void managed_read_cache_put(struct managed_read *read);
// Returns how many entries to fetch from `first` on. That is more than `count` for a sequential
// reader of small entries, but never includes cached ones.
unsigned managed_read_cache_plan(const struct managed_ledger *ledger, uint64_t first,
                                 unsigned count);
void managed_read_cache_limit(struct managed_ledger *ledger);
void managed_read_cache_clear(struct managed_ledger *ledger, bool spares_used);

// managed_tail.c
void managed_tail_put(struct managed_tail *tail, const struct managed_entry *entry,
                      struct rt_slab_pool *slabs);
const struct managed_entry *managed_tail_find(const struct managed_tail *tail, uint64_t ordinal);
// Lets the cache grow for a reader at this entry. Returns whether the limit is above the usual one.
bool managed_tail_grow(struct managed_tail *tail, uint64_t ordinal);
// Lowers the raised limit by a quarter, and drops what exceeds it. Returns whether it is still
// raised.
bool managed_tail_shrink(struct managed_tail *tail);
// Adds `more` bytes, which may be negative, to the cache usage of the loop and the tenant. Serves
// both caches of the log.
void managed_tail_charge(struct managed_tail *tail, ptrdiff_t more);
// Whether the cache limits of the loop and of the tenant's share allow `more` additional bytes.
bool managed_tail_may_cache(const struct managed_tail *tail, size_t more);
void managed_tail_clear(struct managed_tail *tail);
void managed_tail_fini(struct managed_tail *tail);

#endif
