// Membership changes (docs/protocols/raft.md, 9). A change of voters takes these steps:
//   1. The leader appends the joint configuration C_old,new.
//   2. When that is committed, the leader appends C_new.
//   3. When that is committed, the change is complete.
//
// Only one change runs at a time, and none starts before the leader has committed an entry of its
// term: otherwise two leaders could decide with quorums that do not overlap. Changes of learners
// and addresses need no joint configuration.
#include "meta/raft/core.h"

static void append_config(struct raft *raft, struct raft_config *config) {
    uint8_t memory[RAFT_CONFIG_SIZE_MAX];
    config->index = raft->log.last + 1;
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    raft_config_encode(config, &w);
    assert(!rt_writer_failed(&w));
    struct rt_bytes data;
    struct raft_payload *payload = raft_payload_copy(RT_BYTES(memory, w.written), &data);
    raft_append_own(raft, RAFT_CONFIG, data, payload);
    raft_payload_drop(payload);
    raft_config_push(raft, config);
    raft_broadcast_append(raft);
}

static bool has_same_voters(const struct raft_config *a, const struct raft_config *b) {
    for (unsigned i = 0; i < a->count; i++) {
        bool votes = a->members[i].roles & RAFT_VOTER;
        if (votes && !raft_config_has_role(b, a->members[i].id, RAFT_VOTER)) return false;
    }
    return true;
}

static rt_err change_check(const struct raft *raft) {
    if (raft->role != RAFT_LEADER) return RT_EAGAIN;
    if (raft->transfer_to) return RT_EBUSY;
    bool is_joint = raft_config_is_joint(raft_config(raft));
    if (raft_has_bug(raft, RAFT_BUG_CHANGE_BEFORE_NOOP)) return is_joint ? RT_EBUSY : RT_OK;
    bool settled = raft_config(raft)->index <= raft->commit && !is_joint;
    return settled && raft_is_ready(raft) ? RT_OK : RT_EBUSY;
}

rt_err raft_on_config_proposed(struct raft *raft, const struct raft_config *target) {
    rt_err err = change_check(raft);
    if (err) return err;
    struct raft_config next;
    err = raft_config_enter_joint(raft_config(raft), target, &next);
    if (err) return err;
    bool same =
        has_same_voters(target, raft_config(raft)) && has_same_voters(raft_config(raft), target);
    if (same) next = *target;
    append_config(raft, &next);
    return RT_OK;
}

// Makes this node the only member, on behalf of an operator who has declared all others lost. This
// gives up Raft's guarantees: entries that only the other members had are lost. It uses a new term,
// in which no other node was leader.
rt_err raft_on_left_alone(struct raft *raft) {
    uint8_t memory[RAFT_CONFIG_SIZE_MAX];
    struct raft_config config = {0};
    if (raft->role == RAFT_LEADER) return RT_EBUSY;
    raft_become_follower(raft, raft->hard_state.term + 1, 0);
    raft->claimed_last = (struct raft_position){0};
    config.index = raft->log.last + 1;
    rt_err err = raft_config_put(&config, raft->options.id, RAFT_VOTER, "");
    assert(!err);
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    raft_config_encode(&config, &w);
    struct raft_entry entry = {.at = {config.index, raft->hard_state.term}, .kind = RAFT_CONFIG};
    entry.payload = raft_payload_copy(RT_BYTES(memory, w.written), &entry.data);
    raft_log_append(&raft->log, &entry);
    raft_payload_drop(entry.payload);
    raft_config_push(raft, &config);
    return RT_OK;
}

// Tells a node that it was removed. Best effort; repeated when the removed node asks for votes.
void raft_notify_removed(struct raft *raft, uint64_t id) {
    const struct raft_config *config = raft_config(raft);
    bool settled = config->index <= raft->commit && !raft_config_is_joint(config);
    if (raft->role != RAFT_LEADER || !settled || raft_config_is_member(config, id)) return;
    raft_send(raft, RAFT_REMOVED, id)->removed.config_index = config->index;
}

static void notify_removed_members(struct raft *raft) {
    if (raft->configs.count < 2) return;
    struct raft_config before = raft->configs.items[raft->configs.count - 2];
    for (unsigned i = 0; i < before.count; i++) {
        uint64_t id = before.members[i].id;
        if (id != raft->options.id) raft_notify_removed(raft, id);
    }
}

void raft_after_config_commit(struct raft *raft) {
    struct raft_config config = *raft_config(raft);
    bool news = config.index <= raft->commit && config.index > raft->config_settled;
    if (raft->role != RAFT_LEADER || !news) return;
    raft->config_settled = config.index;
    if (raft_config_is_joint(&config)) {
        struct raft_config next;
        raft_config_leave_joint(&config, &next);
        append_config(raft, &next);
        return;
    }
    notify_removed_members(raft);
    if (raft_config_is_voter(&config, raft->options.id)) return;
    if (!raft_config_is_member(&config, raft->options.id)) {
        raft->removed = raft->effects.removed = true;
    }
    raft_become_follower(raft, raft->hard_state.term, 0);
}

// Ids are never reused. So a committed configuration that is newer than this node's and does not
// contain it proves the removal, whichever node reports it and in whatever term.
void raft_on_removed(struct raft *raft, const struct raft_message *message) {
    const struct raft_config *config = raft_config(raft);
    bool member = raft_config_is_member(config, raft->options.id);
    uint64_t newer_than = member ? config->index : config->index - 1;
    if (config->count == 0 || message->removed.config_index <= newer_than) return;
    if (raft->removed) return;
    raft->removed = raft->effects.removed = true;
    if (raft->role != RAFT_FOLLOWER) raft_become_follower(raft, raft->hard_state.term, 0);
}
