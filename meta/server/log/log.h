// The Raft log on disk: segment files with group commit, the hard state, and a recovery that
// distinguishes a torn write from corruption.
//
// Only one write and sync runs at a time. Entries that arrive meanwhile form the next batch, so
// batching needs no timer. A completion is a version number (raft.h): all writes up to it are
// durable. A failed write or sync is final: `failed` is called once, and the node has to stop.
//
// Recovery (docs/protocols/raft.md, 6) ends the log at the first record that fails verification. If
// no valid record follows and the position is behind everything known to be durable, the write was
// torn: recovery truncates there and logs it. Otherwise acknowledged entries are damaged. Then
// nothing is deleted (damaged segments are renamed), and found.claimed_last makes the Raft core
// repair the log from its peers. A node that is the only member gets an error that names the
// damaged record and file.
//
// Loop: the node's. log/segment.h and log/hard_state.h describe the formats.
#ifndef GEMINGA_META_SERVER_LOG_LOG_H
#define GEMINGA_META_SERVER_LOG_LOG_H

#include "meta/raft/raft.h"
#include "meta/server/log/hard_state.h"
#include "runtime/file.h"

struct meta_log;

struct meta_log_events {
    void (*hard_state_written)(struct meta_log_events *events, uint64_t version);
    void (*log_written)(struct meta_log_events *events, uint64_t version);
    // Completes a load; the arguments are those of raft_event.loaded. The entries are borrowed for
    // the call; a payload can be kept by taking a reference.
    void (*loaded)(struct meta_log_events *events, const struct raft_load *load,
                   const struct raft_entry *entries, size_t count);
    void (*failed)(struct meta_log_events *events, rt_err err, const char *what);
};

struct meta_log_options {
    const char *directory;   // created if missing
    const char *claim_path;  // of the claim file (claim_file.c); NULL: none
    uint64_t cluster, node;  // stored in every segment; segments of another node are refused
    size_t segment_bytes;    // [16 MiB]; one entry always fits
    bool sync;               // [true, must be set explicitly] false: like ZooKeeper's forceSync=no
    bool is_alone;           // the only member: no peer can repair corruption, so refuse to start
    bool waits_for_space;    // for a new segment, instead of failing; see meta_log_save_space()
    bool saves_space;        // from the start
    struct meta_log_events *events;
};

struct meta_log_found {
    bool is_new;  // there was no log
    struct raft_hard_state hard_state;
    struct raft_position base;          // position just before the first entry
    struct raft_position claimed_last;  // see raft_found
};

// What the hard state and the claim file say about a log.
struct meta_log_summary {
    bool has_hard_state;
    // The hard state is missing, damaged or older than the claim file. Opening the log restores it
    // from there, but a later term or vote may be forgotten.
    bool is_hard_state_lost;
    struct meta_hard_slot newest;  // zeroes: neither file is valid
};

// Blocks, and changes nothing.
rt_err meta_log_inspect_now(struct rt_machine *machine, const char *directory,
                            const char *claim_path, struct meta_log_summary *summary,
                            struct rt_why *why);

// Blocks. Then call meta_log_replay_now(), which returns all entries in order, in batches. If the
// only member refuses a damaged log (RT_ECORRUPT), found->claimed_last is set all the same.
rt_err meta_log_open_now(struct rt_machine *machine, struct rt_loop *loop,
                         const struct meta_log_options *options, struct meta_log **log,
                         struct meta_log_found *found, struct rt_why *why);
struct meta_log_replay {
    rt_err (*each)(struct meta_log_replay *replay, const struct raft_entry *entries, size_t count,
                   struct rt_why *why);
};
rt_err meta_log_replay_now(struct meta_log *log, struct meta_log_replay *replay,
                           struct rt_why *why);

// Returns each entry that verifies in a log that is not open, one at a time and without a payload,
// in the order in which they were written. Entries may be missing, repeated or overwritten later.
rt_err meta_log_rescue_now(struct rt_machine *machine, const struct meta_log_options *options,
                           struct meta_log_replay *replay, struct rt_why *why);
uint64_t meta_log_last(const struct meta_log *log);  // index of the last entry
// The last position that is or once was durable.
struct raft_position meta_log_claim(const struct meta_log *log);

// Writes the first entry and hard state of a new cluster (see RAFT_FIRST_TERM). Durable on return.
rt_err meta_log_found_now(struct meta_log *log, const struct raft_entry *entry,
                          const struct raft_hard_state *hard_state, struct rt_why *why);

void meta_log_write_hard_state(struct meta_log *log, const struct raft_hard_state *hard_state);
// The entries up to `index` are committed and durable. Causes no write: the index goes to disk with
// the hard state that follows appends, so that the next start applies them without a leader.
void meta_log_note_commit(struct meta_log *log, uint64_t index);
// Takes references to payloads.
void meta_log_write(struct meta_log *log, const struct raft_log_write *write);
void meta_log_load(struct meta_log *log, const struct raft_load *load);
// Entries up to `index` are no longer needed. Segments with only such entries are reused or
// deleted.
void meta_log_release(struct meta_log *log, uint64_t index);

// Deletes segment files that are kept for reuse. Called when there is little load.
void meta_log_shrink(struct meta_log *log);
// While the log saves space, new segments are small and old ones are not kept for reuse. Each call
// also tries again to create a segment for which there was no space.
void meta_log_save_space(struct meta_log *log, bool saves);
bool meta_log_is_waiting(const struct meta_log *log);  // for space; no write completes meanwhile

struct meta_log_stats {
    uint64_t segments, bytes, syncs, entries;
};
struct meta_log_stats meta_log_stats(const struct meta_log *log);

// Waits for operations in flight, then frees the log and posts `closed`. Call it on the loop.
void meta_log_close(struct meta_log *log, struct rt_task *closed);
// For tools that have only opened and replayed the log. Blocks.
void meta_log_close_now(struct meta_log *log);

#endif
