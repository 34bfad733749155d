// The table of all features that plug into topics (broker/topic/part.h). A new feature is a file in
// this folder, or a folder with several, and a line here. Its file defines `broker_part_NAME`. The
// file of `unclaimed` is in broker/topic, whose trimming calls it.
#ifndef GEMINGA_BROKER_PARTS_PARTS_H
#define GEMINGA_BROKER_PARTS_PARTS_H

#include "broker/topic/part.h"

// The features in the order in which they are called. Offload is first, since others read the log
// when they load.
#define BROKER_PARTS(X) \
    X(offload)          \
    X(former_standby)   \
    X(split)            \
    X(added_partition)  \
    X(clock)            \
    X(dedup)            \
    X(idempotence)      \
    X(halves)           \
    X(recovery)         \
    X(entry_metadata)   \
    X(offsets)          \
    X(transactions)     \
    X(shadow_outcomes)  \
    X(pending_acks)     \
    X(sent_back)        \
    X(holds)            \
    X(dependents)       \
    X(filters)          \
    X(expiry)           \
    X(delayed)          \
    X(scheduled)        \
    X(retries)          \
    X(key_index)        \
    X(history)          \
    X(priorities)       \
    X(compaction)       \
    X(replication)      \
    X(positions)        \
    X(queue_copies)     \
    X(shadows)          \
    X(shadow_access)    \
    X(migration)        \
    X(groups)           \
    X(watchers)         \
    X(own_logs)         \
    X(side_logs)        \
    X(holders)          \
    X(unclaimed)        \
    X(upkeep)           \
    X(trends)           \
    X(backlogs)         \
    X(idle)

#define BROKER_PART_DECLARE(name) extern const struct broker_part_kind broker_part_##name;
BROKER_PARTS(BROKER_PART_DECLARE)
#undef BROKER_PART_DECLARE

// For broker_topics_init; ends with NULL.
extern const struct broker_part_kind *const broker_parts[];

#endif
