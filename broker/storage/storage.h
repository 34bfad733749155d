// The storage access of one loop: a session with the metadata service and the clients of bookies
// and ledgers that use it (bookie/client/access.h). All managed ledgers of the loop share it.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_STORAGE_STORAGE_H
#define GEMINGA_BROKER_STORAGE_STORAGE_H

#include "bookie/client/access.h"
#include "broker/storage/log/managed.h"
#include "broker/storage/offload/storage.h"

struct broker_storage {
    struct ledger_access access;
    struct managed_tails tails;
    struct managed_close_queue close_queue;
    struct offload_storage *offload;
    struct managed_context context;  // for managed ledgers
    struct meta_mirror *shared;  // of shared_store.h, set by the owner and closed here; may be NULL
    struct rt_task offload_closed, access_closed;  // private, as is the next
    struct rt_task *closed;
};

// Sets racks_path of `options` itself.
rt_err broker_storage_open(struct broker_storage *storage, struct rt_loop *loop,
                           const struct ledger_access_options *options, struct rt_why *why);
// The caller has closed all managed ledgers before.
void broker_storage_close(struct broker_storage *storage, struct rt_task *closed);

#endif
