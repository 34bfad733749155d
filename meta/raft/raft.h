// Raft as a pure state machine: raft_step() takes one event, and raft_effects() returns what the
// driver has to do. The core has no I/O, clock, threads or logging; the same sequence of events
// always gives the same effects.
//
// The driver owns disk, connections and timers. After every step it carries out the effects in the
// order in which struct raft_effects lists them, and reports their completion as events: each write
// once, in the order of the version numbers. It never calls raft_step() from within a step.
//
// Ownership: data of an event is borrowed for the step; data of the effects is borrowed until the
// next step. A driver that keeps an entry or a chunk longer takes a reference to its payload
// (entry.h). Options bound the memory: the core keeps only recent entries and asks the driver to
// load older ones.
//
// Durability: a message may be sent once the writes in its `needs` are durable. An entry is applied
// only after it is durable on this node, so the applied index is never ahead of the stored log.
#ifndef GEMINGA_META_RAFT_RAFT_H
#define GEMINGA_META_RAFT_RAFT_H

#include "meta/raft/config.h"
#include "meta/raft/entry.h"
#include "meta/raft/message.h"

struct raft;

// START

struct raft_options {
    uint64_t id;
    uint64_t seed;                                // random; a new one at every start
    unsigned election_ticks;                      // T: election timeouts are drawn from [T, 2T)
    unsigned heartbeat_ticks;                     // at most T / 3
    size_t entry_bytes_max;                       // larger proposals are refused
    size_t append_bytes_max, append_entries_max;  // per message; one entry always fits
    size_t inflight_bytes_max, inflight_messages_max;  // per follower
    size_t uncommitted_bytes_max;  // of proposals; above it they are refused with RT_EBUSY
    size_t cache_bytes_max;        // of entries kept in memory although they are durable
    size_t apply_bytes_max;        // per batch; one batch is applied at a time
    size_t snapshot_chunk_bytes;
    unsigned snapshot_chunks_ahead;  // chunks in flight
    uint64_t trailing_entries;       // kept in the log before a snapshot
    uint64_t lagging_entries_max;    // as many more for a live follower that is behind
    size_t reads_max;                // pending reads
    unsigned planted_bugs;           // tests only (bugs.h)
};

struct raft_options raft_options_default(uint64_t id, uint64_t seed);

struct raft_hard_state {
    uint64_t version;  // number of writes since the start; not stored
    uint64_t term, vote;
    uint64_t commit;  // a lower bound; its entries are durable in the log
};

// The state found on disk. If the state machine is older than the snapshot, the driver loads the
// snapshot before the start.
struct raft_found {
    struct raft_hard_state hard_state;
    struct raft_position snapshot;     // zero: none
    const struct raft_config *config;  // of the snapshot; NULL: none
    struct raft_position log_base;     // position just before the first entry on disk
    uint64_t applied;                  // by the state machine; at least snapshot.index
    // Set if corrupt entries were truncated from the end of the log: the last position that this
    // node may have acknowledged. Until the log reaches it again, the node does not campaign and
    // does not vote for candidates with shorter logs.
    struct raft_position claimed_last;
    // Set if the hard state may have been lost: the highest term in which this node may have voted.
    // It does not vote in that term again, and follows no leader of an earlier one.
    uint64_t claimed_term;
};

// Start: call raft_new(), then raft_restore() with all entries behind log_base in order, then
// raft_start(), and carry out its effects like those of a step. RT_ECORRUPT: the state is
// inconsistent.
rt_err raft_new(const struct raft_options *options, const struct raft_found *found,
                struct raft **raft, struct rt_why *why);
rt_err raft_restore(struct raft *raft, const struct raft_entry *entries, size_t count,
                    struct rt_why *why);
rt_err raft_start(struct raft *raft, struct rt_why *why);
void raft_free(struct raft *raft);

// Bootstrap of a new cluster: before its first start each initial member stores the same log, with
// one RAFT_CONFIG entry at {1, RAFT_FIRST_TERM}, and the hard state {term RAFT_FIRST_TERM, vote 0,
// commit 1}. A member that is added later starts with an empty disk.
enum { RAFT_FIRST_TERM = 1 };

// Limit for terms in messages. Accepting a term near UINT64_MAX would make further elections
// impossible.
#define RAFT_TERM_MAX (UINT64_MAX / 4)

// EVENTS

enum raft_event_kind {
    RAFT_TICK,
    RAFT_RECEIVED,            // message
    RAFT_PROPOSED,            // proposals
    RAFT_HARD_STATE_WRITTEN,  // version
    RAFT_LOG_WRITTEN,         // version
    RAFT_LOADED,              // loaded
    RAFT_APPLIED,             // index: last entry of the batch that was applied
    RAFT_READ_ASKED,          // read_context
    RAFT_TRANSFER_ASKED,      // peer: new leader, or 0 for the most up-to-date follower
    RAFT_CONFIG_PROPOSED,     // config: the wanted voters and learners; its index is ignored
    RAFT_LEFT_ALONE,          // an operator declares all other members permanently lost
    RAFT_SNAPSHOT_TAKEN,      // index: a durable snapshot of the state at this applied index exists
    RAFT_CHUNK_READ,          // chunk
    RAFT_CHUNK_WRITTEN,       // chunk_written
    RAFT_SNAPSHOT_INSTALLED,  // index
    RAFT_PEER_LOST,           // peer: its connection broke and messages in flight are lost
    RAFT_LOSS_FOUND           // claimed: as in raft_found, but learned after the start
};

struct raft_proposal {
    struct rt_bytes data;
    struct raft_payload *payload;
};

struct raft_event {
    enum raft_event_kind kind;
    union {
        const struct raft_message *message;
        struct {
            const struct raft_proposal *items;
            size_t count;
        } proposals;
        uint64_t version;
        struct {
            uint64_t peer, first;              // from the request
            const struct raft_entry *entries;  // from `first` on; at least one unless failed
            size_t count;
            bool failed;
        } loaded;
        uint64_t index;
        uint64_t read_context;
        uint64_t peer;
        const struct raft_config *config;
        struct {
            struct raft_position last;
            uint64_t term;
        } claimed;
        struct {
            uint64_t peer;
            struct raft_position at;  // from the request
            uint64_t offset, total;
            struct rt_bytes data;
            struct raft_payload *payload;
            bool failed;
        } chunk;
        struct {
            uint64_t transfer;  // from the request
            uint64_t end;  // all bytes before it are written; end == total: durable and verified
            bool failed;   // the transfer starts from the beginning
        } chunk_written;
    };
};

// An error means that the event was refused and changed nothing. RT_EAGAIN: not the leader
// (raft_status() names it). RT_EBUSY: over a budget, or a leadership transfer or membership change
// is in progress. RT_EINVAL, RT_ETOOBIG: retrying does not help. RT_EPROTO: malformed message.
// RT_ECORRUPT: the leader contradicts an entry that is committed here, so the cluster has lost it.
rt_err raft_step(struct raft *raft, const struct raft_event *event);

// EFFECTS

// One write of the log: truncate, then append. The driver reports completion by the version alone.
// Each version has one content, so a late completion for overwritten entries is never taken for
// that of the new ones.
struct raft_log_write {
    uint64_t version;
    bool reset;  // drop the whole log; the new one begins behind `base`
    struct raft_position base;
    uint64_t truncate_from;  // drop this entry and all later ones; 0: none
    const struct raft_entry *entries;
    size_t entry_count;
};

// Asks the driver to read entries. After a failure the core asks again, so a driver whose disk is
// unreadable must stop the node.
struct raft_load {
    uint64_t peer;  // the follower that needs them; the own id: to apply them
    uint64_t first, last;
    size_t bytes_max;  // stop before exceeding it, but return at least one entry
};

enum raft_snapshot_kind {
    RAFT_SNAPSHOT_OPEN,  // keep the snapshot `at` readable for `peer` until CLOSE
    RAFT_SNAPSHOT_READ,  // read the chunk at `offset`; completes with RAFT_CHUNK_READ
    RAFT_SNAPSHOT_CLOSE,
    RAFT_SNAPSHOT_WRITE,   // write a chunk of the transfer; offset 0 discards other transfers
    RAFT_SNAPSHOT_INSTALL  // load snapshot `at` as the state; RAFT_SNAPSHOT_INSTALLED
};

struct raft_snapshot_effect {
    enum raft_snapshot_kind kind;
    uint64_t peer;
    struct raft_position at;
    uint64_t offset, total;
    size_t size_max;       // READ
    uint64_t transfer;     // WRITE, INSTALL
    struct rt_bytes data;  // WRITE
    struct raft_payload *payload;
    const struct raft_config *config;  // WRITE, INSTALL: to be stored with the snapshot
};

struct raft_read_done {
    uint64_t context;
    rt_err err;  // RT_ETIMEDOUT: no leader answered
    uint64_t index;
};

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_effects {
    // 1. Start these writes, the hard state first. They may run while the rest is carried out.
    bool write_hard_state;
    struct raft_hard_state hard_state;
    bool write_log;
    struct raft_log_write log;
    // 2. Send each message as soon as its needs are durable. Order and loss do not matter.
    const struct raft_message *messages;
    size_t message_count;
    // 3. Read these entries from the log. All of them are durable.
    const struct raft_load *loads;
    size_t load_count;
    // 4. Do this snapshot work in the given order.
    const struct raft_snapshot_effect *snapshots;
    size_t snapshot_count;
    // 5. Apply these entries in order, then report RAFT_APPLIED with the last index.
    const struct raft_entry *apply;
    size_t apply_count;
    // 6. Complete these reads: every entry up to their index is applied.
    const struct raft_read_done *reads;
    size_t read_count;
    // 7. Notifications.
    uint64_t log_unneeded_to;          // entries up to here may be deleted; 0: unchanged
    bool status_changed;               // role, term or leader
    bool removed;                      // this node was removed from the cluster: stop for good
    const struct raft_config *config;  // a new configuration came into force; NULL: unchanged
};

// Sets trailing_entries and lagging_entries_max, which say how many entries stay in the log before
// a snapshot. Takes effect with the next snapshot.
void raft_keep_behind_snapshot(struct raft *raft, uint64_t trailing, uint64_t lagging_max);

const struct raft_effects *raft_effects(const struct raft *raft);

// STATUS

struct raft_status {
    uint64_t id, term, leader;  // leader 0: unknown
    enum raft_role role;
    uint64_t commit, applied, last, durable;
    struct raft_position log_base, snapshot, claimed_last;
    size_t uncommitted_bytes, cached_bytes;
    bool repairing, ready;  // ready: leader with a committed entry of its term
    uint64_t transfer_to;
};

enum raft_progress { RAFT_PROBE, RAFT_REPLICATE, RAFT_SEND_SNAPSHOT };

struct raft_peer_status {
    uint64_t id, match, next;
    enum raft_progress progress;
    unsigned silent_ticks;
    uint64_t acked_round;
};

void raft_status(const struct raft *raft, struct raft_status *status);
const struct raft_config *raft_config(const struct raft *raft);  // in force
// Returns the position and configuration to store with a snapshot taken at the applied `index`.
// False: the index is too old.
bool raft_snapshot_facts(const struct raft *raft, uint64_t index, struct raft_position *at,
                         const struct raft_config **config);
bool raft_peer_status(const struct raft *raft, uint64_t id, struct raft_peer_status *status);
const char *raft_role_name(enum raft_role role);

#endif
