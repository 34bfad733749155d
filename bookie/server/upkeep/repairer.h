// Interface for copying lost entries back from other bookies. This needs a ledger client, which
// bookie/server may not include, so bookie/repair implements it. Without a repairer the bookie
// continues to answer "unknown ledger state" for ledgers in limbo, and "I/O error" for damaged
// entries.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_REPAIRER_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_REPAIRER_H

#include <stdbool.h>
#include <stdint.h>

#include "runtime/err.h"

// A request to restore a range of entries.
struct bookie_repair_request {
    const char *bookie;           // id of the bookie that lacks the entries; borrowed during `run`
    int64_t ledger, first, last;  // range of entries; last INT64_MAX: to the end of the ledger
    bool replaces;  // copy all entries of the range, also those that the bookie seems to have
    // An operator has accepted the loss of entries: entries that were only on bookies that are not
    // registered any more, or that answer with an error, count as being on no bookie.
    bool accepts_loss;
    // The ledger is in limbo. The repairer first recovers and closes it without this bookie, then
    // calls `settled`. From then on the bookie may answer "no such entry" again.
    bool in_limbo;
    void (*settled)(struct bookie_repair_request *repair_request);
    // The bookie may lack the ledger's latest entries (UNSURE in integrity/loss_check.h), so only
    // the open segment is copied. The result is RT_OK if this bookie is not in an open segment, or
    // has all its entries up to one that every other replica lacks.
    bool catches_up;
    // Called with RT_OK if the bookie has all its entries of the range, or the ledger no longer
    // exists; RT_EAGAIN if other replicas may still get missing entries; RT_ENOTFOUND if some
    // entries are on no bookie (the others were copied). After any other error, retry later.
    void (*done)(struct bookie_repair_request *repair_request, rt_err err);
    uint64_t entries;  // copied
    // With RT_ENOTFOUND: the first and the last entry that is on no bookie, and whether the ledger
    // has a write quorum of 1. If it has, the loss check has already reported the loss.
    int64_t lost_first, lost_last;
    bool is_only_replica;
};

struct bookie_repairer {
    // Starts a repair request, which the caller owns. One at a time. `done` is called once, later.
    void (*run)(struct bookie_repairer *repairer, struct bookie_repair_request *repair_request);
    // Cancels the repair request, because the bookie is closing. The repairer no longer uses it or
    // calls its functions.
    void (*forget)(struct bookie_repairer *repairer, struct bookie_repair_request *repair_request);
};

#endif
