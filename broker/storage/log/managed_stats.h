// Statistics of a managed ledger and its cursors, for operators. Loop: theirs.
#ifndef GEMINGA_BROKER_STORAGE_LOG_MANAGED_STATS_H
#define GEMINGA_BROKER_STORAGE_LOG_MANAGED_STATS_H

#include "broker/storage/log/cursor.h"

struct managed_stats {
    const char *state;    // Pulsar's names: LedgerOpened, ClosedLedger, Terminated, ...
    int64_t open_ledger;  // id of the ledger that is written; -1: none
    uint64_t open_entries, open_bytes;
    uint64_t open_since_ms;
    uint64_t pending_adds;
    uint64_t failed_ms;  // when the last attempt to create a ledger failed; 0: never
    int32_t version;     // of the topic's record, as this broker last wrote it
};
void managed_ledger_stats(const struct managed_ledger *ledger, struct managed_stats *stats);
// Returns how long appends have been pending without any of them ending; 0 if none is pending.
uint64_t managed_ledger_stalled_ns(const struct managed_ledger *ledger);

// Current size of the ledger at `index` in the list of managed_ledger_stored.
struct managed_size {
    uint64_t entries, bytes;
};
struct managed_size managed_ledger_size(const struct managed_ledger *ledger, size_t index);
// Bytes of the entries after `ordinal`, estimated from the average entry size of each ledger.
// Ordinal 0: of all entries.
uint64_t managed_ledger_bytes_behind(const struct managed_ledger *ledger, uint64_t ordinal);

struct managed_cursor_stats {
    int64_t ledger;  // the cursor's own ledger; -1: its state is in the metadata service
    uint64_t entries;
    bool is_writing;
    uint64_t switched_ms;  // when it created this ledger; 0: not since the cursor was opened
};
void managed_cursor_stats(const struct managed_cursor *cursor, struct managed_cursor_stats *stats);

#endif
