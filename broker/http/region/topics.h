// Adds topics to a tally (tally.h): the loaded topics of this broker, and single topics by their
// records. Private to this folder.
//
// Loop: the broker's first. Both complete once, in a later turn.
#ifndef GEMINGA_BROKER_HTTP_REGION_TOPICS_H
#define GEMINGA_BROKER_HTTP_REGION_TOPICS_H

#include "broker/http/call/admin.h"
#include "broker/http/region/tally.h"
#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"
#include "broker/storage/log/pages/pages.h"

// Returns whether the topic counts in a tally. The broker's own topics do not concern the operator,
// and half messages are reported as a separate gap.
static inline bool region_counts_topic(const struct broker_name *name) {
    return name->is_persistent && !broker_topic_is_internal(name) &&
           !rt_bytes_equal(name->tenant, RT_BYTES_LITERAL("pulsar")) &&
           !broker_name_is_staging(name);
}

static inline bool region_counts_subscription(struct rt_bytes name) {
    return !broker_label_is_own(name) &&
           !rt_bytes_equal(name, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR));
}

// Returns the other clusters in the record of a namespace, as an array.
json_t *region_other_clusters(struct rt_bytes record, const char *local);

// A visit to all loops, of a few seconds each at most. Meanwhile the caller must not touch `tally`.
struct region_visit {
    const struct broker_admin_site *site;
    json_t *tally;
    void (*done)(struct region_visit *visit);
    // Private.
    unsigned polls, shard;
    struct broker_topics *topics;
    struct broker_walk walk;
    struct rt_task task;
    struct rt_timer timeout;
    struct rt_list probes;
    unsigned probe_count;
    size_t bytes_left;
    json_t *replicates;  // by namespace
    struct broker_gap_report report;
    bool is_late, is_walking;
};
void region_visit_start(struct region_visit *visit);

// A topic of a replicated namespace that no broker has loaded.
struct region_stored {
    const struct managed_context *context;
    json_t *tally;
    struct broker_name name;  // borrowed
    void (*done)(struct region_stored *stored);
    // Private.
    struct rt_arena arena;
    struct meta_record_op op;
    struct ledger_store_op ledger;
    const char *path;
    const struct rt_bytes *cursors;
    size_t cursor_count;
    struct rt_bytes cursor;  // the one that is being read, decoded
    struct broker_directory directory;
    struct proto_ml_info info;
    int64_t last_entries;  // of the last ledger; -1: not known
    struct region_loss loss;
    // Over all replicators: the lowest position, and the last message that one has skipped as meant
    // for other clusters.
    struct proto_ml_position slowest, left_out;
    bool has_replicator, is_canceled;
};
void region_stored_start(struct region_stored *stored);
void region_stored_cancel(struct region_stored *stored);  // it counts as unknown

#endif
