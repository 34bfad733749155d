// Ends a log whose record is about to be moved (kept/kept.h).
//
// Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_SEAL_H
#define GEMINGA_BROKER_STORAGE_LOG_SEAL_H

#include "broker/storage/log/managed.h"
#include "meta/client/records_mount.h"

// Completes the pending appends, closes the current ledger and writes the record. Nothing can be
// appended until the log is opened again.
void managed_ledger_seal(struct managed_ledger *ledger, struct managed_op *op,
                         managed_op_done_fn *done);
// Returns the arguments for deleting the record. The deletion succeeds only while this broker owns
// the log.
struct meta_record_arguments managed_ledger_removal(const struct managed_ledger *ledger);

#endif
