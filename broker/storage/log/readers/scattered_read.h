// Reads entries that are not consecutive, in parallel. Unacknowledged messages, and delayed ones
// that are due at the same time, are scattered over a topic's log. Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_READERS_SCATTERED_READ_H
#define GEMINGA_BROKER_STORAGE_LOG_READERS_SCATTERED_READ_H

#include "broker/storage/log/managed.h"

enum { MANAGED_GATHER_MAX = 500 };

// As managed_ledger_read, but reads the entries of the given ordinals, which must ascend. Entries
// between ordinals that are close to each other are returned, too. The caller has set `size_max`;
// the limit assumes that all entries are about as large as the first. The result ends before the
// first entry that cannot be read, or that it leaves out.
void managed_ledger_read_scattered(struct managed_ledger *ledger, struct managed_read *read,
                                   const uint64_t *ordinals, unsigned count,
                                   managed_read_done_fn *done);

#endif
