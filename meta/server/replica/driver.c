// Drives the Raft core: one step at a time, then its effects in their order (raft.h).
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/entries.h"
#include "meta/server/replica/replica_internal.h"
#include "meta/server/replica/wire.h"

void replica_fail(struct meta_replica *replica, rt_err err, const char *what) {
    if (replica->failing || replica->closing) return;
    replica->failing = true;
    rt_log_error("meta", "this server must stop what=\"%s\" error=\"%s\"", what, rt_err_text(err));
    // Otherwise clients would keep their connections, get their pings answered, and wait for ever.
    replica->leaderless_ns = rt_loop_now(replica->loop) | 1;
    if (replica->started) replica->options.events->status_changed(replica->options.events);
    replica->options.events->failed(replica->options.events, err, what);
}

void replica_discard(struct meta_replica *replica, enum rt_damage_kind kind, const char *what) {
    if (replica->failing || replica->closing) return;
    struct replica_doubt doubt = {
        .is_bounded = true, .discards = true, .term = replica->status.term};
    struct rt_why why = {{0}};
    const struct raft_config *unused;
    (void)raft_snapshot_facts(replica->raft, replica->status.last, &doubt.last, &unused);
    replica_damage_report(replica, kind, what);
    rt_err err = replica_doubt_raise_now(replica, doubt, &why);
    if (!err)
        err = rt_why_set(&why, RT_ECORRUPT,
                         "%s; the next start sets the data aside and gets them from the leader",
                         what);
    replica_fail(replica, err, why.text);
}

// MESSAGES

static void frame_begin(struct meta_replica *replica) {
    struct rt_writer w;
    rt_buf_clear(&replica->frame);
    w = rt_writer_into(&replica->frame);
    rt_write_u8(&w, META_PEER_RAFT);
}

static bool is_released(const struct meta_replica *replica, struct raft_needs needs) {
    return needs.hard_state <= replica->done.hard_state && needs.log <= replica->done.log;
}

// An old version would skip a putNodes in the log, and go on with another tree.
static bool may_follow(struct meta_replica *replica, uint64_t peer) {
    if (!meta_store_totals(replica->store).put_index) return true;
    const enum meta_peer_puts puts = meta_peers_puts(replica->peers, peer);
    if (puts == META_PEER_PUTS_TOO_OLD && rt_log_allows(&replica->refusal_limit, "meta"))
        rt_log_warn("meta", "a member is too old for this cluster's data: update it peer=%llu",
                    (unsigned long long)peer);
    return puts == META_PEER_PUTS_TAKEN;
}

static void message_send(struct meta_replica *replica, const struct raft_message *message) {
    if (!meta_peers_is_connected(replica->peers, message->to)) return;  // Raft repeats it
    if (!may_follow(replica, message->to)) return;
    frame_begin(replica);
    meta_wire_encode(replica->identity.cluster, message, &replica->frame);
    if (is_released(replica, message->needs)) {
        meta_peers_send(replica->peers, message->to, rt_buf_bytes(&replica->frame));
        return;
    }
    struct replica_held_message *held = RT_NEW(struct replica_held_message);
    held->needs = message->needs;
    held->to = message->to;
    rt_buf_append(&held->frame, rt_buf_bytes(&replica->frame));
    rt_list_init(&held->link);
    rt_list_push_back(&replica->held_messages, &held->link);
}

static void held_message_free(struct replica_held_message *held) {
    rt_list_remove(&held->link);
    rt_buf_fini(&held->frame);
    rt_free(held);
}

static void held_messages_release(struct meta_replica *replica) {
    rt_list_each_safe (node, &replica->held_messages) {
        struct replica_held_message *held =
            rt_container_of(node, struct replica_held_message, link);
        if (!is_released(replica, held->needs)) continue;
        meta_peers_send(replica->peers, held->to, rt_buf_bytes(&held->frame));
        held_message_free(held);
    }
}

void replica_held_messages_drop(struct meta_replica *replica) {
    while (!rt_list_is_empty(&replica->held_messages))
        held_message_free(
            rt_container_of(replica->held_messages.next, struct replica_held_message, link));
}

// APPLYING

enum { DIRTY_BYTES_MAX = 16 << 20 };  // dirty bytes of a batch that force a write

// Reports an entry only if the store had no read error while it was applied.
static rt_err entry_apply(struct meta_replica *replica, const struct raft_entry *entry) {
    struct meta_outcome outcome;
    rt_arena_clear(&replica->arena);
    meta_entry_apply(replica->store, entry, &replica->arena, &outcome);
    rt_err err = meta_store_failure(replica->store);
    if (err) return err;
    replica->applied_entries++;
    replica_upkeep_outcome(replica, &outcome);
    replica->options.events->applied(replica->options.events, &outcome);
    replica_outcome_seen(replica, &outcome);
    replica_digests_record(replica);  // reads the store, so the outcome must have been used
    bool large = meta_store_dirty_bytes(replica->store) > DIRTY_BYTES_MAX;
    return large ? meta_store_flush_now(replica->store) : RT_OK;
}

static void apply(struct meta_replica *replica, const struct raft_effects *fx) {
    if (!fx->apply_count) return;
    rt_err err = RT_OK;
    for (size_t i = 0; i < fx->apply_count && !err; i++) err = entry_apply(replica, &fx->apply[i]);
    if (!err) err = meta_store_flush_now(replica->store);
    if (err) {
        replica_fail(replica, err, "using the metadata store");
        return;
    }
    replica->applied_now = fx->apply[fx->apply_count - 1].at.index;
    meta_log_note_commit(replica->log, replica->applied_now);
}

// EFFECTS

void replica_peers_update(struct meta_replica *replica) {
    const struct raft_config *config = raft_config(replica->raft);
    for (unsigned i = 0; i < config->count; i++)
        RT_IGNORE(meta_peers_update(replica->peers, config->members[i].id,
                                    config->members[i].address));  // members always fit
}

static void status_take(struct meta_replica *replica) {
    struct raft_status before = replica->status;
    raft_status(replica->raft, &replica->status);
    bool changed = before.role != replica->status.role || before.term != replica->status.term ||
                   before.leader != replica->status.leader || before.ready != replica->status.ready;
    if (!changed) return;
    uint64_t now = rt_loop_now(replica->loop);
    replica->leaderless_ns = replica->status.leader ? 0 : replica->leaderless_ns;
    if (!replica->status.leader && !replica->leaderless_ns) replica->leaderless_ns = now ? now : 1;
    if (before.role != replica->status.role || before.leader != replica->status.leader)
        rt_log_info("meta", "role changed role=%s term=%llu leader=%llu",
                    raft_role_name(replica->status.role), (unsigned long long)replica->status.term,
                    (unsigned long long)replica->status.leader);
    replica_leadership_changed(replica);
    replica_upkeep_role(replica);
    if (replica->started) replica->options.events->status_changed(replica->options.events);
}

static void disk_effects(struct meta_replica *replica, const struct raft_effects *fx) {
    if (fx->write_hard_state) {
        replica->hard_state_asked = fx->hard_state.version;
        meta_log_write_hard_state(replica->log, &fx->hard_state);
    }
    if (fx->write_log) meta_log_write(replica->log, &fx->log);
    for (size_t i = 0; i < fx->message_count; i++) message_send(replica, &fx->messages[i]);
    for (size_t i = 0; i < fx->load_count; i++) meta_log_load(replica->log, &fx->loads[i]);
    for (size_t i = 0; i < fx->snapshot_count; i++)
        meta_snapshots_carry_out(replica->snapshots, &fx->snapshots[i]);
}

static void effects_run(struct meta_replica *replica) {
    const struct raft_effects *fx = raft_effects(replica->raft);
    status_take(replica);
    disk_effects(replica, fx);
    apply(replica, fx);
    if (replica->failing) return;
    replica_reads_done(replica, fx->reads, fx->read_count);
    if (fx->log_unneeded_to) meta_log_release(replica->log, fx->log_unneeded_to);
    if (fx->config) replica_peers_update(replica);
    if (fx->removed) replica_fail(replica, RT_ECLOSED, "removed from the cluster");
}

// Carries out the effects of a step, and runs the steps that follow at once: reporting an applied
// batch may cause the next one to be applied.
static void effects_run_all(struct meta_replica *replica) {
    replica->stepping = true;
    effects_run(replica);
    while (replica->applied_now && !replica->failing) {
        struct raft_event applied = {.kind = RAFT_APPLIED, .index = replica->applied_now};
        replica->applied_now = 0;
        RT_IGNORE(raft_step(replica->raft, &applied));  // completions are never refused
        effects_run(replica);
    }
    replica->stepping = false;
    if (replica->failing) return;
    replica_upkeep_applied(replica);
    replica_queue_go_on(replica);
}

rt_err replica_step(struct meta_replica *replica, const struct raft_event *event) {
    assert(!replica->stepping);
    if (!replica->raft || replica->failing) return RT_EAGAIN;
    if (replica->starts) replica_first_step(replica);
    rt_err err = raft_step(replica->raft, event);
    effects_run_all(replica);
    return err;
}

void replica_first_step(struct meta_replica *replica) {
    replica->starts = false;
    effects_run_all(replica);
}

// COMPLETIONS

static void complete(struct meta_replica *replica, const struct raft_event *event) {
    RT_IGNORE(replica_step(replica, event));  // completions are never refused
}

static void hard_state_written(struct meta_log_events *events, uint64_t version) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, log_events);
    struct raft_event event = {.kind = RAFT_HARD_STATE_WRITTEN, .version = version};
    if (replica->closing) return;
    replica->done.hard_state = version;
    held_messages_release(replica);
    complete(replica, &event);
}

static void log_written(struct meta_log_events *events, uint64_t version) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, log_events);
    struct raft_event event = {.kind = RAFT_LOG_WRITTEN, .version = version};
    if (replica->closing) return;
    replica->done.log = version;
    held_messages_release(replica);
    complete(replica, &event);
}

static void loaded(struct meta_log_events *events, const struct raft_load *load,
                   const struct raft_entry *entries, size_t count) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, log_events);
    struct raft_event event = {.kind = RAFT_LOADED};
    if (replica->closing) return;
    event.loaded.peer = load->peer;
    event.loaded.first = load->first;
    event.loaded.entries = entries;
    event.loaded.count = count;
    event.loaded.failed = count == 0;
    complete(replica, &event);
}

static void log_failed(struct meta_log_events *events, rt_err err, const char *what) {
    replica_fail(rt_container_of(events, struct meta_replica, log_events), err, what);
}

static void snapshot_taken(struct meta_snapshots_events *events, rt_err err, uint64_t applied) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    struct raft_event event = {.kind = RAFT_SNAPSHOT_TAKEN, .index = applied};
    replica->snapshotting = false;
    // Taking a snapshot verifies the store. The next start finds the damage, too, and repairs it.
    if (err == RT_ECORRUPT) replica_fail(replica, err, "verifying the metadata store");
    if (replica->closing || err) return;
    replica->snapshots_taken++;
    replica->snapshot_ms = rt_machine_wall_ns(replica->machine) / RT_NS_PER_MS;
    replica_space_limit_log(replica);
    complete(replica, &event);
}

static bool snapshot_facts(struct meta_snapshots_events *events, uint64_t applied,
                           struct raft_position *at, const struct raft_config **config) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    return !replica->closing && raft_snapshot_facts(replica->raft, applied, at, config);
}

// If the newest snapshot is unreadable (corruption), followers that need it could not catch up
// until the next one is due. So a new snapshot is taken at once.
static void chunk_read(struct meta_snapshots_events *events, const struct raft_event *event) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    if (replica->closing) return;
    bool is_newest = event->chunk.at.index == replica->status.snapshot.index;
    complete(replica, event);
    if (!event->chunk.failed || !is_newest || replica->failing) return;
    bool takes = meta_replica_snapshot(replica);
    if (takes)
        rt_log_warn("meta", "the snapshot cannot be read, taking a new one index=%llu",
                    (unsigned long long)event->chunk.at.index);
}

static void chunk_done(struct meta_snapshots_events *events, const struct raft_event *event) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    if (!replica->closing) complete(replica, event);
}

static void installed(struct meta_snapshots_events *events, rt_err err, uint64_t index,
                      struct rt_why *why) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    struct raft_event event = {.kind = RAFT_SNAPSHOT_INSTALLED, .index = index};
    if (replica->closing) return;
    if (err) {
        replica_fail(replica, err, why->text);
        return;
    }
    replica->options.events->replaced(replica->options.events);
    complete(replica, &event);
    replica_upkeep_role(replica);
}

static void store_close(struct meta_snapshots_events *events) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    meta_store_close_files_now(replica->store);
}

static rt_err store_open(struct meta_snapshots_events *events, struct rt_why *why) {
    struct meta_replica *replica = rt_container_of(events, struct meta_replica, snapshot_events);
    return meta_store_reopen_now(replica->store, why);
}

static rt_err store_peek(struct rt_machine *machine, const char *path, struct raft_position *at,
                         struct rt_why *why) {
    struct meta_position applied = {0};
    rt_err err = meta_store_peek_now(machine, path, &applied, why);
    *at = (struct raft_position){applied.index, applied.term};
    return err;
}

void replica_drive_events(struct meta_replica *replica) {
    replica->log_events = (struct meta_log_events){
        .hard_state_written = hard_state_written,
        .log_written = log_written,
        .loaded = loaded,
        .failed = log_failed,
    };
    replica->snapshot_events = (struct meta_snapshots_events){
        .taken = snapshot_taken,
        .facts = snapshot_facts,
        .chunk_read = chunk_read,
        .chunk_written = chunk_done,
        .installed = installed,
        .store_close = store_close,
        .store_open = store_open,
        .store_peek = store_peek,
    };
}
