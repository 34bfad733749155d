// Whether another process has fenced the ledger that a managed ledger appends to.
#ifndef GEMINGA_BROKER_STORAGE_LOG_FENCING_H
#define GEMINGA_BROKER_STORAGE_LOG_FENCING_H

#include "broker/storage/log/managed.h"
#include "proto/bookkeeper/ledger_metadata.h"

// Returns true from the refused append until the managed ledger has a new ledger.
bool managed_ledger_is_fenced(const struct managed_ledger *ledger);
// The metadata and id of the ledger that takes the appends, valid in this turn. NULL: there is
// none.
const struct proto_ledger_metadata *managed_ledger_current(const struct managed_ledger *ledger,
                                                           int64_t *id);

#endif
