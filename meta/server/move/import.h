// Imports the tree and the sessions from ZooKeeper's files into the data directory of a server.
//
// The copy is built in the folder "import" of that directory. It may follow a running ZooKeeper,
// and be closed and reopened. At the end it becomes the store and the only snapshot of a new
// cluster, at the first zxid of the epoch after ZooKeeper's last one. The other members receive
// that snapshot. The cluster id is a hash of the members and the state. So members that each import
// the same state form one cluster, and members with different states never do.
//
// All calls block, and `why` must not be NULL.
#ifndef GEMINGA_META_SERVER_MOVE_IMPORT_H
#define GEMINGA_META_SERVER_MOVE_IMPORT_H

#include "meta/server/move/zk_files.h"
#include "meta/server/replica/replica.h"
#include "proto/zookeeper/zookeeper_state.h"

struct meta_import;

// Nodes that come from elsewhere than ZooKeeper's files.
struct meta_import_tree {
    // Calls meta_import_add_now for each node.
    rt_err (*list_now)(struct meta_import_tree *tree, struct meta_import *import,
                       struct rt_why *why);
};
// Adds or replaces a node. Missing parents are made, with the node's ACL.
rt_err meta_import_add_now(struct meta_import *import, struct rt_bytes path, struct rt_bytes data,
                           const struct proto_zk_stored_stat *stat,
                           const struct proto_zk_acls *acls, struct rt_why *why);

// All of it is borrowed until the import is closed.
struct meta_import_options {
    const char *data_dir;
    uint64_t node_id;
    const struct meta_member *members;  // of the new cluster; none for a cluster of one
    unsigned member_count;
    // The directories of ZooKeeper's servers, or one with the RocksDB of a Pulsar standalone.
    const struct meta_zk_dirs *sources;
    size_t source_count;
    struct meta_import_tree *tree;  // in place of sources; may be NULL
    unsigned servers;  // voters of ZooKeeper's ensemble; 0: as its files or `members` say
    int64_t zxid_min;  // the files must reach this zxid
    bool ignores_digest, ignores_missing_logs;
    // For a rehearsal: the copy is built in this new directory, which is removed at the end.
    const char *rehearsal_dir;
};

struct meta_import_result {
    const char *source;      // the data directory that was chosen
    int64_t zxid;            // of the last transaction
    uint64_t replayed;       // transactions that this process has applied
    bool is_verified;        // the copy has the digest that ZooKeeper has noted in its files
    int64_t highest_ledger;  // -1: none
    size_t sessions;
    struct meta_store_totals totals;
};

// Checks the options, and changes nothing. Fails with RT_EEXIST as meta_import_open_now does.
rt_err meta_import_check_now(struct rt_machine *machine, const struct meta_import_options *options,
                             struct rt_why *why);
// Fails with RT_ELOCKED if another import is open, and with RT_EEXIST if the directory has data
// that a server has used.
rt_err meta_import_open_now(struct rt_machine *machine, const struct meta_import_options *options,
                            struct meta_import **import, struct rt_why *why);
// Keeps an unfinished copy for the next import.
void meta_import_close_now(struct meta_import *import);

// Applies what the first source has stored since the last call. Fails with RT_ECANCELED if another
// process has called meta_import_interrupt_now(); then close the import.
rt_err meta_import_follow_now(struct meta_import *import, int64_t *zxid, struct rt_why *why);
rt_err meta_import_interrupt_now(struct rt_machine *machine, const char *data_dir,
                                 struct rt_why *why);

// Chooses a source, completes and checks the copy, and unless it is a rehearsal writes the data
// directory. Call it once.
rt_err meta_import_finish_now(struct meta_import *import, struct meta_import_result *result,
                              struct rt_why *why);

// Whether a directory has the RocksDB of a Pulsar standalone instead of ZooKeeper's files.
bool meta_import_is_standalone_now(struct rt_machine *machine, const char *directory);

#endif
