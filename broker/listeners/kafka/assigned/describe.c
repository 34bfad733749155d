// Both kinds of group are described as consumer groups; for share groups the result is converted at
// the end.
#include "broker/listeners/kafka/assigned/describe.h"

#include "broker/listeners/kafka/assigned/group_state.h"
#include "broker/listeners/kafka/assigned/plan.h"
#include "broker/listeners/kafka/assigned/topic_access.h"
#include "broker/listeners/kafka/core/memory.h"
#include "proto/kafka/assigned.h"

enum { MEMBER_TYPE_CLASSIC, MEMBER_TYPE_CONSUMER };

struct description {
    enum kafka_group_type type;
    bool includes_operations;
    struct kafka_name_set names;
    struct proto_kafka_consumer_group_describe_response_group *groups;
    struct kafka_name_set *topics;  // of each group; the client needs the permission for all
};

struct topic_name {
    UT_hash_handle hh;
    struct proto_kafka_uuid id;
    struct rt_bytes name;
};

// AT THE COORDINATOR

static struct rt_bytes optional_copy(struct rt_arena *arena, struct rt_bytes text) {
    return text.size ? rt_arena_copy(arena, text) : RT_BYTES(NULL, 0);
}

// Returns a table of the existing topics by id, and lists their names.
static struct topic_name *topics_index(const struct kafka_roster *roster,
                                       struct kafka_name_set *list, struct rt_arena *arena) {
    struct topic_name *table = NULL;
    list->items = rt_arena_zero(arena, HASH_COUNT(roster->topics), sizeof(*list->items));
    for (const struct kafka_roster_topic *topic = roster->topics; topic; topic = topic->hh.next) {
        if (!topic->partitions) continue;
        struct topic_name *item = rt_arena_zero(arena, 1, sizeof(*item));
        item->id = topic->id;
        item->name = list->items[list->items_count++] = rt_arena_copy(arena, topic->name);
        HASH_ADD(hh, table, id, sizeof(item->id), item);
    }
    return table;
}

static struct proto_kafka_described_assignment assignment_describe(struct kafka_partition_set set,
                                                                   struct topic_name *names,
                                                                   struct rt_arena *arena) {
    size_t count;
    const struct proto_kafka_topic_id_partitions *topics =
        kafka_partition_set_to_topics(set, &count, arena);
    struct proto_kafka_described_assignment out = {
        .topic_partitions = PROTO_KAFKA_NEW(arena, described_topic, count)};
    for (size_t i = 0; i < count; i++) {
        struct topic_name *found = NULL;
        HASH_FIND(hh, names, &topics[i].topic_id, sizeof(topics[i].topic_id), found);
        if (found)
            out.topic_partitions[out.topic_partitions_count++] =
                (struct proto_kafka_described_topic){found->id, found->name, topics[i].partitions,
                                                     topics[i].partitions_count};
    }
    return out;
}

static struct proto_kafka_consumer_group_describe_response_member member_describe(
    const struct kafka_roster_member *member, struct topic_name *names, struct rt_arena *arena) {
    const struct kafka_member_state *state = &member->state;
    struct kafka_name_set named =
        kafka_name_set_from(state->named.items, state->named.items_count, arena);
    return (struct proto_kafka_consumer_group_describe_response_member){
        .member_id = rt_arena_copy(arena, member->id),
        .instance_id = optional_copy(arena, state->instance_id),
        .rack_id = optional_copy(arena, state->rack_id),
        .member_epoch = state->epoch,
        .client_id = rt_arena_copy(arena, state->client_id),
        .client_host = rt_arena_copy(arena, state->client_host),
        .subscribed_topic_names = named.items,
        .subscribed_topic_names_count = named.items_count,
        .subscribed_topic_regex = optional_copy(arena, state->pattern),
        .assignment = assignment_describe(state->assigned, names, arena),
        .target_assignment = assignment_describe(member->target, names, arena),
        .member_type = kafka_member_is_classic(state) ? MEMBER_TYPE_CLASSIC : MEMBER_TYPE_CONSUMER};
}

void kafka_roster_describe_members(const struct kafka_roster *roster,
                                   struct proto_kafka_consumer_group_describe_response_group *out,
                                   struct kafka_name_set *topics, struct rt_arena *arena) {
    out->members = rt_arena_zero(arena, HASH_COUNT(roster->members), sizeof(*out->members));
    struct topic_name *names = topics_index(roster, topics, arena);
    for (const struct kafka_roster_member *member = roster->members; member;
         member = member->hh.next)
        out->members[out->members_count++] = member_describe(member, names, arena);
    HASH_CLEAR(hh, names);
}

static void group_describe(struct kafka_group_call *call) {
    struct description *self = call->request->state;
    struct rt_arena *arena = &call->request->arena;
    if (!call->group->kind || call->group->kind->type != self->type)
        return kafka_group_call_fail(call, PROTO_KAFKA_GROUP_ID_NOT_FOUND);
    const struct kafka_roster *roster = &((struct kafka_group_state *)call->group->state)->roster;
    if (roster->unknown_topics && !roster->digest)
        return kafka_group_call_fail(call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    int16_t error = kafka_request_grow_memory(call->request, kafka_roster_memory(roster));
    if (error) return kafka_group_call_fail(call, error);
    struct proto_kafka_consumer_group_describe_response_group *out = &self->groups[call->index];
    const char *assignor = roster->uses_range ? KAFKA_ASSIGNOR_RANGE : KAFKA_ASSIGNOR_UNIFORM;
    out->group_id = self->names.items[call->index];
    out->group_state = rt_bytes_of(kafka_group_state_summarize(call->group).state);
    out->group_epoch = out->assignment_epoch = roster->epoch.number;
    out->assignor_name = rt_bytes_of(roster->is_shared ? "simple" : assignor);
    kafka_roster_describe_members(roster, out, &self->topics[call->index], arena);
    kafka_group_call_end(call);
}

// AT THE CONNECTION

static void group_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct description *self = request->state;
    struct rt_bytes name = self->names.items[index];
    self->topics[index].items_count = 0;
    self->groups[index] = (struct proto_kafka_consumer_group_describe_response_group){
        .error_code = error, .group_id = name, .authorized_operations = INT32_MIN};
    if (error == PROTO_KAFKA_GROUP_ID_NOT_FOUND)
        self->groups[index].error_message = rt_bytes_of(rt_arena_print(
            &request->arena, "Group %s not found.", rt_arena_text(&request->arena, name)));
}

static struct proto_kafka_share_group_describe_response_group share_group_convert(
    const struct proto_kafka_consumer_group_describe_response_group *group,
    struct rt_arena *arena) {
    struct proto_kafka_share_group_describe_response_member *members =
        rt_arena_zero(arena, group->members_count, sizeof(*members));
    for (size_t i = 0; i < group->members_count; i++) {
        const struct proto_kafka_consumer_group_describe_response_member *from = &group->members[i];
        members[i] = (struct proto_kafka_share_group_describe_response_member){
            from->member_id,
            from->rack_id,
            from->member_epoch,
            from->client_id,
            from->client_host,
            from->subscribed_topic_names,
            from->subscribed_topic_names_count,
            from->assignment};
    }
    return (struct proto_kafka_share_group_describe_response_group){
        group->error_code,    group->error_message,        group->group_id,      group->group_state,
        group->group_epoch,   group->assignment_epoch,     group->assignor_name, members,
        group->members_count, group->authorized_operations};
}

// `verdicts` is NULL if the client has not asked for its authorized operations.
static void description_answer(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct description *self = request->state;
    size_t count = self->names.items_count;
    for (size_t i = 0; verdicts && i < count; i++) {
        if (!self->groups[i].error_code)
            self->groups[i].authorized_operations =
                kafka_authorized_operations(BROKER_ON_GROUP, verdicts, i);
    }
    if (self->type == KAFKA_GROUP_SHARE) {
        struct proto_kafka_share_group_describe_response *response = request->response;
        response->groups = rt_arena_zero(&request->arena, count, sizeof(*response->groups));
        response->groups_count = count;
        for (size_t i = 0; i < count; i++)
            response->groups[i] = share_group_convert(&self->groups[i], &request->arena);
    } else {
        struct proto_kafka_consumer_group_describe_response *response = request->response;
        response->groups = self->groups;
        response->groups_count = count;
    }
    kafka_request_answer(request);
}

static void on_topics_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct description *self = request->state;
    size_t count = self->names.items_count;
    for (size_t i = 0; i < count; i++) {
        int16_t error = kafka_group_topics_error(verdicts, self->topics[i].items_count);
        verdicts += self->topics[i].items_count;
        if (error) group_fail(request, i, error);
    }
    if (!self->includes_operations) return description_answer(request, NULL);
    kafka_groups_check_operations(request, self->names.items, count, description_answer);
}

static void topics_check(struct kafka_request *request) {
    const struct description *self = request->state;
    size_t total = 0, at = 0;
    for (size_t i = 0; i < self->names.items_count; i++) total += self->topics[i].items_count;
    struct broker_access *accesses = rt_arena_zero(&request->arena, total, sizeof(*accesses));
    for (size_t i = 0; i < self->names.items_count; i++) {
        for (size_t t = 0; t < self->topics[i].items_count; t++)
            accesses[at++] = kafka_group_topic_access(request, self->names.items[i],
                                                      self->topics[i].items[t], BROKER_OP_DESCRIBE);
    }
    kafka_request_check_access(request, accesses, total, on_topics_checked);
}

static void description_start(struct kafka_request *request, enum kafka_group_type type,
                              const struct rt_bytes *names, size_t count,
                              bool includes_operations) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DESCRIBE,
                                               .run = group_describe,
                                               .fail = group_fail,
                                               .finish = topics_check};
    struct rt_arena *arena = &request->arena;
    struct description *self = request->state = rt_arena_zero(arena, 1, sizeof(*self));
    self->type = type;
    self->includes_operations = includes_operations;
    self->names = kafka_name_set_from(names, count, arena);
    count = self->names.items_count;
    self->groups = PROTO_KAFKA_NEW(arena, consumer_group_describe_response_group, count);
    self->topics = rt_arena_zero(arena, count, sizeof(*self->topics));
    kafka_group_request_run(request, self->names.items, count, &api);
}

void kafka_consumer_group_describe_handle(struct kafka_request *request) {
    const struct proto_kafka_consumer_group_describe_request *body = request->body;
    description_start(request, KAFKA_GROUP_CONSUMER, body->group_ids, body->group_ids_count,
                      body->include_authorized_operations);
}

void kafka_share_group_describe_handle(struct kafka_request *request) {
    const struct proto_kafka_share_group_describe_request *body = request->body;
    description_start(request, KAFKA_GROUP_SHARE, body->group_ids, body->group_ids_count,
                      body->include_authorized_operations);
}
