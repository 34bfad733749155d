// The rule for entries that a log has but cannot read now: readers wait.
//
// A missing, archived or truncated object may come back, and so may a ledger. Readers skip an entry
// only after RT_ENOTFOUND with `gone`, RT_ECORRUPT or RT_EUNSUPPORTED. While the context's
// `awaits_absent` is set, these errors become RT_EUNREACHABLE, so no reader can skip by mistake.
// The exceptions are trimmed entries, and entries that are only on bookies and damaged on all of
// them.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_ABSENCE_H
#define GEMINGA_BROKER_STORAGE_LOG_ABSENCE_H

#include "broker/storage/log/managed.h"

// The first entry that readers have recently failed to read.
struct managed_absence {
    uint64_t ordinal;
    rt_err err;        // of its storage
    uint64_t last_ms;  // wall clock of the latest failure
};

// Returns NULL if no reader waits. Valid during this turn.
const struct managed_absence *managed_ledger_absence(const struct managed_ledger *ledger);
// Describes a storage error for operators. The result contains no text from the store, so tenants
// may see it.
const char *managed_absence_text(rt_err err);

#endif
