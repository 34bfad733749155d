// Restores the missing copies of one ledger while the replicator holds its lock.
//
// Copies on unregistered bookies are lost. Registered bookies may be checked for their entries. The
// entries that a bookie lacks are copied to another one, segment by segment, and the metadata name
// the new bookie once it has the whole segment. The end of an open ledger is unknown: its writer
// gets some time to replace the bookie itself, then the ledger is recovered, which fences the
// writer.
//
// Entries that cannot be read from any bookie get a segment of their own, which still names the old
// bookie, because that may have them. The repair goes on behind them, and fails at its end.
//
// Replicas on bookies that are being drained are moved in the same way. These bookies still have
// their entries, so the ledger has all its copies at any time.
//
// Loop: that of the access.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_REPAIR_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_REPAIR_H

#include "bookie/client/autorecovery/check.h"
#include "bookie/client/autorecovery/copy.h"
#include "bookie/client/autorecovery/drain_check.h"

enum repair_result {
    REPAIR_WHOLE,    // all copies exist, or the ledger was deleted
    REPAIR_OPEN,     // the last segment lacks copies, and the writer may still be alive
    REPAIR_FAILED,   // the reason is in the log
    REPAIR_STOPPED,  // by ledger_repair_stop
};

struct repair_stats {
    uint64_t segments, entries, bytes;  // copied
    uint64_t spread;                    // ledgers of which replicas were moved to other racks
};

struct ledger_repair {
    // Set by the caller; pointers stay valid until done.
    struct ledger_access *access;
    struct copy_pace *pace;
    struct repair_stats *stats;
    int64_t ledger;
    bool recovers;  // the writer's grace period is over: recover the ledger if it is open
    bool checks;    // ask registered bookies for their entries, because copies may be missing
    bool spreads;   // also move replicas of a closed ledger that are in too few racks
    const struct drain_check *drains;  // also move replicas of these bookies
    void (*done)(struct ledger_repair *repair, enum repair_result result);

    struct rt_arena arena;  // private, as are all below
    struct ledger_store_op store;
    const struct proto_ledger_metadata *metadata;
    int32_t version;
    struct ledger_open open;
    struct segment_copy copy;
    struct copy_gaps gaps;
    struct rt_buf skipped;  // replicas that this repair has given up
    struct segment_check check;
    size_t segment;   // being copied or checked
    uint64_t lost;    // slots of unregistered bookies in the last segment of an open ledger
    unsigned copies;  // number of segments copied, to detect endless repairs
    bool has_moved;   // a replica to another rack
    bool is_stopped;
};

void ledger_repair_start(struct ledger_repair *repair);  // `done` is called in a later turn
// Stops the repair: `done` is called after the current step, and the metadata are not changed any
// more.
void ledger_repair_stop(struct ledger_repair *repair);

#endif
