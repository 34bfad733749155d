// Scattered entries that a feature has read before they are needed. They are part of the log's read
// cache (managed_read_cache.c): they count towards its limits, and may be evicted at any time. A
// read of a single entry finds them.
//
// Entries are added in rounds. The cache keeps two: one that is in use, and one that is being read.
// Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_PREFETCHED_H
#define GEMINGA_BROKER_STORAGE_LOG_PREFETCHED_H

#include "broker/storage/log/managed.h"

// The memory that a round may take now.
size_t managed_prefetched_room(const struct managed_ledger *ledger);
// Begins an empty round, and drops all earlier ones except the last.
void managed_prefetched_begin(struct managed_ledger *ledger);
// Copies entries into the round; their ordinals must ascend within it. Returns false if the round
// takes no more, because it is full or was evicted.
bool managed_prefetched_add(struct managed_ledger *ledger, const struct managed_entry *entries,
                            unsigned count);
// Returns NULL if the entry is not there. The result is valid until the cache changes.
const struct managed_entry *managed_prefetched_find(const struct managed_ledger *ledger,
                                                    uint64_t ordinal);

#endif
