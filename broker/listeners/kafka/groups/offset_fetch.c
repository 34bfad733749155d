// OffsetFetch. A consumer that gets no offset resets its position, and one that gets a stale offset
// reads messages twice. So the coordinator reads its offsets only after an append, which proves
// that no other broker has taken over. The connection's loop then omits deleted and forbidden
// topics, and adds offsets that await their commit (awaited_offsets.h).
#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/groups/awaited_offsets.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/listeners/kafka/groups/topic_checks.h"
#include "broker/service/groups/changes.h"
#include "proto/kafka/offsets.h"

enum { SEVERAL_GROUPS_SINCE = 8 };

// Extra data for one topic of the response.
struct origins {
    struct coord_topic_id *ids;  // for each partition: the topic for which it was committed
    struct coord_topic_id newest;
    uint64_t newest_order;  // 0: no partition has an offset
};

struct fetch {
    const struct proto_kafka_offset_fetch_request_group *groups;
    struct proto_kafka_offset_fetch_request_group only_group;
    struct origins **origins;  // by group and topic
    struct kafka_topic_check *checks;
    // The results of the first read, with awaited offsets. NULL if there is no second read.
    const struct proto_kafka_offset_fetch_response_group *first;
};

static struct proto_kafka_offset_fetch_response_group *answer_of(struct kafka_request *request,
                                                                 size_t index) {
    const struct proto_kafka_offset_fetch_response *response = request->response;
    return &response->groups[index];
}

static struct proto_kafka_offset_fetch_response_partition partition_without_offset(
    int32_t partition, int16_t error) {
    return (struct proto_kafka_offset_fetch_response_partition){.partition_index = partition,
                                                                .committed_offset = -1,
                                                                .committed_leader_epoch = -1,
                                                                .metadata = RT_BYTES_LITERAL(""),
                                                                .error_code = error};
}

// Gives the answer the partitions that the request names, without offsets.
static void named_partitions_list(struct kafka_request *request, size_t index, int16_t error) {
    const struct fetch *fetch = request->state;
    const struct proto_kafka_offset_fetch_request_group *asked = &fetch->groups[index];
    struct proto_kafka_offset_fetch_response_group *answer = answer_of(request, index);
    answer->topics =
        PROTO_KAFKA_NEW(&request->arena, offset_fetch_response_topic, asked->topics_count);
    answer->topics_count = asked->topics_count;
    assert(asked->topics || !asked->topics_count);
    for (size_t i = 0; i < asked->topics_count; i++) {
        struct proto_kafka_offset_fetch_response_topic *topic = &answer->topics[i];
        topic->name = asked->topics[i].name;
        topic->partitions_count = asked->topics[i].partition_indexes_count;
        topic->partitions = PROTO_KAFKA_NEW(&request->arena, offset_fetch_response_partition,
                                            topic->partitions_count);
        for (size_t j = 0; j < topic->partitions_count; j++)
            topic->partitions[j] =
                partition_without_offset(asked->topics[i].partition_indexes[j], error);
    }
}

// ON THE COORDINATOR'S LOOP

struct place {
    struct rt_bytes topic;
    int32_t partition;
};

struct places {
    struct place *items;  // ascending
    size_t count;
};

static int partitions_compare(const void *left, const void *right) {
    const struct place *a = left, *b = right;
    int order = rt_bytes_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static struct places partitions_collect(const struct kafka_group_call *call,
                                        enum coord_section section) {
    const struct coord_stored *each = call->group->records[section];
    struct places places = {
        .items = rt_arena_zero(&call->request->arena, HASH_COUNT(each) + 1, sizeof(struct place))};
    for (; each; each = each->hh.next) {
        const struct coord_offset offset = coord_stored_offset(each, section);
        places.items[places.count++] = (struct place){offset.topic, offset.partition};
    }
    qsort(places.items, places.count, sizeof(struct place), partitions_compare);
    return places;
}

static void committed_partitions_list(const struct kafka_group_call *call) {
    const struct places places = partitions_collect(call, COORD_SECTION_OFFSETS);
    struct rt_arena *arena = &call->request->arena;
    struct proto_kafka_offset_fetch_response_group *answer = answer_of(call->request, call->index);
    struct proto_kafka_offset_fetch_response_partition *partitions =
        PROTO_KAFKA_NEW(arena, offset_fetch_response_partition, places.count);
    struct proto_kafka_offset_fetch_response_topic *topic = NULL;
    answer->topics = PROTO_KAFKA_NEW(arena, offset_fetch_response_topic, places.count);
    for (size_t i = 0; i < places.count; i++) {
        if (!topic || !rt_bytes_equal(topic->name, places.items[i].topic)) {
            topic = &answer->topics[answer->topics_count++];
            topic->name = rt_arena_copy(arena, places.items[i].topic);
            topic->partitions = &partitions[i];
        }
        topic->partitions[topic->partitions_count++] =
            partition_without_offset(places.items[i].partition, 0);
    }
}

static struct origins topic_offsets_fill(
    const struct kafka_group_call *call,
    const struct proto_kafka_offset_fetch_response_topic *topic, struct places unstable) {
    struct rt_arena *arena = &call->request->arena;
    struct origins origins = {
        .ids = rt_arena_zero(arena, topic->partitions_count + 1, sizeof(*origins.ids))};
    struct coord_offset wanted = {.topic =
                                      coord_offset_topic_name(call->group->space, topic->name)},
                        found;
    for (size_t i = 0; i < topic->partitions_count && !kafka_request_grow_memory(call->request, 0);
         i++) {
        struct proto_kafka_offset_fetch_response_partition *partition = &topic->partitions[i];
        const struct place place = {wanted.topic, partition->partition_index};
        wanted.partition = place.partition;
        if (unstable.count &&
            bsearch(&place, unstable.items, unstable.count, sizeof(place), partitions_compare))
            partition->error_code = PROTO_KAFKA_UNSTABLE_OFFSET_COMMIT;
        if (partition->error_code || wanted.topic.size > BROKER_NAME_MAX ||
            !coord_group_offset(call->group, &wanted, &found))
            continue;
        partition->committed_offset = found.offset;
        partition->committed_leader_epoch = found.leader_epoch;
        if (found.metadata.size) partition->metadata = rt_arena_copy(arena, found.metadata);
        origins.ids[i] = found.topic_id;
        if (found.order < origins.newest_order) continue;
        origins.newest = found.topic_id;
        origins.newest_order = found.order;
    }
    return origins;
}

static void on_leadership_confirmed(struct broker_machine_write *write,
                                    const struct broker_refusal *refusal) {
    struct kafka_group_call *call = rt_container_of(write, struct kafka_group_call, write);
    struct kafka_request *request = call->request;
    const struct proto_kafka_offset_fetch_request *body = request->body;
    const struct proto_kafka_offset_fetch_response_group *answer = answer_of(request, call->index);
    const struct fetch *fetch = request->state;
    if (refusal) return kafka_group_call_fail(call, kafka_coordinator_error(refusal, NULL));
    size_t listed = HASH_COUNT(call->group->records[COORD_SECTION_PENDING]);
    if (!fetch->groups[call->index].topics)
        listed += HASH_COUNT(call->group->records[COORD_SECTION_OFFSETS]);
    int16_t error = kafka_request_grow_memory(request, kafka_request_estimate(request, 0, listed));
    if (error) return kafka_group_call_fail(call, error);
    if (fetch->groups[call->index].topics)
        named_partitions_list(request, call->index, 0);
    else
        committed_partitions_list(call);
    const struct places unstable =
        body->require_stable ? partitions_collect(call, COORD_SECTION_PENDING) : (struct places){0};
    struct origins *origins =
        rt_arena_zero(&request->arena, answer->topics_count + 1, sizeof(*origins));
    for (size_t i = 0; i < answer->topics_count; i++)
        origins[i] = topic_offsets_fill(call, &answer->topics[i], unstable);
    fetch->origins[call->index] = origins;
    kafka_group_call_fail(call, kafka_request_grow_memory(request, 0));
}

static void offset_fetch_serve(struct kafka_group_call *call) {
    const struct fetch *fetch = call->request->state;
    const struct kafka_member_claim claim = {.use = KAFKA_OFFSETS_FETCH,
                                             .api_version = call->request->header.api_version,
                                             .member_id = fetch->groups[call->index].member_id,
                                             .epoch = fetch->groups[call->index].member_epoch};
    struct coord_group *group = call->group;
    int16_t error = group->kind && group->kind->has_offsets
                        ? kafka_kind_calls(group->kind)->check_member(group, &claim)
                        : 0;
    call->write.done = on_leadership_confirmed;
    if (!error)
        error = kafka_append_error(coord_changes_store(
            coord_changes_begin(group, COORD_CHANGES_OVERLAPPING), &call->write));
    if (error) kafka_group_call_fail(call, error);
}

// ON THE CONNECTION'S LOOP

// Some clients look only at the errors of partitions, and some do not expect
// COORDINATOR_NOT_AVAILABLE here.
static void fetch_fail(struct kafka_request *request, size_t index, int16_t error) {
    struct proto_kafka_offset_fetch_response_group *answer = answer_of(request, index);
    answer->error_code =
        error == PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE ? PROTO_KAFKA_NOT_COORDINATOR : error;
    answer->topics_count = 0;
    if (request->header.api_version < SEVERAL_GROUPS_SINCE)
        named_partitions_list(request, index, answer->error_code);
}

static void topic_drop_denied_and_stale(struct proto_kafka_offset_fetch_response_topic *topic,
                                        const struct origins *origins,
                                        const struct kafka_topic_check *check, bool was_named) {
    bool is_denied = check->error == PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    size_t kept = 0;
    for (size_t i = 0; i < topic->partitions_count; i++) {
        const struct proto_kafka_offset_fetch_response_partition partition = topic->partitions[i];
        if (!is_denied &&
            (partition.error_code || kafka_topic_has_id(check->topic, &origins->ids[i])))
            topic->partitions[kept++] = partition;
        else if (was_named)
            topic->partitions[kept++] =
                partition_without_offset(partition.partition_index, is_denied ? check->error : 0);
    }
    topic->partitions_count = kept;
}

static void group_drop_denied_and_stale(struct kafka_request *request, size_t index,
                                        const struct kafka_topic_check *checks) {
    const struct fetch *fetch = request->state;
    struct proto_kafka_offset_fetch_response_group *answer = answer_of(request, index);
    bool was_named = fetch->groups[index].topics != NULL;
    size_t kept = 0;
    for (size_t i = 0; i < answer->topics_count; i++) {
        if (checks[i].error == PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
            return fetch_fail(request, index, checks[i].error);
        topic_drop_denied_and_stale(&answer->topics[i], &fetch->origins[index][i], &checks[i],
                                    was_named);
        if (was_named || answer->topics[i].partitions_count)
            answer->topics[kept++] = answer->topics[i];
    }
    answer->topics_count = kept;
}

static size_t topics_to_check(const struct proto_kafka_offset_fetch_response_group *answer) {
    return answer->error_code ? 0 : answer->topics_count;
}

static void response_send(struct kafka_request *request) {
    struct proto_kafka_offset_fetch_response *response = request->response;
    if (request->header.api_version < SEVERAL_GROUPS_SINCE) {
        response->error_code = response->groups->error_code;
        response->topics = response->groups->topics;
        response->topics_count = response->groups->topics_count;
    }
    kafka_request_answer(request);
}

static void offsets_read(struct kafka_request *request);

// Asks the coordinator again, since a topic's owner no longer has an awaited offset that was just
// committed.
static void on_awaited_offsets_filled(struct kafka_request *request, bool has_asked) {
    const struct proto_kafka_offset_fetch_response *response = request->response;
    struct fetch *fetch = request->state;
    for (size_t i = 0; i < response->groups_count; i++) {
        if (response->groups[i].error_code) fetch_fail(request, i, response->groups[i].error_code);
    }
    if (!has_asked) return response_send(request);
    fetch->first = response->groups;
    offsets_read(request);
}

// Gives partitions that lack an offset in the second read the result of the first. Only named
// partitions can lack one, and both reads have them in the same order.
static void first_read_offsets_merge(struct kafka_request *request, size_t index) {
    const struct fetch *fetch = request->state;
    const struct proto_kafka_offset_fetch_response_group *first = &fetch->first[index];
    const struct proto_kafka_offset_fetch_response_group *answer = answer_of(request, index);
    if (answer->error_code || !fetch->groups[index].topics) return;
    if (first->error_code) return fetch_fail(request, index, first->error_code);
    for (size_t i = 0; i < answer->topics_count; i++) {
        for (size_t j = 0; j < answer->topics[i].partitions_count; j++) {
            struct proto_kafka_offset_fetch_response_partition *partition =
                &answer->topics[i].partitions[j];
            if (partition->committed_offset < 0 && !partition->error_code)
                *partition = first->topics[i].partitions[j];
        }
    }
}

static void on_topics_checked(struct kafka_request *request) {
    const struct proto_kafka_offset_fetch_response *response = request->response;
    const struct fetch *fetch = request->state;
    const struct kafka_topic_check *checks = fetch->checks;
    for (size_t i = 0; i < response->groups_count; i++) {
        size_t count = topics_to_check(&response->groups[i]);
        if (count) group_drop_denied_and_stale(request, i, checks);
        if (fetch->first) first_read_offsets_merge(request, i);
        checks += count;
    }
    fetch->first ? response_send(request)
                 : kafka_awaited_offsets_fill(request, on_awaited_offsets_filled);
}

static void fetch_finish(struct kafka_request *request) {
    const struct proto_kafka_offset_fetch_response *response = request->response;
    struct fetch *fetch = request->state;
    size_t count = 0;
    for (size_t i = 0; i < response->groups_count; i++)
        count += topics_to_check(&response->groups[i]);
    struct kafka_topic_check *check = fetch->checks =
        rt_arena_zero(&request->arena, count + 1, sizeof(*check));
    for (size_t i = 0; i < response->groups_count; i++) {
        const struct proto_kafka_offset_fetch_response_group *answer = &response->groups[i];
        for (size_t j = 0; j < topics_to_check(answer); j++) {
            const struct origins *origins = &fetch->origins[i][j];
            *check++ =
                (struct kafka_topic_check){.key = {.name = answer->topics[j].name,
                                                   .id = kafka_topic_id_to_uuid(&origins->newest)},
                                           .group = answer->group_id,
                                           .operation = BROKER_OP_DESCRIBE,
                                           .is_quiet = !fetch->groups[i].topics,
                                           .needs_only_permission = !origins->newest_order};
        }
    }
    kafka_topics_check(request, fetch->checks, count, on_topics_checked);
}

static void offsets_read(struct kafka_request *request) {
    static const struct kafka_group_api api = {.operation = BROKER_OP_DESCRIBE,
                                               .run = offset_fetch_serve,
                                               .fail = fetch_fail,
                                               .finish = fetch_finish,
                                               .takes_empty_name = true};
    struct proto_kafka_offset_fetch_response *response = request->response;
    const struct fetch *fetch = request->state;
    const size_t count = response->groups_count;
    struct rt_bytes *names = rt_arena_zero(&request->arena, count + 1, sizeof(*names));
    response->groups = PROTO_KAFKA_NEW(&request->arena, offset_fetch_response_group, count);
    for (size_t i = 0; i < count; i++)
        names[i] = response->groups[i].group_id = fetch->groups[i].group_id;
    kafka_group_request_run(request, names, count, &api);
}

void kafka_offset_fetch_handle(struct kafka_request *request) {
    const struct proto_kafka_offset_fetch_request *body = request->body;
    struct proto_kafka_offset_fetch_response *response = request->response;
    bool has_several = request->header.api_version >= SEVERAL_GROUPS_SINCE;
    size_t count = response->groups_count = has_several ? body->groups_count : 1;
    struct fetch *fetch = request->state = rt_arena_alloc(&request->arena, sizeof(*fetch));
    *fetch = (struct fetch){.groups = has_several ? body->groups : &fetch->only_group,
                            .only_group = {.group_id = body->group_id,
                                           .member_epoch = -1,
                                           .topics = body->topics,
                                           .topics_count = body->topics_count},
                            .origins =
                                rt_arena_zero(&request->arena, count + 1, sizeof(*fetch->origins))};
    offsets_read(request);
}
