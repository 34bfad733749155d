// JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
#include "broker/listeners/kafka/groups/classic/kind.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/service/groups/coordinator.h"
#include "proto/kafka/groups.h"
#include "runtime/machine.h"
#include "runtime/utf8.h"

enum { INVITATION_SINCE = 4, ID_PREFIX_MAX = 512 };

// Clients take COORDINATOR_LOAD_IN_PROGRESS as fatal in answers to SyncGroup and Heartbeat.
static int16_t member_error(int16_t error) {
    return error == PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS ? PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE
                                                             : error;
}

// Returns the handlers of another kind of group that has members and serves classic requests, or
// NULL.
static const struct kafka_classic_calls *classic_calls_of(const struct coord_group *group) {
    return coord_group_has_members(group) ? kafka_kind_calls(group->kind)->classic_calls : NULL;
}

// JOINGROUP

// Member ids begin with the same prefix as in Kafka, since assignors sort by them and tools show
// them.
static struct rt_bytes member_id_new(struct kafka_group_call *call, struct rt_bytes prefix) {
    uint16_t words[8];
    rt_machine_entropy(rt_loop_machine(call->group->groups->loop), words, sizeof(words));
    if (prefix.size > ID_PREFIX_MAX) prefix.size = ID_PREFIX_MAX;
    prefix.size = rt_utf8_valid_size(prefix);
    return rt_bytes_of(
        rt_arena_print(&call->request->arena, "%s-%04x%04x-%04x-%04x-%04x-%04x%04x%04x",
                       rt_arena_text(&call->request->arena, prefix), words[0], words[1], words[2],
                       words[3], words[4], words[5], words[6], words[7]));
}

struct kafka_classic_profile kafka_classic_profile_of(struct kafka_group_call *call) {
    const struct proto_kafka_join_group_request *body = call->request->body;
    struct kafka_member_protocol *protocols =
        rt_arena_zero(&call->request->arena, body->protocols_count + 1, sizeof(*protocols));
    for (size_t i = 0; i < body->protocols_count; i++)
        protocols[i] =
            (struct kafka_member_protocol){body->protocols[i].name, body->protocols[i].metadata};
    int32_t rebalance_ms =
        body->rebalance_timeout_ms < 0 ? body->session_timeout_ms : body->rebalance_timeout_ms;
    return (struct kafka_classic_profile){.id = body->member_id,
                                          .instance_id = body->group_instance_id,
                                          .client_id = call->request->header.client_id,
                                          .client_host = rt_bytes_of(call->client_host),
                                          .session_ms = (uint32_t)body->session_timeout_ms,
                                          .rebalance_ms = (uint32_t)rebalance_ms,
                                          .protocols = protocols,
                                          .protocol_count = body->protocols_count};
}

static int16_t join_check_and_claim_group(struct coord_group *group,
                                          const struct proto_kafka_join_group_request *body) {
    const struct kafka_settings *settings = kafka_server_of(group)->settings;
    if (body->session_timeout_ms < settings->session_min_ms ||
        body->session_timeout_ms > settings->session_max_ms)
        return PROTO_KAFKA_INVALID_SESSION_TIMEOUT;
    if (!body->protocol_type.size || !body->protocols_count ||
        body->protocols_count > KAFKA_CLASSIC_PROTOCOLS_MAX)
        return PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (classic_calls_of(group)) return 0;
    if (body->member_id.size && !kafka_classic_of(group)) return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    int16_t error = kafka_group_claim_for_kind(group, &kafka_classic_kind);
    return error == PROTO_KAFKA_GROUP_ID_NOT_FOUND ? PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL
                                                   : error;
}

static void join_group_serve(struct kafka_group_call *call) {
    const struct proto_kafka_join_group_request *body = call->request->body;
    struct proto_kafka_join_group_response *response = call->request->response;
    struct coord_group *group = call->group;
    int16_t error = join_check_and_claim_group(group, body);
    if (error) return kafka_group_call_fail(call, error);
    const struct rt_bytes prefix =
        body->group_instance_id.size ? body->group_instance_id : call->request->header.client_id;
    response->member_id = body->member_id.size ? body->member_id : member_id_new(call, prefix);
    if (classic_calls_of(group)) return classic_calls_of(group)->join(call);
    struct kafka_classic *classic = kafka_classic_of(group);
    struct kafka_classic_join join = {.profile = kafka_classic_profile_of(call),
                                      .protocol_type = body->protocol_type,
                                      .takes_invitation =
                                          call->request->header.api_version >= INVITATION_SINCE};
    size_t bytes = kafka_classic_profile_bytes(&join.profile) + body->protocol_type.size;
    join.may_grow =
        classic->bytes + bytes <= broker_service_message_size_max(group->groups->service) &&
        coord_group_has_memory(group, bytes);
    if (!body->member_id.size) join.new_id = response->member_id;
    error = kafka_classic_join(classic, &join, call, coord_now_ms(group->groups));
    kafka_classic_update_timer_and_memory(group);
    if (error) kafka_group_call_fail(call, error);
}

static void join_request_withdraw(struct kafka_group_call *call) {
    const struct proto_kafka_join_group_response *response = call->request->response;
    if (!kafka_classic_of(call->group))
        return kafka_kind_calls(call->group->kind)->classic_calls->withdraw_join(call);
    kafka_classic_withdraw_request(kafka_classic_of(call->group), response->member_id);
}

static void join_fail(struct kafka_request *request, size_t index, int16_t error) {
    const struct proto_kafka_join_group_request *body = request->body;
    struct proto_kafka_join_group_response *response = request->response;
    (void)index;
    response->error_code = error;
    if (error != PROTO_KAFKA_MEMBER_ID_REQUIRED) response->member_id = body->member_id;
}

void kafka_join_group_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_READ,
                                               .run = join_group_serve,
                                               .fail = join_fail,
                                               .withdraw = join_request_withdraw};
    const struct proto_kafka_join_group_request *body = request->body;
    kafka_group_request_run(request, &body->group_id, 1, &api);
}

// SYNCGROUP

static void sync_group_serve(struct kafka_group_call *call) {
    const struct proto_kafka_sync_group_request *body = call->request->body;
    struct coord_group *group = call->group;
    struct kafka_classic *classic = kafka_classic_of(group);
    if (classic_calls_of(group)) return classic_calls_of(group)->sync(call);
    if (!classic) return kafka_group_call_fail(call, PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    struct kafka_classic_share *shares =
        rt_arena_zero(&call->request->arena, body->assignments_count + 1, sizeof(*shares));
    size_t bytes = 0;
    for (size_t i = 0; i < body->assignments_count; i++) {
        shares[i] = (struct kafka_classic_share){body->assignments[i].member_id,
                                                 body->assignments[i].assignment};
        bytes += shares[i].assignment.size;
    }
    // Even in a namespace without free memory, admitted members still get assignments of usual
    // size.
    if (bytes > classic->bytes && !coord_group_has_memory(group, bytes))
        return kafka_group_call_fail(call, PROTO_KAFKA_GROUP_MAX_SIZE_REACHED);
    const struct kafka_classic_sync sync = {
        .sender = {body->member_id, body->group_instance_id, body->generation_id},
        .protocol_type = body->protocol_type,
        .protocol = body->protocol_name,
        .shares = shares,
        .share_count = body->assignments_count};
    int16_t error = kafka_classic_sync(classic, &sync, call, coord_now_ms(group->groups));
    kafka_classic_update_timer_and_memory(group);
    if (error) kafka_group_call_fail(call, error);
}

static void sync_request_withdraw(struct kafka_group_call *call) {
    const struct proto_kafka_sync_group_request *body = call->request->body;
    kafka_classic_withdraw_request(kafka_classic_of(call->group), body->member_id);
}

static void sync_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct proto_kafka_sync_group_response *response = request->response;
    (void)index;
    response->error_code = member_error(error);
}

void kafka_sync_group_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_READ,
                                               .run = sync_group_serve,
                                               .fail = sync_fail,
                                               .withdraw = sync_request_withdraw};
    const struct proto_kafka_sync_group_request *body = request->body;
    kafka_group_request_run(request, &body->group_id, 1, &api);
}

// HEARTBEAT

static void heartbeat_serve(struct kafka_group_call *call) {
    const struct proto_kafka_heartbeat_request *body = call->request->body;
    const struct kafka_classic_sender sender = {body->member_id, body->group_instance_id,
                                                body->generation_id};
    struct kafka_classic *classic = kafka_classic_of(call->group);
    if (classic_calls_of(call->group)) return classic_calls_of(call->group)->heartbeat(call);
    if (!classic) return kafka_group_call_fail(call, PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    kafka_group_call_fail(
        call, kafka_classic_heartbeat(classic, &sender, coord_now_ms(call->group->groups)));
}

static void heartbeat_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct proto_kafka_heartbeat_response *response = request->response;
    (void)index;
    response->error_code = member_error(error);
}

void kafka_heartbeat_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {
        .operation = BROKER_OP_READ, .run = heartbeat_serve, .fail = heartbeat_fail};
    const struct proto_kafka_heartbeat_request *body = request->body;
    kafka_group_request_run(request, &body->group_id, 1, &api);
}

// LEAVEGROUP

static void members_leave(struct kafka_classic *classic, struct kafka_request *request,
                          uint64_t now_ms) {
    const struct proto_kafka_leave_group_request *body = request->body;
    struct proto_kafka_leave_group_response *response = request->response;
    if (request->header.api_version < KAFKA_LEAVE_MEMBERS_SINCE)
        response->error_code = kafka_classic_leave(
            classic, &(struct kafka_classic_sender){.id = body->member_id}, now_ms);
    response->members =
        PROTO_KAFKA_NEW(&request->arena, leave_group_response_member, body->members_count);
    response->members_count = body->members_count;
    for (size_t i = 0; i < body->members_count; i++) {
        const struct kafka_classic_sender sender = {
            .id = body->members[i].member_id, .instance_id = body->members[i].group_instance_id};
        response->members[i] = (struct proto_kafka_leave_group_response_member){
            .member_id = sender.id,
            .group_instance_id = sender.instance_id,
            .error_code = kafka_classic_leave(classic, &sender, now_ms)};
    }
    kafka_classic_advance(classic, now_ms);
}

// The last member to leave is answered only once the empty group is stored; otherwise the next
// coordinator would wait for it.
static void leave_group_serve(struct kafka_group_call *call) {
    struct kafka_classic *classic = kafka_classic_of(call->group), empty = {0};
    if (classic_calls_of(call->group)) return classic_calls_of(call->group)->leave(call);
    members_leave(classic ? classic : &empty, call->request, coord_now_ms(call->group->groups));
    if (!classic) return kafka_group_call_end(call);
    kafka_classic_update_timer_and_memory(call->group);
    if (!classic->is_storing) return kafka_group_call_end(call);
    rt_err err = coord_group_append(call->group, NULL, 0, &call->write);
    if (err) kafka_group_call_fail(call, kafka_append_error(err));
}

static void leave_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct proto_kafka_leave_group_response *response = request->response;
    (void)index;
    response->error_code = error;
    response->members_count = 0;
}

void kafka_leave_group_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {
        .operation = BROKER_OP_READ, .run = leave_group_serve, .fail = leave_fail};
    const struct proto_kafka_leave_group_request *body = request->body;
    kafka_group_request_run(request, &body->group_id, 1, &api);
}
