// Dispatches events to their handlers, and checks the invariants after each step.
#include "meta/raft/core.h"

static bool is_of_leader(enum raft_message_kind kind) {
    return kind == RAFT_APPEND || kind == RAFT_HEARTBEAT || kind == RAFT_SNAPSHOT;
}

// Returns false if the message is to be ignored.
static bool newer_term(struct raft *raft, const struct raft_message *message) {
    switch (message->kind) {
    case RAFT_PRE_VOTE: return true;  // a hypothetical term: keeps the current one
    case RAFT_PRE_VOTE_REPLY:
        if (message->vote_reply.granted) return true;  // has the requested term, not the voter's
        break;
    case RAFT_VOTE:
        if (!message->vote.transfer && raft_is_sticky(raft)) {
            raft_notify_removed(raft, message->from);
            return false;
        }
        break;
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND:
    case RAFT_APPEND_REPLY:
    case RAFT_HEARTBEAT:
    case RAFT_HEARTBEAT_REPLY:
    case RAFT_SNAPSHOT:
    case RAFT_SNAPSHOT_REPLY:
    case RAFT_READ:
    case RAFT_READ_REPLY:
    case RAFT_TIMEOUT_NOW:
    case RAFT_REMOVED:
    case RAFT_MESSAGE_KINDS: break;
    }
    raft_become_follower(raft, message->term, is_of_leader(message->kind) ? message->from : 0);
    return true;
}

// Answers with the current term. A node with a higher term, for example after a partition, must be
// able to make the leader step down: because of pre-votes and stickiness it could not rejoin
// otherwise.
static void older_term(struct raft *raft, const struct raft_message *message) {
    if (is_of_leader(message->kind)) {
        raft_send(raft, RAFT_APPEND_REPLY, message->from)->append_reply.rejected = true;
    } else if (message->kind == RAFT_PRE_VOTE) {
        raft_send(raft, RAFT_PRE_VOTE_REPLY, message->from);
    } else if (message->kind == RAFT_VOTE) {
        raft_send(raft, RAFT_VOTE_REPLY, message->from);
    }
}

static rt_err dispatch(struct raft *raft, const struct raft_message *message) {
    if (is_of_leader(message->kind)) {
        if (raft->role == RAFT_LEADER) return RT_EPROTO;  // two leaders in a term: violates Raft
        if (raft->leader && raft->leader != message->from) return RT_EPROTO;
        raft_leader_seen(raft, message->from);
    }
    switch (message->kind) {
    case RAFT_PRE_VOTE:
    case RAFT_VOTE: raft_on_vote(raft, message); return RT_OK;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY: raft_on_vote_reply(raft, message); return RT_OK;
    case RAFT_APPEND: return raft_on_append(raft, message);
    case RAFT_APPEND_REPLY: return raft_on_append_reply(raft, message);
    case RAFT_HEARTBEAT: raft_on_heartbeat(raft, message); return RT_OK;
    case RAFT_HEARTBEAT_REPLY: raft_on_heartbeat_reply(raft, message); return RT_OK;
    case RAFT_SNAPSHOT: return raft_on_snapshot(raft, message);
    case RAFT_SNAPSHOT_REPLY: raft_on_snapshot_reply(raft, message); return RT_OK;
    case RAFT_READ: raft_on_read(raft, message->from, message->read.id); return RT_OK;
    case RAFT_READ_REPLY: raft_on_read_reply(raft, message); return RT_OK;
    case RAFT_TIMEOUT_NOW: raft_on_timeout_now(raft, message); return RT_OK;
    case RAFT_REMOVED:
    case RAFT_MESSAGE_KINDS: break;
    }
    return RT_EPROTO;
}

static rt_err receive(struct raft *raft, const struct raft_message *message) {
    uint64_t own = raft->options.id;
    if (message->to != own || message->from == own || message->from == 0) return RT_EPROTO;
    if (message->term > RAFT_TERM_MAX) return RT_EPROTO;
    if (message->kind == RAFT_REMOVED) {
        raft_on_removed(raft, message);  // valid in any term
        return RT_OK;
    }
    rt_err err = message->kind == RAFT_APPEND ? raft_append_check(raft, message) : RT_OK;
    if (err) return err;
    if (message->term < raft->hard_state.term) {
        older_term(raft, message);
        return RT_OK;
    }
    if (message->term > raft->hard_state.term && !newer_term(raft, message)) return RT_OK;
    return dispatch(raft, message);
}

static void tick(struct raft *raft) {
    if (raft->heard_ticks < raft->options.election_ticks) raft->heard_ticks++;
    if (raft->role == RAFT_LEADER) {
        raft_tick_leader(raft);
    } else {
        raft_tick_election(raft);
    }
    raft_tick_reads(raft);
}

static void log_written(struct raft *raft, uint64_t version) {
    raft_log_written(&raft->log, version);
    if (raft->role == RAFT_LEADER && raft_maybe_commit(raft)) raft_after_commit(raft);
}

static rt_err handle(struct raft *raft, const struct raft_event *event) {
    switch (event->kind) {
    case RAFT_TICK: tick(raft); return RT_OK;
    case RAFT_RECEIVED: return receive(raft, event->message);
    case RAFT_PROPOSED: return raft_on_proposed(raft, event);
    case RAFT_HARD_STATE_WRITTEN: raft_on_hard_state_written(raft, event->version); return RT_OK;
    case RAFT_LOG_WRITTEN: log_written(raft, event->version); return RT_OK;
    case RAFT_LOADED: raft_on_loaded(raft, event); return RT_OK;
    case RAFT_APPLIED: raft_on_applied(raft, event->index); return RT_OK;
    case RAFT_READ_ASKED: return raft_on_read_asked(raft, event->read_context);
    case RAFT_TRANSFER_ASKED: return raft_on_transfer_asked(raft, event->peer);
    case RAFT_CONFIG_PROPOSED: return raft_on_config_proposed(raft, event->config);
    case RAFT_LEFT_ALONE: return raft_on_left_alone(raft);
    case RAFT_SNAPSHOT_TAKEN: return raft_on_snapshot_taken(raft, event->index);
    case RAFT_CHUNK_READ: raft_on_chunk_read(raft, event); return RT_OK;
    case RAFT_CHUNK_WRITTEN: raft_on_chunk_written(raft, event); return RT_OK;
    case RAFT_SNAPSHOT_INSTALLED: raft_on_snapshot_installed(raft, event->index); return RT_OK;
    case RAFT_PEER_LOST: raft_on_peer_lost(raft, event->peer); return RT_OK;
    case RAFT_LOSS_FOUND: raft_on_loss_found(raft, event); return RT_OK;
    }
    return RT_EINVAL;
}

rt_err raft_step(struct raft *raft, const struct raft_event *event) {
    assert(raft->started);
    raft_effects_begin(raft);
    rt_err err = handle(raft, event);
    raft_reads_release(raft);
    raft_apply_more(raft);
    raft_effects_finish(raft);
    raft_assert(raft);
    return err;
}

static void leader_assert(const struct raft *raft) {
    assert(raft->leader == raft->options.id && raft->hard_state.vote == raft->options.id);
    assert(raft->term_first <= raft->log.last);
    for (size_t i = 0; i < raft->peers.count; i++) {
        const struct raft_peer *peer = &raft->peers.items[i];
        assert(peer->match < peer->next && peer->next <= raft->log.last + 1);
        assert(peer->id == raft->options.id || peer->match <= raft->log.last);
    }
    // Once the leader is ready, at most one configuration in the history is uncommitted.
    size_t changes = raft->configs.count;
    assert(!raft_is_ready(raft) || changes < 2 || raft_has_bug(raft, RAFT_BUG_CHANGE_BEFORE_NOOP) ||
           raft->configs.items[changes - 2].index <= raft->commit);
}

void raft_assert(const struct raft *raft) {
    raft_log_assert(&raft->log);
    assert(raft->applied <= raft->applying && raft->applying <= raft->commit);
    assert(raft->commit <= raft->log.last && raft->log.base.index <= raft->commit);
    assert(raft->applying <= raft->log.durable);
    assert(raft->installing || raft->log.base.index <= raft->applied);
    assert(raft->log.base.index <= raft->snapshot.index);
    assert(raft_log_last(&raft->log).term <= raft->hard_state.term);
    assert(raft->configs.count > 0 && raft_config(raft)->index <= raft->log.last);
    assert(raft->peers.count == raft_config(raft)->count);
    if (raft->role == RAFT_LEADER) leader_assert(raft);
    if (raft->role == RAFT_CANDIDATE) assert(raft->hard_state.vote == raft->options.id);
    if (raft->role != RAFT_LEADER) assert(raft->leader != raft->options.id);
}
