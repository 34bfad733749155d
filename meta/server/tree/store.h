// The replicated state in the key-value store: znodes, ephemeral nodes by session, sessions, and
// the applied position, always consistent with each other.
//
// Changes are collected in memory (overlay.h). meta_store_flush_now() writes them as one batch
// together with the applied position, always between two log entries. Lookups see the overlay;
// scans flush it first. The key-value store does not log the batches (RT_KV_NO_LOG): after a crash
// the Raft log replays what was lost.
//
// COLUMNS
//   default     "applied" -> index, term (u64 each), time ms, digest, counts (store.c)
//   nodes       depth (u16), path -> znode record (node_record.h). "/" has depth 0, "/a" 1. So the
//               children of a node form one key range, without deeper descendants.
//   data        same key -> data longer than META_STORE_INLINE_MAX, so that scans stay cheap
//   ephemerals  session (u64), path -> nothing
//   sessions    session (u64) -> timeout, attachment, created, password
//   reapable    path -> nothing: containers and TTL nodes
// The store has no data of a particular member, so a copy of it is a snapshot for any member.
//
// Loop: the node's; a single user. Functions with the suffix _now may block on the disk.
#ifndef GEMINGA_META_SERVER_TREE_STORE_H
#define GEMINGA_META_SERVER_TREE_STORE_H

#include "proto/zookeeper/zookeeper.h"
#include "runtime/kv.h"

struct meta_store;

enum { META_STORE_INLINE_MAX = 2048 };

struct meta_store_options {
    const char *path;    // of the key-value store; created if missing
    size_t cache_bytes;  // [64 MiB] block cache of the store
    size_t node_bytes;   // [16 MiB] decoded znodes kept in memory
};

struct meta_position {
    uint64_t index, term;
};

rt_err meta_store_open_now(struct rt_machine *machine, const struct meta_store_options *options,
                           struct meta_store **store, struct rt_why *why);
void meta_store_close_now(struct meta_store *store);  // does not flush: a stop is like a crash
// Opens the store again after its files were replaced by a snapshot. Drops everything in memory.
rt_err meta_store_reopen_now(struct meta_store *store, struct rt_why *why);
void meta_store_close_files_now(struct meta_store *store);  // call it before replacing the files

// POSITION AND TOTALS include changes that are not flushed yet.

struct meta_store_totals {
    struct meta_position applied;
    int64_t time_ms;                         // latest time stamp of an applied entry
    uint64_t nodes, ephemerals, data_bytes;  // data_bytes: paths and data
    uint64_t digest;  // of all znodes and sessions: equal on all members at the same `applied`
    // Both are 0 until a putNodes is applied (apply_put.c).
    uint64_t put_index;  // of the last putNodes
    int64_t zxid_lead;   // the zxid that a change gives to its nodes, less the index of its entry
};
struct meta_store_totals meta_store_totals(const struct meta_store *store);
void meta_store_set_applied(struct meta_store *store, struct meta_position at, int64_t time_ms);
void meta_store_set_put(struct meta_store *store, uint64_t index, int64_t zxid_lead);

// ZNODES. The caller keeps the tree consistent: the parent of a node must exist and count the node
// in `children`. The store relies on it and does not search for children of a childless node.

enum meta_znode_kind { META_PERSISTENT, META_EPHEMERAL, META_CONTAINER, META_TTL };

struct meta_znode {
    enum meta_znode_kind kind;
    int64_t czxid, mzxid, pzxid, ctime_ms, mtime_ms;
    int32_t version, aversion;
    int32_t creates;   // children ever created, the number for sequential names; never decreases
    int32_t children;  // current number
    int64_t owner;     // session id; 0 unless ephemeral
    int64_t ttl_ms;    // META_TTL only
    bool has_data;     // distinguishes null from empty data
    struct rt_bytes data;
    struct rt_bytes acl;  // encoded (acl.h); empty: open to all
};

// Returns NULL if the node does not exist. The result is borrowed until the next call that changes
// the store. Blocks on a disk read if the node is not in memory.
const struct meta_znode *meta_store_find_now(struct meta_store *store, struct rt_bytes path);
// Looks in memory only. RT_EAGAIN: the disk has to be read. RT_ENOTFOUND: no such node.
rt_err meta_store_try_find(struct meta_store *store, struct rt_bytes path,
                           const struct meta_znode **node);
// Inserts or replaces a node, copying its data. Updates ephemerals, reapable and totals. `node` may
// borrow from the result of meta_store_find_now() for the same path.
void meta_store_put(struct meta_store *store, struct rt_bytes path, const struct meta_znode *node);
// Must exist and be childless.
void meta_store_remove(struct meta_store *store, struct rt_bytes path);
void meta_znode_stat(const struct meta_znode *node, struct proto_zk_stat *stat);

// SESSIONS are all kept in memory as well. A request is refused if its connection has an older
// attachment than the session.

struct meta_session {
    int64_t id;
    int32_t timeout_ms;
    uint64_t attachment;  // index of the entry that opened or last attached the session
    int64_t created_ms;
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
};
const struct meta_session *meta_store_session(const struct meta_store *store, int64_t id);
void meta_store_session_put(struct meta_store *store, const struct meta_session *session);
void meta_store_session_remove(struct meta_store *store, int64_t id);
size_t meta_store_session_count(const struct meta_store *store);
// Returns sessions in ascending order of ids, behind `after` (0: the first one). NULL: none.
const struct meta_session *meta_store_session_next(const struct meta_store *store, int64_t after);

// UNDO, for multi: meta_store_rollback() reverts all changes since the mark. One mark at a time.
void meta_store_mark(struct meta_store *store);
void meta_store_commit(struct meta_store *store);
void meta_store_rollback(struct meta_store *store);

// SCANS run on a view: either the current state, which the call flushes, or a snapshot, which a
// worker may read while the loop continues.
struct meta_view {
    struct rt_kv *kv;
    struct rt_kv_snapshot *snapshot;
    struct meta_position applied;
};
rt_err meta_store_view_now(struct meta_store *store, struct meta_view *view);  // until a change
rt_err meta_store_snapshot_now(struct meta_store *store, struct meta_view *view);
void meta_store_snapshot_drop(struct meta_store *store, struct meta_view *view);

// RT_ENOTFOUND: no such node. The node and its data lie in the arena.
rt_err meta_view_find_now(const struct meta_view *view, struct rt_bytes path,
                          struct rt_arena *arena, struct meta_znode *node);
// The scans below call `each` with the paths in order. If it returns false, the scan ends.
struct meta_scan {
    bool (*each)(struct meta_scan *scan, struct rt_bytes path);  // borrowed for the call
};
rt_err meta_view_children_now(const struct meta_view *view, struct rt_bytes path,
                              struct meta_scan *scan);
// Lists only children whose names are behind `after`; empty: all.
rt_err meta_view_children_after_now(const struct meta_view *view, struct rt_bytes path,
                                    struct rt_bytes after, struct meta_scan *scan);
rt_err meta_view_ephemerals_now(const struct meta_view *view, int64_t session,
                                struct meta_scan *scan);
// Lists all ephemeral nodes, ordered by session. Sets *session before each call of `each`.
rt_err meta_view_all_ephemerals_now(const struct meta_view *view, struct meta_scan *scan,
                                    int64_t *session);
rt_err meta_view_reapable_now(const struct meta_view *view, struct rt_bytes after,
                              struct meta_scan *scan);
rt_err meta_view_descendants_now(const struct meta_view *view, struct rt_bytes path,
                                 uint64_t *count);  // without the node itself

// Writes all changes and the applied position as one batch. Errors such as RT_EIO are fatal to the
// server.
rt_err meta_store_flush_now(struct meta_store *store);
bool meta_store_has_changes(const struct meta_store *store);
// Changes waiting for the next flush.
size_t meta_store_dirty_bytes(const struct meta_store *store);
// Cached nodes; limited by node_bytes.
size_t meta_store_clean_bytes(const struct meta_store *store);
// Returns the first disk failure in a function that cannot return errors, otherwise RT_OK. After
// it, applied changes may be wrong: send no replies; nothing is flushed any more.
rt_err meta_store_failure(const struct meta_store *store);
struct rt_kv *meta_store_kv(const struct meta_store *store);  // for checkpoints
struct rt_kv_stats meta_store_kv_stats(const struct meta_store *store);
// Reads all records of a store that was just opened. RT_ECORRUPT: they do not match its digest.
rt_err meta_store_verify_now(struct meta_store *store, struct rt_why *why);
// Verifies the files of a closed store, for example a checkpoint, and returns its applied position.
rt_err meta_store_peek_now(struct rt_machine *machine, const char *path,
                           struct meta_position *applied, struct rt_why *why);

#endif
