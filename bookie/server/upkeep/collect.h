// Garbage collection: deletes local ledgers that no longer exist in the metadata.
//
// RULES that protect existing ledgers (docs/protocols/bookkeeper.md, 5.6, trap 11):
//   1. Local ledgers are listed first. A ledger's metadata is created before its first entry, so
//      every existing ledger in the list was in the metadata by then.
//   2. Then the connection to the metadata is synced, because a lagging server may not know new
//      ledgers yet.
//   3. A ledger that is missing in the listing of its range is read once more by itself, after
//      another sync. From that sync until its deletion the core refuses its recovery adds, since a
//      standby cluster may create a ledger again (bookie/client/ledger_copy.h).
//   4. After that, the metadata root must exist and belong to this bookie's cluster.
//   5. Any error or unexpected reply ends the collection, and nothing more is deleted.
//
// PINS. A running backup, and the cut that a standby cluster is fetching, may still need a deleted
// ledger. So the ledger is spared while a pin lasts under which it was first found missing; a later
// backup or cut cannot know it. A bookie with a full disk spares nothing, since a failed backup or
// cut is better than an outage.
//
// Rules 1 to 4 are applied to batches of local ledgers, so the memory does not depend on their
// number. The core remembers deleted ledgers that were fenced, and keeps them fenced.
//
// Private to bookie/server/upkeep. Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_COLLECT_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_COLLECT_H

#include "bookie/server/upkeep/removal.h"

struct bookie_collector;

// A missing ledger. BOOKIE_SUSPECTS of them are read and deleted together.
struct bookie_suspect {
    struct bookie_collector *collector;
    struct bookie_metadata_read read;
    bool is_absent;
    struct bookie_removal removal;
};

// Embedded in its owner; zero-initialised except for `options` and `done`.
struct bookie_collector {
    const struct bookie_upkeep_options *options;
    void (*done)(struct bookie_collector *collector, rt_err err);
    bool is_running;
    bool ignores_pin;  // set by the owner before a start
    // In this collection: ledgers that exist in the metadata, and deleted ones.
    uint64_t ledgers, deleted;
    struct bookie_metadata_session metadata;  // its is_over stops the collection
    struct bookie_ledger_list_op list;
    size_t next;            // index into list.ids
    struct rt_buf missing;  // of int64_t: local ledgers that were missing in the listings
    size_t missing_next;
    // Ledgers that the last complete collection and this one have spared, ascending, with their
    // pins.
    struct rt_buf spared_before, spared;
    size_t spared_next;  // index into spared_before
    struct bookie_suspect suspects[BOOKIE_SUSPECTS];
    unsigned suspect_count, pending;
    rt_err err;
};

void bookie_collector_start(struct bookie_collector *collector);
void bookie_collector_fini(struct bookie_collector *collector);

#endif
