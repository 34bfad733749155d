// Which part of a log is on the bookies, and which in tiered storage. All answers come from memory.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_TIERS_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_TIERS_H

#include "broker/storage/log/managed.h"

// The last ordinal of the newest ledger in each state. If there is no such ledger, it is the
// ordinal before the log's first entry.
struct managed_tiers {
    uint64_t offloaded;  // it has a complete copy in tiered storage
    uint64_t released;   // only tiered storage has it
};
struct managed_tiers managed_ledger_tiers(const struct managed_ledger *ledger);

// Whether a read of the entry goes to tiered storage first. Statistics and periodic checks do not
// read such entries.
bool managed_ledger_reads_tiered(const struct managed_ledger *ledger, uint64_t ordinal);
// Returns the first ordinal from this one on for which managed_ledger_reads_tiered is false.
uint64_t managed_ledger_next_local(const struct managed_ledger *ledger, uint64_t ordinal);

// Estimates when an entry of a closed ledger was published, from the times in the topic's record.
// 0: not known.
uint64_t managed_ledger_time_estimate(const struct managed_ledger *ledger, uint64_t ordinal);

// Returns the last ordinal of the ledgers that were closed at least `ms` ago, or are followed by at
// least `bytes`; 0 if there are none. A negative argument means no limit.
uint64_t managed_ledger_last_beyond_age_or_size(const struct managed_ledger *ledger, int64_t ms,
                                                int64_t bytes);

#endif
