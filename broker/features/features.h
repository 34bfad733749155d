// The table of all features that plug into topics (broker/topic/feature.h). A new feature is a file
// in this folder, or a folder with several, and a line here. Its file defines
// `broker_feature_NAME`. The file of `unclaimed` is in broker/topic, whose trimming calls it.
#ifndef GEMINGA_BROKER_FEATURES_FEATURES_H
#define GEMINGA_BROKER_FEATURES_FEATURES_H

#include "broker/topic/feature.h"

// The features in the order in which they are called. Offload is first, since others read the log
// when they load.
#define BROKER_FEATURES(X) \
    X(offload)             \
    X(former_standby)      \
    X(split)               \
    X(added_partition)     \
    X(clock)               \
    X(dedup)               \
    X(idempotence)         \
    X(halves)              \
    X(recovery)            \
    X(entry_metadata)      \
    X(offsets)             \
    X(transactions)        \
    X(shadow_outcomes)     \
    X(pending_acks)        \
    X(sent_back)           \
    X(holds)               \
    X(dependents)          \
    X(filters)             \
    X(expiry)              \
    X(delayed)             \
    X(scheduled)           \
    X(retries)             \
    X(key_index)           \
    X(history)             \
    X(priorities)          \
    X(compaction)          \
    X(replication)         \
    X(positions)           \
    X(queue_copies)        \
    X(shadows)             \
    X(shadow_access)       \
    X(migration)           \
    X(groups)              \
    X(watchers)            \
    X(own_logs)            \
    X(side_logs)           \
    X(holders)             \
    X(unclaimed)           \
    X(upkeep)              \
    X(trends)              \
    X(backlogs)            \
    X(idle)

#define BROKER_FEATURE_DECLARE(name) extern const struct broker_feature_kind broker_feature_##name;
BROKER_FEATURES(BROKER_FEATURE_DECLARE)
#undef BROKER_FEATURE_DECLARE

// For broker_topics_init; ends with NULL.
extern const struct broker_feature_kind *const broker_features[];

#endif
