// A share group records a topic before its first subscription on it is created, and keeps the
// record until the last one is deleted.
#include "broker/listeners/kafka/shares/kind.h"

#include "broker/listeners/kafka/assigned/group_state.h"

// Allocated in the arena of its request.
struct kafka_share_change {
    struct kafka_group_call *call;
    struct kafka_fanout fanout;
    struct broker_machine_write write;
    bool deletes_group;
};

static struct kafka_group_state *group_state_of(const struct kafka_group_call *call) {
    return call->group->state;
}

struct kafka_fanout_topic *kafka_share_group_topics(const struct coord_group *group, size_t *count,
                                                    struct rt_arena *arena) {
    const struct kafka_group_state *group_state = group->state;
    struct kafka_name_set names = kafka_roster_used_topics(&group_state->roster, arena);
    struct kafka_fanout_topic *topics = rt_arena_zero(arena, names.items_count, sizeof(*topics));
    for (size_t i = 0; i < names.items_count; i++) topics[i].name = names.items[i];
    *count = names.items_count;
    return topics;
}

// CHANGES

static void change_end(struct kafka_share_change *self, int16_t error) {
    group_state_of(self->call)->change = NULL;
    coord_group_drop(self->call->group);
    if (self->deletes_group && !error) return kafka_group_call_delete(self->call);
    kafka_group_call_fail(self->call, error);
}

static bool has_failed(const struct kafka_fanout_topic *topic) {
    return topic->error != PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
           kafka_fanout_topic_error(topic);
}

static void on_topic_records_stored(struct broker_machine_write *write,
                                    const struct broker_refusal *refusal) {
    struct kafka_share_change *self = rt_container_of(write, struct kafka_share_change, write);
    if (!refusal && self->fanout.act == BROKER_LEASE_RESET)
        return kafka_fanout_start(&self->fanout);
    change_end(self, kafka_coordinator_error(refusal, NULL));
}

// Also writes the epoch record, so that a group without topics still exists. An existing topic
// record is not rewritten, since its timestamp gives the age of the group.
static void topic_records_store(struct kafka_share_change *self, bool are_used) {
    const struct kafka_fanout *fanout = &self->fanout;
    struct broker_record *records =
        rt_arena_zero(fanout->arena, fanout->topic_count + 1, sizeof(*records));
    const struct kafka_name_set used =
        kafka_roster_used_topics(&group_state_of(self->call)->roster, fanout->arena);
    size_t count = 0, size = 0;
    records[count++] =
        kafka_roster_epoch_record(group_state_of(self->call)->roster.epoch, fanout->arena);
    for (size_t i = 0; i < fanout->topic_count; i++) {
        const struct kafka_fanout_topic *topic = &fanout->topics[i];
        if (are_used ? topic->error || kafka_name_set_has(used, topic->name) : has_failed(topic))
            continue;
        records[count++] = kafka_roster_topic_record(topic->name, are_used, fanout->arena);
        size += sizeof(struct kafka_roster_topic) + topic->name.size;
    }
    if (are_used && !coord_group_has_memory(self->call->group, size))
        return change_end(self, PROTO_KAFKA_POLICY_VIOLATION);
    self->write.done = on_topic_records_stored;
    rt_err err = coord_group_append(self->call->group, records, count, &self->write);
    if (err) change_end(self, kafka_append_error(err));
}

static void on_fanout_done(struct kafka_fanout *fanout) {
    struct kafka_share_change *self = rt_container_of(fanout, struct kafka_share_change, fanout);
    if (fanout->is_undecided) return change_end(self, PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
    if (fanout->act == BROKER_LEASE_RESET) return change_end(self, 0);
    if (!self->deletes_group) return topic_records_store(self, false);
    for (size_t i = 0; i < fanout->topic_count; i++) {
        if (has_failed(&fanout->topics[i]))
            return change_end(self, PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
    change_end(self, 0);
}

static void change_start(struct kafka_group_call *call, enum broker_lease_act act,
                         struct kafka_fanout_topic *topics, size_t count, bool deletes_group) {
    struct kafka_group_state *group_state = group_state_of(call);
    struct coord_group *group = call->group;
    if (group_state->roster.members)
        return kafka_group_call_fail(call, PROTO_KAFKA_NON_EMPTY_GROUP);
    if (group_state->change)
        return kafka_group_call_fail(call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    struct rt_arena *arena = &call->request->arena;
    struct kafka_share_change *self = group_state->change = rt_arena_zero(arena, 1, sizeof(*self));
    self->call = call;
    self->deletes_group = deletes_group;
    self->fanout = (struct kafka_fanout){.server = kafka_server_of(group),
                                         .arena = arena,
                                         .space = group->space,
                                         .group = group->name,
                                         .born_ms = coord_group_born_ms(group),
                                         .act = act,
                                         .topics = topics,
                                         .topic_count = count,
                                         .done = on_fanout_done};
    coord_group_hold(group);
    if (act == BROKER_LEASE_RESET) return topic_records_store(self, true);
    kafka_fanout_start(&self->fanout);
}

void kafka_share_group_change(struct kafka_group_call *call, enum broker_lease_act act,
                              struct kafka_fanout_topic *topics, size_t count) {
    int16_t error =
        call->group->kind == &kafka_share_group_kind ? 0 : PROTO_KAFKA_GROUP_ID_NOT_FOUND;
    if (act == BROKER_LEASE_RESET)
        error = kafka_group_claim_for_kind(call->group, &kafka_share_group_kind);
    if (error) return kafka_group_call_fail(call, error);
    change_start(call, act, topics, count, false);
}

// THE KIND

static void *group_open(struct coord_group *group) {
    return kafka_group_state_new(group, true);
}

static void group_close(struct coord_group *group) {
    struct kafka_group_state *group_state = group->state;
    if (group_state->change) kafka_fanout_abandon(&group_state->change->fanout);
    kafka_group_state_close(group);
}

static void topics_list(const struct coord_group *group, struct rt_buf *names,
                        struct rt_arena *arena) {
    const struct kafka_group_state *group_state = group->state;
    struct kafka_name_set used = kafka_roster_used_topics(&group_state->roster, arena);
    rt_buf_append(names, RT_BYTES(used.items, used.items_count * sizeof(*used.items)));
}

static void group_deletion_start(struct coord_group *group, struct kafka_group_call *call) {
    size_t count;
    struct kafka_fanout_topic *topics =
        kafka_share_group_topics(group, &count, &call->request->arena);
    change_start(call, BROKER_LEASE_DELETE, topics, count, true);
}

static const struct kafka_kind_calls calls = {.prepare_deletion = group_deletion_start};

const struct coord_group_kind kafka_share_group_kind = {.type = KAFKA_GROUP_SHARE,
                                                        .name = "share",
                                                        .open = group_open,
                                                        .apply = kafka_group_state_apply,
                                                        .start = kafka_group_state_start,
                                                        .close = group_close,
                                                        .summarize = kafka_group_state_summarize,
                                                        .list_topics = topics_list,
                                                        .calls = &calls};
