// Identities that the metadata service keeps for tiered storage.
//
// The CLUSTER's identity is the instance id of its ledgers' metadata, which a new installation
// changes. Each object names it, so that clusters of the same name can share a bucket.
//
// Each FOLDER has a random id, in the record /admin/offload-folders/PATH and in the folder's mark
// file. The record begins as "ID new", or "ID used" if the folder is known to have ledgers. It
// becomes "ID marked" once the mark has the id. The mark may be created only in the state "new". So
// no ledger is written to the mount point of an unmounted share, or to another share mounted there.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_IDENTITIES_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_IDENTITIES_H

#include "broker/storage/offload/storage.h"
#include "meta/client/records.h"

enum { OFFLOAD_ID_SIZE = 64 };

struct offload_identities {
    // Set by the caller.
    struct offload_storage *storage;
    const struct offload_settings *settings;  // NULL: only the cluster's identity is needed
    bool is_used;                             // the folder of the settings is known to have ledgers
    bool needs_mark;                          // a folder that has no mark yet gets no identity now
    void (*done)(struct offload_identities *identities, rt_err err);
    // ---- Results; "" if there is no such identity
    char cluster[OFFLOAD_ID_SIZE], folder[OFFLOAD_ID_SIZE];
    struct rt_why why;
    // Private.
    struct rt_arena arena;
    struct rt_bytes path;  // of the folder's record
    struct meta_record_op record;
    struct object_get get;
    struct offload_leftover leftover;
    struct rt_task task;
    bool is_asking;  // the metadata service
    rt_err err;
};
// Finds the identities, and marks a folder that is used for the first time. Holds a reference to
// the storage.
void offload_identities_find(struct offload_identities *self);

// Returns the path of the record of a fileSystemURI, or NULL if the URI is not a folder.
const char *offload_folder_record_path(const char *uri, struct rt_arena *arena);
// Whether this record says that the folder has had a mark.
bool offload_folder_is_used(struct rt_bytes record);

// Gives the settings' folder an identity in the background, if an earlier release has used it:
// `is_used` is set, or the folder has a mark. Otherwise a later offload could mistake the empty
// mount point for a new folder.
void offload_folder_adopt(struct offload_storage *storage, const struct offload_settings *settings,
                          bool is_used);

#endif
