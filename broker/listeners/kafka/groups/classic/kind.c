#include "broker/listeners/kafka/groups/classic/kind.h"

#include <stdlib.h>

#include "broker/listeners/kafka/groups/calls.h"
#include "broker/listeners/kafka/groups/classic/record.h"
#include "broker/listeners/kafka/groups/offsets_topic/log.h"
#include "broker/service/groups/coordinator.h"
#include "proto/kafka/groups.h"
#include "runtime/sort.h"

enum { SKIP_ASSIGNMENT_SINCE = 9 };

struct classic_state {
    struct kafka_classic classic;
    struct coord_group *group;
    struct rt_timer timer;
    struct broker_machine_write write;
    size_t stored_bytes;
    bool holds_group;  // for its invitations

    // The sorted subscriptions of all members, cached when the change count was `topics_changes`.
    struct rt_buf topics;
    uint64_t topics_changes;
    bool are_topics_known;
};

struct kafka_classic *kafka_classic_of(const struct coord_group *group) {
    struct classic_state *self = group->state;
    return group->kind == &kafka_classic_kind ? &self->classic : NULL;
}

void kafka_classic_update_timer_and_memory(struct coord_group *group) {
    struct classic_state *self = group->state;
    const struct kafka_classic *classic = &self->classic;
    if (classic->invitations && !self->holds_group) coord_group_hold(group);
    if (!classic->invitations && self->holds_group) coord_group_drop(group);
    self->holds_group = classic->invitations != NULL;
    coord_group_set_memory(
        group, classic->bytes > self->stored_bytes ? classic->bytes - self->stored_bytes : 0);
    if (classic->check_ms && !classic->is_storing)
        rt_timer_at(&self->timer, classic->check_ms * RT_NS_PER_MS);
    else
        rt_timer_cancel(&self->timer);
}

void kafka_classic_pause(struct coord_group *group, bool is_paused) {
    kafka_classic_of(group)->is_storing = is_paused;
    kafka_classic_update_timer_and_memory(group);
}

static void on_group_timer(struct rt_timer *timer) {
    struct classic_state *self = rt_container_of(timer, struct classic_state, timer);
    kafka_classic_advance(&self->classic, coord_now_ms(self->group->groups));
    kafka_classic_update_timer_and_memory(self->group);
}

// EVENTS OF THE RULES

struct rt_bytes kafka_classic_instance_id(const struct kafka_classic_member *member,
                                          struct rt_arena *arena) {
    return member->profile.instance_id.size ? rt_arena_copy(arena, member->profile.instance_id)
                                            : RT_BYTES(NULL, 0);
}

static void members_list(const struct kafka_classic *classic, struct kafka_request *request) {
    struct proto_kafka_join_group_response *response = request->response;
    struct rt_arena *arena = &request->arena;
    response->members =
        PROTO_KAFKA_NEW(arena, join_group_response_member, HASH_COUNT(classic->members));
    for (struct kafka_classic_member *each = classic->members; each; each = each->hh.next) {
        response->members[response->members_count++] =
            (struct proto_kafka_join_group_response_member){
                .member_id = rt_arena_copy(arena, each->profile.id),
                .group_instance_id = kafka_classic_instance_id(each, arena),
                .metadata = rt_arena_copy(arena, kafka_classic_member_metadata(classic, each))};
    }
}

// A returning static leader must not compute an assignment, which a stable group would ignore.
// Clients without `skip_assignment` are told that its former member id is the leader.
static void on_join_completed(struct kafka_classic *classic, void *request, int16_t error,
                              const struct kafka_classic_member *member) {
    struct kafka_group_call *call = request;
    struct proto_kafka_join_group_response *response = call->request->response;
    struct rt_arena *arena = &call->request->arena;
    if (error) return kafka_group_call_fail(call, error);
    bool hides_leader =
        classic->returned && call->request->header.api_version < SKIP_ASSIGNMENT_SINCE;
    response->generation_id = classic->generation;
    response->protocol_type = rt_arena_copy(arena, rt_buf_bytes(&classic->protocol_type));
    response->protocol_name = rt_arena_copy(arena, rt_buf_bytes(&classic->protocol));
    response->member_id = rt_arena_copy(arena, member->profile.id);
    response->leader = rt_arena_copy(arena, hides_leader ? rt_buf_bytes(&classic->former_leader)
                                                         : classic->leader->profile.id);
    if (member == classic->leader && !hides_leader) {
        response->skip_assignment = classic->returned != NULL;
        members_list(classic, call->request);
    }
    kafka_group_call_end(call);
}

static void on_sync_completed(struct kafka_classic *classic, void *request, int16_t error,
                              const struct kafka_classic_member *member) {
    struct kafka_group_call *call = request;
    struct proto_kafka_sync_group_response *response = call->request->response;
    struct rt_arena *arena = &call->request->arena;
    if (error) return kafka_group_call_fail(call, error);
    response->protocol_type = rt_arena_copy(arena, rt_buf_bytes(&classic->protocol_type));
    response->protocol_name = rt_arena_copy(arena, rt_buf_bytes(&classic->protocol));
    response->assignment = rt_arena_copy(arena, rt_buf_bytes(&member->assignment));
    kafka_group_call_end(call);
}

static void on_group_stored(struct broker_machine_write *write,
                            const struct broker_refusal *refusal) {
    struct classic_state *self = rt_container_of(write, struct classic_state, write);
    kafka_classic_on_stored(&self->classic, kafka_coordinator_error(refusal, NULL),
                            coord_now_ms(self->group->groups));
    kafka_classic_update_timer_and_memory(self->group);
}

static int16_t classic_store(struct kafka_classic *classic) {
    struct classic_state *self = rt_container_of(classic, struct classic_state, classic);
    struct rt_buf value = {0};
    kafka_classic_encode(classic, &value);
    rt_err err = coord_group_append(
        self->group, &(struct broker_record){.value = rt_buf_bytes(&value)}, 1, &self->write);
    rt_buf_fini(&value);
    return err == RT_ETOOBIG ? PROTO_KAFKA_GROUP_MAX_SIZE_REACHED : kafka_append_error(err);
}

// THE KIND

static void *classic_open(struct coord_group *group) {
    static const struct kafka_classic_events events = {on_join_completed, on_sync_completed,
                                                       classic_store};
    struct classic_state *self = RT_NEW(struct classic_state);
    self->classic.events = &events;
    self->classic.initial_delay_ms =
        (uint32_t)kafka_server_of(group)->settings->initial_rebalance_delay_ms;
    self->group = group;
    self->write.done = on_group_stored;
    rt_timer_init(&self->timer, group->groups->loop, on_group_timer, "kafka.classic_group");
    return self;
}

static void classic_start(struct coord_group *group) {
    kafka_classic_resume(kafka_classic_of(group), coord_now_ms(group->groups));
    kafka_classic_update_timer_and_memory(group);
}

// A running coordinator skips the records that it wrote, since it has their state, except after a
// conversion.
static rt_err classic_apply(struct coord_group *group, const struct broker_record *record) {
    struct classic_state *self = group->state;
    self->stored_bytes = record->value.size;
    if (group->coordinator->is_started && (self->classic.is_storing || self->classic.members))
        return RT_OK;
    if (record->value.size) {
        if (!kafka_classic_decode(&self->classic, record->value)) return RT_ECORRUPT;
        if (group->coordinator->is_started) classic_start(group);
        return RT_OK;
    }
    kafka_classic_clear(&self->classic);
    kafka_classic_update_timer_and_memory(group);
    return RT_OK;
}

static void classic_close(struct coord_group *group) {
    struct classic_state *self = group->state;
    rt_timer_cancel(&self->timer);
    kafka_classic_clear(&self->classic);
    rt_buf_fini(&self->topics);
    rt_free(self);
}

static struct coord_group_summary classic_summarize(const struct coord_group *group) {
    static const char *const states[] = {[KAFKA_CLASSIC_EMPTY] = "Empty",
                                         [KAFKA_CLASSIC_PREPARING] = "PreparingRebalance",
                                         [KAFKA_CLASSIC_COMPLETING] = "CompletingRebalance",
                                         [KAFKA_CLASSIC_STABLE] = "Stable"};
    const struct classic_state *self = group->state;
    return (struct coord_group_summary){.state = states[self->classic.state],
                                        .protocol_type = rt_buf_bytes(&self->classic.protocol_type),
                                        .has_members = self->classic.members != NULL};
}

static int16_t classic_check_member(struct coord_group *group,
                                    const struct kafka_member_claim *claim) {
    const struct kafka_classic_sender sender = {claim->member_id, claim->instance_id, claim->epoch};
    if (claim->use == KAFKA_OFFSETS_FETCH) return 0;
    return kafka_classic_check_commit(kafka_classic_of(group), &sender,
                                      claim->use == KAFKA_OFFSETS_TXN_COMMIT,
                                      coord_now_ms(group->groups));
}

static bool subscribed_topics_list(const struct kafka_classic *classic, struct rt_buf *topics) {
    rt_buf_clear(topics);
    if (!rt_bytes_equal(rt_buf_bytes(&classic->protocol_type), RT_BYTES_LITERAL("consumer")))
        return false;
    for (struct kafka_classic_member *each = classic->members; each; each = each->hh.next) {
        if (!kafka_classic_subscription_decode(each->profile.protocols[0].metadata, topics))
            return false;
    }
    if (topics->size)
        qsort(topics->data, topics->size / sizeof(struct rt_bytes), sizeof(struct rt_bytes),
              rt_order_bytes);
    return true;
}

static bool classic_subscribes_to(struct coord_group *group, struct rt_bytes topic) {
    struct classic_state *self = group->state;
    if (self->topics_changes != self->classic.changes)
        self->are_topics_known = subscribed_topics_list(&self->classic, &self->topics);
    self->topics_changes = self->classic.changes;
    size_t count = self->topics.size / sizeof(topic);
    return !self->are_topics_known ||
           (count && bsearch(&topic, self->topics.data, count, sizeof(topic), rt_order_bytes));
}

static void classic_visit_assignments(const struct coord_group *group, coord_assigned_fn *each,
                                      void *context) {
    const struct kafka_classic *classic = kafka_classic_of(group);
    if (!rt_bytes_equal(rt_buf_bytes(&classic->protocol_type), RT_BYTES_LITERAL("consumer")))
        return;
    for (const struct kafka_classic_member *at = classic->members; at; at = at->hh.next) {
        struct kafka_classic_assignment has =
            kafka_classic_assignment_reader(rt_buf_bytes(&at->assignment));
        while (kafka_classic_assignment_next(&has))
            each(context, &(struct coord_assigned){at->profile.client_id, at->profile.client_host,
                                                   has.topic, has.partition});
    }
}

static void classic_write_to_offsets_log(const struct coord_group *group, struct rt_bytes key,
                                         bool exists, struct kafka_offsets_log *log) {
    const struct kafka_shown_key shown_key = {KAFKA_SHOWN_CLASSIC_GROUP, .group = group->name};
    (void)key;  // it has one record
    if (!exists) return kafka_offsets_log_put(log, shown_key, NULL);
    const struct kafka_classic *classic = kafka_classic_of(group);
    struct rt_arena arena = {0};
    struct kafka_shown_classic_group shown = {
        .protocol_type = rt_buf_bytes(&classic->protocol_type),
        .generation = classic->generation,
        .changed_ms = log->record_ms,
        .members = rt_arena_zero(&arena, HASH_COUNT(classic->members), sizeof(*shown.members))};
    if (classic->protocol.size) shown.protocol = rt_buf_bytes(&classic->protocol);
    if (classic->leader) shown.leader = classic->leader->profile.id;
    for (const struct kafka_classic_member *each = classic->members; each; each = each->hh.next) {
        shown.members[shown.members_count++] = (struct kafka_shown_classic_member){
            .id = each->profile.id,
            .instance_id = kafka_classic_instance_id(each, &arena),
            .client_id = each->profile.client_id,
            .client_host = each->profile.client_host,
            .rebalance_timeout_ms = (int32_t)each->profile.rebalance_ms,
            .session_timeout_ms = (int32_t)each->profile.session_ms,
            .subscription = kafka_classic_member_metadata(classic, each),
            .assignment = rt_buf_bytes(&each->assignment)};
    }
    kafka_offsets_log_put(log, shown_key, &shown);
    rt_arena_fini(&arena);
}

static const struct kafka_kind_calls calls = {.check_member = classic_check_member,
                                              .show = classic_write_to_offsets_log};

const struct coord_group_kind kafka_classic_kind = {.type = KAFKA_GROUP_CLASSIC,
                                                    .name = "classic",
                                                    .has_offsets = true,
                                                    .open = classic_open,
                                                    .apply = classic_apply,
                                                    .start = classic_start,
                                                    .close = classic_close,
                                                    .summarize = classic_summarize,
                                                    .subscribes_to = classic_subscribes_to,
                                                    .list_assigned = classic_visit_assignments,
                                                    .calls = &calls};
