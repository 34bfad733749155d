// Limits the disk space of the log.
//
// Every write occupies whole pages, so a few bytes of data can need hundreds of megabytes of log. A
// snapshot makes the log before it obsolete, except for what is kept for lagging members; that part
// is limited in bytes as well. A server with little load takes an extra snapshot to free the space.
#include "meta/server/replica/replica_internal.h"

enum {
    KEPT_BYTES_MAX = 16 << 20,  // of log before a snapshot, for members that are up to date
    KEPT_ENTRIES_FEW = 100,     // without other members, or on a full disk
    KEPT_ENTRIES_DEFAULT = 10000,
    LAGGING_FACTOR = 10,  // for lagging members
    CHECK_MS = 60000,
    VERIFY_CHECKS = 24 * 60,  // a snapshot verifies the store, so one is taken daily
    QUIET_ENTRIES_MAX = 600,  // new entries between two checks that count as little load
    WORTH_ENTRIES = 256,      // minimum since the last snapshot
    SNAPSHOT_SHARE = 4        // no snapshot if it would be this many times larger than the log
};

// LOG KEPT BEFORE A SNAPSHOT

static uint64_t average_entry_bytes(const struct meta_replica *replica) {
    const struct raft_status *status = &replica->status;
    uint64_t entries = status->last - status->log_base.index;
    uint64_t bytes = meta_log_stats(replica->log).bytes;
    return entries && bytes > entries ? bytes / entries : 1;
}

void replica_space_limit_log(struct meta_replica *replica) {
    uint64_t kept = replica->options.log_entries_kept;
    uint64_t fits = KEPT_BYTES_MAX / average_entry_bytes(replica);
    if (!kept) kept = KEPT_ENTRIES_DEFAULT;
    if (raft_config(replica->raft)->count == 1 || replica->is_short_of_space)
        fits = KEPT_ENTRIES_FEW;
    if (kept > fits) kept = fits;
    raft_keep_behind_snapshot(replica->raft, kept, LAGGING_FACTOR * kept);
}

// Returns the log size that triggers a snapshot: smaller for a small store, which is cheap to
// write.
uint64_t replica_space_log_max(const struct meta_replica *replica) {
    uint64_t most = replica->options.snapshot_log_bytes, least = most / 4;
    uint64_t wanted = SNAPSHOT_SHARE * meta_snapshots_stats(replica->snapshots).last_bytes;
    if (wanted > most) return most;
    return wanted < least ? least : wanted;
}

// SNAPSHOTS

// Adds jitter, so that the members do not take snapshots at the same time.
static void next_snapshot_schedule(struct meta_replica *replica) {
    struct rt_random *random = rt_loop_random(replica->loop);
    replica->snapshot_at = replica->status.applied;
    replica->checks_since_snapshot = 0;
    replica->snapshot_log_bytes = meta_log_stats(replica->log).bytes;
    replica->snapshot_jitter = rt_random_below(random, replica->options.snapshot_entries / 4 + 1);
}

bool meta_replica_snapshot(struct meta_replica *replica) {
    if (replica->snapshotting || !replica->raft || replica->closing || replica->failing)
        return false;
    next_snapshot_schedule(replica);
    replica->snapshotting = meta_snapshots_take(replica->snapshots, meta_store_kv(replica->store));
    return replica->snapshotting;
}

// Takes a snapshot to free disk space, if there is still room for it to flush the store's recent
// changes.
void replica_space_free(struct meta_replica *replica) {
    enum { MARGIN_BYTES = 1 << 20 };
    if (!replica->is_short_of_space) return;
    uint64_t needed = meta_store_kv_stats(replica->store).memtable_bytes + MARGIN_BYTES;
    bool frees = replica->status.applied >= replica->snapshot_at + WORTH_ENTRIES &&
                 meta_log_stats(replica->log).segments > 1;
    if (frees && replica->free_bytes > needed) meta_replica_snapshot(replica);
}

// LITTLE LOAD

static bool is_worth_a_snapshot(const struct meta_replica *replica, uint64_t applied) {
    struct meta_log_stats log = meta_log_stats(replica->log);
    uint64_t snapshot = meta_snapshots_stats(replica->snapshots).last_bytes;
    return applied - replica->snapshot_at >= WORTH_ENTRIES && log.segments > 1 &&
           log.bytes > snapshot / SNAPSHOT_SHARE;
}

static void space_tick(struct rt_timer *timer) {
    struct meta_replica *replica = rt_container_of(timer, struct meta_replica, space_tick);
    rt_timer_after(timer, CHECK_MS * RT_NS_PER_MS);
    if (!replica->raft || !replica->log || replica->failing || replica->closing) return;
    uint64_t applied = meta_store_totals(replica->store).applied.index;
    bool is_quiet = applied - replica->space_at < QUIET_ENTRIES_MAX;
    replica->space_at = applied;
    bool is_due = ++replica->checks_since_snapshot >= VERIFY_CHECKS && !replica->is_short_of_space;
    if (is_due) meta_replica_snapshot(replica);
    if (!is_quiet) return;
    if (!replica->snapshotting && is_worth_a_snapshot(replica, applied))
        meta_replica_snapshot(replica);
    meta_log_shrink(replica->log);
}

void replica_space_init(struct meta_replica *replica) {
    rt_timer_init(&replica->space_tick, replica->loop, space_tick, "meta.space");
    rt_timer_after(&replica->space_tick, CHECK_MS * RT_NS_PER_MS);
}

void replica_space_fini(struct meta_replica *replica) {
    rt_timer_cancel(&replica->space_tick);
}
