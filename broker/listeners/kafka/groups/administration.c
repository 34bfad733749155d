// DescribeGroups and ListGroups.
#include <string.h>

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/groups/classic/kind.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/service/groups/coordinator.h"
#include "proto/kafka/groups.h"
#include "runtime/log.h"

enum { GROUP_NOT_FOUND_SINCE = 6, FILTER_ITEMS_MAX = 64 };

// A group that has only offsets counts as an empty classic one.
static struct coord_group_summary summary_of(const struct coord_group *group) {
    return group->kind ? group->kind->summarize(group)
                       : (struct coord_group_summary){.state = "Empty"};
}

// DESCRIBEGROUPS

static void members_describe(const struct kafka_classic *classic,
                             struct proto_kafka_describe_groups_response_group *answer,
                             struct rt_arena *arena) {
    bool is_stable = classic->state == KAFKA_CLASSIC_STABLE;
    if (is_stable) answer->protocol_data = rt_arena_copy(arena, rt_buf_bytes(&classic->protocol));
    answer->members =
        PROTO_KAFKA_NEW(arena, describe_groups_response_member, HASH_COUNT(classic->members));
    for (struct kafka_classic_member *each = classic->members; each; each = each->hh.next) {
        struct proto_kafka_describe_groups_response_member *member =
            &answer->members[answer->members_count++];
        member->member_id = rt_arena_copy(arena, each->profile.id);
        member->group_instance_id = kafka_classic_instance_id(each, arena);
        member->client_id = rt_arena_copy(arena, each->profile.client_id);
        member->client_host = rt_arena_copy(arena, each->profile.client_host);
        if (!is_stable) continue;
        member->member_metadata =
            rt_arena_copy(arena, kafka_classic_member_metadata(classic, each));
        member->member_assignment = rt_arena_copy(arena, rt_buf_bytes(&each->assignment));
    }
}

static void group_describe(struct kafka_group_call *call) {
    const struct proto_kafka_describe_groups_response *response = call->request->response;
    struct proto_kafka_describe_groups_response_group *answer = &response->groups[call->index];
    const struct kafka_classic *classic = kafka_classic_of(call->group);
    struct rt_arena *arena = &call->request->arena;
    if (!coord_group_exists(call->group) || (call->group->kind && !classic)) {
        answer->group_state = RT_BYTES_LITERAL("Dead");
        answer->error_message = rt_bytes_of(
            rt_arena_print(arena, "Group %s %s.", rt_arena_text(arena, answer->group_id),
                           call->group->kind ? "is not a classic group" : "not found"));
        return kafka_group_call_fail(call,
                                     call->request->header.api_version >= GROUP_NOT_FOUND_SINCE
                                         ? PROTO_KAFKA_GROUP_ID_NOT_FOUND
                                         : 0);
    }
    int16_t error = kafka_request_grow_memory(call->request, classic ? classic->bytes : 0);
    if (error) return kafka_group_call_fail(call, error);
    const struct coord_group_summary summary = summary_of(call->group);
    answer->group_state = rt_bytes_of(summary.state);
    answer->protocol_type = rt_arena_copy(arena, summary.protocol_type);
    if (classic) members_describe(classic, answer, arena);
    kafka_group_call_end(call);
}

static void describe_fail(struct kafka_request *request, size_t index, int16_t error) {
    const struct proto_kafka_describe_groups_response *response = request->response;
    response->groups[index].error_code = error;
}

static void on_group_operations_checked(struct kafka_request *request,
                                        const enum kafka_verdict *verdicts) {
    const struct proto_kafka_describe_groups_response *response = request->response;
    for (size_t i = 0; i < response->groups_count; i++) {
        if (!response->groups[i].error_code)
            response->groups[i].authorized_operations =
                kafka_authorized_operations(BROKER_ON_GROUP, verdicts, i);
    }
    kafka_request_answer(request);
}

static void describe_finish(struct kafka_request *request) {
    const struct proto_kafka_describe_groups_request *body = request->body;
    if (!body->include_authorized_operations) return kafka_request_answer(request);
    kafka_groups_check_operations(request, body->groups, body->groups_count,
                                  on_group_operations_checked);
}

void kafka_describe_groups_handle(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DESCRIBE,
                                               .run = group_describe,
                                               .fail = describe_fail,
                                               .finish = describe_finish,
                                               .takes_empty_name = true};
    const struct proto_kafka_describe_groups_request *body = request->body;
    struct proto_kafka_describe_groups_response *response = request->response;
    response->groups =
        PROTO_KAFKA_NEW(&request->arena, describe_groups_response_group, body->groups_count);
    response->groups_count = body->groups_count;
    for (size_t i = 0; i < body->groups_count; i++) response->groups[i].group_id = body->groups[i];
    kafka_group_request_run(request, body->groups, body->groups_count, &api);
}

// LISTGROUPS. The request's state is a buffer with the groups that were found.

static bool filter_accepts_word(const struct rt_bytes *filter, size_t count, const char *word) {
    for (size_t i = 0; i < count; i++) {
        if (filter[i].size == strlen(word) &&
            strncasecmp((const char *)filter[i].data, word, filter[i].size) == 0)
            return true;
    }
    return !count;
}

static void groups_collect(struct kafka_request *request, void *state) {
    const struct proto_kafka_list_groups_request *body = request->body;
    const struct coord_group_space *space =
        coord_machine_namespace(state, rt_bytes_of(request->conn->space));
    if (!space || kafka_request_grow_memory(
                      request, kafka_request_estimate(request, 0, HASH_COUNT(space->groups))))
        return;
    for (struct coord_group *group = space->groups; group; group = group->hh.next) {
        const struct coord_group_summary summary = summary_of(group);
        const char *type = group->kind ? group->kind->name : kafka_classic_kind.name;
        if (!coord_group_exists(group) || coord_group_is_of_deleted_namespace(group) ||
            !filter_accepts_word(body->states_filter, body->states_filter_count, summary.state) ||
            !filter_accepts_word(body->types_filter, body->types_filter_count, type))
            continue;
        const struct proto_kafka_list_groups_response_group item = {
            .group_id = rt_arena_copy(&request->arena, group->name),
            .protocol_type = rt_arena_copy(&request->arena, summary.protocol_type),
            .group_state = rt_bytes_of(summary.state),
            .group_type = rt_bytes_of(type)};
        rt_buf_append(request->state, RT_BYTES(&item, sizeof(item)));
    }
}

static void list_answer(struct kafka_request *request, int16_t error, size_t count) {
    struct proto_kafka_list_groups_response *response = request->response;
    response->error_code = error;
    response->groups_count = count;
    kafka_request_answer(request);
}

static void on_group_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    const struct proto_kafka_list_groups_response *response = request->response;
    size_t kept = 0;
    for (size_t i = 0; i < response->groups_count; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED)
            return list_answer(request, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS, 0);
        if (verdicts[i] == KAFKA_PERMITTED) response->groups[kept++] = response->groups[i];
    }
    // Logs a hint, since a monitor gets no error that would tell why it sees no group.
    if (!kept && response->groups_count &&
        rt_log_allows(&request->server->log_limit, KAFKA_LISTENER))
        rt_log_info(KAFKA_LISTENER,
                    "listed none of the groups; a role that monitors those of other roles needs an "
                    "ACL for Describe on the Group * role=%s namespace=%s",
                    request->conn->principal.role ? request->conn->principal.role : "",
                    request->conn->space);
    list_answer(request, 0, kept);
}

static void on_groups_listed(struct kafka_request *request, int16_t error) {
    struct proto_kafka_list_groups_response *response = request->response;
    struct rt_buf *found = request->state;
    size_t count = response->groups_count = found->size / sizeof(*response->groups);
    response->groups = PROTO_KAFKA_NEW(&request->arena, list_groups_response_group, count);
    if (count) memcpy(response->groups, found->data, found->size);
    rt_buf_fini(found);
    if (error) return list_answer(request, error, 0);
    struct broker_access *accesses = rt_arena_zero(&request->arena, count + 1, sizeof(*accesses));
    for (size_t i = 0; i < count; i++) {
        accesses[i] =
            kafka_group_access(request->conn, response->groups[i].group_id, BROKER_OP_DESCRIBE);
        accesses[i].query.or_cluster = BROKER_OP_DESCRIBE;
        accesses[i].is_quiet = true;
    }
    kafka_request_check_access(request, accesses, count, on_group_access_checked);
}

void kafka_list_groups_handle(struct kafka_request *request) {
    const struct proto_kafka_list_groups_request *body = request->body;
    if (body->states_filter_count + body->types_filter_count > FILTER_ITEMS_MAX)
        return list_answer(request, PROTO_KAFKA_INVALID_REQUEST, 0);
    request->state = rt_arena_zero(&request->arena, 1, sizeof(struct rt_buf));
    kafka_machines_visit(request, kafka_group_machines(request->server), groups_collect,
                         on_groups_listed);
}
