// Lists, describes and deletes groups.
#include "broker/service/offsets/lookup.h"
#include "proto/kafka/groups.h"

#include <stdlib.h>

#include "broker/listeners/kafka/groups/topic_checks.h"
#include "broker/listeners/kafka/operating/operations.h"
#include "broker/listeners/kafka/operating/partitions.h"
#include "broker/service/groups/formats.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/shares.h"

// LISTING. While a coordinator moves, two brokers may both list its groups.

static void list_request_build(struct kafka_job *job, size_t index, void *body,
                               struct broker_remote_call *call, struct rt_arena *arena) {
    (void)body;
    (void)arena;
    call->broker = rt_bytes_of(job->brokers[index]);
}

static int16_t list_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_list_groups_response *list = response;
    (void)index;
    for (size_t i = 0; i < list->groups_count; i++) {
        const struct proto_kafka_list_groups_response_group *group = &list->groups[i];
        json_object_setn_new_nocheck(
            job->kept, (const char *)group->group_id.data, group->group_id.size,
            json_pack("{s:o, s:o, s:o}", "name", rt_json_text(group->group_id), "type",
                      rt_json_text(group->group_type), "state", rt_json_text(group->group_state)));
    }
    return list->error_code;
}

struct named {
    const char *name;
    json_t *group;
};

static int names_compare(const void *a, const void *b) {
    return strcmp(((const struct named *)a)->name, ((const struct named *)b)->name);
}

static void list_answer(struct kafka_job *job) {
    struct named *all = rt_arena_zero(&job->arena, json_object_size(job->kept) + 1, sizeof(*all));
    struct named each;
    size_t count = 0;
    json_object_foreach(job->kept, each.name, each.group) all[count++] = each;
    qsort(all, count, sizeof(*all), names_compare);
    for (size_t i = 0; i < count; i++) json_array_append(job->rows, all[i].group);
    json_object_set(job->answer, "groups", job->rows);
    kafka_job_answer(job);
}

static void groups_list_on_all_brokers(struct kafka_job *job) {
    static const struct kafka_round round = {&proto_kafka_list_groups_api, 5, list_request_build,
                                             list_response_read};
    kafka_job_send_requests(job, &round, job->broker_count, list_answer);
}

void kafka_job_list_groups(struct kafka_job *job) {
    kafka_job_list_brokers(job, groups_list_on_all_brokers);
}

// FINDING A GROUP. `kept` has the coordinator's answer, and the rows by partition and topic.

json_t *kafka_job_group(const struct kafka_job *job) {
    return json_object_get(job->kept, "group");
}

bool kafka_job_is_share_group(const struct kafka_job *job) {
    return strcmp(rt_json_text_of(kafka_job_group(job), "type"), "share") == 0;
}

struct rt_bytes kafka_job_coordinator(const struct kafka_job *job) {
    return rt_bytes_of(rt_json_text_of(job->kept, "coordinator"));
}

static const char *row_key(struct kafka_job *job, const json_t *row) {
    const struct rt_bytes topic = coord_offset_topic_name(job->space, kafka_row_topic(row));
    return rt_arena_print(&job->arena, "%lld %.*s", (long long)kafka_row_number(row, "partition"),
                          (int)topic.size, (const char *)topic.data);
}

json_t *kafka_job_committed_row(struct kafka_job *job, const json_t *like) {
    return json_object_get(job->kept, row_key(job, like));
}

static json_t *row_add(struct kafka_job *job, struct rt_bytes topic, int64_t partition,
                       int64_t offset) {
    json_t *row = kafka_row_new(topic, partition);
    if (offset >= 0) kafka_row_set(row, "offset", offset);
    json_object_set(job->kept, row_key(job, row), row);
    json_array_append_new(job->rows, row);
    return row;
}

static void fetch_request_build(struct kafka_job *job, size_t index, void *body,
                                struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_offset_fetch_request *request = body;
    (void)index;
    (void)arena;
    request->group_id = rt_bytes_of(job->group);
    call->topic = kafka_job_coordinator(job);
}

static int16_t fetch_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_offset_fetch_response *answer = response;
    (void)index;
    for (size_t t = 0; !answer->error_code && t < answer->topics_count; t++) {
        const struct proto_kafka_offset_fetch_response_topic *topic = &answer->topics[t];
        for (size_t i = 0; i < topic->partitions_count; i++)
            row_add(job, topic->name, topic->partitions[i].partition_index,
                    topic->partitions[i].committed_offset);
    }
    return answer->error_code;
}

static void shares_request_build(struct kafka_job *job, size_t index, void *body,
                                 struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_describe_share_group_offsets_request *request = body;
    (void)index;
    request->groups = PROTO_KAFKA_NEW(arena, describe_share_group_offsets_request_group, 1);
    request->groups_count = 1;
    request->groups->group_id = rt_bytes_of(job->group);
    call->topic = kafka_job_coordinator(job);
}

static int16_t shares_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_describe_share_group_offsets_response *answer = response;
    (void)index;
    if (!answer->groups_count) return PROTO_KAFKA_UNKNOWN_SERVER_ERROR;
    for (size_t t = 0; !answer->groups->error_code && t < answer->groups->topics_count; t++) {
        const struct proto_kafka_describe_share_group_offsets_response_topic *topic =
            &answer->groups->topics[t];
        for (size_t i = 0; i < topic->partitions_count; i++) {
            json_t *row = row_add(job, topic->topic_name, topic->partitions[i].partition_index,
                                  topic->partitions[i].start_offset);
            if (topic->partitions[i].lag >= 0) kafka_row_set(row, "lag", topic->partitions[i].lag);
        }
    }
    return answer->groups->error_code;
}

static void offsets_fetch(struct kafka_job *job) {
    static const struct kafka_round commits = {&proto_kafka_offset_fetch_api, 7,
                                               fetch_request_build, fetch_response_read},
                                    shares = {&proto_kafka_describe_share_group_offsets_api, 1,
                                              shares_request_build, shares_response_read};
    kafka_job_send_requests(job, kafka_job_is_share_group(job) ? &shares : &commits, 1, job->found);
}

static int16_t group_response_read(struct kafka_job *job, size_t index, void *response) {
    (void)index;
    return json_object_update(job->kept, response) ? PROTO_KAFKA_UNKNOWN_SERVER_ERROR : 0;
}

static void coordinator_query_group(struct kafka_job *job, kafka_job_step *then) {
    static const struct kafka_round round = {.take = group_response_read};
    if (!job->group) return kafka_job_refuse(job, BROKER_MANAGE_MALFORMED, "group is missing");
    if (strlen(job->group) > COORD_GROUP_NAME_MAX)
        return kafka_job_fail(job, PROTO_KAFKA_INVALID_GROUP_ID);
    kafka_job_send_requests(job, &round, 1, then);
}

void kafka_job_find_group(struct kafka_job *job, kafka_job_step *then) {
    job->found = then;
    coordinator_query_group(job, offsets_fetch);
}

static void offsetless_partition_rows_add(struct kafka_job *job) {
    json_t *all = job->rows;
    job->rows = json_incref(json_object_get(job->kept, "known"));
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *row = json_array_get(all, i);
        if (job->owners[i].size && !kafka_job_committed_row(job, row))
            row_add(job, kafka_row_topic(row), kafka_row_number(row, "partition"), -1);
    }
    json_decref(all);
    kafka_rows_find_owners(job, job->found);
}

void kafka_job_locate_group_partitions(struct kafka_job *job, kafka_job_step *then) {
    if (kafka_job_is_share_group(job)) return kafka_rows_find_owners(job, then);
    json_t *known = job->rows, *topics = json_object();
    json_object_set_new(job->kept, "known", known);
    job->rows = json_array();
    for (size_t i = 0; i < json_array_size(known); i++) {
        const json_t *row = json_array_get(known, i);
        const char *topic = rt_json_text_of(row, "topic");
        if (json_object_get(topics, topic)) continue;
        json_object_set_new(topics, topic, json_true());
        json_array_append_new(job->rows, kafka_row_new(rt_bytes_of(topic), KAFKA_ALL_PARTITIONS));
    }
    json_decref(topics);
    job->found = then;
    kafka_rows_find_owners(job, offsetless_partition_rows_add);
}

// DESCRIBING

// As in Kafka's tools, the total lag leaves out partitions without a commit. If none has a commit,
// there is no lag.
static void description_answer(struct kafka_job *job) {
    int64_t sum = 0;
    bool is_known = true, has_lag = false;
    for (size_t i = 0; i < json_array_size(job->rows); i++) {
        const json_t *row = json_array_get(job->rows, i);
        int64_t offset = kafka_row_number(row, "offset"), lag = kafka_row_number(row, "lag");
        is_known &= lag >= 0 || (offset < 0 && !kafka_job_is_share_group(job));
        has_lag |= lag >= 0;
        if (lag > 0) sum += lag;
    }
    json_object_set_new(job->answer, "lag", is_known && has_lag ? json_integer(sum) : json_null());
    json_object_set(job->answer, "partitions", job->rows);
    kafka_job_answer(job);
}

static void lags_query(struct kafka_job *job) {
    kafka_rows_query_lags(job, description_answer);
}

// Sets each lag to the distance from the end. For a large distance it asks the partition's owner,
// which alone knows whether the offsets have jumped.
static void lags_set(struct kafka_job *job) {
    bool may_have_jumped = false;
    kafka_rows_drop_denied_and_unknown(job);
    for (size_t i = 0; i < json_array_size(job->rows) && !kafka_job_is_share_group(job); i++) {
        json_t *row = json_array_get(job->rows, i);
        int64_t offset = kafka_row_number(row, "offset"), end = kafka_row_number(row, "endOffset");
        if (offset < 0 || end < 0) continue;
        kafka_row_set(row, "lag", end > offset ? end - offset : 0);
        may_have_jumped |= end - offset >= BROKER_OFFSET_JUMP_MIN;
    }
    if (may_have_jumped) return kafka_rows_find_owners(job, lags_query);
    description_answer(job);
}

static void end_offsets_query(struct kafka_job *job) {
    job->tolerates_errors = true;
    kafka_rows_query_offsets(job, "endOffset", KAFKA_AT_END, lags_set);
}

static void json_member_copy(json_t *to, const json_t *from, const char *name) {
    json_t *value = json_object_get(from, name);
    if (value) json_object_set(to, name, value);
}

// Moves the member's assignment to the rows, so that it shows only topics that the user may
// describe.
static void member_describe(struct kafka_job *job, json_t *member) {
    const json_t *assignment = json_object_get(member, "assignment");
    for (size_t i = 0; i < json_array_size(assignment) && !kafka_job_is_share_group(job); i++) {
        const json_t *item = json_array_get(assignment, i);
        int64_t partition = kafka_row_number(item, "partition");
        json_t *row = kafka_job_committed_row(job, item);
        if (partition < 0) continue;  // The group's leader may have written anything.
        if (!row) row = row_add(job, kafka_row_topic(item), partition, -1);
        json_member_copy(row, member, "memberId");
        json_member_copy(row, member, "clientId");
    }
    kafka_row_set(member, "partitions", (int64_t)json_array_size(assignment));
    json_object_del(member, "assignment");
}

static void group_describe(struct kafka_job *job) {
    static const char *const shown[] = {"name", "type", "state", "members", NULL};
    const json_t *group = kafka_job_group(job);
    if (!group) return kafka_job_fail(job, PROTO_KAFKA_GROUP_ID_NOT_FOUND);
    const json_t *offsets = json_object_get(group, "offsets");
    const json_t *members = json_object_get(group, "members");
    for (size_t i = 0; i < json_array_size(offsets); i++) {
        json_t *row = kafka_job_committed_row(job, json_array_get(offsets, i));
        if (row) json_member_copy(row, json_array_get(offsets, i), "commitTimestamp");
    }
    for (size_t i = 0; i < json_array_size(members); i++)
        member_describe(job, json_array_get(members, i));
    for (size_t i = 0; shown[i]; i++) json_member_copy(job->answer, group, shown[i]);
    json_member_copy(job->answer, job->kept, "complete");
    kafka_job_locate_group_partitions(job, end_offsets_query);
}

void kafka_job_describe_group(struct kafka_job *job) {
    kafka_job_find_group(job, group_describe);
}

// DELETING

static void deletion_request_build(struct kafka_job *job, size_t index, void *body,
                                   struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_delete_groups_request *request = body;
    (void)index;
    request->groups_names = rt_arena_alloc(arena, sizeof(*request->groups_names));
    request->groups_names[request->groups_names_count++] = rt_bytes_of(job->group);
    call->topic = kafka_job_coordinator(job);
}

static int16_t deletion_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_delete_groups_response *answer = response;
    (void)job;
    (void)index;
    if (!answer->results_count) return PROTO_KAFKA_UNKNOWN_SERVER_ERROR;
    return answer->results->error_code;
}

static void group_delete(struct kafka_job *job) {
    static const struct kafka_round round = {&proto_kafka_delete_groups_api, 2,
                                             deletion_request_build, deletion_response_read};
    kafka_job_send_requests(job, &round, 1, kafka_job_answer_empty);
}

void kafka_job_delete_group(struct kafka_job *job) {
    coordinator_query_group(job, group_delete);
}
