// Opens the state on disk (log, snapshots, store), verifies it, makes the three fit together, and
// starts the Raft core with them.
//
//   DAMAGED OR LOST       A MEMBER OF A CLUSTER               A SINGLE SERVER
//   store                 rebuilds it from snapshot and log   the same
//   hard state            is in doubt (doubt.c)               restores it from the claim file
//   entries of the log    is in doubt, and gets them again    goes on if the store has them
//   snapshot, log's start sets all data aside, is in doubt    takes a snapshot of the store
//
// Otherwise a single server refuses to start, because bookies delete the ledgers that the metadata
// lack. With the file SALVAGE it goes on with what is left.
#include <inttypes.h>
#include <string.h>

#include "meta/server/log/manifest.h"
#include "meta/server/replica/entries.h"
#include "meta/server/replica/replica_internal.h"

struct opened {
    struct meta_log_summary summary;
    struct meta_log_found log;
    struct meta_snapshots_found snapshot;
};

static struct raft_position store_position(const struct meta_replica *replica) {
    struct meta_position at = meta_store_totals(replica->store).applied;
    return (struct raft_position){at.index, at.term};
}

static rt_err log_open(struct meta_replica *replica, bool refuses_damage,
                       struct meta_log_found *found, struct rt_why *why) {
    const struct meta_log_options options = {.directory = replica->log_dir,
                                             .claim_path = replica->claim_path,
                                             .cluster = replica->identity.cluster,
                                             .node = replica->options.node_id,
                                             .segment_bytes = replica->options.log_segment_bytes,
                                             .sync = replica->options.sync,
                                             .is_alone = refuses_damage,
                                             .waits_for_space = replica->is_alone,
                                             .saves_space = replica->is_short_of_space,
                                             .events = &replica->log_events};
    rt_err err =
        meta_log_open_now(replica->machine, replica->loop, &options, &replica->log, found, why);
    return err ? rt_why_prefix(why, err, "log") : RT_OK;
}

static rt_err log_initialize(struct meta_replica *replica, struct meta_log_found *found,
                             struct rt_why *why) {
    struct raft_config config;
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    replica_founding_config(replica, &config);
    raft_config_encode(&config, &w);
    struct raft_entry entry = {
        .at = {1, RAFT_FIRST_TERM}, .kind = RAFT_CONFIG, .data = rt_buf_bytes(&bytes)};
    found->hard_state = (struct raft_hard_state){.term = RAFT_FIRST_TERM, .commit = 1};
    rt_err err = meta_log_found_now(replica->log, &entry, &found->hard_state, why);
    rt_buf_fini(&bytes);
    if (err) return rt_why_prefix(why, err, "log");
    // Logged in the first turn of the loop, when the log is available.
    replica->founded = !replica->doubt.is_raised;
    return RT_OK;
}

static rt_err snapshots_open(struct meta_replica *replica, struct meta_snapshots_found *found,
                             struct rt_why *why) {
    const struct meta_snapshots_options options = {.directory = replica->snapshot_dir,
                                                   .store_path = replica->store_dir,
                                                   .cluster = replica->identity.cluster,
                                                   .detaches = replica->is_alone,
                                                   .events = &replica->snapshot_events};
    rt_err err = meta_snapshots_open_now(replica->machine, replica->loop, &options,
                                         &replica->snapshots, found, why);
    if (found->has_damaged)
        replica_damage_report(replica, RT_DAMAGE_FOUND, "a snapshot was damaged");
    return err ? rt_why_prefix(why, err, "snapshots") : RT_OK;
}

// THE STORE

static rt_err store_try_open(struct meta_replica *replica, struct rt_why *why) {
    const struct meta_store_options options = {.path = replica->store_dir,
                                               .cache_bytes = replica->options.cache_bytes,
                                               .node_bytes = replica->options.node_bytes};
    rt_err err = replica->store
                     ? meta_store_reopen_now(replica->store, why)
                     : meta_store_open_now(replica->machine, &options, &replica->store, why);
    if (!err) err = meta_store_verify_now(replica->store, why);
    return err ? rt_why_prefix(why, err, "store") : RT_OK;
}

// Replaces the store by the latest snapshot, or by an empty one if there is none.
static rt_err store_restore_from_snapshot(struct meta_replica *replica, const struct opened *opened,
                                          struct rt_why *why) {
    if (replica->store) meta_store_close_files_now(replica->store);
    rt_err err = opened->snapshot.at.index
                     ? meta_snapshots_restore_now(replica->snapshots, why)
                     : replica_put_aside_now(replica, replica->store_dir, why);
    return err ? err : store_try_open(replica, why);
}

// Rebuilds a damaged store. Two read errors in a row count as damage, as does RT_EINVAL (a damaged
// file list).
static rt_err store_open(struct meta_replica *replica, const struct opened *opened,
                         struct rt_why *why) {
    rt_err err = store_try_open(replica, why);
    if (err == RT_EIO) err = store_try_open(replica, why);
    if (err != RT_ECORRUPT && err != RT_EINVAL && err != RT_EIO) return err;
    if (opened->log.base.index > opened->snapshot.at.index)
        return rt_why_set(why, err == RT_EIO ? err : RT_ECORRUPT,
                          "%.250s; no snapshot is left to rebuild it", why->text);
    struct rt_why damage = *why;
    if (replica->store) meta_store_close_files_now(replica->store);
    err = replica_put_aside_now(replica, replica->store_dir, why);
    if (!err) err = store_restore_from_snapshot(replica, opened, why);
    if (err) return err;
    rt_why_prepend(&damage, RT_ECORRUPT, "rebuilt from snapshot and log");
    replica_damage_report(replica, RT_DAMAGE_REPAIRED, damage.text);
    return RT_OK;
}

// Opens an empty tree to serve requests while the node does not know its cluster.
rt_err replica_store_open_early(struct meta_replica *replica, struct rt_why *why) {
    const struct opened nothing = {0};
    rt_err err = store_open(replica, &nothing, why);
    if (!err && !store_position(replica).index) meta_apply_genesis(replica->store);
    return err;
}

static bool is_store_ahead(const struct meta_replica *replica, const struct opened *opened) {
    uint64_t applied = store_position(replica).index;
    return applied > meta_log_last(replica->log) && applied > opened->snapshot.at.index;
}

// Makes sure that the store is not older than the snapshot and not ahead of the log, and that the
// log begins where the snapshot ends.
static rt_err store_reconcile(struct meta_replica *replica, const struct opened *opened,
                              struct rt_why *why) {
    if (opened->log.base.index > opened->snapshot.at.index)
        return rt_why_set(why, RT_ECORRUPT,
                          "the log begins behind entry %" PRIu64 ", and no snapshot reaches it",
                          opened->log.base.index);
    bool is_behind = store_position(replica).index < opened->snapshot.at.index;
    return is_behind || is_store_ahead(replica, opened)
               ? store_restore_from_snapshot(replica, opened, why)
               : RT_OK;
}

// Whether the log is new although the server had one before. An import's snapshot does not count:
// it has no log.
static bool is_log_lost(const struct meta_replica *replica, const struct opened *opened) {
    struct raft_position snapshot = opened->snapshot.at;
    return opened->log.is_new &&
           (store_position(replica).index > snapshot.index || snapshot.term > RAFT_FIRST_TERM);
}

// A SINGLE SERVER

static bool is_single_server_tree(struct meta_replica *replica) {
    const struct meta_znode *members =
        meta_store_find_now(replica->store, RT_BYTES_LITERAL("/zookeeper/config"));
    return members && !members->data.size;
}

// Turns the store into a snapshot of all entries that it has applied. A snapshot also needs the
// members; only a cluster of one knows them without the log.
static rt_err store_to_snapshot(struct meta_replica *replica, struct opened *opened,
                                struct rt_why *why) {
    struct meta_snapshots_found *snapshot = &opened->snapshot;
    struct raft_position at = store_position(replica);
    if (at.index <= snapshot->at.index || !is_single_server_tree(replica)) return RT_OK;
    replica_founding_config(replica, &snapshot->config);
    snapshot->at = at;
    return meta_snapshots_take_now(replica->snapshots, meta_store_kv(replica->store), at,
                                   &snapshot->config, why);
}

struct rescuing {
    struct meta_log_replay replay;
    struct meta_replica *replica;
};

// In a cluster of one, each durable entry is committed. Skips entries that a salvage has
// superseded, which have an earlier term.
static rt_err rescued_entry_apply(struct meta_log_replay *replay, const struct raft_entry *entry,
                                  size_t count, struct rt_why *why) {
    struct meta_replica *replica = rt_container_of(replay, struct rescuing, replay)->replica;
    struct raft_position at = store_position(replica);
    struct meta_outcome outcome;
    (void)count, (void)why;
    bool adds_members = entry->kind == RAFT_CONFIG && entry->at.index > 1;
    if (entry->at.index != at.index + 1 || entry->at.term < at.term) return RT_OK;
    if (adds_members || !is_single_server_tree(replica)) return RT_OK;
    rt_arena_clear(&replica->arena);
    meta_entry_apply(replica->store, entry, &replica->arena, &outcome);
    return meta_store_flush_now(replica->store);
}

// Applies the entries of a damaged log that follow the store, up to the first that is missing.
static rt_err store_roll_forward(struct meta_replica *replica, const struct opened *opened,
                                 struct rt_why *why) {
    const struct meta_log_options options = {.directory = replica->log_dir,
                                             .cluster = replica->identity.cluster,
                                             .node = replica->options.node_id};
    struct rescuing rescuing = {{rescued_entry_apply}, replica};
    rt_err err = store_open(replica, opened, why);
    if (!err && store_position(replica).index < opened->snapshot.at.index)
        err = store_restore_from_snapshot(replica, opened, why);
    if (err) return err;
    if (!store_position(replica).index) meta_apply_genesis(replica->store);
    return meta_log_rescue_now(replica->machine, &options, &rescuing.replay, why);
}

// `why` says how the log is damaged.
static rt_err single_server_log_recover(struct meta_replica *replica, struct opened *opened,
                                        struct rt_why *why) {
    struct raft_position claimed = opened->log.claimed_last;
    struct rt_why damage = *why;
    rt_err err = snapshots_open(replica, &opened->snapshot, why);
    if (!err) err = store_roll_forward(replica, opened, why);
    if (!err && (raft_position_covers(store_position(replica), claimed) || replica->is_salvaging))
        err = store_to_snapshot(replica, opened, why);
    if (err) return err;
    bool is_whole = raft_position_covers(opened->snapshot.at, claimed);
    *why = damage;
    if (!is_whole && !replica->is_salvaging) return RT_ECORRUPT;
    err = log_open(replica, false, &opened->log, why);
    if (!err && is_whole)
        replica_damage_report(replica, RT_DAMAGE_REPAIRED,
                              "the log was damaged, but the store had those entries");
    else if (!err)
        replica_damage_report(replica, RT_DAMAGE_LOST, damage.text);
    return err;
}

static rt_err single_server_log_gaps_repair(struct meta_replica *replica, struct opened *opened,
                                            struct rt_why *why) {
    uint64_t applied = store_position(replica).index, base = opened->log.base.index;
    bool is_end_lost = is_log_lost(replica, opened) || is_store_ahead(replica, opened);
    if (is_end_lost && !replica->is_salvaging)
        return rt_why_set(why, RT_ECORRUPT, "the end of the log in %s is lost", replica->log_dir);
    if (is_end_lost) replica_damage_report(replica, RT_DAMAGE_LOST, "the end of the log is lost");
    bool bridges = base > opened->snapshot.at.index && applied >= base;
    rt_err err = is_end_lost || bridges ? store_to_snapshot(replica, opened, why) : RT_OK;
    if (!err && bridges && base <= opened->snapshot.at.index)
        replica_damage_report(replica, RT_DAMAGE_REPAIRED,
                              "a lost snapshot was taken from the store");
    if (err || base <= opened->snapshot.at.index || !replica->is_salvaging) return err;
    replica_damage_report(replica, RT_DAMAGE_LOST,
                          "the beginning of the log is lost, and so all of it");
    meta_log_close_now(replica->log);
    replica->log = NULL;
    err = store_to_snapshot(replica, opened, why);
    if (!err) err = replica_put_aside_now(replica, replica->log_dir, why);
    return err ? err : log_open(replica, false, &opened->log, why);
}

static rt_err single_server_files_open(struct meta_replica *replica, struct opened *opened,
                                       struct rt_why *why) {
    if (replica->doubt.is_raised && !replica->is_salvaging)
        return rt_why_set(why, RT_ECORRUPT, "%s has not caught up with its cluster after a loss",
                          replica->data_dir);
    rt_err err = replica->doubt.is_raised ? replica_doubt_end_now(replica, why) : RT_OK;
    if (!err) err = log_open(replica, true, &opened->log, why);
    if (err == RT_ECORRUPT && opened->log.claimed_last.index)
        err = single_server_log_recover(replica, opened, why);
    else if (!err)
        err = snapshots_open(replica, &opened->snapshot, why);
    if (!err && opened->summary.is_hard_state_lost)
        replica_damage_report(replica, RT_DAMAGE_REPAIRED,
                              "the hard state was restored from CLAIM");
    if (!err) err = store_open(replica, opened, why);
    return err ? err : single_server_log_gaps_repair(replica, opened, why);
}

// A MEMBER OF A CLUSTER. It stores that it is in doubt (doubt.c) before a repair erases the
// evidence.

static rt_err member_log_open(struct meta_replica *replica, struct opened *opened,
                              struct rt_why *why) {
    const struct meta_hard_slot *newest = &opened->summary.newest;
    struct replica_doubt doubt = {.term = newest->term, .last = newest->durable};
    rt_err err = RT_OK;
    if (opened->summary.is_hard_state_lost) {
        replica_damage_report(replica, RT_DAMAGE_FOUND,
                              "the hard state is damaged, missing or older");
        err = replica_doubt_raise_now(replica, doubt, why);
    }
    if (!err) err = log_open(replica, false, &opened->log, why);
    if (err || !opened->log.claimed_last.index) return err;
    replica_damage_report(replica, RT_DAMAGE_FOUND, "the log has lost acknowledged entries");
    doubt.is_bounded = true;
    doubt.last = opened->log.claimed_last;
    return replica_doubt_raise_now(replica, doubt, why);
}

static rt_err member_files_open(struct meta_replica *replica, struct opened *opened,
                                struct rt_why *why) {
    rt_err err = member_log_open(replica, opened, why);
    if (!err) err = snapshots_open(replica, &opened->snapshot, why);
    if (!err) err = store_open(replica, opened, why);
    if (err) return err;
    struct replica_doubt doubt = {.last = store_position(replica)};
    if (doubt.last.index < opened->snapshot.at.index) doubt.last = opened->snapshot.at;
    bool is_end_lost = is_log_lost(replica, opened) || is_store_ahead(replica, opened);
    if (is_end_lost && !raft_position_covers(opened->log.claimed_last, doubt.last)) {
        replica_damage_report(replica, RT_DAMAGE_FOUND, "the end of the log is lost");
        return replica_doubt_raise_now(replica, doubt, why);
    }
    // Either the first start was interrupted, or all files but IDENTITY are lost. The doubt gets a
    // term, which tells empty peers that the cluster may have data.
    bool is_empty = opened->log.is_new && !doubt.last.index;
    if (!is_empty || !replica->had_identity || replica->doubt.is_raised) return RT_OK;
    doubt.term = RAFT_FIRST_TERM;
    return replica_doubt_raise_now(replica, doubt, why);
}

// STARTING THE RAFT CORE

struct restoring {
    struct meta_log_replay replay;
    struct raft *raft;
};

static rt_err entries_restore(struct meta_log_replay *replay, const struct raft_entry *entries,
                              size_t count, struct rt_why *why) {
    struct restoring *restoring = rt_container_of(replay, struct restoring, replay);
    return raft_restore(restoring->raft, entries, count, why);
}

static struct raft_options raft_core_options(struct meta_replica *replica) {
    const struct meta_replica_options *options = &replica->options;
    uint64_t seed;
    rt_machine_entropy(replica->machine, &seed, sizeof(seed));
    struct raft_options core = raft_options_default(options->node_id, seed);
    core.election_ticks = options->election_ms / options->tick_ms;
    core.heartbeat_ticks = 1;
    core.planted_bugs = options->planted_bugs;
    core.entry_bytes_max = options->command_bytes_max;
    if (options->log_entries_kept) {
        core.trailing_entries = options->log_entries_kept;
        core.lagging_entries_max = 10 * options->log_entries_kept;
    }
    if (options->uncommitted_bytes_max) core.uncommitted_bytes_max = options->uncommitted_bytes_max;
    return core;
}

static struct raft_position claimed_last_position(const struct meta_replica *replica) {
    return replica->doubt.is_raised ? replica->doubt.last : replica->hearing.last;
}

void replica_core_report_data_loss(struct meta_replica *replica) {
    const struct raft_event loss = {
        .kind = RAFT_LOSS_FOUND, .claimed = {claimed_last_position(replica), replica->doubt.term}};
    replica->hard_state_in_doubt = replica->hard_state_asked;
    RT_IGNORE(replica_step(replica, &loss));  // never refused
}

rt_err replica_core_start(struct meta_replica *replica, struct rt_why *why) {
    struct meta_log_found log = replica->found_log;
    struct meta_snapshots_found *snapshot = &replica->found_snapshot;
    struct raft_options options = raft_core_options(replica);
    struct raft_found found = {.hard_state = log.hard_state,
                               .snapshot = snapshot->at,
                               .config = snapshot->at.index ? &snapshot->config : NULL,
                               .log_base = log.base,
                               .applied = meta_store_totals(replica->store).applied.index,
                               .claimed_last = log.claimed_last,
                               .claimed_term = replica->doubt.term};
    struct raft_position claimed = claimed_last_position(replica);
    if (raft_position_covers(claimed, found.claimed_last) && claimed.index)
        found.claimed_last = claimed;
    if (claimed.index)
        rt_log_warn("meta",
                    "this server lost data or is new: it does not vote until it has caught up "
                    "claimed_index=%" PRIu64,
                    claimed.index);
    struct raft *raft;
    rt_err err = raft_new(&options, &found, &raft, why);
    if (err) return err;
    struct restoring restoring = {.replay = {entries_restore}, .raft = raft};
    err = meta_log_replay_now(replica->log, &restoring.replay, why);
    if (!err) err = raft_start(raft, why);
    replica->raft = raft;
    if (!err) err = replica_members_check(replica, why);
    if (err) {
        replica->raft = NULL;
        raft_free(raft);
        return err;
    }
    replica_peers_update(replica);
    // The Raft core's first effects are carried out by the first tick, inside a turn of the loop.
    replica->starts = true;
    return RT_OK;
}

// OPENING ALL FILES

static void files_close(struct meta_replica *replica) {
    if (replica->log) meta_log_close_now(replica->log);
    if (replica->snapshots) meta_snapshots_free(replica->snapshots);
    if (replica->store) meta_store_close_files_now(replica->store);
    replica->log = NULL;
    replica->snapshots = NULL;
}

static rt_err files_open(struct meta_replica *replica, struct opened *opened, struct rt_why *why) {
    bool founds = replica->is_alone || (replica_is_founder_of(replica, replica->identity.cluster) &&
                                        !replica->is_joining);
    bool discards = replica->doubt.discards && !replica->is_alone;
    *opened = (struct opened){0};
    files_close(replica);
    rt_err err = discards ? replica_data_discard_now(replica, why) : RT_OK;
    if (!err)
        err = meta_log_inspect_now(replica->machine, replica->log_dir, replica->claim_path,
                                   &opened->summary, why);
    if (!err)
        err = replica->is_alone ? single_server_files_open(replica, opened, why)
                                : member_files_open(replica, opened, why);
    if (!err) err = store_reconcile(replica, opened, why);
    if (!err && opened->log.is_new && founds) err = log_initialize(replica, &opened->log, why);
    return err;
}

// Gives up all data of a member. `why` says how they are damaged.
static rt_err damaged_data_discard(struct meta_replica *replica, struct opened *opened,
                                   struct rt_why *why) {
    const struct meta_hard_slot *newest = &opened->summary.newest;
    struct replica_doubt doubt = {.discards = true, .last = REPLICA_FIRST_ENTRY};
    if (newest->cluster == replica->identity.cluster && newest->durable.index) {
        doubt.is_bounded = replica->log != NULL;
        doubt.term = newest->term;
        doubt.last = replica->log ? meta_log_claim(replica->log) : newest->durable;
    }
    replica_damage_report(replica, RT_DAMAGE_FOUND, why->text);
    rt_err err = replica_doubt_raise_now(replica, doubt, why);
    return err ? err : files_open(replica, opened, why);
}

// A read error may be transient. One that recurs at the same place counts as damage.
static rt_err files_repair(struct meta_replica *replica, struct opened *opened,
                           struct rt_why *why) {
    rt_err err = files_open(replica, opened, why);
    bool is_damaged = err == RT_ECORRUPT;
    if (err == RT_EIO) {
        struct rt_why first = *why;
        err = files_open(replica, opened, why);
        is_damaged = err == RT_ECORRUPT || (err == RT_EIO && strcmp(first.text, why->text) == 0);
    }
    if (is_damaged && !replica->is_alone) return damaged_data_discard(replica, opened, why);
    if (err != RT_ECORRUPT) return err;
    replica_damage_report(replica, RT_DAMAGE_FOUND, why->text);
    return rt_why_set(why, err,
                      "%.330s. Restore a backup, or accept the loss as docs/run-book.md "
                      "describes in \"A disk is damaged\"",
                      why->text);
}

rt_err replica_bring_up_now(struct meta_replica *replica, struct rt_why *why) {
    struct opened opened;
    struct rt_why reason = {{0}};
    char *salvage = meta_path(replica->data_dir, META_SALVAGE_NAME);
    rt_err err = replica->is_alone
                     ? rt_path_exists_now(replica->machine, salvage, &replica->is_salvaging)
                     : RT_OK;
    if (err) rt_why_write(&reason, "%s: %s", salvage, rt_err_text(err));
    rt_free(salvage);
    if (!err) err = files_repair(replica, &opened, &reason);
    if (err) return rt_why_set(why, err, "%s", reason.text);
    if (!store_position(replica).index) meta_apply_genesis(replica->store);
    replica->found_log = opened.log;
    replica->found_snapshot = opened.snapshot;
    replica->has_no_history = meta_log_last(replica->log) <= 1 && !opened.snapshot.at.index;
    replica_upkeep_init(replica);
    return RT_OK;
}
