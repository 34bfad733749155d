// The journal: a log that makes adds durable before they are acknowledged. The content of its
// records is opaque here.
//
// GROUP COMMIT needs no timer. Records that are appended in one turn of the loop, or while a write
// is in progress, are written together: one aligned direct write and sync of up to a megabyte
// (BOOKIE_JOURNAL_BATCH). The batches are that large because a sync takes most disks the same time
// for any size, and with smaller ones half of the waiting records would have to wait for several
// syncs. Appends complete in their order.
//
// ERRORS. A failed write is final (docs/protocols/bookkeeper.md, trap 8): `failed` is called once,
// and nothing is acknowledged from then on. A full disk is not an error: segments are allocated
// before they are written, and records wait until there is space.
//
// SEGMENTS are preallocated files, which are used again once they are released. A batch is the unit
// of verification. Only one batch is written at a time, so a crash can tear only the last one. If a
// batch does not verify, the journal ends there, unless a later batch or the owner's watermark says
// that it was durable. Then the journal is damaged: opening it fails with the file and the offset,
// and changes nothing. The owner can save its intact batches (view.h) and begin anew.
//
// The format is described in journal/format.h. Loop: the one on which it was opened.
#ifndef GEMINGA_BOOKIE_SERVER_JOURNAL_JOURNAL_H
#define GEMINGA_BOOKIE_SERVER_JOURNAL_JOURNAL_H

#include "runtime/file.h"
#include "runtime/metrics/metrics.h"
#include "runtime/slab.h"

struct bookie_journal;

enum { BOOKIE_JOURNAL_BATCH = 1 << 20 };

// So many reads must fail in a row before a start takes a file of the bookie for damaged.
enum { BOOKIE_READ_ATTEMPTS = 24 };

// A position between two records. Marks can be compared; {0, 0} is before all records.
struct bookie_mark {
    uint64_t segment, offset;
};
int bookie_mark_compare(struct bookie_mark a, struct bookie_mark b);

struct bookie_journal_events {
    // A write or sync failed: the bookie has to stop.
    void (*failed)(struct bookie_journal_events *events, rt_err err, const char *what);
    // The queue has room again after RT_EBUSY.
    void (*drained)(struct bookie_journal_events *events);
    // Called with true when records have to wait because the disk has no space for the next
    // segment, and with false when they no longer do. They are written once there is space, or once
    // segments are released. May be NULL.
    void (*starved)(struct bookie_journal_events *events, bool is_starved);
    // All records before `end` are durable. May be NULL.
    void (*synced)(struct bookie_journal_events *events, struct bookie_mark end);
    // Called by the opening before it drops the remains of a last batch, which is torn or damaged.
    // An error fails the opening. May be NULL.
    rt_err (*drops_tail)(struct bookie_journal_events *events, struct rt_why *why);
};

struct bookie_journal_options {
    const char *directory;         // created if missing
    uint64_t owner;                // of this bookie and journal; other segments are refused
    size_t segment_bytes;          // [64 MiB]
    size_t queue_bytes_max;        // [64 MiB] records that are not durable yet; above it RT_EBUSY
    size_t shared_bytes_max;       // memory that references to records may keep; 0: none
    unsigned spare_max;            // released segments kept for reuse while they are not needed
    uint64_t group_wait_ns;        // the longest wait of a small batch for more records; 0: none
    bool sync;                     // journalSyncData; false: acknowledged once written
    bool planted_no_sync;          // tests only: acknowledges before the sync
    struct bookie_mark watermark;  // an end that `synced` has reported in an earlier run, or {0, 0}
    // Renames all segments to NAME.damaged, and begins an empty journal whose marks are above
    // `from` and the watermark.
    bool begins_anew;
    struct bookie_journal_events *events;
};

// Opens the journal and verifies it from `from` on. Blocks. Records that may never have been synced
// are written again. RT_ECORRUPT: damage other than a torn last batch, a missing segment, a segment
// of another owner, or `from` is not in the journal. On an error, nothing valid was changed.
rt_err bookie_journal_open_now(struct rt_machine *machine, struct rt_loop *loop,
                               const struct bookie_journal_options *options,
                               struct bookie_mark from, struct bookie_journal **journal,
                               struct rt_why *why);
// Passes every record from `from` on to `each`, in order; `at` is the position after the record. An
// error of `each` ends the replay and is returned. Can be called several times, but only before the
// first append.
struct bookie_journal_replay {
    rt_err (*each)(struct bookie_journal_replay *replay, struct rt_bytes record,
                   struct bookie_mark at, struct rt_why *why);
};
rt_err bookie_journal_replay_now(struct bookie_journal *journal,
                                 struct bookie_journal_replay *replay, struct rt_why *why);

// Owned by the caller. `done` is called once, on the loop, never before the append has returned,
// and in the order of the appends.
struct bookie_journal_op {
    struct bookie_journal_op *next;  // private
    void (*done)(struct bookie_journal_op *op, rt_err err);
};
// Appends a copy of the parts as one record (up to 16 MiB). RT_EBUSY: the queue is full and nothing
// was appended; wait for `drained`. RT_EFAILED: the journal has failed. RT_ECLOSED: it is being
// closed.
rt_err bookie_journal_append(struct bookie_journal *journal, struct bookie_journal_op *op,
                             const struct rt_bytes *parts, unsigned part_count);
// Like bookie_journal_append(), but completes when the record is written, without waiting for the
// sync (deferred sync).
rt_err bookie_journal_append_deferred(struct bookie_journal *journal, struct bookie_journal_op *op,
                                      const struct rt_bytes *parts, unsigned part_count);
// Like bookie_journal_append(), or bookie_journal_append_deferred() if `is_deferred`, for a record
// whose CRC32C is known, so that it need not be read for the checksum of its batch. A wrong
// checksum makes the journal unreadable.
rt_err bookie_journal_append_summed(struct bookie_journal *journal, struct bookie_journal_op *op,
                                    const struct rt_bytes *parts, unsigned part_count,
                                    uint32_t crc32c, bool is_deferred);
// Whether a record of this size is likely to get memory that the caller may keep. That is so while
// batches are large.
bool bookie_journal_may_share(const struct bookie_journal *journal, size_t size);
// Whether an append of up to this size would not fail with RT_EBUSY.
bool bookie_journal_has_room(const struct bookie_journal *journal, size_t size);
// The journal's copy of the record, borrowed, right after a successful append. If it has a slab,
// the caller may hold it for as long as it likes.
struct rt_slice bookie_journal_last_record(const struct bookie_journal *journal);
// Completes when all earlier appends are durable.
rt_err bookie_journal_force(struct bookie_journal *journal, struct bookie_journal_op *op);

// Returns the end of the durable part of the journal. A checkpoint that contains all records
// appended so far may release the journal up to this mark, once the checkpoint itself is durable.
// Records that are still being written are replayed again, so a stored mark is never ahead of the
// journal; if it is, the journal was lost. During replay: the position after the last record that
// `each` has accepted.
struct bookie_mark bookie_journal_end(const struct bookie_journal *journal);
// Segments that end before the mark are kept as spares or removed.
void bookie_journal_release(struct bookie_journal *journal, struct bookie_mark mark);

struct bookie_journal_stats {
    uint64_t appends, batches, bytes, queued_bytes, segments, spare_segments, bytes_since_release;
    uint64_t queued;  // records that are not written yet
};
struct bookie_journal_stats bookie_journal_stats(const struct bookie_journal *journal);
// Records in nanoseconds how long writes with a sync take, and how long the first record of a batch
// waits. Borrowed until it is called with NULL.
void bookie_journal_measure(struct bookie_journal *journal, struct rt_histogram *syncs,
                            struct rt_histogram *waits);

// Completes all appends, syncs, frees the journal and runs `closed`.
void bookie_journal_close(struct bookie_journal *journal, struct rt_task *closed);

#endif
