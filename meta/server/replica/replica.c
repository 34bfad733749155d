#include "meta/server/replica/replica.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/log/exchange.h"
#include "meta/server/replica/replica_internal.h"
#include "runtime/tick.h"

enum { QUIET_FACTOR = 20, RESERVE_REVIEW_MS = 500 };

// An earlier start may have ended between creating the directories and syncing their names. A power
// loss would then take everything that is stored in them.
static rt_err data_dir_ensure(struct meta_replica *replica, struct rt_why *why) {
    rt_err err = rt_dir_create_now(replica->machine, replica->data_dir, why);
    if (err) return err;
    err = meta_parent_sync_now(replica->machine, replica->data_dir);
    if (!err || err == RT_EACCESS) err = rt_dir_sync_now(replica->machine, replica->data_dir);
    return err ? rt_why_set(why, err, "cannot sync %s: %s", replica->data_dir, rt_err_text(err))
               : RT_OK;
}

static rt_err identify(struct meta_replica *replica, struct rt_why *why) {
    bool found = false;
    rt_err err = data_dir_ensure(replica, why);
    if (!err) replica_reserve_review_now(replica);
    if (!err) err = replica_identity_read_now(replica, &found, why);
    if (err) return err;
    replica->had_identity = found;
    if (found) {
        replica_progress_read_now(replica);
        return replica_doubt_read_now(replica, why);
    }
    // An operator who has removed the data may have left these behind.
    err = replica_file_remove_now(replica, META_CLAIM_NAME, why);
    if (!err) err = replica_file_remove_now(replica, META_PEERS_NAME, why);
    if (!err) err = replica_doubt_end_now(replica, why);
    if (err) return err;
    replica->has_no_history = true;
    if (!replica->is_alone)
        return replica_store_open_early(replica, why);  // its cluster is not known yet
    replica->identity = (struct meta_identity){replica->founding_cluster, replica->options.node_id};
    return meta_identity_write_now(replica->machine, replica->data_dir, &replica->identity, why);
}

// TICKS

// A leader without other members sends no heartbeats and needs no elections. Its ticks are rare, so
// that an idle server hardly wakes up.
static uint64_t tick_interval_ms(const struct meta_replica *replica) {
    struct raft_status status;
    if (!replica->raft || replica->is_growing || replica->is_taking_over)
        return replica->options.tick_ms;
    raft_status(replica->raft, &status);
    bool is_quiet = status.role == RAFT_LEADER && raft_config(replica->raft)->count == 1;
    return is_quiet ? QUIET_FACTOR * replica->options.tick_ms : replica->options.tick_ms;
}

static void health_check(struct meta_replica *replica) {
    struct rt_why why = {"reading the metadata store"};
    uint64_t now = rt_loop_now(replica->loop);
    if (now >= replica->reserve_review_ns) {
        replica->reserve_review_ns = now + RESERVE_REVIEW_MS * RT_NS_PER_MS;
        replica_reserve_review_now(replica);
        replica_space_free(replica);
    }
    rt_err err = meta_store_failure(replica->store);
    if (!err) err = replica_doubt_review_now(replica, &why);
    if (!err && replica->is_salvaging && replica->status.ready) {
        replica->is_salvaging = false;
        err = replica_file_remove_now(replica, META_SALVAGE_NAME, &why);
    }
    if (err)
        replica_fail(replica, err, why.text);
    else if (!replica->starts && !replica_digests_tick(replica))
        replica_discard(replica, RT_DAMAGE_FOUND, "the tree differs from that of the majority");
}

static void tick(struct rt_timer *timer) {
    struct meta_replica *replica = rt_container_of(timer, struct meta_replica, tick);
    struct raft_event event = {.kind = RAFT_TICK};
    const uint64_t interval_ms = tick_interval_ms(replica);
    // Raft measures its timeouts in ticks, so only those of a quiet leader may come early.
    if (interval_ms > replica->options.tick_ms)
        rt_timer_at_tick(timer, interval_ms * RT_NS_PER_MS);
    else
        rt_timer_after(timer, interval_ms * RT_NS_PER_MS);
    replica_member_requests_tick(replica);
    if (!replica->failing) replica_cluster_review(replica);
    if (replica->failing) return;
    replica_progress_tick(replica);
    if (replica_is_apart(replica)) {
        replica_discovery_tick(replica);
        return;
    }
    health_check(replica);
    if (replica->failing) return;
    if (replica->is_taking_over) replica_take_over(replica);
    if (replica->is_growing) replica_grow(replica);
    // Peers in an empty cluster come only when this node's tree shows its data.
    if (replica->awaits_majority && replica->starts) replica_first_step(replica);
    if (replica->awaits_majority || replica->failing) return;
    if (replica->founded) {
        rt_log_info("meta", "founded a cluster cluster=%016" PRIx64 " node=%" PRIu64,
                    replica->identity.cluster, replica->options.node_id);
        replica->founded = false;
    }
    // The first tick already reaches the core: a node that is the only voter becomes leader at
    // once.
    RT_IGNORE(replica_step(replica, &event));  // a tick is never refused
}

// OPENING

static void options_default(struct meta_replica_options *options) {
    if (!options->tick_ms) options->tick_ms = 50;
    if (!options->election_ms) options->election_ms = 500;
    if (!options->session_tick_ms) options->session_tick_ms = 2000;
    if (!options->container_reap_max) options->container_reap_max = 10000;
    if (!options->snapshot_entries) options->snapshot_entries = 100000;
    if (!options->snapshot_log_bytes) options->snapshot_log_bytes = 64 << 20;
    if (!options->queue_bytes_max) options->queue_bytes_max = 256 << 20;
    if (!options->command_bytes_max) options->command_bytes_max = REPLICA_COMMAND_BYTES_MAX;
    if (!options->founding_ms) options->founding_ms = 500;
    if (!options->node_id) options->node_id = 1;
}

static char *path_in(const struct meta_replica *replica, const char *name) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s/%s", replica->data_dir, name);
    char *path = rt_alloc(text.size + 1);
    memcpy(path, text.data, text.size);
    path[text.size] = '\0';
    rt_buf_fini(&text);
    return path;
}

static struct meta_replica *replica_new(struct rt_machine *machine, struct rt_loop *loop,
                                        const struct meta_replica_options *options) {
    struct meta_replica *replica = RT_NEW(struct meta_replica);
    replica->machine = machine;
    replica->loop = loop;
    replica->options = *options;
    options_default(&replica->options);
    replica->members = rt_alloc_zero(options->member_count + 1u, sizeof(*replica->members));
    for (unsigned i = 0; i < options->member_count; i++) replica->members[i] = options->members[i];
    replica->is_alone = options->member_count <= 1 && !options->is_joining;
    replica->is_joining = options->is_joining;
    replica->data_dir = rt_strdup(options->data_dir);
    replica->log_dir = path_in(replica, "log");
    replica->store_dir = path_in(replica, "store");
    replica->snapshot_dir = path_in(replica, "snapshots");
    replica->claim_path = path_in(replica, META_CLAIM_NAME);
    replica->digests = replica_digests_new();
    replica->progress = replica_progress_new(replica);
    replica->heard = rt_alloc_zero(options->member_count + 1u, sizeof(*replica->heard));
    replica->founding_cluster = replica_cluster_of(replica);
    rt_list_init(&replica->held_messages);
    rt_list_init(&replica->member_requests);
    rt_timer_init(&replica->tick, loop, tick, "meta.tick");
    replica_requests_init(replica);
    replica_drive_events(replica);
    replica_peer_events_init(replica);
    return replica;
}

rt_err meta_replica_open_now(struct rt_machine *machine, struct rt_loop *loop,
                             const struct meta_replica_options *options,
                             struct meta_replica **replica, struct rt_why *why) {
    struct meta_replica *self = replica_new(machine, loop, options);
    *replica = NULL;
    rt_err err = identify(self, why);
    if (!err) err = replica_peers_open(self, why);
    // Without a known cluster the log is opened later, when the peers have answered.
    if (!err && self->identity.cluster) err = replica_bring_up_now(self, why);
    bool knows = self->is_alone || !self->has_no_history || self->is_joining;
    if (self->doubt.is_raised) knows = self->doubt.is_bounded;
    if (!err && self->log && knows) err = replica_core_start(self, why);
    if (err)
        meta_replica_close(self, NULL);
    else
        *replica = self;
    return err;
}

rt_err meta_replica_start(struct meta_replica *replica, struct rt_why *why) {
    (void)why;  // everything that can fail is done
    replica->started = true;
    replica->leaderless_ns = rt_loop_clock(replica->loop) | 1;
    for (unsigned i = 0; i < replica->options.member_count; i++)
        RT_IGNORE(meta_peers_update(replica->peers, replica->members[i].id,
                                    replica->members[i].address));  // members always fit
    rt_timer_after(&replica->tick, 0);
    return RT_OK;
}

struct meta_store *meta_replica_store(struct meta_replica *replica) {
    return replica->store;
}

const struct raft_status *meta_replica_raft_status(const struct meta_replica *replica) {
    return &replica->status;
}

struct meta_store_totals meta_replica_totals(const struct meta_replica *replica) {
    return replica->store ? meta_store_totals(replica->store) : (struct meta_store_totals){0};
}

uint16_t meta_replica_peer_port(const struct meta_replica *replica) {
    return replica->peers ? meta_peers_port(replica->peers) : 0;
}

size_t meta_replica_session_count(const struct meta_replica *replica) {
    return replica->store ? meta_store_session_count(replica->store) : 0;
}

// CLOSING: closes one part after the other and waits for each.

static void replica_free(struct meta_replica *replica) {
    if (replica->closed) rt_defer(replica->loop, replica->closed);
    raft_free(replica->raft);
    replica_held_messages_drop(replica);
    replica_requests_fini(replica);
    if (replica->store) meta_store_close_now(replica->store);
    rt_arena_fini(&replica->arena);
    rt_buf_fini(&replica->frame);
    rt_free(replica->members);
    rt_free(replica->heard);
    rt_free(replica->data_dir);
    rt_free(replica->log_dir);
    rt_free(replica->store_dir);
    rt_free(replica->snapshot_dir);
    rt_free(replica->claim_path);
    rt_free(replica->digests);
    rt_free(replica);
}

static void part_closed(struct rt_task *task) {
    struct meta_replica *replica = rt_container_of(task, struct meta_replica, part_closed);
    if (replica->peers) {
        struct meta_peers *peers = replica->peers;
        replica->peers = NULL;
        meta_peers_close(peers, task);
    } else if (replica->progress) {
        struct replica_progress *progress = replica->progress;
        replica->progress = NULL;
        replica_progress_close(progress, task);
    } else if (replica->reap) {
        replica->awaits_reap = true;
    } else if (replica->snapshots) {
        struct meta_snapshots *snapshots = replica->snapshots;
        replica->snapshots = NULL;
        meta_snapshots_close(snapshots, task);
    } else if (replica->log) {
        struct meta_log *log = replica->log;
        replica->log = NULL;
        meta_log_close(log, task);
    } else {
        replica_free(replica);
    }
}

void meta_replica_close(struct meta_replica *replica, struct rt_task *closed) {
    assert(!replica->closing);
    replica->closing = true;
    replica->closed = closed;
    rt_timer_cancel(&replica->tick);
    replica_member_requests_end(replica);
    replica_upkeep_fini(replica);
    rt_task_init(&replica->part_closed, part_closed, "meta.close");
    rt_defer(replica->loop, &replica->part_closed);
}

// STATUS AND ADMINISTRATION

static const char *problem_of(const struct meta_replica *replica) {
    if (replica->log && meta_log_is_waiting(replica->log))
        return "Its disk is full, and all changes wait for room.";
    if (replica_sees_other_cluster(replica))
        return "Another member belongs to a different cluster. Stop the servers with the wrong "
               "data, "
               "and empty their dataDir.";
    if (replica->doubt.is_raised && !replica->doubt.is_bounded)
        return "It is new or may have lost data, and takes no part until it has heard all other "
               "members or their leader.";
    if (replica->doubt.is_raised) return "It is new or has lost data, and is catching up.";
    if (replica->awaits_longer_log)
        return "It lacks changes that another member has applied, and waits for a leader that has "
               "them.";
    if (replica_digests_differ(replica)) return "Its tree differs from that of another member.";
    return NULL;
}

void meta_replica_status(const struct meta_replica *replica, struct meta_replica_status *status) {
    *status = (struct meta_replica_status){.is_alone = replica->is_alone,
                                           .problem = problem_of(replica),
                                           .cluster = replica->identity.cluster,
                                           .leaderless_ns = replica->leaderless_ns,
                                           .outstanding = replica->own.count,
                                           .applied_entries = replica->applied_entries,
                                           .snapshots_taken = replica->snapshots_taken,
                                           .snapshot_ms = replica->snapshot_ms};
    if (replica->peers) status->peers_connected = meta_peers_connected(replica->peers);
    if (!replica->raft) return;
    raft_status(replica->raft, &status->raft);
    bool led = status->raft.role == RAFT_LEADER
                   ? status->raft.ready
                   : status->raft.leader && replica->peers &&
                         meta_peers_is_connected(replica->peers, status->raft.leader);
    status->is_serving = led && !replica->is_growing && !replica->closing && !replica->failing;
}

const struct raft_config *meta_replica_config(const struct meta_replica *replica) {
    return replica->raft ? raft_config(replica->raft) : NULL;
}

bool meta_replica_reaches(const struct meta_replica *replica, uint64_t id) {
    return replica->peers && meta_peers_is_connected(replica->peers, id);
}

bool meta_replica_peer_status(const struct meta_replica *replica, uint64_t id,
                              struct raft_peer_status *status) {
    return replica->raft && raft_peer_status(replica->raft, id, status);
}

rt_err meta_replica_transfer(struct meta_replica *replica, uint64_t to) {
    struct raft_event event = {.kind = RAFT_TRANSFER_ASKED, .peer = to};
    return replica_step(replica, &event);
}

bool meta_replica_peer_facts(const struct meta_replica *replica, uint64_t id,
                             struct meta_peer_facts *facts) {
    return replica->peers && meta_peers_facts(replica->peers, id, facts);
}

void meta_replica_peer_facts_reset(struct meta_replica *replica, uint64_t id) {
    if (replica->peers) meta_peers_facts_reset(replica->peers, id);
}

bool meta_replica_has_leader_ready(const struct meta_replica *replica) {
    struct meta_replica_status status;
    meta_replica_status(replica, &status);
    return status.is_serving;
}
