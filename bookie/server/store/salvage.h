// Makes a damaged store fit to be opened, and keeps every extent that verifies.
//
// An index that is damaged, or has lost batches, is rebuilt from the ledger files. An intact one is
// copied: unindexed extents are added, and extents missing from the files are removed. The old
// index is kept as index.damaged. The new one has the flag BOOKIE_STORE_UNCHECKED, so the bookie
// has to find the affected ledgers before it serves. A crash leaves the old index, the new one, or
// none.
//
// Blocks; for the start of a bookie.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_SALVAGE_H
#define GEMINGA_BOOKIE_SERVER_STORE_SALVAGE_H

#include "bookie/server/store/store.h"

struct bookie_salvage {
    // Where the replay of each journal begins if the index is rebuilt.
    struct bookie_mark journal_begins[BOOKIE_JOURNALS_MAX];
    // Set when an operator runs the salvage. It then also verifies the extents that an intact index
    // lists, and keeps unproven extents (rebuild.h).
    bool verifies;
    bool refuses_loss;  // changes nothing if entries are lost
    bool was_at_risk;   // for a rebuilt index: the bookie acknowledges adds that are only in memory

    // Results
    bool is_rebuilt;   // the index was not intact
    uint64_t extents;  // added to the index
    uint64_t dropped;  // removed from it
    uint64_t damages;  // places where unknown entries may be lost
};

// Fails with RT_EREFUSED if `refuses_loss` forbids the salvage, and with RT_ECORRUPT if the files
// belong to different stores.
rt_err bookie_store_salvage_now(struct rt_machine *machine,
                                const struct bookie_store_options *options,
                                struct bookie_salvage *salvage, struct rt_why *why);

#endif
