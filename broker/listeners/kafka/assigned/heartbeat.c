#include "broker/listeners/kafka/assigned/heartbeat.h"

#include "broker/listeners/kafka/assigned/plan.h"
#include "broker/listeners/kafka/assigned/topic_access.h"
#include "broker/listeners/kafka/assigned/upgrade.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/names.h"
#include "proto/kafka/assigned.h"

enum { ID_SIZE_MAX = 1024 };

struct heartbeat {
    const struct coord_group_kind *kind;
    struct rt_bytes group;
    struct kafka_beat_call call;
    struct rt_bytes pattern;  // that is being matched
    struct kafka_topic_match match;
    struct kafka_upgrade upgrade;
    int16_t error;
    const char *message;  // NULL: none
};

// THE ANSWER

static void heartbeat_answer(struct kafka_request *request) {
    const struct heartbeat *self = request->state;
    struct proto_kafka_consumer_group_heartbeat_response answer = {.error_code = self->error};
    if (self->message) answer.error_message = rt_bytes_of(self->message);
    if (!self->error) {
        answer.member_id = self->call.beat.member_id;
        answer.member_epoch = self->call.epoch;
        answer.heartbeat_interval_ms = self->call.interval_ms;
    }
    if (!self->error && self->call.assignment.items) {
        answer.assignment = PROTO_KAFKA_NEW(&request->arena, assignment, 1);
        answer.assignment->topic_partitions = kafka_partition_set_to_topics(
            self->call.assignment, &answer.assignment->topic_partitions_count, &request->arena);
    }
    // Both responses have the same fields.
    _Static_assert(sizeof(answer) == sizeof(struct proto_kafka_share_group_heartbeat_response), "");
    memcpy(request->response, &answer, sizeof(answer));
    kafka_request_answer(request);
}

static void heartbeat_refuse(struct kafka_request *request, int16_t error, const char *message) {
    struct heartbeat *self = request->state;
    self->error = error;
    self->message = message;
    heartbeat_answer(request);
}

// AT THE COORDINATOR

static bool needs_upgrade_from_classic(const struct heartbeat *self,
                                       const struct coord_group *group) {
    return self->call.beat.epoch == KAFKA_EPOCH_JOINS && self->kind->type == KAFKA_GROUP_CONSUMER &&
           group->kind && group->kind->type == KAFKA_GROUP_CLASSIC &&
           group->kind->summarize(group).has_members;
}

static void heartbeat_submit(struct kafka_group_call *call) {
    struct heartbeat *self = call->request->state;
    struct coord_group *group = call->group;
    int16_t error = 0;
    if (needs_upgrade_from_classic(self, group)) return kafka_upgrade_run(&self->upgrade, call);
    if (self->call.beat.epoch == KAFKA_EPOCH_JOINS)
        error = kafka_group_claim_for_kind(group, self->kind);
    else if (group->kind != self->kind)
        error = PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    if (error == PROTO_KAFKA_GROUP_ID_NOT_FOUND)
        self->message = "The group has another type. No group changes to or from a share group.";
    if (error) return kafka_group_call_fail(call, error);
    kafka_group_state_queue_heartbeat(call, &self->call);
}

static void group_call_fail(struct kafka_request *request, size_t index, int16_t error) {
    (void)index;  // there is one group
    ((struct heartbeat *)request->state)->error = error;
}

static void pattern_match_start(struct kafka_request *request, struct rt_bytes pattern);
static void group_call_start(struct kafka_request *request);

static void on_group_call_done(struct kafka_request *request) {
    struct heartbeat *self = request->state;
    if (self->upgrade.refusal) self->message = self->upgrade.refusal;
    if (!self->error && self->upgrade.needs_lookup)
        return kafka_upgrade_look_up_topics(&self->upgrade, request, group_call_start);
    if (self->error || !self->call.due_pattern.size || self->call.has_tried_pattern)
        return heartbeat_answer(request);
    pattern_match_start(request, self->call.due_pattern);
}

static void group_call_start(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_READ,
                                               .run = heartbeat_submit,
                                               .fail = group_call_fail,
                                               .finish = on_group_call_done};
    kafka_group_request_run(request, &((struct heartbeat *)request->state)->group, 1, &api);
}

// PATTERNS. They are matched here, where the member's permissions are known.

// Called when the pattern cannot be matched now. An existing member keeps the topics matched
// before; a joining one has to retry.
static void on_pattern_match_unavailable(struct kafka_request *request) {
    const struct heartbeat *self = request->state;
    if (self->call.beat.epoch != KAFKA_EPOCH_JOINS) return group_call_start(request);
    heartbeat_refuse(request, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS, NULL);
}

static void on_matched_topics_checked(struct kafka_request *request,
                                      const enum kafka_verdict *verdicts) {
    struct heartbeat *self = request->state;
    struct kafka_name_set all = self->match.names, permitted = {.items = all.items};
    for (size_t i = 0; i < all.items_count; i++) {
        if (verdicts[i] == KAFKA_UNDECIDED) return on_pattern_match_unavailable(request);
        if (verdicts[i] == KAFKA_PERMITTED) permitted.items[permitted.items_count++] = all.items[i];
    }
    if (permitted.items_count > KAFKA_MEMBER_TOPICS_MAX)
        return heartbeat_refuse(request, PROTO_KAFKA_INVALID_REQUEST,
                                "The pattern matches more than 10000 topics.");
    self->call.beat.matched = permitted;
    group_call_start(request);
}

static void on_pattern_matched(struct kafka_request *request) {
    struct heartbeat *self = request->state;
    if (!self->match.names.items) return on_pattern_match_unavailable(request);
    kafka_group_topics_check(request, self->group, self->match.names, KAFKA_TOPICS_FILTERED,
                             on_matched_topics_checked);
}

static void on_match_memory_granted(struct kafka_request *request) {
    struct heartbeat *self = request->state;
    struct rt_why why = {{0}};
    self->call.has_tried_pattern = true;
    self->match = (struct kafka_topic_match){.request = request, .done = on_pattern_matched};
    if (kafka_topic_match_start(&self->match, self->pattern, &why))
        heartbeat_refuse(request, PROTO_KAFKA_INVALID_REGULAR_EXPRESSION,
                         rt_arena_print(&request->arena, "The pattern is invalid: %s", why.text));
}

static void pattern_match_start(struct kafka_request *request, struct rt_bytes pattern) {
    ((struct heartbeat *)request->state)->pattern = pattern;
    if (kafka_request_reserve(request, KAFKA_LIST_BYTES, on_match_memory_granted))
        on_match_memory_granted(request);
}

// PERMISSIONS

static void on_named_topics_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    const struct kafka_beat *beat = &((struct heartbeat *)request->state)->call.beat;
    int16_t error = kafka_group_topics_error(verdicts, beat->named.items_count);
    if (error) return heartbeat_refuse(request, error, NULL);
    if (beat->pattern.size) return pattern_match_start(request, beat->pattern);
    group_call_start(request);
}

static void on_group_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    const struct heartbeat *self = request->state;
    if (verdicts[0] == KAFKA_DENIED)
        return heartbeat_refuse(request, PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED, NULL);
    if (self->call.beat.epoch < KAFKA_EPOCH_JOINS) return group_call_start(request);
    kafka_group_topics_check(request, self->group, self->call.beat.named, KAFKA_TOPICS_DESCRIBED,
                             on_named_topics_checked);
}

// THE REQUEST

static void consumer_heartbeat_read(struct kafka_request *request, struct heartbeat *self) {
    const struct proto_kafka_consumer_group_heartbeat_request *body = request->body;
    struct rt_arena *arena = &request->arena;
    self->group = body->group_id;
    self->call.beat =
        (struct kafka_beat){.member_id = body->member_id,
                            .instance_id = body->instance_id,
                            .rack_id = body->rack_id,
                            .assignor = body->server_assignor,
                            .pattern = body->subscribed_topic_regex,
                            .epoch = body->member_epoch,
                            .rebalance_timeout_ms = body->rebalance_timeout_ms,
                            .named = kafka_name_set_from(body->subscribed_topic_names,
                                                         body->subscribed_topic_names_count, arena),
                            .owned = kafka_partition_set_from_topics(
                                body->topic_partitions, body->topic_partitions_count, arena)};
    if (request->header.api_version || body->member_epoch || body->member_id.size) return;
    unsigned long long random[2];
    rt_random_fill(rt_loop_random(request->server->loop), random, sizeof(random));
    self->call.beat.member_id =
        rt_bytes_of(rt_arena_print(arena, "%016llx%016llx", random[0], random[1]));
}

static void share_heartbeat_read(struct kafka_request *request, struct heartbeat *self) {
    const struct proto_kafka_share_group_heartbeat_request *body = request->body;
    self->group = body->group_id;
    self->call.beat = (struct kafka_beat){
        .member_id = body->member_id,
        .rack_id = body->rack_id,
        .epoch = body->member_epoch,
        .named = kafka_name_set_from(body->subscribed_topic_names,
                                     body->subscribed_topic_names_count, &request->arena),
        .owned = kafka_partition_set_new(0, &request->arena)};
}

// Returns NULL if the heartbeat is valid.
static const char *heartbeat_validate(const struct kafka_beat *beat) {
    if (!beat->member_id.size || (beat->instance_id.data && !beat->instance_id.size))
        return "The member id or instance id is empty.";
    if (beat->member_id.size > ID_SIZE_MAX || beat->instance_id.size > ID_SIZE_MAX ||
        beat->rack_id.size > ID_SIZE_MAX)
        return "The ids of member, instance and rack may have at most 1024 bytes.";
    if (beat->epoch < (beat->instance_id.size ? KAFKA_EPOCH_AWAY : KAFKA_EPOCH_LEAVES))
        return "The member epoch is invalid.";
    if (beat->named.items_count > KAFKA_MEMBER_TOPICS_MAX)
        return "A member may have at most 10000 topics.";
    for (size_t i = 0; i < beat->named.items_count; i++) {
        if (!kafka_member_may_name(beat->named.items[i]))
            return "A topic of this type of group needs a name without tenant and namespace.";
    }
    if (beat->epoch != KAFKA_EPOCH_JOINS) return NULL;
    if (beat->rebalance_timeout_ms < 0) return "A joining member needs a rebalance timeout.";
    if (!beat->owned.items || beat->owned.items_count)
        return "A joining member needs an empty list of partitions.";
    return beat->named.items || beat->pattern.data ? NULL
                                                   : "A joining member needs a subscription.";
}

void kafka_assigned_heartbeat_handle(struct kafka_request *request,
                                     const struct coord_group_kind *kind) {
    struct heartbeat *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    struct kafka_beat *beat = &self->call.beat;
    self->kind = self->upgrade.kind = kind;
    self->upgrade.beat = &self->call;
    if (kind->type == KAFKA_GROUP_SHARE)
        share_heartbeat_read(request, self);
    else
        consumer_heartbeat_read(request, self);
    beat->client_id = request->header.client_id;
    const char *fault = self->group.size ? heartbeat_validate(beat) : "The group id is empty.";
    if (fault) return heartbeat_refuse(request, PROTO_KAFKA_INVALID_REQUEST, fault);
    if (beat->assignor.data &&
        !rt_bytes_equal(beat->assignor, RT_BYTES_LITERAL(KAFKA_ASSIGNOR_UNIFORM)) &&
        !rt_bytes_equal(beat->assignor, RT_BYTES_LITERAL(KAFKA_ASSIGNOR_RANGE)))
        return heartbeat_refuse(request, PROTO_KAFKA_UNSUPPORTED_ASSIGNOR,
                                "The assignors are uniform and range.");
    kafka_request_check_one(request, kafka_group_access(request->conn, self->group, BROKER_OP_READ),
                            on_group_checked);
}
