#include "broker/listeners/kafka/assigned/classic_requests.h"

#include "broker/listeners/kafka/assigned/conversion.h"
#include "broker/listeners/kafka/assigned/group_state.h"
#include "broker/listeners/kafka/groups/classic/kind.h"

static struct kafka_roster *roster_of(const struct kafka_group_call *call) {
    return &((struct kafka_group_state *)call->group->state)->roster;
}

static int16_t member_identify(const struct kafka_roster *roster, struct rt_bytes id,
                               struct rt_bytes instance_id, struct kafka_roster_member **member) {
    *member = instance_id.size ? kafka_roster_member_by_instance_id(roster, instance_id)
                               : kafka_roster_member(roster, id);
    if (!*member) return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    return rt_bytes_equal((*member)->id, id) ? 0 : PROTO_KAFKA_FENCED_INSTANCE_ID;
}

static int16_t classic_member_identify(const struct kafka_roster *roster, struct rt_bytes id,
                                       struct rt_bytes instance_id,
                                       struct kafka_roster_member **member) {
    int16_t error = member_identify(roster, id, instance_id, member);
    if (error) return error;
    return kafka_member_is_classic(&(*member)->state) ? 0 : PROTO_KAFKA_UNKNOWN_MEMBER_ID;
}

// A valid request of a member is also its heartbeat.
static int16_t member_generation_check(const struct kafka_group_call *call, struct rt_bytes id,
                                       struct rt_bytes instance_id, int32_t generation,
                                       struct kafka_roster_member **member) {
    int16_t error = classic_member_identify(roster_of(call), id, instance_id, member);
    if (error) return error;
    if (generation != (*member)->state.epoch) return PROTO_KAFKA_ILLEGAL_GENERATION;
    (*member)->heard_ns = rt_loop_now(call->group->groups->loop);
    return 0;
}

// JOINGROUP is handled as a heartbeat with all fields. No member becomes the leader.

struct join {
    struct kafka_beat_call beat;
    const struct proto_kafka_consumer_protocol_subscription *subscription;
};

static int16_t join_prepare(struct kafka_beat_call *beat, struct kafka_group_call *call) {
    const struct proto_kafka_join_group_request *body = call->request->body;
    const struct kafka_roster *roster = roster_of(call);
    struct kafka_roster_member *member = kafka_roster_member(roster, beat->beat.member_id);
    const struct kafka_roster_member *instance =
        kafka_roster_member_by_instance_id(roster, body->group_instance_id);
    if (body->member_id.size) {
        int16_t error =
            classic_member_identify(roster, body->member_id, body->group_instance_id, &member);
        if (error) return error;
    } else if (instance && !kafka_member_is_replaceable(&instance->state)) {
        return PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;  // classic clients know no better error
    }
    if (member) member->rejoin_since_ns = 0;
    beat->beat.epoch = member ? member->state.epoch : KAFKA_EPOCH_JOINS;
    beat->beat.owned = kafka_subscription_owned(
        rt_container_of(beat, struct join, beat)->subscription, roster, &call->request->arena);
    return 0;
}

static void join_answer(struct kafka_beat_call *beat, struct kafka_group_call *call) {
    const struct proto_kafka_join_group_request *body = call->request->body;
    struct proto_kafka_join_group_response *response = call->request->response;
    response->generation_id = beat->epoch;
    response->protocol_type = body->protocol_type;
    response->protocol_name = body->protocols[0].name;
}

static bool protocol_is_supported(const struct kafka_member_state *state, struct rt_bytes name) {
    for (size_t i = 0; i < state->protocols_count; i++) {
        if (rt_bytes_equal(state->protocols[i].name, name)) return true;
    }
    return !kafka_member_is_classic(state);
}

// Whether the joining member shares a protocol with the classic members. They need a common one if
// the group becomes classic again.
static bool shares_protocol(const struct kafka_roster *roster,
                            const struct proto_kafka_join_group_request *body) {
    for (size_t i = 0; i < body->protocols_count; i++) {
        const struct kafka_roster_member *member = roster->members;
        while (member && protocol_is_supported(&member->state, body->protocols[i].name))
            member = member->hh.next;
        if (!member) return true;
    }
    return false;
}

static void join_group_serve(struct kafka_group_call *call) {
    const struct proto_kafka_join_group_request *body = call->request->body;
    const struct proto_kafka_join_group_response *response = call->request->response;
    struct rt_arena *arena = &call->request->arena;
    struct join *self = rt_arena_zero(arena, 1, sizeof(*self));
    self->subscription = kafka_subscription_decode(body->protocols[0].metadata, arena);
    if (!rt_bytes_equal(body->protocol_type, RT_BYTES_LITERAL("consumer")) || !self->subscription ||
        (!body->member_id.size && !shares_protocol(roster_of(call), body)))
        return kafka_group_call_fail(call, PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    const struct kafka_classic_profile profile = kafka_classic_profile_of(call);
    self->beat.prepare = join_prepare;
    self->beat.answer = join_answer;
    self->beat.beat = (struct kafka_beat){
        .member_id = response->member_id,
        .instance_id = body->group_instance_id.size ? body->group_instance_id : RT_BYTES(NULL, 0),
        .rack_id = self->subscription->rack_id,
        .client_id = call->request->header.client_id,
        .rebalance_timeout_ms = (int32_t)profile.rebalance_ms,
        .named = kafka_name_set_from(self->subscription->topics, self->subscription->topics_count,
                                     arena),
        .session_timeout_ms = body->session_timeout_ms,
        .protocols = profile.protocols,
        .protocol_count = profile.protocol_count};
    kafka_group_state_queue_heartbeat(call, &self->beat);
}

// SYNCGROUP AND HEARTBEAT

static void sync_group_serve(struct kafka_group_call *call) {
    const struct proto_kafka_sync_group_request *body = call->request->body;
    struct proto_kafka_sync_group_response *response = call->request->response;
    struct kafka_roster_member *member;
    int16_t error = member_generation_check(call, body->member_id, body->group_instance_id,
                                            body->generation_id, &member);
    if (error) return kafka_group_call_fail(call, error);
    // A member that has joined before the conversion names the protocol that the group had chosen.
    struct rt_bytes protocol =
        body->protocol_name.size ? body->protocol_name : member->state.protocols[0].name;
    if (!protocol_is_supported(&member->state, protocol) ||
        (body->protocol_type.size &&
         !rt_bytes_equal(body->protocol_type, RT_BYTES_LITERAL("consumer"))))
        return kafka_group_call_fail(call, PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    struct rt_buf assignment = {0};
    if (kafka_assignment_encode(member, &assignment)) {
        response->protocol_type = RT_BYTES_LITERAL("consumer");
        response->protocol_name = rt_arena_copy(&call->request->arena, protocol);
        response->assignment = rt_arena_copy(&call->request->arena, rt_buf_bytes(&assignment));
    } else {
        error = PROTO_KAFKA_REBALANCE_IN_PROGRESS;
    }
    rt_buf_fini(&assignment);
    kafka_group_call_fail(call, error);
}

static void heartbeat_serve(struct kafka_group_call *call) {
    const struct proto_kafka_heartbeat_request *body = call->request->body;
    struct kafka_roster_member *member;
    int16_t error = member_generation_check(call, body->member_id, body->group_instance_id,
                                            body->generation_id, &member);
    if (error) return kafka_group_call_fail(call, error);
    if (!member->rejoin_since_ns &&
        kafka_member_can_reconcile(roster_of(call), member, &call->request->arena))
        member->rejoin_since_ns = member->heard_ns;
    kafka_group_call_fail(call, member->rejoin_since_ns ? PROTO_KAFKA_REBALANCE_IN_PROGRESS : 0);
}

// LEAVEGROUP

struct removals {
    struct broker_record *records;
    size_t count;
};

// A static member may be named without its id.
static int16_t removal_add(struct removals *removals, struct kafka_group_call *call,
                           struct rt_bytes id, struct rt_bytes instance_id) {
    struct kafka_roster_member *member;
    int16_t error = member_identify(roster_of(call), id, instance_id, &member);
    if (!member || (error && id.size)) return error;
    removals->records[removals->count++] =
        kafka_roster_member_record(member->id, NULL, &call->request->arena);
    return 0;
}

static void leave_group_serve(struct kafka_group_call *call) {
    const struct proto_kafka_leave_group_request *body = call->request->body;
    struct proto_kafka_leave_group_response *response = call->request->response;
    struct rt_arena *arena = &call->request->arena;
    struct removals removals = {
        rt_arena_zero(arena, body->members_count + 1, sizeof(*removals.records)), 0};
    if (call->request->header.api_version < KAFKA_LEAVE_MEMBERS_SINCE)
        response->error_code = removal_add(&removals, call, body->member_id, RT_BYTES(NULL, 0));
    response->members = PROTO_KAFKA_NEW(arena, leave_group_response_member, body->members_count);
    response->members_count = body->members_count;
    for (size_t i = 0; i < body->members_count; i++) {
        const struct proto_kafka_leave_group_request_member *asked = &body->members[i];
        response->members[i] = (struct proto_kafka_leave_group_response_member){
            asked->member_id, asked->group_instance_id,
            removal_add(&removals, call, asked->member_id, asked->group_instance_id)};
    }
    if (!removals.count) return kafka_group_call_end(call);
    kafka_group_state_remove_members(call, removals.records, removals.count);
}

const struct kafka_classic_calls kafka_consumer_classic_calls = {.join = join_group_serve,
                                                                 .sync = sync_group_serve,
                                                                 .heartbeat = heartbeat_serve,
                                                                 .leave = leave_group_serve,
                                                                 .withdraw_join =
                                                                     kafka_group_state_withdraw};
