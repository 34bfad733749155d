// Background work of a bookie: freeing disk space, and finding and repairing damage. See
// docs/protocols/bookkeeper.md, 5.6.
//
//   garbage collection  deletes ledgers that no longer exist in the metadata (collect.h)
//   surplus copies      deletes ledgers that were replicated to other bookies (replicas.h)
//   compaction          copies live extents out of ledger files that are mostly dead (compact.h).
//                       Files without live extents are removed after every collection, others
//                       are compacted by thresholds and intervals.
//   scrubbing           reads and verifies every ledger file, slowly and repeatedly (scrub.h)
//   repair              restores damaged or missing entries from other bookies (repair.h)
//
// These run independently of each other, each with one operation at a time.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_UPKEEP_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_UPKEEP_H

#include "bookie/server/core/core.h"
#include "bookie/server/store/compaction.h"
#include "bookie/server/upkeep/repairer.h"
#include "meta/client/client.h"
#include "runtime/damage/damage_log.h"

struct bookie_upkeep;

struct bookie_upkeep_events {
    // Returns the current client of the metadata service, or NULL. Called before each use.
    struct meta_client *(*metadata)(struct bookie_upkeep_events *events);
};

// Strings are borrowed during the life of the upkeep. An interval, threshold or rate of 0 switches
// the operation off, except for the compaction rate, where 0 means no limit.
struct bookie_upkeep_options {
    struct bookie_store *store;
    struct bookie_core *core;
    const char *root;           // root of the ledger metadata, "/ledgers"
    struct rt_bytes instance;   // INSTANCEID of this bookie's cluster; empty: it has none
    const char *bookie_id;      // as in ledger metadata
    uint64_t gc_wait_ms;        // gcWaitTime
    uint64_t replicas_wait_ms;  // gcOverreplicatedLedgerWaitTime
    // In thousandths: files with a smaller live part are compacted.
    unsigned minor_live, major_live;
    uint64_t minor_interval_s, major_interval_s;
    uint64_t compaction_bytes_per_s;
    // forceAllowCompaction: an operator may request a compaction that is switched off.
    bool may_force_disabled;
    bool collects_when_full;  // isForceGCAllowWhenNoSpace
    uint64_t scrub_bytes_per_s, scrub_interval_s;
    struct bookie_repairer *repairer;  // borrowed; NULL: lost entries are not restored
    struct rt_damage_log *damage;
    struct bookie_upkeep_events *events;
};

struct bookie_upkeep *bookie_upkeep_new(struct rt_loop *loop,
                                        const struct bookie_upkeep_options *options);
// Starts nothing new, and no longer uses the core and the metadata service. Operations of the store
// end when the store is closed; after that the upkeep can be freed.
void bookie_upkeep_stop(struct bookie_upkeep *upkeep);
void bookie_upkeep_free(struct bookie_upkeep *upkeep);  // NULL is allowed

// Reports the result of a disk check. A nearly full disk suspends major compactions; with
// collects_when_full, a collection and a major compaction are started at once. On a full disk
// collections follow each other within seconds, and each is followed by a compaction.
void bookie_upkeep_on_disks(struct bookie_upkeep *upkeep, bool is_nearly_full, bool is_full);
// Whether a disk is close to being nearly full. Collections then run several times a minute, and a
// major compaction follows each one that has deleted ledgers, so that what brokers delete or
// offload becomes free space before the bookie is read-only.
void bookie_upkeep_on_filling(struct bookie_upkeep *upkeep, bool is_filling);
// A read found a damaged extent. The scrubber would find it later.
void bookie_upkeep_on_damage(struct bookie_upkeep *upkeep, const struct bookie_damage *damage);

// REQUESTS OF AN OPERATOR

// Starts a collection now (or another one after the current), then the requested compactions, even
// if they are suspended. Returns false if a requested compaction is switched off and
// may_force_disabled is not set.
bool bookie_upkeep_force(struct bookie_upkeep *upkeep, bool major, bool minor);
// Suspends compactions until they are resumed or the bookie restarts. The current file is still
// finished.
void bookie_upkeep_suspend_compaction(struct bookie_upkeep *upkeep, bool major, bool minor);
void bookie_upkeep_resume_compaction(struct bookie_upkeep *upkeep, bool major, bool minor);
void bookie_upkeep_scrub(struct bookie_upkeep *upkeep);  // starts a pass now, unless one is running
// Accepts the loss of entries that cannot be restored: ledgers leave limbo, and missing entries are
// answered with "no such entry". Returns false if no ledger is in doubt.
bool bookie_upkeep_accept_loss(struct bookie_upkeep *upkeep);

struct bookie_upkeep_status {
    bool is_collecting, is_forced;  // forced: a request has not been completed yet
    bool is_compacting_major, is_compacting_minor, is_scrubbing;
    bool is_major_suspended, is_minor_suspended;  // by an operator
    // Wall clock time of the last end; 0: never.
    uint64_t collected_ms, major_ms, minor_ms;
    // Since the start of the bookie.
    uint64_t collections, failed_collections, majors, minors, scrubs;
    uint64_t ledgers;           // existing ledgers in the last collection
    uint64_t deleted_ledgers;   // by collections and as surplus copies
    uint64_t deleted_copies;    // the surplus copies among them
    uint64_t freed_bytes;       // size of the removed files, minus the copied extents
    uint64_t freed_dead_bytes;  // the part of it from files without live extents
    // damaged_ranges: damaged extents found by the last or current pass.
    uint64_t scrubbed_bytes, damaged_ranges;
    uint64_t collect_ns, compact_ns;          // total duration
    bool is_in_doubt;                         // ledgers may lack entries
    uint64_t mended_ranges, lost_ranges;      // lost: no bookie has the entries
    uint64_t fetched_entries;                 // copied from other bookies
};
struct bookie_upkeep_status bookie_upkeep_status(const struct bookie_upkeep *upkeep);
// Damage found by the scrubber and not repaired yet, at most 1000. Valid until the next turn of the
// loop.
const struct bookie_damage *bookie_upkeep_damages(const struct bookie_upkeep *upkeep,
                                                  size_t *count);

#endif
