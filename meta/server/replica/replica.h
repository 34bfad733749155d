// A member of the cluster: drives the Raft core and connects it to the log, snapshots, peers and
// the tree.
//
// Client requests are submitted as commands. A follower forwards them to the leader in order. On
// every member, each applied entry is reported with its outcome, in log order, after it was applied
// and before the next one is; the server answers the client then. The store is flushed once per
// batch.
//
// Loop: the node's, for all functions and callbacks.
#ifndef GEMINGA_META_SERVER_REPLICA_REPLICA_H
#define GEMINGA_META_SERVER_REPLICA_REPLICA_H

#include "meta/server/replica/member_step.h"
#include "meta/server/tree/apply.h"
#include "runtime/damage/damage_log.h"
#include "runtime/stream.h"

struct meta_replica;

// The result of a request to change the members.
struct meta_members_answer {
    int32_t err;     // for the client; PROTO_ZK_ERR_CONNECTIONLOSS: it must retry
    uint64_t index;  // without an error: reply when this configuration or a later one is applied
};

struct meta_replica_events {
    void (*applied)(struct meta_replica_events *events, const struct meta_outcome *outcome);
    // The store was replaced by a snapshot. The changes in between are unknown, so watches cannot
    // fire: close the client connections.
    void (*replaced)(struct meta_replica_events *events);
    // The outcome of all submitted requests without a reported outcome may remain unknown.
    void (*interrupted)(struct meta_replica_events *events);
    // The leader refused this request (too large, or its queue is full), so it has no effect. Other
    // requests are not affected.
    void (*refused)(struct meta_replica_events *events, uint64_t ticket);
    // Role, leader or readiness changed: meta_replica_status.
    void (*status_changed)(struct meta_replica_events *events);
    // Requests can be submitted again after RT_EBUSY.
    void (*drained)(struct meta_replica_events *events);
    // Leader only: a client of another member asks to change the members.
    void (*members_asked)(struct meta_replica_events *events, const struct meta_command *command,
                          struct meta_members_answer *answer);
    // The leader's answer to meta_replica_ask_members().
    void (*members_answered)(struct meta_replica_events *events, uint64_t ticket,
                             const struct meta_members_answer *answer);
    // The disk failed, this node was removed from the cluster, or its data is inconsistent: stop
    // it.
    void (*failed)(struct meta_replica_events *events, rt_err err, const char *what);
};

// An initial member, from a server.N line of the configuration. address is the text of that line
// ("host:peerPort:electionPort:role;clientHost:clientPort").
struct meta_member {
    uint64_t id;
    bool is_observer;  // a learner
    char address[RAFT_ADDRESS_SIZE];
};

struct meta_replica_options {
    const char *data_dir;  // contains log/, store/, snapshots/ and IDENTITY
    uint64_t node_id;      // 1 in a cluster of one
    const struct meta_member *members;
    unsigned member_count;          // 0 or 1: a cluster of one, without peer port
    const char *peer_host;          // the port for other members listens on it; NULL: on all
    const char *peer_listen;        // "tcp://0.0.0.0:2888"; NULL: peer_host and the member's port
    const struct rt_tls *peer_tls;  // NULL: plain
    // For turning peer_tls on or off without a stop: the port also takes plain connections, and
    // this member's own connections are plain.
    bool peer_accepts_plain, peer_dials_plain;
    bool is_joining;               // not an initial member: waits to be added
    uint32_t founding_ms;          // [500] how long an initialized server waits for the others
    bool founds_initialized_only;  // found a cluster only if data_dir/initialize exists
    bool is_left_alone;            // without `members`: the former other members are lost for good
    uint32_t tick_ms;              // [50] tick of the Raft core
    uint32_t election_ms;          // [500]
    uint32_t session_tick_ms;      // ZooKeeper's tickTime: granularity of session expiry
    uint32_t container_check_ms;   // [60000] 0: never
    uint32_t container_reap_max;   // [10000] per minute
    uint64_t container_never_used_ms;  // [300000] 0: never
    uint64_t snapshot_entries;         // [100000] between snapshots
    size_t snapshot_log_bytes;         // [64 MiB] or this much log
    size_t log_segment_bytes;          // [16 MiB]
    uint64_t log_entries_kept;         // [10000] before a snapshot; ten times for lagging members
    size_t cache_bytes, node_bytes;
    size_t uncommitted_bytes_max;
    size_t command_bytes_max;      // [31 MiB] larger ones are refused
    size_t queue_bytes_max;        // [256 MiB] of forwarded commands; above it they are refused
    bool sync;                     // forceSync
    unsigned planted_bugs;         // tests only
    struct rt_damage_log *damage;  // borrowed until closed; may be NULL
    struct meta_replica_events *events;
};

// Opens the replica. Blocks until the local log is replayed into the Raft core. Sends nothing
// before meta_replica_start(). After a failure *replica is NULL, and opened parts are closed in
// later turns of the loop.
rt_err meta_replica_open_now(struct rt_machine *machine, struct rt_loop *loop,
                             const struct meta_replica_options *options,
                             struct meta_replica **replica, struct rt_why *why);
rt_err meta_replica_start(struct meta_replica *replica, struct rt_why *why);
void meta_replica_close(struct meta_replica *replica, struct rt_task *closed);

struct meta_store *meta_replica_store(struct meta_replica *replica);
// Totals of the store; zeros if it is not open.
struct meta_store_totals meta_replica_totals(const struct meta_replica *replica);
size_t meta_replica_session_count(const struct meta_replica *replica);
uint16_t meta_replica_peer_port(const struct meta_replica *replica);  // 0: none

// REQUESTS

// Unique across restarts of this node.
uint64_t meta_replica_next_ticket(struct meta_replica *replica);
// Submits an encoded command. On RT_OK it takes the bytes and empties the buffer. RT_EAGAIN: no
// leader is known; the command has no effect. RT_EBUSY: too many requests are in progress; try
// again after `drained`. RT_ETOOBIG: larger than the log accepts.
rt_err meta_replica_submit(struct meta_replica *replica, struct rt_buf *command);

// Completes when everything that was committed before the call is applied here. RT_ETIMEDOUT: no
// leader answered.
struct meta_sync {
    void (*done)(struct meta_sync *sync, rt_err err);
    struct rt_list link;
    uint64_t context;
};
void meta_replica_sync(struct meta_replica *replica, struct meta_sync *sync);
// `done` is not called.
void meta_replica_sync_cancel(struct meta_replica *replica, struct meta_sync *sync);

// Records a sign of life of the session's client. Cheap; called for every request.
void meta_replica_touch(struct meta_replica *replica, int64_t session);

// STATUS AND ADMINISTRATION

struct meta_replica_status {
    struct raft_status raft;
    bool is_serving;  // started, and a leader is known or this node is a ready leader
    bool is_alone;
    const char *problem;  // a sentence for operators; NULL: none
    uint64_t cluster;
    uint64_t leaderless_ns;  // no leader since (loop clock); 0: there is one
    unsigned peers_connected;
    uint64_t outstanding;  // submitted here and not yet applied
    uint64_t applied_entries, snapshots_taken;
    uint64_t snapshot_ms;  // time of the last snapshot; 0: before the start
};
void meta_replica_status(const struct meta_replica *replica, struct meta_replica_status *status);
// As of the last step of the Raft core; costs nothing.
const struct raft_status *meta_replica_raft_status(const struct meta_replica *replica);
const struct raft_config *meta_replica_config(const struct meta_replica *replica);
bool meta_replica_reaches(const struct meta_replica *replica, uint64_t id);  // has a connection
// Whether a putNodes may be submitted: no member is too old to apply it. Logs the reason if not.
bool meta_replica_takes_puts(struct meta_replica *replica);
bool meta_replica_peer_status(const struct meta_replica *replica, uint64_t id,
                              struct raft_peer_status *status);

// These run on the leader. RT_EAGAIN: not the leader. RT_EBUSY: a change is in progress. RT_EINVAL:
// invalid members.
// 0: the most up-to-date follower.
rt_err meta_replica_transfer(struct meta_replica *replica, uint64_t to);
rt_err meta_replica_change_members(struct meta_replica *replica, const struct raft_config *to,
                                   struct rt_why *why);
// On a follower: forwards a client's reconfig request (META_REQUEST) to the leader.
// `members_answered` or `interrupted` follows. RT_EAGAIN: no connection to a leader; nothing was
// sent. RT_ETOOBIG.
rt_err meta_replica_ask_members(struct meta_replica *replica, const struct meta_command *command);

// Takes the next step towards a change of the members, on whichever member leads (member_step.h).
// The caller repeats the request while the answer is META_MEMBER_WORKING. That is also the answer
// if there is no leader, or if it does not reply within two seconds; then the step may have been
// taken or not.
struct meta_member_answer {
    enum meta_member_state state;
    uint64_t leader;  // 0: unknown
    char text[META_MEMBER_TEXT_SIZE];
};
struct meta_member_request {
    struct meta_member_change goal;
    struct meta_member_answer answer;
    void (*done)(struct meta_member_request *request);  // in a later turn, exactly once
    // Private.
    struct rt_list link;
    uint64_t ticket, due_ns;
    struct rt_task task;
};
void meta_replica_member_request(struct meta_replica *replica, struct meta_member_request *request);

// Connection statistics of a member; false: not connected.
struct meta_peer_facts {
    const char *address;
    uint64_t established_ms, queued_bytes, sent, received, requests;  // frames; forwarded commands
};
bool meta_replica_peer_facts(const struct meta_replica *replica, uint64_t id,
                             struct meta_peer_facts *facts);
// Resets the counters.
void meta_replica_peer_facts_reset(struct meta_replica *replica, uint64_t id);
bool meta_replica_snapshot(struct meta_replica *replica);  // false: one is being taken
bool meta_replica_has_leader_ready(const struct meta_replica *replica);

#endif
