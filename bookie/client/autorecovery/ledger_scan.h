// Reads the metadata of all ledgers, many at a time.
//
// Loop: that of the store.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_LEDGER_SCAN_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_LEDGER_SCAN_H

#include "bookie/client/ledger_store.h"

enum { LEDGER_SCAN_PAGE = 1024, LEDGER_SCAN_READS = 32 };

struct ledger_scan {
    // Called for each ledger, in no order. The metadata are valid until it returns.
    void (*found)(struct ledger_scan *scan, int64_t ledger,
                  const struct proto_ledger_metadata *metadata);
    // Called with RT_ECANCELED if the scan was stopped. Any other error means that listing the
    // ledgers failed, so some were not found.
    void (*done)(struct ledger_scan *scan, rt_err err);
    uint64_t ledgers;  // found so far
    uint64_t unread;   // ledgers whose metadata could not be read

    struct ledger_store *store;  // private, as are all below
    struct ledger_store_op list;
    int64_t ids[LEDGER_SCAN_PAGE];
    size_t count, at;
    struct ledger_scan_read {
        struct ledger_scan *scan;
        struct ledger_store_op op;
        struct rt_arena arena;
        int64_t ledger;
    } reads[LEDGER_SCAN_READS];
    unsigned busy;
    bool is_stopped;
};

// `found` and `done` are set by the caller. `done` is called in a later turn.
void ledger_scan_start(struct ledger_scan *scan, struct ledger_store *store);
void ledger_scan_stop(struct ledger_scan *scan);  // `done` follows when the reads have ended

#endif
