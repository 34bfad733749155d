// The cache of a managed ledger's newest entries.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_TAIL_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_TAIL_H

struct managed_ledger;

// Empties the tail cache if no entry was added since a call at least a minute ago, and frees the
// entries of the read cache that were not used since the last call. Each trim calls this, so the
// owner of a log needs to call it only when it skips a trim.
void managed_caches_expire(struct managed_ledger *ledger);

#endif
