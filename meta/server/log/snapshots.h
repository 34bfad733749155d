// Snapshots: checkpoints of the store, taken while the server runs, sent to peers in chunks,
// received, verified and installed.
//
// A snapshot is the directory DIRECTORY/INDEX-TERM (16 hex digits each) with the files of the store
// and a MANIFEST (manifest.h). It is built under another name, synced, and then renamed, so a
// directory with such a name is complete. Peers receive it as a stream: the manifest (u32 size,
// bytes), then the files in the order of the manifest.
//
// Loop: the node's. Blocking work runs on workers, except the last step of an installation.
#ifndef GEMINGA_META_SERVER_LOG_SNAPSHOTS_H
#define GEMINGA_META_SERVER_LOG_SNAPSHOTS_H

#include "meta/raft/raft.h"
#include "runtime/kv.h"

struct meta_snapshots;

struct meta_snapshots_events {
    // A snapshot was taken. It contains the state after `applied`, which may be later than the
    // state at the time of the request. err: it failed, was removed and logged.
    void (*taken)(struct meta_snapshots_events *events, rt_err err, uint64_t applied);
    // Returns what a snapshot of `applied` stores besides the state (raft_snapshot_facts). Called
    // on the loop before the MANIFEST is written. False: unknown; the snapshot is abandoned.
    bool (*facts)(struct meta_snapshots_events *events, uint64_t applied, struct raft_position *at,
                  const struct raft_config **config);
    void (*chunk_read)(struct meta_snapshots_events *events, const struct raft_event *event);
    void (*chunk_written)(struct meta_snapshots_events *events, const struct raft_event *event);
    void (*installed)(struct meta_snapshots_events *events, rt_err err, uint64_t index,
                      struct rt_why *why);
    // Called before and after the store's files are exchanged (meta_store_close_files_now(),
    // meta_store_reopen_now()).
    void (*store_close)(struct meta_snapshots_events *events);
    rt_err (*store_open)(struct meta_snapshots_events *events, struct rt_why *why);
    // Reads the applied position from the files of a store (meta_store_peek_now()). Called on a
    // worker.
    rt_err (*store_peek)(struct rt_machine *machine, const char *path, struct raft_position *at,
                         struct rt_why *why);
};

struct meta_snapshots_options {
    const char *directory;   // holds the snapshots; created if missing
    const char *store_path;  // of the live store
    uint64_t cluster;
    // Snapshots share no file with the store, if the disk has room for that. Otherwise one bad
    // block can damage both.
    bool detaches;
    struct meta_snapshots_events *events;
};

struct meta_snapshots_found {
    struct raft_position at;  // of the latest complete snapshot; zero: none
    struct raft_config config;
    bool has_damaged;  // a later one was damaged; it was renamed to DIRECTORY/damaged
};

// Blocks. Removes incomplete snapshots and finishes an exchange that a crash interrupted. If the
// store's files are missing, the caller then installs the latest snapshot by
// meta_snapshots_restore_now().
rt_err meta_snapshots_open_now(struct rt_machine *machine, struct rt_loop *loop,
                               const struct meta_snapshots_options *options,
                               struct meta_snapshots **snapshots,
                               struct meta_snapshots_found *found, struct rt_why *why);
// Replaces the store, which must be closed, by the latest snapshot.
rt_err meta_snapshots_restore_now(struct meta_snapshots *snapshots, struct rt_why *why);

// Takes a snapshot during the start, of a store that has applied `at`. Blocks.
rt_err meta_snapshots_take_now(struct meta_snapshots *snapshots, struct rt_kv *kv,
                               struct raft_position at, const struct raft_config *config,
                               struct rt_why *why);
// Starts a snapshot; the store may change meanwhile. False: one is already being taken.
bool meta_snapshots_take(struct meta_snapshots *snapshots, struct rt_kv *kv);
// Carries out the snapshot effects of the Raft core: OPEN, READ, CLOSE, WRITE and INSTALL.
void meta_snapshots_carry_out(struct meta_snapshots *snapshots,
                              const struct raft_snapshot_effect *effect);

struct meta_snapshots_stats {
    struct raft_position last;
    uint64_t taken, installed, last_bytes;
};
struct meta_snapshots_stats meta_snapshots_stats(const struct meta_snapshots *snapshots);
void meta_snapshots_close(struct meta_snapshots *snapshots, struct rt_task *closed);
void meta_snapshots_free(
    struct meta_snapshots *snapshots);  // instead, if only *_now calls were made

#endif
