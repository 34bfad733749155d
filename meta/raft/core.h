// State and functions shared by the files of the Raft core. Private to meta/raft.
//
// raft_step() clears the effects, runs one handler, applies committed entries (commit.c), collects
// the effects (effects.c) and checks the invariants.
//   core.c              dispatch of events, roles, ticks
//   open.c              start from disk
//   log_view.c          the log in memory
//   effects.c           what a step asks the driver to do
//   election.c          votes and campaigns
//   progress.c          replication state of each follower
//   replication.c       the leader's appends and heartbeats
//   append.c            the follower's side of appends and heartbeats
//   commit.c, quorum.c  the commit rule, applying, majorities
//   config.c            configurations as values
//   membership.c        history and change of configurations
//   read_index.c        linearizable reads
//   transfer.c          leadership transfer
//   snapshot_send.c, snapshot_receive.c
#ifndef GEMINGA_META_RAFT_CORE_H
#define GEMINGA_META_RAFT_CORE_H

#include <assert.h>

#include "meta/raft/bugs.h"
#include "meta/raft/log_view.h"
#include "meta/raft/raft.h"
#include "runtime/arena.h"
#include "runtime/planted.h"
#include "runtime/random.h"

enum raft_ballot { RAFT_NO_ANSWER, RAFT_GRANTED, RAFT_REFUSED };

// The state of one member of the configuration, this node included.
struct raft_peer {
    uint64_t id;
    enum raft_ballot ballot;  // its answer in the current campaign

    // The fields below are used by a leader only.
    enum raft_progress progress;
    uint64_t match;  // durable on the follower and equal to the leader's log up to here
    uint64_t next;   // next entry to send; > match
    bool probing;    // PROBE: an append is in flight; no further one until any reply
    bool loading;    // older entries are being read from disk for it
    uint64_t commit_sent;
    unsigned silent_ticks;  // since its last reply in this term
    uint64_t acked_round;   // latest heartbeat round that it answered
    struct raft_inflight {  // REPLICATE: appends without an acknowledgement, oldest first
        struct raft_inflight_item {
            uint64_t last;
            size_t size;
        } * items;  // ring buffer
        size_t first, count, capacity;
        size_t bytes;
    } inflight;
    struct raft_sending {  // SEND_SNAPSHOT
        struct raft_position at;
        struct rt_buf config;
        uint64_t acked, next, total;  // total 0: unknown until the first chunk was read
        bool reading;
        uint64_t rewound;  // offset of the last rewind request of the receiver
        unsigned stalled_ticks, retries;
    } sending;
};

struct raft_incoming {  // the snapshot being received
    uint64_t transfer;  // 0: none
    uint64_t from, term;
    struct raft_position at;
    struct raft_config config;
    uint64_t total, wanted, written;
};

// A linearizable read requested by this node.
struct raft_pending_read {
    uint64_t context;
    uint64_t batch;  // id of the request to the leader that covers it; 0: none yet
    bool answered;
    uint64_t index;
    unsigned age_ticks;
};

// A read-index request that this leader has to answer, from a follower or from itself.
struct raft_read_request {
    uint64_t from, id;
    uint64_t index, round;  // round 0: waits for the first commit of the term
};

#define RAFT_VECTOR(type)       \
    struct {                    \
        type *items;            \
        size_t count, capacity; \
    }

// Appends a zeroed item to a vector and evaluates to its address.
#define RAFT_PUSH(vector)                                                                      \
    ((vector)->items = raft_vector_grow((vector)->items, (vector)->count, &(vector)->capacity, \
                                        sizeof(*(vector)->items)),                             \
     &(vector)->items[(vector)->count++])
void *raft_vector_grow(void *items, size_t count, size_t *capacity, size_t item_size);

struct raft {
    struct raft_options options;
    struct rt_random random;

    enum raft_role role;
    struct raft_hard_state hard_state;  // the last one handed to the driver; durable up to:
    uint64_t hard_state_durable;
    bool hard_state_changed;  // in this step
    uint64_t vote_version;    // version of the write that stores this node's vote for itself
    uint64_t leader;
    bool started, removed;
    struct raft_position claimed_last;
    uint64_t claimed_term;

    unsigned elapsed_ticks;    // since the last reset of the election timer
    unsigned timeout_ticks;    // election timeout of this round
    unsigned heard_ticks;      // since the last message of a leader, or the start
    unsigned heartbeat_ticks;  // leader: since the last heartbeats

    struct raft_log log;
    uint64_t commit, applied;
    uint64_t applying;  // end of the batch being applied; == applied: none
    bool apply_loading;
    struct raft_entry *apply_loaded;  // read from disk; in the arena of this step
    size_t apply_loaded_count;

    RAFT_VECTOR(struct raft_peer) peers;      // in ascending order of ids
    RAFT_VECTOR(struct raft_config) configs;  // history; the last one is in force
    bool config_changed;                      // in this step
    uint64_t config_settled;  // leader: index of the last configuration whose commit was handled

    uint64_t term_first;  // leader: index of the no-op of its term
    size_t uncommitted_bytes;
    uint64_t round;  // leader: of the latest heartbeats
    uint64_t transfer_to;
    unsigned transfer_ticks;
    bool transfer_sent;

    struct raft_position snapshot;  // the newest durable snapshot of this node
    struct raft_config snapshot_config;
    struct raft_incoming incoming;
    uint64_t transfer_last;
    bool installing;

    RAFT_VECTOR(struct raft_pending_read) reads;
    RAFT_VECTOR(struct raft_read_request) requests;
    uint64_t read_batch;  // id of the request in flight; 0: none
    unsigned read_batch_ticks;

    struct raft_effects effects;
    struct rt_arena arena;  // memory of the arrays in `effects`
    RAFT_VECTOR(struct raft_message) messages;
    RAFT_VECTOR(struct raft_load) loads;
    RAFT_VECTOR(struct raft_snapshot_effect) snapshots;
    RAFT_VECTOR(struct raft_read_done) reads_done;
    RAFT_VECTOR(struct raft_payload *) held;  // payloads referenced until the next step
};

static inline bool raft_has_bug(const struct raft *raft, enum raft_bug bug) {
    return rt_planted(raft->options.planted_bugs & (unsigned)bug);
}

// core.c
void raft_assert(const struct raft *raft);

// role.c
void raft_become_follower(struct raft *raft, uint64_t term, uint64_t leader);
void raft_become_pre_candidate(struct raft *raft);
void raft_become_candidate(struct raft *raft);
void raft_become_leader(struct raft *raft);
void raft_leader_seen(struct raft *raft, uint64_t leader);  // of the current term
void raft_set_leader(struct raft *raft, uint64_t leader);
void raft_reset_timer(struct raft *raft);
bool raft_is_ready(const struct raft *raft);  // a leader that has committed an entry of its term

// effects.c
void raft_effects_begin(struct raft *raft);
void raft_effects_finish(struct raft *raft);
void raft_effects_fini(struct raft *raft);
void raft_hard_state_touch(struct raft *raft);  // term or vote changed: write it
// Adds a message to the effects, with sender, term and durability requirements filled in. The
// pointer is valid until the next call.
struct raft_message *raft_send(struct raft *raft, enum raft_message_kind kind, uint64_t to);
void raft_hold(struct raft *raft, struct raft_payload *payload);  // until the next step
struct raft_entry *raft_hold_entries(struct raft *raft, const struct raft_entry *entries,
                                     size_t count);
struct raft_snapshot_effect *raft_snapshot_effect(struct raft *raft, enum raft_snapshot_kind kind,
                                                  uint64_t peer, struct raft_position at);

// quorum.c
typedef bool raft_peer_test(const struct raft *raft, const struct raft_peer *peer);
bool raft_quorum(const struct raft *raft, raft_peer_test *test);
typedef uint64_t raft_peer_value(const struct raft *raft, const struct raft_peer *peer);
uint64_t raft_quorum_value(const struct raft *raft, raft_peer_value *value);

// election.c
void raft_tick_election(struct raft *raft);
void raft_campaign(struct raft *raft, bool transfer);  // starts a real election, not a pre-vote
void raft_on_vote(struct raft *raft, const struct raft_message *message);  // also pre-votes
void raft_on_vote_reply(struct raft *raft, const struct raft_message *message);
void raft_on_hard_state_written(struct raft *raft, uint64_t version);
// Must not vote: it has, or may have had, a leader within T.
bool raft_is_sticky(const struct raft *raft);
bool raft_is_electable(const struct raft *raft);

// progress.c
void raft_snapshot_stop(struct raft *raft, struct raft_peer *peer);  // if one is being sent
struct raft_peer *raft_peer_find(const struct raft *raft, uint64_t id);
void raft_peers_sync(struct raft *raft);   // after a change of the configuration
void raft_peers_reset(struct raft *raft);  // a new leader resets all progress
void raft_peer_fini(struct raft_peer *peer);
void raft_peer_probe(struct raft *raft, struct raft_peer *peer);
void raft_peer_replicate(struct raft *raft, struct raft_peer *peer);
void raft_peer_send_snapshot(struct raft *raft, struct raft_peer *peer);
bool raft_peer_is_paused(const struct raft *raft, const struct raft_peer *peer);
void raft_inflight_add(struct raft_inflight *inflight, uint64_t last, size_t size);
void raft_inflight_free_to(struct raft_inflight *inflight, uint64_t index);
void raft_inflight_free_first(struct raft_inflight *inflight);

// sending.c
// Appends an entry to the leader's own log. raft_broadcast_append() sends it.
void raft_append_own(struct raft *raft, enum raft_entry_kind kind, struct rt_bytes data,
                     struct raft_payload *payload);
void raft_broadcast_append(struct raft *raft);
void raft_broadcast_heartbeat(struct raft *raft);
// Sends at most one message: entries, or a new commit index, or with even_empty an empty append.
// Returns true if there may be more to send.
bool raft_send_one(struct raft *raft, struct raft_peer *peer, bool even_empty);
void raft_send_entries(struct raft *raft, struct raft_peer *peer);  // all that the window allows
void raft_send_append(struct raft *raft, struct raft_peer *peer, const struct raft_entry *entries,
                      size_t count, size_t bytes);

// replication.c
rt_err raft_on_proposed(struct raft *raft, const struct raft_event *event);
rt_err raft_on_append_reply(struct raft *raft, const struct raft_message *message);
void raft_on_heartbeat_reply(struct raft *raft, const struct raft_message *message);
void raft_on_loaded(struct raft *raft, const struct raft_event *event);
void raft_on_peer_lost(struct raft *raft, uint64_t id);
void raft_tick_leader(struct raft *raft);

// append.c
rt_err raft_on_append(struct raft *raft, const struct raft_message *message);
void raft_on_heartbeat(struct raft *raft, const struct raft_message *message);
void raft_acknowledge(struct raft *raft, uint64_t to, uint64_t index);
rt_err raft_append_check(const struct raft *raft, const struct raft_message *message);
void raft_append_entries(struct raft *raft, const struct raft_append *append);

// commit.c
bool raft_maybe_commit(struct raft *raft);
void raft_commit_to(struct raft *raft, uint64_t index);
void raft_after_commit(struct raft *raft);  // leader: continues work that waited for a commit
void raft_apply_more(struct raft *raft);
void raft_on_applied(struct raft *raft, uint64_t index);
void raft_on_apply_loaded(struct raft *raft, const struct raft_event *event);

// config_history.c
const struct raft_config *raft_config_at(const struct raft *raft, uint64_t index);
void raft_config_push(struct raft *raft, const struct raft_config *config);
void raft_config_truncate(struct raft *raft, uint64_t from);
void raft_config_compact(struct raft *raft, uint64_t to);
void raft_config_reset(struct raft *raft, const struct raft_config *config, bool keep_later);

// membership.c
rt_err raft_on_left_alone(struct raft *raft);

// open.c
void raft_on_loss_found(struct raft *raft, const struct raft_event *event);
rt_err raft_on_config_proposed(struct raft *raft, const struct raft_config *target);
void raft_after_config_commit(struct raft *raft);
void raft_notify_removed(struct raft *raft, uint64_t id);
void raft_on_removed(struct raft *raft, const struct raft_message *message);

// read_index.c
rt_err raft_on_read_asked(struct raft *raft, uint64_t context);
void raft_on_read(struct raft *raft, uint64_t from, uint64_t id);
void raft_on_read_reply(struct raft *raft, const struct raft_message *message);
void raft_reads_ready(struct raft *raft);    // leader: its no-op is committed
void raft_reads_confirm(struct raft *raft);  // leader: followers answered heartbeats
void raft_reads_role_changed(struct raft *raft);
void raft_reads_release(struct raft *raft);  // the applied index has advanced
void raft_reads_send(struct raft *raft);
void raft_tick_reads(struct raft *raft);

// snapshot_send.c
void raft_snapshot_start(struct raft *raft, struct raft_peer *peer);
void raft_on_chunk_read(struct raft *raft, const struct raft_event *event);
void raft_on_snapshot_reply(struct raft *raft, const struct raft_message *message);
void raft_tick_snapshot(struct raft *raft, struct raft_peer *peer);

// snapshot_receive.c
rt_err raft_on_snapshot(struct raft *raft, const struct raft_message *message);
void raft_on_chunk_written(struct raft *raft, const struct raft_event *event);
void raft_on_snapshot_installed(struct raft *raft, uint64_t index);
rt_err raft_on_snapshot_taken(struct raft *raft, uint64_t index);

// transfer.c
rt_err raft_on_transfer_asked(struct raft *raft, uint64_t target);
void raft_transfer_go(struct raft *raft);
void raft_transfer_stop(struct raft *raft);
void raft_tick_transfer(struct raft *raft);
void raft_on_timeout_now(struct raft *raft, const struct raft_message *message);

#endif
