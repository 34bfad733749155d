// An in-memory copy of the metadata, read by a client while others go on writing.
//
// One recursive watch announces changes, and each announced node is read again. An event arrives
// before any reply that reflects its change. So when no read is queued or in flight, the copy is
// QUIET: it equals the server's state at its last reply. The time to become quiet depends on the
// rate of changes, not on the number of nodes. The watch misses changes while disconnected, so the
// copy fails if it loses its connection.
//
// Loop: the one given. After the close any thread may read and free the nodes.
#ifndef GEMINGA_BROKER_BACKUP_TREE_H
#define GEMINGA_BROKER_BACKUP_TREE_H

#include "meta/client/client.h"
#include "runtime/hash.h"

#define BACKUP_BROKERS "/loadbalance/brokers/"

struct backup_node {
    UT_hash_handle hh;
    bool exists;  // false: it is still to be read, or its deletion is among the changes
    struct proto_zk_stat stat;
    struct rt_buf data;
    const struct proto_zk_acls *acl;  // NULL below the ledgers' root
    struct rt_list noted, change;
    // The owner's parsed form of `data`, from rt_alloc. Freed when the node is read again.
    struct backup_answer *answer;

    struct rt_list wanted;  // private from here
    bool needs_list;
    unsigned reads;
    size_t path_size;
    char path[];  // ends with NUL
};

struct backup_tree {
    // Set by the owner, who zeroes all others.
    const char *ledgers_root;
    bool collects_changes;
    bool syncs;  // the copy has every change that was committed before it was opened
    // Called whenever the copy becomes quiet, and on an error, after which the copy is useless.
    // `why` explains the error.
    void (*changed)(struct backup_tree *tree, rt_err err);
    // ----
    struct meta_client *client;  // has a session of its own, which the owner may use
    struct backup_node *nodes;
    struct rt_list noted;  // the nodes below BACKUP_RECORDS and BACKUP_BROKERS
    // The nodes outside BACKUP_RECORDS that were read since backup_tree_forget_changes, and are or
    // were persistent. A change of only the ACL is missed, as the metadata service does not
    // announce it.
    struct rt_list changes;
    bool is_listed;        // every node has been read at least once
    struct rt_why why;

    struct meta_client_owner owner;  // private from here
    struct meta_client_watch watch;
    struct meta_client_op syncing, watching;
    struct rt_list wanted, postponed;
    struct rt_arena acl_arena;
    struct backup_acl *acls;
    size_t unlisted;
    unsigned reads;
    bool is_frozen, is_over;
};

// `options` are those of a session that is open.
void backup_tree_open(struct backup_tree *tree, struct rt_loop *loop,
                      const struct meta_client_options *options);
// Called while the copy is quiet. Until the thaw, only the nodes below BACKUP_RECORDS change.
void backup_tree_freeze(struct backup_tree *tree);
void backup_tree_thaw(struct backup_tree *tree);
// Changes or adds a node of a frozen copy, which must not be thawed afterwards. The arguments are
// copied. A node keeps its ACL if `acl` is empty.
void backup_tree_put(struct backup_tree *tree, struct rt_bytes path, struct rt_bytes data,
                     const struct proto_zk_stat *stat, const struct proto_zk_acls *acl);
void backup_tree_forget_changes(struct backup_tree *tree);
// Ends the session, and keeps the nodes.
void backup_tree_close(struct backup_tree *tree, struct rt_task *closed);
void backup_tree_fini(struct backup_tree *tree);

struct backup_node *backup_tree_find(const struct backup_tree *tree, const char *path);

#endif
