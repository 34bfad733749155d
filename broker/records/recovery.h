// The recovery record says that the cluster's history went back to a cut, as in a restore. Clients
// may have kept running, and know state that the cluster has lost. Pure.
//
// The record is written before any broker of the recovered cluster starts, and each broker reads it
// once. It stays until the next recovery replaces it, so a log can react at any later load. Ledger
// ids, not clocks, tell whether an entry is from before the cut. features/recovery/README.md lists
// the reactions.
#ifndef GEMINGA_BROKER_RECORDS_RECOVERY_H
#define GEMINGA_BROKER_RECORDS_RECOVERY_H

#include "runtime/bytes.h"
#include "runtime/err.h"

// A JSON object with the numbers "timeMs", "firstLedger" and "firstTransaction".
#define BROKER_RECOVERY_PATH "/admin/recovery"

// A zeroed struct means that the cluster was never recovered to an earlier state.
struct broker_recovery {
    int64_t time_ms;       // of the recovery, since 1970
    int64_t first_ledger;  // ledgers from before the cut have lower ids, and later ones do not
    int64_t first_txn;     // no coordinator gives out a lower sequence number
};

// Whether the entries of this ledger were written before the cut of the last recovery.
static inline bool broker_recovery_follows(struct broker_recovery recovery, int64_t ledger) {
    return ledger >= 0 && ledger < recovery.first_ledger;
}

void broker_recovery_encode(struct broker_recovery recovery, struct rt_buf *out);
// Fails with RT_ECORRUPT, and leaves `recovery` unchanged, if the bytes are malformed.
rt_err broker_recovery_decode(struct rt_bytes bytes, struct broker_recovery *recovery);

#endif
