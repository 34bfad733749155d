// The copy of ZooKeeper's tree that an import builds in a store of its own.
//
// ZooKeeper writes a snapshot while the tree changes, so the snapshot may already contain some
// later transactions. These rules make the replay exact anyway: a create replaces whatever is at
// its path, a delete removes the whole subtree, a change of a missing node is skipped, and a
// parent's counters only rise. Later transactions recreate what was removed.
#ifndef GEMINGA_META_SERVER_MOVE_COPY_H
#define GEMINGA_META_SERVER_MOVE_COPY_H

#include "meta/server/move/zk_files.h"
#include "meta/server/tree/store.h"
#include "proto/zookeeper/zookeeper_txn.h"

// Placeholder ACL, without entries, for a node whose ACL is newer than the table in its snapshot.
// The transaction that set the ACL replaces it.
#define META_COPY_UNKNOWN_ACL RT_BYTES_LITERAL("\0\0")

enum meta_digest_verdict { META_DIGEST_UNKNOWN, META_DIGEST_EQUAL, META_DIGEST_DIFFERENT };

struct meta_copy_state {
    int64_t zxid, time_ms;  // of the last transaction; the time is 0 until a log has shown it
    int64_t exact_from;     // the copy is exact once `zxid` has reached this one
    uint64_t digest;        // ZooKeeper's digest of the copy
    uint64_t unknown_acls;  // nodes with META_COPY_UNKNOWN_ACL
    enum meta_digest_verdict verdict;  // of the comparison with the latest digest in the files
};

struct meta_copy {
    struct rt_machine *machine;
    const char *directory;     // has the store and the saved state; borrowed
    struct meta_store *store;  // NULL: there is no copy
    struct meta_copy_state state;
    struct rt_buf ledger_roots;  // paths below which ledgers were seen, one on each line
    // Where the last transaction's record lies. `log` is the zxid in the log file's name, or 0.
    struct {
        int64_t log;
        uint64_t offset;
    } record;
    uint64_t replayed;  // transactions that this process has applied
    struct rt_arena arena;
};

// Opens the copy that meta_copy_save_now() left in the directory, if it is unchanged since.
void meta_copy_resume_now(struct meta_copy *copy);
rt_err meta_copy_save_now(struct meta_copy *copy, struct rt_why *why);
// Replaces the copy by one without any node.
rt_err meta_copy_begin_now(struct meta_copy *copy, struct rt_why *why);
void meta_copy_close_now(struct meta_copy *copy);

// CHANGES. The store remembers a failure of the disk; meta_copy_flush_now() returns it.

// Adds a node and counts it in `children` of its parent. Fails with RT_ECORRUPT if it exists, or
// has no parent.
rt_err meta_copy_add(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node);
// Replaces a node. `node` may borrow from the store.
void meta_copy_put(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node);
void meta_copy_add_session(struct meta_copy *copy, int64_t id, int32_t timeout_ms);
// Applies a transaction. Fails with RT_ETOOBIG if an ACL is larger than the store allows.
rt_err meta_copy_apply(struct meta_copy *copy, const struct proto_zk_txn *txn, struct rt_why *why);
// Writes the changes if they have filled their buffer. Call it after each change.
rt_err meta_copy_flush_now(struct meta_copy *copy, struct rt_why *why);
// Notes ZooKeeper's digest of the tree at copy->state.zxid.
void meta_copy_compare_digest(struct meta_copy *copy, int32_t version, uint64_t digest);

// CONVERSIONS

struct meta_znode meta_znode_import(const struct proto_zk_stored_stat *stat, struct rt_bytes data,
                                    struct rt_bytes acl);
struct proto_zk_stored_stat meta_znode_export(const struct meta_znode *node);

// catch_up.c: brings the copy to the end of a server's files. It loads a snapshot if there is no
// copy, or if the logs do not continue it. `is_final`: the files must be complete, and are searched
// for damage. After an error the copy is closed.
rt_err meta_copy_catch_up_now(struct meta_copy *copy, const struct meta_zk_files *files,
                              bool is_final, struct rt_why *why);

// standalone_store.c: makes the copy from the RocksDB in `directory`, whose files it only reads.
rt_err meta_copy_standalone_now(struct meta_copy *copy, const char *directory, struct rt_why *why);

// copy_checks.c: refuses a copy with a node whose ACL is unknown, or with which BookKeeper would
// use a ledger id twice or not recognise its cluster. Sets *highest_ledger, or -1 without ledgers.
rt_err meta_copy_check_now(struct meta_copy *copy, int64_t *highest_ledger, struct rt_why *why);

#endif
