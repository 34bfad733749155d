// Ledger metadata in ZooKeeper, at BookKeeper's paths and in its format: create with a new id,
// read, watch, write conditionally, delete and list. See docs/protocols/bookkeeper.md, 4.2 to 4.4.
//
// <root>/LAYOUT names the cluster's ledger manager, which determines the paths: hierarchical, long
// hierarchical, legacy hierarchical or flat. The first operation reads it. A cluster without this
// node uses the hierarchical layout, and the first operation creates the node.
//
// Operations outlast failures of the metadata service: they wait while there is no connection, even
// across sessions. If the answer to a change was lost, they read the node to see whether the change
// was made before they repeat it. So an operation may take long; a caller that cannot wait cancels
// it.
//
// Loop: the client's. Operations are caller-owned and complete once, later.
#ifndef GEMINGA_BOOKIE_CLIENT_LEDGER_STORE_H
#define GEMINGA_BOOKIE_CLIENT_LEDGER_STORE_H

#include "meta/client/client.h"
#include "proto/bookkeeper/ledger_metadata.h"

struct ledger_store;
struct ledger_store_op;

// `root` is "/ledgers" and copied. client may be NULL at first.
struct ledger_store *ledger_store_open(struct rt_loop *loop, const char *root,
                                       struct meta_client *client);
// Call it with NULL before the client is closed (for example after the session has expired), then
// with the new client.
void ledger_store_set_client(struct ledger_store *store, struct meta_client *client);
bool ledger_store_is_reachable(const struct ledger_store *store);  // its metadata service
// While the store is suspended, all operations end with RT_ECANCELED, also those under way.
void ledger_store_suspend(struct ledger_store *store, bool is_suspended);
bool ledger_store_is_suspended(const struct ledger_store *store);
// Operations end with RT_ECANCELED. `closed` is posted when their requests to the metadata service
// have ended too: when they are answered or the client is closed.
void ledger_store_close(struct ledger_store *store, struct rt_task *closed);

// RT_ENOTFOUND: the metadata service answered that this ledger's node does not exist; it never
// means anything else. RT_EUNREACHABLE: the root does not exist, so the cluster has not been
// initialised. RT_EEXIST: the given id is taken. RT_EAGAIN: another client has changed the
// metadata; read them again. RT_ECORRUPT: the stored metadata cannot be decoded (the log has
// details). RT_EACCESS: the metadata service denied access. RT_EUNSUPPORTED: LAYOUT names an
// unknown ledger manager. RT_ETOOBIG, RT_EBUSY: not sent. RT_ECANCELED: cancelled.
typedef void ledger_store_done_fn(struct ledger_store_op *op, rt_err err);

struct ledger_store_op {
    int64_t ledger;   // create, next_id: the new id
    int32_t version;  // read, create, write: version of the metadata's node
    const struct proto_ledger_metadata *metadata;  // read: lives in the caller's arena
    size_t count;  // list: number of ids; fewer than count_max: the list ends here

    struct ledger_request *request;  // private, as are those below
    ledger_store_done_fn *done;
    struct rt_task task;
    rt_err err;
};

// Creates a ledger. ledger -1: with the next free id, as BookKeeper's clients do. v3 metadata
// without a creation token get a random one; after a lost answer it tells whether this client or
// another one created the node.
void ledger_store_create(struct ledger_store *store, struct ledger_store_op *op, int64_t ledger,
                         const struct proto_ledger_metadata *metadata, ledger_store_done_fn *done);
// Returns a new id that no other client gets, without creating a ledger. If a client has chosen the
// same id for a ledger, creating one with it ends with RT_EEXIST.
void ledger_store_next_id(struct ledger_store *store, struct ledger_store_op *op,
                          ledger_store_done_fn *done);
// watch may be NULL. It fires once: at the next change, when the ledger is deleted, or when the
// session ends (EVENT_NONE). In all cases read again. To cancel it use meta_client_watch_cancel,
// also after the read itself was cancelled.
void ledger_store_read(struct ledger_store *store, struct ledger_store_op *op, int64_t ledger,
                       struct rt_arena *arena, struct meta_client_watch *watch,
                       ledger_store_done_fn *done);
// Replaces the metadata if they still have `version`, else RT_EAGAIN.
void ledger_store_write(struct ledger_store *store, struct ledger_store_op *op, int64_t ledger,
                        const struct proto_ledger_metadata *metadata, int32_t version,
                        ledger_store_done_fn *done);
// version -1: any version.
void ledger_store_delete(struct ledger_store *store, struct ledger_store_op *op, int64_t ledger,
                         int32_t version, ledger_store_done_fn *done);
// Writes the next ids above `after` (-1: from the start), ascending and at most count_max, to
// `ids`, which is borrowed until done. Every ledger that exists all the time is listed once; one
// created or deleted meanwhile may be missing.
void ledger_store_list(struct ledger_store *store, struct ledger_store_op *op, int64_t after,
                       int64_t *ids, size_t count_max, ledger_store_done_fn *done);

// The operation ends with RT_ECANCELED in a later turn. Does nothing if it has ended already.
void ledger_store_cancel(struct ledger_store_op *op);

#endif
