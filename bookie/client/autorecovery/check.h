// Checks whether the bookies of a segment still have their entries. It reads the first and the last
// entry that each should have, as BookKeeper's checks do, and compares all entries with the list
// that the bookie gives of its own, if it can. A bookie that times out, is unreachable or answers
// with an error counts as lacking its copies.
//
// The last segment of an open ledger is checked up to the last entry that its bookies know. The
// last ones may still be on their way to some bookies, so only each bookie's first entry is read,
// and the list is compared only if every replica had to store an entry before it was confirmed.
//
// Loop: that of the access.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_CHECK_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_CHECK_H

#include "bookie/client/access.h"
#include "bookie/client/quorum.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "proto/bookkeeper/ledger_metadata.h"

struct segment_check {
    uint64_t lacking;  // slots of bookies that lack an entry which they should have
    // Set if the end of an open ledger is unknown, because too few of its bookies answer. Then
    // `lacking` covers only the entries that are known. RT_ENOTFOUND: the ledger was deleted.
    rt_err err;
    // Set with `err` if the LAC is unknown or a bookie did not answer in time. Then a bookie that
    // has lost its entries may be missing in `lacking`.
    bool is_inconclusive;
    void (*done)(struct segment_check *check);

    struct ledger_access *access;  // private, as are all below
    int64_t ledger, first, last;
    int64_t last_listed;  // up to this entry, each replica has to be in its bookie's list
    int64_t list_timeout_ms;
    struct ledger_shape shape;
    struct proto_ledger_keys keys;
    const struct rt_bytes *ensemble;
    struct rt_bytes password;
    bool is_open;
    struct ledger_open open;
    struct ledger_read next;  // of the entry after the LAC
    struct rt_timer start;
    struct segment_probe {
        struct bookies_op op;
        struct segment_check *check;
        unsigned slot;
        int64_t entry;
    } probes[3 * LEDGER_ENSEMBLE_MAX];
    unsigned unanswered;
};

// The last entry of a segment; meaningless for the last segment of an open ledger.
int64_t segment_last(const struct proto_ledger_metadata *metadata, size_t segment);
// Borrows the metadata until `done`, which is called in a later turn.
void segment_check_start(struct segment_check *check, struct ledger_access *access, int64_t ledger,
                         const struct proto_ledger_metadata *metadata, size_t segment,
                         void (*done)(struct segment_check *check));

#endif
