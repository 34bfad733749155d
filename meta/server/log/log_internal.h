// State and functions shared by the files of the log. Private to meta/server/log/.
//
// Entries are encoded for the tail segment when they arrive, and written one batch at a time
// (batch.c). A worker creates and deletes segment files, one job at a time (upkeep.c). recover.c
// reads the log at the start; loader.c reads entries for the Raft core.
#ifndef GEMINGA_META_SERVER_LOG_LOG_INTERNAL_H
#define GEMINGA_META_SERVER_LOG_LOG_INTERNAL_H

#include <assert.h>

#include "meta/server/log/hard_state.h"
#include "meta/server/log/log.h"
#include "meta/server/log/segment_reader.h"
#include "runtime/work.h"

enum {
    META_LOG_REFS_MAX = 30,  // bodies written without copying them; each adds two parts
    META_LOG_FIRST_SEGMENT_BYTES = 256 << 10,
    META_LOG_SMALL_SEGMENT_BYTES = 1 << 20,
    META_LOG_SPARES_MAX = 4  // segments that one snapshot makes obsolete under load
};

struct meta_log_mark {
    uint64_t index, offset;  // file offset of a batch that begins with this entry
};

struct meta_log_segment {
    struct rt_list link;  // in segments, prepared or retired
    struct meta_segment_header header;
    uint32_t seed;
    char *path;
    struct rt_file *file;  // open for writing, or NULL
    bool ready;            // the file exists and may be written
    uint64_t size;         // of the file
    uint64_t encoded_end;  // offset of the next batch
    uint64_t end;          // end of the durable data
    uint64_t last;         // last durable entry; base.index: none
    unsigned loads;        // reads in progress
    struct meta_log_mark *marks;
    size_t mark_count, mark_capacity;
};

struct meta_log_ref {
    size_t at;  // offset in batch.bytes before which this body is written
    struct rt_bytes body;
};

struct meta_log_batch {
    struct rt_list link;
    struct meta_log_segment *segment;
    bool has_header;
    uint64_t offset;      // file offset of the first byte to write
    size_t size;          // with the batch header, without the padding
    struct rt_buf bytes;  // everything except the bodies in refs
    struct meta_log_ref refs[META_LOG_REFS_MAX];
    unsigned ref_count;
    struct raft_payload *held[META_LOG_REFS_MAX];
    uint32_t count;
    uint64_t first, chain;
    struct raft_position last;
    uint64_t version;  // of the last log write that this batch completes, or 0
};

struct meta_log_term {
    uint64_t index, term;  // `term` is that of the entries from `index` on
};

struct meta_log_hard {
    struct rt_file *file;
    struct meta_hard_slot slot;    // the latest one written
    struct meta_hard_slot stored;  // the latest durable one
    struct raft_hard_state wanted;
    uint64_t version_writing, version_written;
    bool is_wanted, is_writing;
    struct rt_file_op op;
    uint8_t *bytes;
    struct rt_bytes part;
};

struct meta_log_claim_file {
    struct rt_file *file;  // NULL: the log has none
    bool is_wanted, is_writing;
    struct raft_needs waiting, writing;  // versions to report after the next write, and this one
    struct rt_file_op op;
    uint8_t bytes[META_HARD_CONTENT_SIZE];
    struct rt_bytes part;
};

struct meta_log_upkeep {
    struct rt_work work;
    bool is_busy;
    struct rt_list retired;  // segments to delete in this job
    bool retired_wait;       // deleting failed; retry with the next release
    struct rt_file **files;  // to close
    size_t file_count;
    struct meta_log_segment *prepare;   // the segment to create, or NULL
    char *spares[META_LOG_SPARES_MAX];  // paths of files to reuse; owned by the job
    unsigned spare_count;
    bool shrinks;     // the next job deletes the spare files
    bool has_failed;  // the last attempt failed; retry when the segment is needed
    rt_err err;
    struct rt_why why;
};

// Entries read from a segment, and the payload that owns their memory.
struct meta_log_block {
    struct raft_payload payload;
    struct rt_buf bytes;
    struct raft_entry *entries;
    size_t count, capacity;
};

struct meta_log {
    struct rt_machine *machine;
    struct rt_loop *loop;
    char *directory;
    uint64_t cluster, node;
    size_t segment_bytes;
    bool sync, is_alone, waits_for_space, saves_space, is_waiting;
    struct meta_log_events *events;
    struct rt_dir_lock *lock;

    struct rt_list segments;           // oldest first
    struct meta_log_segment *tail;     // new entries are encoded for this one
    struct meta_log_segment *written;  // has the last durable batch
    struct rt_list prepared;           // future tails, in order; not all are ready
    struct rt_list retired;            // waiting for a job
    uint64_t number_last;              // highest segment number ever used
    uint64_t released;

    struct raft_position base, last, durable, claimed;
    uint64_t chain;  // checksum chain of `last`
    struct meta_log_term *terms;
    size_t term_count, term_capacity;

    struct rt_list queue;            // batches
    struct meta_log_batch *writing;  // or NULL
    struct meta_log_batch *idle;     // one batch is kept for reuse
    struct rt_file_op op;
    struct rt_bytes parts[RT_FILE_PARTS_MAX];
    struct rt_flush flush;

    struct meta_log_hard hard;
    struct meta_log_claim_file claim_file;
    struct rt_timer claim_timer;
    struct meta_log_upkeep upkeep;
    unsigned loads;  // reads in progress
    struct meta_log_stats stats;
    bool is_blocking;  // during start: no asynchronous work
    bool failed, is_closing, is_ended;
    struct rt_task *closed;
    struct rt_work close_work;
};

// terms.c
uint64_t meta_log_term_at(const struct meta_log *log, uint64_t index);
void meta_log_term_push(struct meta_log *log, struct raft_position at);
void meta_log_term_cut(struct meta_log *log, uint64_t index);  // drops the terms behind `index`
void meta_log_term_release(struct meta_log *log, uint64_t index);

// closing.c
void meta_log_batch_free(struct meta_log_batch *batch);
void meta_log_free(struct meta_log *log);
void meta_log_files_close_now(struct meta_log *log);
void meta_log_fail(struct meta_log *log, rt_err err, const char *what);  // reports the failure once
void meta_log_close_if_idle(struct meta_log *log);

// log_segments.c
struct meta_log_segment *meta_log_segment_new(struct meta_log *log, uint64_t number, uint64_t salt);
void meta_log_segment_free(struct meta_log_segment *segment);
struct meta_log_segment *meta_log_segment_at(struct rt_list *link);
void meta_log_segment_mark(struct meta_log_segment *segment, uint64_t index, uint64_t offset);
uint64_t meta_log_segment_mark_before(const struct meta_log_segment *segment, uint64_t index);

// tail.c
// Starts a new tail segment with the given base. `kind` says how it relates to the segments before
// it.
void meta_log_segment_next(struct meta_log *log, enum meta_segment_kind kind,
                           struct raft_position base);
// The header of the segment is durable: applies what it says about earlier segments.
void meta_log_segment_begun(struct meta_log *log, struct meta_log_segment *segment);
void meta_log_segments_release(struct meta_log *log);

// upkeep.c
void meta_log_upkeep_start(struct meta_log *log);  // if there is work for the worker
rt_err meta_log_prepare_now(struct meta_log *log, struct meta_log_segment *segment,
                            struct rt_why *why);
// Deletes the files of the segments in order. Those that remain in the list could not be deleted.
void meta_log_retired_remove_now(struct meta_log *log, struct rt_list *retired);

// batch.c
void meta_log_batch_begin(struct meta_log *log, struct meta_log_segment *segment, bool has_header);
void meta_log_batch_add(struct meta_log *log, const struct raft_entry *entry);
void meta_log_batch_version(struct meta_log *log, uint64_t version);
void meta_log_batch_flush(struct rt_flush *flush);
rt_err meta_log_batches_write_now(struct meta_log *log);

// hard_state_writes.c
void meta_log_hard_write(struct meta_log *log);  // unless a write is in progress
bool meta_log_hard_is_settled(const struct meta_log *log);
void meta_log_claim_fire(struct rt_timer *timer);
void meta_log_claim_later(struct meta_log *log);
rt_err meta_log_hard_write_now(struct meta_log *log, uint64_t segment,
                               struct raft_position durable);

// claim_file.c
rt_err meta_log_claim_file_open_now(struct meta_log *log, const char *path, struct rt_why *why);
rt_err meta_log_claim_file_write_now(struct meta_log *log);
// Writes now, or after the write in progress. Then reports the durable versions that are not 0.
void meta_log_claim_file_write(struct meta_log *log, struct raft_needs durable);

// recover.c
rt_err meta_log_recover_now(struct meta_log *log, struct rt_why *why);

// block.c
struct meta_log_block *meta_log_block_new(void);  // with one reference
void meta_log_block_add(struct meta_log_block *block, const struct raft_entry *entry);
// Sets the entries' data pointers; add nothing afterwards.
void meta_log_block_place(struct meta_log_block *block);

#endif
