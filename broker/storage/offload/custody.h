// Custody: whether this cluster may change the objects that its metadata names. A copy of a cluster
// names the same objects as the original, so only one of them may delete, offload and take backups.
//
// A cluster is a COPY if `geminga restore` has made it, or if the claim in a store shows that
// another cluster has gone on from the same metadata. It is in DOUBT if its metadata is in another
// place than before: it may be a copy whose original is stopped. `geminga restore adopt` ends both.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_H

#include "broker/storage/offload/storage.h"

// The record, in the cluster's own metadata store.
#define OFFLOAD_CUSTODY_PATH "/admin/custody"
// Claims are objects below this prefix. The cluster that has the custody rewrites them.
#define OFFLOAD_CLAIM_PREFIX "geminga-claim-"

enum offload_custody_state {
    OFFLOAD_CUSTODY_UNREAD,  // for a moment after the start
    OFFLOAD_CUSTODY_HELD,
    OFFLOAD_CUSTODY_DOUBT,  // changes no object
    OFFLOAD_CUSTODY_COPY    // changes no object, and sends nothing to other clusters
};
// The state as last read. Use offload_custody_ask before changing objects.
enum offload_custody_state offload_custody_state(const struct offload_storage *storage);

// Asks whether objects in `store` may be written and deleted now. RT_OK: they may. RT_ELOCKED: the
// cluster is a copy, or in doubt. After any other error the answer is not known. Holds the storage.
struct offload_custody_ask {
    // Set by the caller. The store stays open until done.
    struct offload_storage *storage;
    struct object_store *store;
    void (*done)(struct offload_custody_ask *ask, rt_err err);
    // ----
    struct rt_why why;    // for people
    struct rt_list link;  // private
};
void offload_custody_ask(struct offload_custody_ask *ask);

// For `geminga restore`, which stores the result at OFFLOAD_CUSTODY_PATH before a broker can start.
// `record` is what the backup has at that path, or empty; `instance` is the instance id of the
// cluster that was backed up. Pure.
struct rt_bytes offload_custody_of_restored(struct rt_bytes record, struct rt_bytes instance,
                                            uint64_t now_ms, struct rt_arena *arena);

#endif
