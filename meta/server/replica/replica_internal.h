// State and functions shared by the files of the replica. Private to meta/server/replica.
//
//   replica.c   opening and closing, ticks, status
//   starting.c  the state on disk, and the start of the Raft core
//   identity.c  the node's id and cluster on disk
//   founding.c  finds the node's cluster: founds a new one, joins one, or extends its own
//   doubt.c     keeps a member that may have lost data from voting
//   progress.c  reveals a member whose data is an older copy
//   repair.c    reports damage, and sets damaged files aside
//   digests.c   compares the trees of the members
//   driver.c    one step of the Raft core, then its effects in order
//   entries.c   applies an entry of any kind to the store
//   submit.c    commands: queued, then proposed (leader) or forwarded (follower)
//   members.c   changes of the members: made by the leader, requested by followers
//   member_step.c      the next step of such a change, a pure function
//   member_requests.c  takes these steps for operators, here or on the leader
//   peer_port.c the port for other members
//   peer_frames.c   frames and hellos from peers
//   space.c     limits the disk space of the log
//   reserve.c   keeps the server working on a full disk
//   upkeep.c    the leader's session expiry and node reaping; snapshots
#ifndef GEMINGA_META_SERVER_REPLICA_REPLICA_INTERNAL_H
#define GEMINGA_META_SERVER_REPLICA_REPLICA_INTERNAL_H

#include <assert.h>

#include "meta/server/log/log.h"
#include "meta/server/log/segment.h"
#include "meta/server/log/snapshots.h"
#include "meta/server/replica/expiry.h"
#include "meta/server/replica/identity.h"
#include "meta/server/replica/peers.h"
#include "meta/server/replica/replica.h"

// A command with its message header fits in a frame between members and in a record of the log.
enum { REPLICA_COMMAND_BYTES_MAX = 31 << 20 };
static_assert((size_t)REPLICA_COMMAND_BYTES_MAX <= (size_t)META_RECORD_BODY_MAX,
              "a command fits in a record");
static_assert(REPLICA_COMMAND_BYTES_MAX + (1u << 20) <= (size_t)META_PEER_FRAME_MAX,
              "and in a frame");

// A queued command; also the payload of its log entry.
struct replica_queued_command {
    struct raft_payload payload;
    struct rt_list link;
    struct rt_buf bytes;
};

// A message that waits until the writes it needs are durable.
struct replica_held_message {
    struct rt_list link;
    struct raft_needs needs;
    uint64_t to;
    struct rt_buf frame;
};

// What another initial member has told about itself in its hello.
struct replica_peer_report {
    uint64_t cluster;  // 0: no hello yet, or the peer does not know its cluster
    bool is_heard, has_no_history, is_invited, is_newcomer, has_data;
    bool has_told_progress;
    struct raft_position last;
};

#define REPLICA_FIRST_ENTRY ((struct raft_position){1, RAFT_FIRST_TERM})

static inline struct raft_position replica_later_of(struct raft_position a,
                                                    struct raft_position b) {
    return raft_position_covers(a, b) ? a : b;
}

// What this node may have forgotten (doubt.c).
struct replica_doubt {
    bool is_raised;
    bool is_bounded;  // it has voted in no later term, and has acknowledged no later entry
    bool discards;    // its data must be set aside
    uint64_t term;
    struct raft_position last;
};

// What the members of this node's cluster have said since its start.
struct replica_hearing {
    bool has_history, is_newcomer, has_lasting_leader;
    uint64_t term;
    struct raft_position last;    // by their hellos, with their current terms
    struct raft_position stored;  // the latest entry that one of them has
    uint64_t leader_term, leader_round, leader_ns;  // the first heartbeat of the latest leader
};

struct replica_digests;
struct replica_progress;
struct replica_reap;

struct meta_replica {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct meta_replica_options options;
    struct meta_member *members;        // initial members, in the order of their ids
    struct replica_peer_report *heard;  // for each of `members`
    uint64_t founding_cluster;          // id of the cluster that `members` would found
    char *data_dir, *log_dir, *store_dir, *snapshot_dir, *claim_path;
    struct meta_identity identity;
    bool is_alone, is_joining, has_no_history, started, closing, failing;
    bool had_identity, is_salvaging, has_reported_damage;
    bool has_doubt_for_restart;  // on disk only, while a newcomer has applied no entry
    bool awaits_longer_log;      // long without a leader, and lacks entries that a peer has applied
    struct replica_doubt doubt;
    struct replica_hearing hearing;
    struct replica_digests *digests;
    struct replica_progress *progress;

    struct raft *raft;  // NULL until the cluster is known and the log opened
    struct raft_status status;
    struct meta_log *log;
    struct meta_snapshots *snapshots;
    struct meta_store *store;
    struct meta_peers *peers;
    struct meta_log_events log_events;
    struct meta_snapshots_events snapshot_events;
    struct meta_peers_events peer_events;

    // Driver.
    struct rt_timer tick;
    struct rt_arena arena;
    struct raft_needs done;
    uint64_t hard_state_asked;     // version of the latest write
    uint64_t hard_state_in_doubt;  // the last version without the bound of the doubt
    struct rt_list held_messages;
    struct rt_buf frame;   // scratch
    uint64_t applied_now;  // last entry of a batch that was applied but not yet reported; 0: none
    bool stepping;
    uint64_t leaderless_ns;
    unsigned discovery_ticks;  // ticks spent asking the peers before the Raft core starts
    // A cluster of one that is to get more members: starts when a majority of them is connected,
    // and serves clients when that majority has accepted the change.
    bool awaits_majority, is_growing;
    bool is_taking_over;  // its first step removes all other members

    // Requests.
    struct rt_flush flush;
    uint64_t ticket, ticket_first;
    struct rt_list queue;  // replica_queued_command, to be proposed by the leader
    size_t queue_bytes, queue_count;
    bool proposing;
    bool queue_waits;  // the Raft core was full; retry when one of these changes:
    size_t waits_uncommitted;
    uint64_t waits_transfer;
    struct rt_log_limit refusal_limit;
    struct replica_own {  // ring buffer of requests submitted here without a known outcome
        uint64_t *tickets;
        size_t *sizes;
        size_t first, count, capacity, bytes;
    } own;
    uint64_t sent_to, sent_term;     // the leader that received the requests in `own`
    bool told_busy;                  // a request was refused with RT_EBUSY; `drained` is owed
    bool asked_members;              // a members request to the same leader may be unanswered
    struct rt_list member_requests;  // forwarded to the leader; with the oldest first
    int64_t stamp_ms;
    struct rt_list syncs, new_syncs;
    uint64_t sync_context;

    // Upkeep.
    struct meta_expiry *expiry;
    bool watching_sessions;
    struct rt_timer session_tick;
    uint64_t session_tick_due_ns, stalled_ns;
    struct replica_touched *touched;
    struct rt_timer touch_tick, reap_tick, space_tick;
    uint64_t space_at;                       // applied index at the last space_tick
    uint64_t free_bytes, reserve_review_ns;  // of the disk at the last review; time of the next
    bool is_short_of_space, has_reserve;
    struct replica_reap *reap;
    bool awaits_reap;  // Closing goes on when `reap` has ended.
    uint64_t snapshot_at, snapshot_log_bytes, snapshot_jitter;
    unsigned checks_since_snapshot;
    bool snapshotting;
    uint64_t applied_entries, snapshots_taken, snapshot_ms;

    // Closing.
    struct rt_task *closed;
    struct rt_task part_closed;
    struct meta_log_found found_log;
    struct meta_snapshots_found found_snapshot;
    bool founded, starts;  // starts: the first effects of the Raft core are pending
};

// identity.c
rt_err replica_identity_read_now(struct meta_replica *replica, bool *found, struct rt_why *why);
// Cluster id of the initial members; sorts them.
uint64_t replica_cluster_of(struct meta_replica *replica);
void replica_founding_config(const struct meta_replica *replica, struct raft_config *config);

// Whether the cluster has always had one member, or got back to it by RAFT_LEFT_ALONE: only then
// the configuration is the first one or has no address. A member whose others were removed by
// reconfiguration has an address.
bool replica_config_is_of_one(const struct raft_config *config);

// starting.c
rt_err replica_store_open_early(struct meta_replica *replica, struct rt_why *why);
rt_err replica_bring_up_now(struct meta_replica *replica, struct rt_why *why);
rt_err replica_core_start(struct meta_replica *replica, struct rt_why *why);
// Tells the running core what this node may have forgotten.
void replica_core_report_data_loss(struct meta_replica *replica);

// doubt.c
rt_err replica_doubt_read_now(struct meta_replica *replica, struct rt_why *why);
rt_err replica_doubt_write_now(struct meta_replica *replica, const struct replica_doubt *doubt,
                               struct rt_why *why);
// Adds to the doubt, and stores it.
rt_err replica_doubt_raise_now(struct meta_replica *replica, struct replica_doubt more,
                               struct rt_why *why);
// The peer `witness` knows that this node once had the entry `seen`, which its log lacks.
void replica_doubt_raise_for_old_data(struct meta_replica *replica, uint64_t witness,
                                      struct raft_position seen);
// Whether the node takes no part in Raft: its core has not started, or its doubt has no bound.
bool replica_is_apart(const struct meta_replica *replica);
// Bounds or ends the doubt if the peers have said enough.
rt_err replica_doubt_set_bound_now(struct meta_replica *replica, bool is_initialized,
                                   struct rt_why *why);
rt_err replica_doubt_end_now(struct meta_replica *replica, struct rt_why *why);
void replica_doubt_on_peer_report(struct meta_replica *replica,
                                  const struct replica_peer_report *report);
void replica_doubt_on_peer_progress(struct meta_replica *replica, uint64_t from,
                                    struct raft_position last);
void replica_doubt_on_heartbeat(struct meta_replica *replica, const struct raft_message *message);
// Ends the doubt if the node has caught up.
rt_err replica_doubt_review_now(struct meta_replica *replica, struct rt_why *why);
rt_err replica_data_discard_now(struct meta_replica *replica, struct rt_why *why);

// progress.c
struct replica_progress *replica_progress_new(struct meta_replica *replica);
void replica_progress_close(struct replica_progress *progress, struct rt_task *closed);
void replica_progress_read_now(struct meta_replica *replica);
void replica_progress_greet(struct meta_replica *replica, uint64_t id);  // on a new connection
void replica_progress_record(struct meta_replica *replica, uint64_t id,
                             struct raft_position applied);
// Whether the message would help to elect a log that lacks an entry which a peer has applied.
bool replica_progress_vetoes(const struct meta_replica *replica,
                             const struct raft_message *message);
// The last entry of its log, or a later one that it is known to have lost.
struct raft_position replica_last_stored(const struct meta_replica *replica);
void replica_progress_tick(struct meta_replica *replica);

// repair.c
void replica_damage_report(struct meta_replica *replica, enum rt_damage_kind kind,
                           const char *what);
rt_err replica_file_remove_now(struct meta_replica *replica, const char *name, struct rt_why *why);
// Sets store, snapshots and log aside, and removes the claim file.
rt_err replica_data_put_aside_now(struct meta_replica *replica, struct rt_why *why);
// Renames a directory to PATH.damaged, if it exists.
rt_err replica_put_aside_now(struct meta_replica *replica, const char *path, struct rt_why *why);

// digests.c
struct replica_digests *replica_digests_new(void);        // freed by rt_free()
void replica_digests_record(struct meta_replica *replica);  // after each applied entry
bool replica_digests_tick(struct meta_replica *replica);  // false: this tree is wrong
void replica_digests_forget(struct meta_replica *replica, uint64_t id);
bool replica_digests_differ(const struct meta_replica *replica);
rt_err replica_receive_digest(struct meta_replica *replica, uint64_t from, struct rt_bytes frame);

// founding.c
void replica_peer_report(struct meta_replica *replica, const struct meta_peer_hello *hello);
bool replica_invites(const struct meta_replica *replica, uint64_t id);
rt_err replica_settle(struct meta_replica *replica, uint64_t cluster, struct rt_why *why);
bool replica_is_newcomer(const struct meta_replica *replica, uint64_t id);
bool replica_is_just_imported(const struct raft_status *status);
void replica_discovery_tick(struct meta_replica *replica);  // while replica_is_apart()
// Whether the server lines of this node would found this cluster.
bool replica_is_founder_of(const struct meta_replica *replica, uint64_t cluster);
bool replica_has_no_history(const struct meta_replica *replica);
bool replica_has_data(const struct meta_replica *replica);
bool replica_is_foreign(const struct meta_replica *replica, uint64_t id);  // of another cluster
bool replica_sees_other_cluster(const struct meta_replica *replica);
// Stops the server if it should belong to the cluster of a peer. Its next start joins that cluster.
void replica_cluster_review(struct meta_replica *replica);
void replica_grow(struct meta_replica *replica);  // on every tick while is_growing
void replica_take_over(struct meta_replica *replica);
rt_err replica_members_check(struct meta_replica *replica, struct rt_why *why);

// driver.c
void replica_fail(struct meta_replica *replica, rt_err err, const char *what);
// Stops a running member whose data is wrong. Its next start calls replica_data_discard_now().
void replica_discard(struct meta_replica *replica, enum rt_damage_kind kind, const char *what);
rt_err replica_step(struct meta_replica *replica, const struct raft_event *event);
void replica_first_step(struct meta_replica *replica);    // carries out the effects of raft_start()
void replica_drive_events(struct meta_replica *replica);  // sets log_events and snapshot_events
void replica_peers_update(struct meta_replica *replica);
void replica_held_messages_drop(struct meta_replica *replica);

// submit.c
void replica_requests_init(struct meta_replica *replica);
void replica_requests_fini(struct meta_replica *replica);
void replica_propose(struct meta_replica *replica, const struct meta_command *command);
void replica_queue_go_on(struct meta_replica *replica);  // called after each step
void replica_forwarded(struct meta_replica *replica, uint64_t from, uint64_t term,
                       struct rt_bytes command);
void replica_refuse(struct meta_replica *replica, uint64_t to, const uint64_t *ticket);
void replica_refused(struct meta_replica *replica, uint64_t ticket);  // the leader refused it
void replica_outcome_seen(struct meta_replica *replica, const struct meta_outcome *outcome);
void replica_interrupt(struct meta_replica *replica);  // if requests are in progress
void replica_leadership_changed(struct meta_replica *replica);
void replica_reads_done(struct meta_replica *replica, const struct raft_read_done *reads,
                        size_t count);

// members.c
rt_err replica_receive_members_request(struct meta_replica *replica, uint64_t from,
                                       struct rt_bytes frame);
rt_err replica_receive_members_answer(struct meta_replica *replica, uint64_t from,
                                      struct rt_bytes frame);

// member_requests.c
void replica_member_requests_tick(struct meta_replica *replica);  // ends those without an answer
void replica_member_requests_end(struct meta_replica *replica);   // ends all
rt_err replica_receive_member_request(struct meta_replica *replica, uint64_t from,
                                      struct rt_bytes frame);
rt_err replica_receive_step(struct meta_replica *replica, struct rt_bytes frame);

// peer_port.c
rt_err replica_peers_open(struct meta_replica *replica, struct rt_why *why);

// peer_frames.c
void replica_peer_events_init(struct meta_replica *replica);
void replica_hello_repeat(struct meta_replica *replica);  // after the node has learned its cluster

// space.c
void replica_space_init(struct meta_replica *replica);
void replica_space_fini(struct meta_replica *replica);
// Before the Raft core learns of a snapshot.
void replica_space_limit_log(struct meta_replica *replica);
// Bytes of log between snapshots.
uint64_t replica_space_log_max(const struct meta_replica *replica);

// While the disk is almost full: takes a snapshot if that frees a part of the log.
void replica_space_free(struct meta_replica *replica);

// reserve.c
void replica_reserve_review_now(struct meta_replica *replica);

// upkeep.c
void replica_upkeep_init(struct meta_replica *replica);
void replica_upkeep_fini(struct meta_replica *replica);
void replica_upkeep_role(struct meta_replica *replica);  // after each step that changed the role
void replica_upkeep_outcome(struct meta_replica *replica, const struct meta_outcome *outcome);
void replica_upkeep_applied(struct meta_replica *replica);
void replica_touched_by(struct meta_replica *replica, const int64_t *sessions, size_t count);

#endif
