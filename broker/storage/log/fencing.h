// Whether another process has fenced the ledger that a managed ledger appends to.
#ifndef GEMINGA_BROKER_STORAGE_LOG_FENCING_H
#define GEMINGA_BROKER_STORAGE_LOG_FENCING_H

#include "broker/storage/log/managed.h"

// True from the refused append until the managed ledger has a new ledger.
bool managed_ledger_is_fenced(const struct managed_ledger *ledger);

#endif
