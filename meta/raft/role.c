// The roles of a node:
//
//   FOLLOWER --timeout--> PRE_CANDIDATE --quorum--> CANDIDATE --quorum--> LEADER
//   any --message with a higher term, or of the leader of this term--> FOLLOWER
//   FOLLOWER --TIMEOUT_NOW from the leader, or the only voter--> CANDIDATE
//   CANDIDATE --timeout--> PRE_CANDIDATE
//   LEADER --no reply from a quorum, or removed--> FOLLOWER
#include "meta/raft/core.h"

static const unsigned legal_moves[] = {
    [RAFT_FOLLOWER] = 1u << RAFT_FOLLOWER | 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_CANDIDATE,
    [RAFT_PRE_CANDIDATE] = 1u << RAFT_FOLLOWER | 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_CANDIDATE,
    [RAFT_CANDIDATE] =
        1u << RAFT_FOLLOWER | 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_CANDIDATE | 1u << RAFT_LEADER,
    [RAFT_LEADER] = 1u << RAFT_FOLLOWER,
};

static void role_set(struct raft *raft, enum raft_role next) {
    assert(legal_moves[raft->role] & 1u << next);
    if (raft->role != next) raft->effects.status_changed = true;
    raft->role = next;
    for (size_t i = 0; i < raft->peers.count; i++) raft->peers.items[i].ballot = RAFT_NO_ANSWER;
}

void raft_set_leader(struct raft *raft, uint64_t leader) {
    if (raft->leader == leader) return;
    raft->leader = leader;
    raft->effects.status_changed = true;
}

void raft_reset_timer(struct raft *raft) {
    unsigned base = raft->options.election_ticks;
    raft->elapsed_ticks = 0;
    raft->timeout_ticks = base + (unsigned)rt_random_below(&raft->random, base);
}

static void leadership_end(struct raft *raft) {
    raft->transfer_to = 0;
    for (size_t i = 0; i < raft->peers.count; i++) {
        raft_snapshot_stop(raft, &raft->peers.items[i]);
    }
    raft->heard_ticks = raft->options.election_ticks;  // free to vote at once
}

void raft_become_follower(struct raft *raft, uint64_t term, uint64_t leader) {
    assert(term >= raft->hard_state.term);
    enum raft_role was = raft->role;
    role_set(raft, RAFT_FOLLOWER);
    if (was == RAFT_LEADER) leadership_end(raft);
    if (term > raft->hard_state.term) {
        raft->hard_state.term = term;
        raft->hard_state.vote = 0;
        raft_hard_state_touch(raft);
        raft->effects.status_changed = true;
    }
    raft_set_leader(raft, leader);
    if (was != RAFT_FOLLOWER) raft_reset_timer(raft);
    raft_reads_role_changed(raft);
}

void raft_become_pre_candidate(struct raft *raft) {
    role_set(raft, RAFT_PRE_CANDIDATE);
    raft_set_leader(raft, 0);
    raft_reset_timer(raft);
}

void raft_become_candidate(struct raft *raft) {
    role_set(raft, RAFT_CANDIDATE);
    raft_set_leader(raft, 0);
    raft->hard_state.term++;
    raft->hard_state.vote = raft->options.id;
    raft_hard_state_touch(raft);
    raft->vote_version = raft->hard_state.version;
    raft->effects.status_changed = true;
    raft_reset_timer(raft);
}

void raft_become_leader(struct raft *raft) {
    assert(raft->hard_state.vote == raft->options.id);
    role_set(raft, RAFT_LEADER);
    raft_set_leader(raft, raft->options.id);
    raft_peers_reset(raft);
    raft->heartbeat_ticks = 0;
    raft->round = 0;
    raft->uncommitted_bytes = 0;
    raft->transfer_to = 0;
    raft->config_settled = 0;
    raft->term_first = raft->log.last + 1;
    raft_reads_role_changed(raft);
    raft_append_own(raft, RAFT_NOOP, RT_BYTES(NULL, 0),
                    NULL);  // its commit also commits the entries of earlier terms
    raft_broadcast_append(raft);
}

void raft_leader_seen(struct raft *raft, uint64_t leader) {
    if (raft->role != RAFT_FOLLOWER || raft->leader != leader) {
        raft_become_follower(raft, raft->hard_state.term, leader);
    }
    raft->heard_ticks = 0;
    raft_reset_timer(raft);
}

bool raft_is_ready(const struct raft *raft) {
    return raft->role == RAFT_LEADER && raft->commit >= raft->term_first;
}
