// DeleteGroups, one group after the other. A deletion drops the group's position in each of its
// topics, so the client needs the right to read each one that exists. For committed offsets an ACL
// that allows Delete on the group is enough, as in Kafka.
//
// The coordinator lists the topics, and the connection's loop checks them. The coordinator then
// deletes the group unless it has gained other topics meanwhile.
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/sets.h"
#include "broker/listeners/kafka/fetch/targets.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/service/groups/coordinator.h"
#include "proto/kafka/groups.h"

enum { CHECKS_MAX = 3 };

struct deletion {
    struct kafka_targets targets;  // first: both are the request's state
    struct kafka_request *request;
    struct proto_kafka_delete_groups_response_result *result;  // of the group under way
    bool checks_offsets, checks_backlogs;
    struct kafka_name_set topics;  // they are permitted, unless `has_new_topics`
    bool has_new_topics;
    unsigned checks;
};

// ON THE COORDINATOR'S LOOP

static void unchecked_topics_collect(struct deletion *self, const struct coord_group *group) {
    struct rt_buf list = {0};
    const struct coord_stored *each = group->records[COORD_SECTION_OFFSETS];
    for (; each && self->checks_offsets; each = each->hh.next) {
        const struct rt_bytes topic = coord_stored_offset(each, COORD_SECTION_OFFSETS).topic;
        rt_buf_append(&list, RT_BYTES(&topic, sizeof(topic)));
    }
    if (self->checks_backlogs && group->kind && group->kind->list_topics)
        group->kind->list_topics(group, &list, &self->request->arena);
    struct rt_bytes *names = (void *)list.data;
    size_t count = list.size / sizeof(*names);
    for (size_t i = 0; i < count && !self->has_new_topics; i++)
        self->has_new_topics = !kafka_name_set_has(self->topics, names[i]);
    if (self->has_new_topics)
        self->topics = kafka_name_set_from(names, count, &self->request->arena);
    rt_buf_fini(&list);
}

static void group_delete_serve(struct kafka_group_call *call) {
    struct deletion *self = call->request->state;
    struct coord_group *group = call->group;
    if (!coord_group_exists(group))
        return kafka_group_call_fail(call, PROTO_KAFKA_GROUP_ID_NOT_FOUND);
    if (coord_group_has_members(group))
        return kafka_group_call_fail(call, PROTO_KAFKA_NON_EMPTY_GROUP);
    unchecked_topics_collect(self, group);
    if (self->has_new_topics) {
        size_t bytes = kafka_request_estimate(call->request, self->topics.items_count, 0);
        return kafka_group_call_fail(call, kafka_request_grow_memory(call->request, bytes));
    }
    if (group->kind && kafka_kind_calls(group->kind)->prepare_deletion)
        return kafka_kind_calls(group->kind)->prepare_deletion(group, call);
    kafka_group_call_delete(call);
}

// ON THE CONNECTION'S LOOP

static void group_call_start(struct deletion *self);

static void next_group_delete(struct kafka_request *request) {
    const struct proto_kafka_delete_groups_response *response = request->response;
    struct deletion *self = request->state;
    if (self->result == response->results + response->results_count)
        return kafka_request_answer(request);
    if (request->conn->is_closed) return kafka_request_disconnect(request, NULL);
    const struct broker_principal *principal = &request->conn->principal;
    const struct broker_access access =
        kafka_group_access(request->conn, self->result->group_id, BROKER_OP_DELETE);
    self->checks_backlogs = !broker_principal_is_superuser(principal);
    self->checks_offsets =
        broker_principal_ruling(principal, &access).verdict != BROKER_RULES_ALLOW;
    self->topics.items_count = self->checks = 0;
    group_call_start(self);
}

static void group_deletion_end(struct deletion *self, int16_t error) {
    self->result++->error_code = error;
    kafka_request_yield(self->request, next_group_delete);
}

static void on_topics_checked(struct kafka_targets *targets) {
    struct deletion *self = rt_container_of(targets, struct deletion, targets);
    for (size_t i = 0; i < targets->count; i++) {
        enum kafka_presence presence = targets->lookup.topics[i].presence;
        int16_t error = targets->errors[i];
        if (!error || presence == KAFKA_TOPIC_ABSENT || presence == KAFKA_TOPIC_ILLEGAL) continue;
        bool is_denied =
            presence == KAFKA_TOPIC_EXISTS && error == PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return group_deletion_end(self,
                                  is_denied ? error : PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    }
    group_call_start(self);
}

static void deletion_fail(struct kafka_request *request, size_t index, int16_t error) {
    const struct deletion *self = request->state;
    (void)index;  // each call has one group
    self->result->error_code = error;
}

static void deletion_finish(struct kafka_request *request) {
    struct deletion *self = request->state;
    int16_t error = self->result->error_code;
    if (error || !self->has_new_topics) {
        if (error != PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED)
            kafka_change_audit(request, "group", self->result->group_id, NULL, error);
        return group_deletion_end(self, error);
    }
    if (self->checks++ == CHECKS_MAX)
        return group_deletion_end(self, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    kafka_targets_init(&self->targets, request, self->topics.items_count);
    for (size_t i = 0; i < self->topics.items_count; i++)
        self->targets.keys[i].name = self->topics.items[i];
    kafka_targets_find(&self->targets, broker_topic_access(NULL, BROKER_OP_READ),
                       on_topics_checked);
}

static void group_call_start(struct deletion *self) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DELETE,
                                               .run = group_delete_serve,
                                               .fail = deletion_fail,
                                               .finish = deletion_finish,
                                               .takes_empty_name = true};
    self->has_new_topics = false;
    kafka_group_request_run(self->request, &self->result->group_id, 1, &api);
}

void kafka_delete_groups_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_groups_request *body = request->body;
    struct proto_kafka_delete_groups_response *response = request->response;
    struct deletion *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->result = response->results =
        PROTO_KAFKA_NEW(&request->arena, delete_groups_response_result, body->groups_names_count);
    response->results_count = body->groups_names_count;
    for (size_t i = 0; i < body->groups_names_count; i++)
        response->results[i].group_id = body->groups_names[i];
    next_group_delete(request);
}
