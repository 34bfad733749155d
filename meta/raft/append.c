// The follower's side of log replication (docs/protocols/raft.md, 4).
#include "meta/raft/core.h"

static rt_err entry_check(const struct raft_entry *entry, struct raft_position before) {
    if (entry->at.index != before.index + 1 || entry->at.term < before.term) return RT_EPROTO;
    if (entry->kind == RAFT_CONFIG) {
        struct raft_config config;
        rt_err err = raft_config_decode(entry->data, &config);
        if (err) return err;
        return config.index == entry->at.index ? RT_OK : RT_EPROTO;
    }
    return entry->kind == RAFT_NOOP || entry->kind == RAFT_DATA ? RT_OK : RT_EPROTO;
}

// Checks the message independently of the node's state: entries must follow `prev` and each other.
rt_err raft_append_check(const struct raft *raft, const struct raft_message *message) {
    const struct raft_append *append = &message->append;
    (void)raft;
    struct raft_position before = append->prev;
    if (before.index > UINT64_MAX / 2) return RT_EPROTO;
    for (size_t i = 0; i < append->entry_count; i++) {
        rt_err err = entry_check(&append->entries[i], before);
        if (err) return err;
        before = append->entries[i].at;
    }
    return before.term <= message->term ? RT_OK : RT_EPROTO;
}

static void append_one(struct raft *raft, const struct raft_entry *entry) {
    raft_log_append(&raft->log, entry);
    if (entry->kind != RAFT_CONFIG) return;
    struct raft_config config;
    rt_err err = raft_config_decode(entry->data, &config);
    assert(!err);  // checked on arrival
    raft_config_push(raft, &config);
}

static void cut_from(struct raft *raft, uint64_t from) {
    assert(from > raft->commit);  // a committed entry is never overwritten
    raft_log_truncate(&raft->log, from);
    raft_config_truncate(raft, from);
}

// Skips entries that the log already has, so a delayed, shorter message truncates nothing.
void raft_append_entries(struct raft *raft, const struct raft_append *append) {
    for (size_t i = 0; i < append->entry_count; i++) {
        const struct raft_entry *entry = &append->entries[i];
        if (entry->at.index <= raft->log.base.index) continue;
        if (raft_log_has(&raft->log, entry->at)) continue;
        if (entry->at.index <= raft->log.last) cut_from(raft, entry->at.index);
        append_one(raft, entry);
    }
    uint64_t end = append->prev.index + append->entry_count;
    if (raft_has_bug(raft, RAFT_BUG_TRUNCATE_ALWAYS) && end < raft->log.last &&
        end >= raft->commit) {
        cut_from(raft, end + 1);
    }
}

// Acknowledges all entries up to `index`. The reply is sent once they are durable here.
void raft_acknowledge(struct raft *raft, uint64_t to, uint64_t index) {
    struct raft_message *reply = raft_send(raft, RAFT_APPEND_REPLY, to);
    reply->append_reply.index = index;
    reply->needs.log = raft_log_version_for(&raft->log, index);
}

static void reject(struct raft *raft, const struct raft_message *message) {
    struct raft_message *reply = raft_send(raft, RAFT_APPEND_REPLY, message->from);
    reply->append_reply.rejected = true;
    reply->append_reply.repairing =
        !raft_position_covers(raft_log_last(&raft->log), raft->claimed_last);
    reply->append_reply.index = message->append.prev.index;
    reply->append_reply.hint = raft_log_hint(&raft->log, message->append.prev);
}

static bool contradicts_commit(const struct raft *raft, struct raft_position at) {
    uint64_t term;
    return at.index <= raft->commit && raft_log_term(&raft->log, at.index, &term) &&
           term != at.term;
}

rt_err raft_on_append(struct raft *raft, const struct raft_message *message) {
    const struct raft_append *append = &message->append;
    if (contradicts_commit(raft, append->prev)) return RT_ECORRUPT;
    for (size_t i = 0; i < append->entry_count; i++) {
        if (contradicts_commit(raft, append->entries[i].at)) return RT_ECORRUPT;
    }
    // Up to the commit index both logs are equal, and this node may have compacted `prev`.
    bool connects = append->prev.index < raft->commit || raft_log_has(&raft->log, append->prev);
    if (!connects) {
        reject(raft, message);
        return RT_OK;
    }
    raft_append_entries(raft, append);
    uint64_t verified = append->prev.index + append->entry_count;
    if (verified < raft->commit) verified = raft->commit;
    if (raft_has_bug(raft, RAFT_BUG_COMMIT_UNVERIFIED)) {
        uint64_t commit = append->commit < raft->log.last ? append->commit : raft->log.last;
        if (commit > raft->commit) raft_commit_to(raft, commit);
    }
    // Commits only entries that this message matched with the leader's log. Later entries may stem
    // from another leader.
    uint64_t commit = append->commit < verified ? append->commit : verified;
    if (commit > raft->commit) raft_commit_to(raft, commit);
    raft_acknowledge(raft, message->from, verified);
    return RT_OK;
}

// Makes the leader send everything behind the commit index again, also if nothing new is proposed.
static void report_loss(struct raft *raft, const struct raft_message *heartbeat) {
    struct raft_position hint = {.index = raft->commit};
    bool known = raft_log_term(&raft->log, hint.index, &hint.term);
    assert(known);
    raft_send(raft, RAFT_APPEND_REPLY, heartbeat->from)->append_reply = (struct raft_append_reply){
        .rejected = true, .repairing = true, .index = heartbeat->heartbeat.commit, .hint = hint};
}

void raft_on_heartbeat(struct raft *raft, const struct raft_message *message) {
    // This node has acknowledged the entries up to the commit index. If its log is shorter, it has
    // lost some, and the rest may be an older version that does not match the leader's log. Such a
    // version may also be longer.
    const struct raft_position last = raft_log_last(&raft->log);
    uint64_t commit = message->heartbeat.commit;
    bool may_differ = last.term < message->term && !raft_position_covers(last, raft->claimed_last);
    if (commit > last.index || (commit > raft->commit && may_differ))
        report_loss(raft, message);
    else if (commit > raft->commit)
        raft_commit_to(raft, commit);
    struct raft_message *reply = raft_send(raft, RAFT_HEARTBEAT_REPLY, message->from);
    reply->heartbeat_reply.round = message->heartbeat.round;
}
