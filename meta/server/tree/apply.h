// The state machine: applies a committed command to the store and returns its outcome.
//
// Every committed entry has an outcome, whatever its bytes are, and the outcome is the same on
// every member. So this code reads neither the clock nor local settings; both are part of the
// command. The zxid is the log index; in nodes it may lead the index (apply_put.c). After a disk
// failure (meta_store_failure()) the outcome is invalid and must not be sent to anybody.
//
// Errors are checked in the order of docs/protocols/zookeeper.md, 11, which tests compare with
// Apache ZooKeeper.
#ifndef GEMINGA_META_SERVER_TREE_APPLY_H
#define GEMINGA_META_SERVER_TREE_APPLY_H

#include "meta/server/tree/command.h"
#include "meta/server/tree/store.h"

// A change of a node, for firing watches. Changes are listed in the order in which they happened.
struct meta_change {
    enum proto_zk_event_type type;  // NODE_CREATED, NODE_DELETED or NODE_DATA_CHANGED
    struct rt_bytes path;
    struct rt_bytes acl;         // of the node (before its deletion), encoded
    struct rt_bytes parent_acl;  // created, deleted: also changes the parent's children
};

enum meta_verdict {
    META_ANSWERED,         // `reply` goes to the client
    META_SESSION_OPENED,   // `session` was stored; its attachment is the index of this entry
    META_SESSION_REFUSED,  // open or attach: id in use, unknown, or wrong password
    META_SESSION_CLOSED,   // by closeSession; `reply` goes to the client
    META_SESSION_MOVED,    // the request came over an older attachment: close its connection
    META_IGNORED           // no reply: no-op, reap, or a close for an outdated attachment
};

// Lies in the arena that was passed to meta_apply().
struct meta_outcome {
    enum meta_verdict verdict;
    uint64_t origin, ticket;  // identify the request
    int64_t session;
    int64_t zxid;
    int32_t opcode;               // of the request; closeSession for CLOSE_SESSION
    struct proto_zk_reply reply;  // with the client's xid; err -112: the session has expired
    const struct meta_change *changes;
    size_t change_count;
};

// Creates the built-in nodes of a new tree. Idempotent.
void meta_apply_genesis(struct meta_store *store);

// Applies a RAFT_DATA entry with the given data, and sets the applied position of the store.
void meta_apply(struct meta_store *store, struct meta_position at, struct rt_bytes data,
                struct rt_arena *arena, struct meta_outcome *outcome);
// Applies a no-op entry.
void meta_apply_nothing(struct meta_store *store, struct meta_position at);
// Applies a new cluster configuration: `text` becomes the data of /zookeeper/config, and its
// watches fire. Empty text leaves the node empty, as on a standalone server.
void meta_apply_config(struct meta_store *store, struct meta_position at, struct rt_bytes text,
                       struct rt_arena *arena, struct meta_outcome *outcome);
// Counts the subtrees of all quotas anew, after nodes were put into the store without commands.
void meta_apply_recount_quotas(struct meta_store *store);

#endif
