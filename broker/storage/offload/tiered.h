// Offloaded ledgers as sources of managed ledgers (broker/storage/log/source.h): one kind of source
// for each driver. They are read from the store that their record names.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_TIERED_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_TIERED_H

#include "broker/storage/log/source.h"

extern const struct managed_source_kind
    *const offload_sources[];  // with the bookies; ends with NULL

// Returns what the index says about a ledger that one of these source kinds has opened.
const struct proto_ledger_metadata *offload_source_metadata(const struct managed_source *source);

#endif
