// What a leader sends to its followers: entries from memory, requests to load older ones from disk,
// snapshots when the log no longer has the entries, and heartbeats.
#include "meta/raft/core.h"

void raft_append_own(struct raft *raft, enum raft_entry_kind kind, struct rt_bytes data,
                     struct raft_payload *payload) {
    assert(raft->role == RAFT_LEADER);
    struct raft_entry entry = {
        .at = {raft->log.last + 1, raft->hard_state.term},
        .kind = kind,
        .data = data,
        .payload = payload,
    };
    raft_log_append(&raft->log, &entry);
    raft->uncommitted_bytes += raft_entry_cost(kind, data.size);
}

void raft_send_append(struct raft *raft, struct raft_peer *peer, const struct raft_entry *entries,
                      size_t count, size_t bytes) {
    struct raft_message *message = raft_send(raft, RAFT_APPEND, peer->id);
    struct raft_append *append = &message->append;
    append->prev.index = peer->next - 1;
    bool known = raft_log_term(&raft->log, append->prev.index, &append->prev.term);
    assert(known);
    append->commit = raft->commit;
    append->entries = entries;
    append->entry_count = count;
    peer->commit_sent = raft->commit;
    if (peer->progress == RAFT_PROBE) {
        peer->probing = true;
    } else if (count) {
        peer->next += count;
        raft_inflight_add(&peer->inflight, peer->next - 1, bytes);
    }
}

static void disk_load_request(struct raft *raft, struct raft_peer *peer) {
    struct raft_load *load = RAFT_PUSH(&raft->loads);
    uint64_t behind_cache = raft->log.cached_first - 1;
    uint64_t most = peer->next + raft->options.append_entries_max - 1;
    load->peer = peer->id;
    load->first = peer->next;
    load->last = most < behind_cache ? most : behind_cache;
    load->bytes_max = raft->options.append_bytes_max;
    peer->loading = true;
}

// Sends entries from `next` on that are in memory, as many as fit one message.
static void cached_entries_send(struct raft *raft, struct raft_peer *peer) {
    size_t count = 0, bytes = 0;
    struct raft_entry *entries = NULL;
    uint64_t room = raft->log.last + 1 - peer->next;
    if (room > raft->options.append_entries_max) room = raft->options.append_entries_max;
    if (room) entries = rt_arena_zero(&raft->arena, (size_t)room, sizeof(*entries));
    while (count < room) {
        const struct raft_entry *entry = raft_log_cached(&raft->log, peer->next + count);
        if (count && bytes + entry->data.size > raft->options.append_bytes_max) break;
        raft_hold(raft, entry->payload);
        entries[count++] = *entry;
        bytes += entry->data.size;
    }
    raft_send_append(raft, peer, entries, count, bytes);
}

bool raft_send_one(struct raft *raft, struct raft_peer *peer, bool even_empty) {
    if (peer->id == raft->options.id || raft_peer_is_paused(raft, peer)) return false;
    uint64_t term;
    if (!raft_log_term(&raft->log, peer->next - 1, &term)) {
        raft_snapshot_start(raft, peer);
        return false;
    }
    bool has_entries = peer->next <= raft->log.last;
    if (!has_entries && !even_empty && peer->commit_sent >= raft->commit) return false;
    if (has_entries && peer->next < raft->log.cached_first) {
        disk_load_request(raft, peer);
        return false;
    }
    cached_entries_send(raft, peer);
    return has_entries;
}

void raft_send_entries(struct raft *raft, struct raft_peer *peer) {
    while (raft_send_one(raft, peer, false)) continue;
}

void raft_broadcast_append(struct raft *raft) {
    for (size_t i = 0; i < raft->peers.count; i++) raft_send_entries(raft, &raft->peers.items[i]);
}

// The commit index in a heartbeat is limited to what the follower has acknowledged, since its log
// may differ behind that.
void raft_broadcast_heartbeat(struct raft *raft) {
    raft->round++;
    raft->heartbeat_ticks = 0;
    for (size_t i = 0; i < raft->peers.count; i++) {
        struct raft_peer *peer = &raft->peers.items[i];
        if (peer->id == raft->options.id) continue;
        uint64_t commit = peer->match < raft->commit ? peer->match : raft->commit;
        if (raft_has_bug(raft, RAFT_BUG_HEARTBEAT_COMMIT)) commit = raft->commit;
        struct raft_message *message = raft_send(raft, RAFT_HEARTBEAT, peer->id);
        message->heartbeat.commit = commit;
        message->heartbeat.round = raft->round;
    }
}
