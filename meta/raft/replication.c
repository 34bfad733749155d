// The leader's side of log replication (docs/protocols/raft.md, 4): proposals, appends, heartbeats
// and the replies to them.
#include "meta/raft/core.h"

static rt_err proposals_check(const struct raft *raft, const struct raft_event *event) {
    if (raft->role != RAFT_LEADER) return RT_EAGAIN;
    if (raft->transfer_to) return RT_EBUSY;
    size_t bytes = 0;
    for (size_t i = 0; i < event->proposals.count; i++) {
        size_t size = event->proposals.items[i].data.size;
        if (size > raft->options.entry_bytes_max) return RT_ETOOBIG;
        bytes += raft_entry_cost(RAFT_DATA, size);
    }
    // One batch of any size is accepted while nothing else is uncommitted.
    bool over = raft->uncommitted_bytes + bytes > raft->options.uncommitted_bytes_max;
    return over && raft->uncommitted_bytes > 0 ? RT_EBUSY : RT_OK;
}

rt_err raft_on_proposed(struct raft *raft, const struct raft_event *event) {
    assert(event->proposals.count > 0);
    rt_err err = proposals_check(raft, event);
    if (err) return err;
    for (size_t i = 0; i < event->proposals.count; i++) {
        const struct raft_proposal *proposal = &event->proposals.items[i];
        raft_append_own(raft, RAFT_DATA, proposal->data, proposal->payload);
    }
    raft_broadcast_append(raft);
    return RT_OK;
}

static bool loaded_fits(const struct raft *raft, const struct raft_peer *peer,
                        const struct raft_event *event) {
    if (event->loaded.failed || event->loaded.count == 0) return false;
    if (event->loaded.first != peer->next || raft_peer_is_paused(raft, peer)) return false;
    for (size_t i = 0; i < event->loaded.count; i++) {
        const struct raft_entry *entry = &event->loaded.entries[i];
        if (entry->at.index != event->loaded.first + i) return false;
        if (!raft_log_has(&raft->log, entry->at)) return false;  // overwritten since
    }
    return true;
}

// Entries that are no longer usable are dropped; the next heartbeat reply makes the leader ask
// again.
void raft_on_loaded(struct raft *raft, const struct raft_event *event) {
    if (event->loaded.peer == raft->options.id) {
        raft_on_apply_loaded(raft, event);
        return;
    }
    struct raft_peer *peer = raft_peer_find(raft, event->loaded.peer);
    if (!peer || raft->role != RAFT_LEADER) return;
    peer->loading = false;
    uint64_t term;
    if (!loaded_fits(raft, peer, event)) return;
    if (!raft_log_term(&raft->log, peer->next - 1, &term)) return;
    size_t count = event->loaded.count, bytes = 0;
    if (count > raft->options.append_entries_max) count = raft->options.append_entries_max;
    for (size_t i = 0; i < count; i++) bytes += event->loaded.entries[i].data.size;
    raft_send_append(raft, peer, raft_hold_entries(raft, event->loaded.entries, count), count,
                     bytes);
    raft_send_entries(raft, peer);
}

static struct raft_peer *answering_peer(struct raft *raft, const struct raft_message *message) {
    if (raft->role != RAFT_LEADER) return NULL;
    struct raft_peer *peer = raft_peer_find(raft, message->from);
    if (peer) peer->silent_ticks = 0;
    return peer;
}

void raft_on_heartbeat_reply(struct raft *raft, const struct raft_message *message) {
    struct raft_peer *peer = answering_peer(raft, message);
    if (!peer || message->heartbeat_reply.round > raft->round) return;
    if (message->heartbeat_reply.round > peer->acked_round) {
        peer->acked_round = message->heartbeat_reply.round;
    }
    peer->probing = false;
    // If replies were lost, a full window would never drain. One more append shows what the
    // follower has.
    if (peer->progress == RAFT_REPLICATE && raft_peer_is_paused(raft, peer)) {
        raft_inflight_free_first(&peer->inflight);
    }
    bool more = peer->match < raft->log.last && raft_send_one(raft, peer, true);
    if (more) raft_send_entries(raft, peer);
    raft_reads_confirm(raft);
}

// Moves `next` back to the last position that both logs may have in common, by the follower's hint.
static void back_off(struct raft *raft, struct raft_peer *peer,
                     const struct raft_append_reply *reply) {
    uint64_t next = raft_log_hint(&raft->log, reply->hint).index + 1;
    if (next > reply->index) next = reply->index;
    raft_peer_probe(raft, peer);
    if (next > peer->match) peer->next = next;
}

static void on_rejected(struct raft *raft, struct raft_peer *peer,
                        const struct raft_append_reply *reply) {
    if (peer->progress == RAFT_SEND_SNAPSHOT) return;
    // `match` decreases only if the follower lost acknowledged entries. It either reports that
    // (`repairing`), or it does not know (corruption that looked like a torn write), and then
    // rejects a probe at an index that it had acknowledged.
    bool unaware = peer->progress == RAFT_PROBE && reply->index == peer->next - 1 &&
                   reply->index == peer->match;
    bool lost = (reply->repairing || unaware) && reply->hint.index < peer->match;
    if (lost) peer->match = reply->hint.index;
    bool stale =
        peer->progress == RAFT_PROBE ? reply->index != peer->next - 1 : reply->index <= peer->match;
    if (!lost && (stale || reply->index <= peer->match)) return;
    back_off(raft, peer, reply);
    raft_send_entries(raft, peer);
}

static void on_accepted(struct raft *raft, struct raft_peer *peer, uint64_t index) {
    bool grew = index > peer->match;
    if (grew) peer->match = index;
    if (peer->next <= peer->match) peer->next = peer->match + 1;
    switch (peer->progress) {
    case RAFT_PROBE:
        if (grew || index == peer->next - 1) raft_peer_replicate(raft, peer);
        break;
    case RAFT_REPLICATE: raft_inflight_free_to(&peer->inflight, index); break;
    case RAFT_SEND_SNAPSHOT:
        if (peer->match >= raft->log.base.index) raft_peer_replicate(raft, peer);
        break;
    }
}

rt_err raft_on_append_reply(struct raft *raft, const struct raft_message *message) {
    const struct raft_append_reply *reply = &message->append_reply;
    struct raft_peer *peer = answering_peer(raft, message);
    if (!peer) return RT_OK;
    if (reply->rejected) {
        on_rejected(raft, peer, reply);
        return RT_OK;
    }
    if (reply->index > raft->log.last) return RT_EPROTO;
    on_accepted(raft, peer, reply->index);
    if (raft_maybe_commit(raft)) raft_after_commit(raft);
    peer = raft_peer_find(raft, message->from);  // the configuration may have changed
    if (!peer || raft->role != RAFT_LEADER) return RT_OK;
    raft_send_entries(raft, peer);
    if (raft->transfer_to == peer->id) raft_transfer_go(raft);
    return RT_OK;
}

void raft_on_peer_lost(struct raft *raft, uint64_t id) {
    struct raft_peer *peer = raft_peer_find(raft, id);
    if (raft->role != RAFT_LEADER || !peer) return;
    if (peer->progress == RAFT_REPLICATE) raft_peer_probe(raft, peer);
}

static bool has_reported(const struct raft *raft, const struct raft_peer *peer) {
    return peer->id == raft->options.id || peer->silent_ticks < raft->options.election_ticks;
}

// Check-quorum: a leader without replies from a quorum steps down, since its heartbeats would keep
// followers from electing another.
void raft_tick_leader(struct raft *raft) {
    for (size_t i = 0; i < raft->peers.count; i++) {
        raft->peers.items[i].silent_ticks++;
        raft_tick_snapshot(raft, &raft->peers.items[i]);
    }
    if (!raft_quorum(raft, has_reported) && !raft_has_bug(raft, RAFT_BUG_NO_CHECK_QUORUM)) {
        raft_become_follower(raft, raft->hard_state.term, 0);
        return;
    }
    raft_tick_transfer(raft);
    if (++raft->heartbeat_ticks >= raft->options.heartbeat_ticks) raft_broadcast_heartbeat(raft);
}
