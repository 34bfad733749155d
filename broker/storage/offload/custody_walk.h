// Finds the stores that the metadata name, so that the cluster renews its claim in each
// (custody.h), even if it has loaded no topic of that store. A cluster started from a snapshot of
// its disks could delete there, and must see the claim.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_WALK_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_CUSTODY_WALK_H

#include "broker/storage/offload/storage.h"

// Follows the stores of these ledgers. `settings` are those of their topic.
void offload_custody_follow_rows(struct offload_storage *storage,
                                 const struct offload_settings *settings,
                                 const struct proto_ml_info *rows);
// Calls offload_custody_follow_rows for the records of all topics, with the settings of their
// namespaces. It begins once the custody, which must be open, is held. It runs in the background
// with one request at a time, and ends early if the storage is closed.
void offload_custody_walk(struct offload_storage *storage);

#endif
