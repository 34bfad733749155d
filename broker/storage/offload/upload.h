// Copies a closed ledger from the bookies to object storage: the data object, then the index, then
// both are compared with what was sent. Memory is bounded at any size of the ledger.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_UPLOAD_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_UPLOAD_H

#include "bookie/client/ledger.h"
#include "broker/storage/offload/fine_index.h"
#include "broker/storage/offload/storage.h"

enum { OFFLOAD_FIELDS = 6 };
#define OFFLOAD_INSTANCE_FIELD "gemingainstanceid"

struct offload_upload {
    // Set by the caller.
    struct offload_storage *storage;
    struct object_store *store;  // NULL: all entries are read, and nothing is written
    struct ledger_client *ledgers;
    int64_t ledger;
    int64_t entries_min;       // that it must have
    struct rt_bytes password;  // of the ledger; borrowed until done
    const char *managed_name;  // of the topic, as in its record's path; borrowed
    const char *instance;      // identity of the cluster; "": none; borrowed
    struct offload_keys keys;
    uint64_t block_max;
    // Besides the store's errors, `err` may be RT_ECORRUPT if the ledger has too few entries, or an
    // error from reading the ledger. After an error there may be objects or unfinished uploads
    // under the keys.
    void (*done)(struct offload_upload *upload, rt_err err);
    // ----
    struct rt_why why;
    uint64_t size;     // bytes of the data object
    bool is_of_store;  // the error is one of the store, which other ledgers would have, too
    struct offload_fine_writer fine;  // has the range of the ledger's publish times
    // Private.
    struct ledger_open open;
    struct ledger *source;
    struct ledger_read read;
    struct offload_writer writer;
    struct rt_buf buffers[2];  // one is filled while the other one is sent
    struct rt_buf index;
    struct rt_bytes piece;
    struct object_field fields[OFFLOAD_FIELDS];
    struct object_put put;
    struct object_get get;
    unsigned filling;
    bool is_reading, is_writing, is_canceled, is_put;
    rt_err err;
};
void offload_upload_start(struct offload_upload *upload);
// Ends the upload soon, with RT_ECANCELED unless it has just succeeded.
void offload_upload_cancel(struct offload_upload *upload);

#endif
