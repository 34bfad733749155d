// Consumer groups whose partitions the broker assigns (KIP-848), and the configs of groups.
#include "broker/listeners/kafka/assigned/classic_requests.h"
#include "broker/listeners/kafka/assigned/configs.h"
#include "broker/listeners/kafka/assigned/describe.h"
#include "broker/listeners/kafka/assigned/group_state.h"
#include "broker/listeners/kafka/assigned/heartbeat.h"
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/groups/offsets_topic/log.h"
#include "proto/kafka/assigned.h"

enum { FIRST_COMMIT_WITH_EPOCH = 9 };

static const struct kafka_roster *roster_of(const struct coord_group *group) {
    return &((const struct kafka_group_state *)group->state)->roster;
}

static void *group_open(struct coord_group *group) {
    return kafka_group_state_new(group, false);
}

// Accepts a slightly old epoch, since a commit may race with the heartbeat that raises it, unless
// the member has given up a partition in between.
static int16_t member_epoch_check(struct coord_group *group,
                                  const struct kafka_member_claim *claim) {
    const struct kafka_roster *roster = roster_of(group);
    bool commits = claim->use == KAFKA_OFFSETS_COMMIT;
    if (claim->epoch < 0 && (!roster->members || (!commits && !claim->member_id.size))) return 0;
    const struct kafka_roster_member *member = kafka_roster_member(roster, claim->member_id);
    // Fences the member: on UNKNOWN_MEMBER_ID a classic one would rejoin and take the instance id
    // back.
    if (!member && kafka_roster_member_by_instance_id(roster, claim->instance_id))
        return PROTO_KAFKA_FENCED_INSTANCE_ID;
    if (!member) return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    bool is_classic = kafka_member_is_classic(&member->state);
    if (commits && !is_classic && claim->api_version < FIRST_COMMIT_WITH_EPOCH)
        return PROTO_KAFKA_UNSUPPORTED_VERSION;
    if (claim->epoch >= member->state.commit_epoch_min && claim->epoch <= member->state.epoch)
        return 0;
    return is_classic || claim->use == KAFKA_OFFSETS_TXN_COMMIT ? PROTO_KAFKA_ILLEGAL_GENERATION
                                                                : PROTO_KAFKA_STALE_MEMBER_EPOCH;
}

static bool group_subscribes_to(struct coord_group *group, struct rt_bytes topic) {
    return kafka_roster_topic(roster_of(group), topic) != NULL;
}

static void assigned_partitions_visit(const struct coord_group *group, coord_assigned_fn *each,
                                      void *context) {
    struct rt_arena arena = {0};
    struct proto_kafka_consumer_group_describe_response_group described = {0};
    kafka_roster_describe_members(roster_of(group), &described, &(struct kafka_name_set){0},
                                  &arena);
    for (size_t i = 0; i < described.members_count; i++) {
        const struct proto_kafka_consumer_group_describe_response_member *at =
            &described.members[i];
        for (size_t j = 0; j < at->assignment.topic_partitions_count; j++) {
            const struct proto_kafka_described_topic *topic = &at->assignment.topic_partitions[j];
            for (size_t k = 0; k < topic->partitions_count; k++)
                each(context, &(struct coord_assigned){at->client_id, at->client_host,
                                                       topic->topic_name, topic->partitions[k]});
        }
    }
    rt_arena_fini(&arena);
}

// `member` is NULL if the member has left.
static void member_write_to_offsets_log(struct kafka_shown_key key,
                                        const struct kafka_roster_member *member,
                                        struct kafka_offsets_log *log) {
    struct rt_arena arena = {0};
    struct kafka_shown_member shown;
    struct kafka_shown_assignment assignment;
    if (member) {
        const struct kafka_member_state *state = &member->state;
        shown = (struct kafka_shown_member){.instance_id = state->instance_id,
                                            .rack_id = state->rack_id,
                                            .client_id = state->client_id,
                                            .client_host = state->client_host,
                                            .topics = state->named.items,
                                            .topics_count = state->named.items_count,
                                            .pattern = state->pattern,
                                            .rebalance_timeout_ms = state->rebalance_timeout_ms};
        if (state->assignor.size) shown.assignor = state->assignor;
        assignment = (struct kafka_shown_assignment){
            .epoch = state->epoch,
            .previous_epoch = state->previous_epoch,
            .state = state->revoking.items_count ? KAFKA_SHOWN_UNREVOKED : KAFKA_SHOWN_STABLE};
        assignment.assigned =
            kafka_partition_set_to_topics(state->assigned, &assignment.assigned_count, &arena);
        assignment.revoking =
            kafka_partition_set_to_topics(state->revoking, &assignment.revoking_count, &arena);
    }
    key.type = KAFKA_SHOWN_MEMBER;
    kafka_offsets_log_put(log, key, member ? &shown : NULL);
    key.type = KAFKA_SHOWN_ASSIGNMENT;
    kafka_offsets_log_put(log, key, member ? &assignment : NULL);
    rt_arena_fini(&arena);
}

static void group_write_to_offsets_log(const struct coord_group *group, struct rt_bytes key,
                                       bool exists, struct kafka_offsets_log *log) {
    const struct kafka_shown_key shown_key = {KAFKA_SHOWN_CONSUMER_GROUP, group->name,
                                              .name = rt_bytes_skip(key, 1)};
    const struct kafka_roster *roster = exists ? roster_of(group) : NULL;
    if (key.size && key.data[0] == KAFKA_ROSTER_KEY_MEMBER)
        member_write_to_offsets_log(
            shown_key, roster ? kafka_roster_member(roster, shown_key.name) : NULL, log);
    if (key.size && key.data[0] == KAFKA_ROSTER_KEY_EPOCH)
        kafka_offsets_log_put(log, shown_key,
                              roster ? &(struct kafka_shown_consumer_group){roster->epoch.number}
                                     : NULL);
}

static const struct kafka_kind_calls calls = {.check_member = member_epoch_check,
                                              .show = group_write_to_offsets_log,
                                              .classic_calls = &kafka_consumer_classic_calls};

static const struct coord_group_kind kind = {.type = KAFKA_GROUP_CONSUMER,
                                             .name = "consumer",
                                             .has_offsets = true,
                                             .open = group_open,
                                             .apply = kafka_group_state_apply,
                                             .start = kafka_group_state_start,
                                             .close = kafka_group_state_close,
                                             .summarize = kafka_group_state_summarize,
                                             .subscribes_to = group_subscribes_to,
                                             .list_assigned = assigned_partitions_visit,
                                             .calls = &calls};

static void heartbeat_handle(struct kafka_request *request) {
    kafka_assigned_heartbeat_handle(request, &kind);
}

static void module_open(struct kafka_server *server) {
    kafka_group_kind_register(server, &kind);
    kafka_group_configs_open(server);
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_consumer_group_heartbeat_api, 0, 1, .handle = heartbeat_handle},
    {&proto_kafka_consumer_group_describe_api, 0, 1,
     .handle = kafka_consumer_group_describe_handle},
};

const struct kafka_module kafka_assigned_module = {.handlers = handlers,
                                                   .handler_count =
                                                       sizeof(handlers) / sizeof(handlers[0]),
                                                   .open = module_open};
