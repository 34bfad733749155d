#include "broker/listeners/kafka/operating/partitions.h"

#include "broker/listeners/kafka/fetch/log_ends.h"
#include "proto/kafka/fetch.h"

json_t *kafka_row_new(struct rt_bytes topic, int64_t partition) {
    return json_pack("{s:o, s:I}", "topic", rt_json_text(topic), "partition",
                     (json_int_t)partition);
}

struct rt_bytes kafka_row_topic(const json_t *row) {
    return rt_bytes_of(rt_json_text_of(row, "topic"));
}

int64_t kafka_row_number(const json_t *row, const char *member) {
    const json_t *number = json_object_get(row, member);
    return json_is_integer(number) ? json_integer_value(number) : -1;
}

void kafka_row_set(json_t *row, const char *member, int64_t number) {
    json_object_set_new(row, member, json_integer(number));
}

// LOCATING

static void row_add_with_owner(struct kafka_job *job, json_t *row, const struct kafka_topic *topic,
                               struct rt_buf *owners) {
    int64_t partition = kafka_row_number(row, "partition");
    struct rt_bytes full = {0};
    struct kafka_topic holder = *topic;
    if (topic->is_internal)
        holder.name = *broker_machines_topic(job->server->offsets_topic.machines);
    if (topic->presence == KAFKA_TOPIC_EXISTS && partition >= 0 && partition < topic->partitions)
        full = kafka_topic_partition_name(&holder, (uint32_t)partition, &job->arena).full;
    rt_buf_append(owners, RT_BYTES(&full, sizeof(full)));
    json_array_append_new(job->rows, row);
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_job *job = rt_container_of(lookup, struct kafka_job, lookup);
    json_t *given = job->rows;
    struct rt_buf owners = {0};
    bool is_undecided = false;
    job->rows = json_array();
    for (size_t i = 0; i < lookup->count; i++) {
        const struct kafka_topic *topic = &lookup->topics[i];
        json_t *row = json_array_get(given, i);
        uint32_t count = topic->presence == KAFKA_TOPIC_EXISTS ? topic->partitions : 1;
        is_undecided |= topic->presence == KAFKA_TOPIC_UNDECIDED;
        if (kafka_row_number(row, "partition") != KAFKA_ALL_PARTITIONS) {
            row_add_with_owner(job, json_incref(row), topic, &owners);
            continue;
        }
        for (uint32_t k = 0; k < count && k <= KAFKA_ROWS_MAX; k++)
            row_add_with_owner(job, kafka_row_new(kafka_row_topic(row), k), topic, &owners);
    }
    job->owners = rt_arena_alloc(&job->arena, owners.size + 1);
    if (owners.size) memcpy(job->owners, owners.data, owners.size);
    rt_buf_fini(&owners);
    json_decref(given);
    if (is_undecided) return kafka_job_fail(job, PROTO_KAFKA_LEADER_NOT_AVAILABLE);
    if (json_array_size(job->rows) > KAFKA_ROWS_MAX)
        return kafka_job_fail(job, PROTO_KAFKA_MESSAGE_TOO_LARGE);
    job->located(job);
}

void kafka_rows_find_owners(struct kafka_job *job, kafka_job_step *then) {
    size_t count = json_array_size(job->rows);
    struct kafka_topic_key *keys = rt_arena_zero(&job->arena, count + 1, sizeof(*keys));
    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(job->rows, i);
        keys[i].name = kafka_row_topic(row);
        keys[i].partitions_min = (uint32_t)(kafka_row_number(row, "partition") + 1);
    }
    job->located = then;
    job->lookup = (struct kafka_lookup){.space = job->space,
                                        .keys = keys,
                                        .count = count,
                                        .sees_internal = true,
                                        .is_fresh = count == 1,  // It may just have grown.
                                        .arena = &job->arena,
                                        .done = on_topics_found};
    kafka_lookup_start(job->server, &job->lookup);
}

// OFFSETS

enum { NO_REQUEST = INT32_MIN };  // a timestamp that brokers refuse, for a row without a commit

static void offset_request_build(struct kafka_job *job, size_t index, void *body,
                                 struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_list_offsets_request *request = body;
    const json_t *row = json_array_get(job->rows, index);
    request->replica_id = -1;
    request->topics = PROTO_KAFKA_NEW(arena, list_offsets_request_topic, 1);
    request->topics_count = request->topics->partitions_count = 1;
    request->topics->name = kafka_row_topic(row);
    request->topics->partitions = PROTO_KAFKA_NEW(arena, list_offsets_request_partition, 1);
    request->topics->partitions->partition_index = (int32_t)kafka_row_number(row, "partition");
    int64_t from = job->timestamp == KAFKA_LAG_FROM ? kafka_row_number(row, "offset") : 0;
    request->topics->partitions->timestamp = from < 0 ? NO_REQUEST : job->timestamp + from;
    call->topic = job->owners[index];
}

static int16_t offset_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_list_offsets_response *answer = response;
    if (!answer->topics_count || !answer->topics->partitions_count)
        return PROTO_KAFKA_UNKNOWN_SERVER_ERROR;
    const struct proto_kafka_list_offsets_response_partition *found = answer->topics->partitions;
    if (!found->error_code && found->offset >= 0)
        kafka_row_set(json_array_get(job->rows, index), job->member, found->offset);
    return found->error_code;
}

void kafka_rows_query_offsets(struct kafka_job *job, const char *member, int64_t timestamp,
                              kafka_job_step *then) {
    static const struct kafka_round round = {&proto_kafka_list_offsets_api, 7, offset_request_build,
                                             offset_response_read};
    job->member = member;
    job->timestamp = timestamp;
    kafka_job_send_requests(job, &round, json_array_size(job->rows), then);
}

void kafka_rows_query_lags(struct kafka_job *job, kafka_job_step *then) {
    kafka_rows_query_offsets(job, "lag", KAFKA_LAG_FROM, then);
}

void kafka_rows_drop_denied_and_unknown(struct kafka_job *job) {
    json_t *kept = json_array();
    for (size_t i = 0; i < json_array_size(job->rows); i++) {
        json_t *row = json_array_get(job->rows, i);
        int16_t error = job->errors[i];
        if (error == PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED ||
            error == PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            continue;
        if (error) json_object_set_new(row, "error", json_string(proto_kafka_error_name(error)));
        json_array_append(kept, row);
    }
    json_decref(job->rows);
    job->rows = kept;
}
