// A cache of where a topic's entries were first published. It holds runs of entries that are
// consecutive both in this topic and at their origin. New entries are added when stored; others are
// read from the log.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_ORIGINS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_ORIGINS_H

#include "broker/features/replication/positions/report.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

enum origin_kind {
    ORIGIN_NAMED,
    ORIGIN_VOID,  // markers and other entries that no consumer gets
    // For pieces of a batch that arrived whole and was split, replicated entries without a source
    // position, and unreadable entries. Only snapshots acknowledge them.
    ORIGIN_UNKNOWN
};

struct origin_run {
    uint64_t first, last;        // ordinals
    struct entry_origin origin;  // of the first entry, if it is ORIGIN_NAMED
    enum origin_kind kind;
    uint32_t used;  // private
};

struct origins {
    // Set by the owner; the rest is zero at first. `ended` is called after each read.
    struct broker_topic *topic;
    void (*ended)(struct origins *self, rt_err err);

    bool is_reading;
    uint64_t counted;   // the entry at which the last read began
    uint32_t messages;  // of that entry; 0: not known

    struct rt_buf runs;  // private from here; by ordinal
    uint32_t clock, swept;
    struct rt_bytes *clusters;
    size_t cluster_count;
    struct rt_arena names;
    struct managed_scan scan;
};

// Returns a run that has only the origin of this entry; its ordinals are not set.
struct origin_run origins_of_entry(struct origins *self, const struct broker_entry_facts *facts);
// Records that the entry of `run`, a result of origins_of_entry, is stored at this ordinal and
// position.
void origins_add(struct origins *self, struct origin_run run, uint64_t ordinal,
                 struct proto_ml_position position);
// Sets `run` to the cached run from this ordinal on. Returns false if the entry has to be read
// first.
bool origins_find(struct origins *self, uint64_t ordinal, struct origin_run *run);
// Reads the entry and the uncached ones after it, and holds the topic meanwhile. Does nothing while
// another read is in progress.
void origins_read(struct origins *self, uint64_t ordinal);
void origins_sweep(struct origins *self);  // forgets what was not used since the last call
void origins_fini(struct origins *self);

#endif
