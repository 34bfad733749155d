// Resets the offsets of a group by the rules of kafka-consumer-groups.sh: the group must have no
// members, a new offset stays within the log, and a time after the last record means the end.
#include <stdckdint.h>
#include <stdlib.h>

#include "broker/listeners/kafka/operating/operations.h"
#include "broker/listeners/kafka/operating/partitions.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/shares.h"

enum target { TO_EARLIEST, TO_LATEST, TO_OFFSET, TO_TIME, BY_SHIFT, TARGETS };

struct reset {
    enum target target;
    int64_t value;
    bool is_dry_run;
    json_t *chosen;  // the rows that the request names; `kept` owns them
};

// COMMITTING. The coordinator refuses the commit if a member has joined meanwhile.

static void commit_request_build(struct kafka_job *job, size_t index, void *body,
                                 struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_offset_commit_request *request = body;
    (void)index;
    request->group_id = rt_bytes_of(job->group);
    request->topics_count = json_array_size(job->rows);
    request->topics = PROTO_KAFKA_NEW(arena, offset_commit_request_topic, request->topics_count);
    for (size_t i = 0; i < request->topics_count; i++) {
        const json_t *row = json_array_get(job->rows, i);
        struct proto_kafka_offset_commit_request_partition *partition =
            PROTO_KAFKA_NEW(arena, offset_commit_request_partition, 1);
        partition->partition_index = (int32_t)kafka_row_number(row, "partition");
        partition->committed_offset = kafka_row_number(row, "newOffset");
        partition->committed_metadata = RT_BYTES_LITERAL("");
        request->topics[i].name = kafka_row_topic(row);
        request->topics[i].partitions = partition;
        request->topics[i].partitions_count = 1;
    }
    call->topic = kafka_job_coordinator(job);
}

static const char changed_in_part[] = ". Other partitions have their new offsets";

static int16_t commit_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_offset_commit_response *answer = response;
    int16_t error = 0;
    (void)index;
    for (size_t t = 0; t < answer->topics_count; t++) {
        for (size_t i = 0; i < answer->topics[t].partitions_count; i++) {
            if (!error) error = answer->topics[t].partitions[i].error_code;
            if (!answer->topics[t].partitions[i].error_code) job->note = changed_in_part;
        }
    }
    return error;
}

static void alteration_request_build(struct kafka_job *job, size_t index, void *body,
                                     struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_alter_share_group_offsets_request *request = body;
    struct proto_kafka_alter_share_group_offsets_request_topic *topic = NULL;
    size_t count = json_array_size(job->rows);
    struct proto_kafka_alter_share_group_offsets_request_partition *partitions =
        PROTO_KAFKA_NEW(arena, alter_share_group_offsets_request_partition, count);
    (void)index;
    request->group_id = rt_bytes_of(job->group);
    request->topics = PROTO_KAFKA_NEW(arena, alter_share_group_offsets_request_topic, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(job->rows, i);
        if (!topic || !rt_bytes_equal(topic->topic_name, kafka_row_topic(row))) {
            topic = &request->topics[request->topics_count++];
            topic->topic_name = kafka_row_topic(row);
            topic->partitions = &partitions[i];
        }
        topic->partitions_count++;
        partitions[i].partition_index = (int32_t)kafka_row_number(row, "partition");
        partitions[i].start_offset = kafka_row_number(row, "newOffset");
    }
    call->topic = kafka_job_coordinator(job);
}

static int16_t alteration_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_alter_share_group_offsets_response *answer = response;
    int16_t error = answer->error_code;
    (void)index;
    for (size_t t = 0; t < answer->responses_count; t++) {
        for (size_t i = 0; i < answer->responses[t].partitions_count; i++) {
            if (!error) error = answer->responses[t].partitions[i].error_code;
            if (!answer->responses[t].partitions[i].error_code) job->note = changed_in_part;
        }
    }
    return error;
}

// THE NEW OFFSETS

static int64_t new_offset_of(const struct reset *reset, const json_t *row) {
    int64_t start = kafka_row_number(row, "startOffset"), end = kafka_row_number(row, "endOffset");
    int64_t wanted = reset->value;
    if (reset->target == TO_EARLIEST) return start;
    if (reset->target == TO_LATEST) return end;
    if (reset->target == TO_TIME) {
        wanted = kafka_row_number(row, "newOffset");
        return wanted < 0 ? end : wanted;
    }
    if (reset->target == BY_SHIFT &&
        ckd_add(&wanted, kafka_row_number(row, "offset"), reset->value))
        return end;
    if (wanted > end) return end;
    return wanted < start ? start : wanted;
}

static void new_offsets_choose_and_commit(struct kafka_job *job) {
    static const struct kafka_round commit = {&proto_kafka_offset_commit_api, 8,
                                              commit_request_build, commit_response_read},
                                    alteration = {&proto_kafka_alter_share_group_offsets_api, 0,
                                                  alteration_request_build,
                                                  alteration_response_read};
    const struct reset *reset = job->state;
    for (size_t i = 0; i < json_array_size(job->rows); i++) {
        json_t *row = json_array_get(job->rows, i);
        int64_t offset = kafka_row_number(kafka_job_committed_row(job, row), "offset");
        if (offset >= 0) kafka_row_set(row, "offset", offset);
        if (offset < 0 && reset->target == BY_SHIFT)
            return kafka_job_refuse(job, BROKER_MANAGE_INVALID,
                                    rt_arena_print(&job->arena,
                                                   "Partition %lld of %s has no offset to shift",
                                                   (long long)kafka_row_number(row, "partition"),
                                                   rt_json_text_of(row, "topic")));
        kafka_row_set(row, "newOffset", new_offset_of(reset, row));
    }
    json_object_set_new(job->answer, "dryRun", json_boolean(reset->is_dry_run));
    json_object_set(job->answer, "partitions", job->rows);
    if (reset->is_dry_run) return kafka_job_answer(job);
    kafka_job_send_requests(job, kafka_job_is_share_group(job) ? &alteration : &commit, 1,
                            kafka_job_answer);
}

// The end is read first, so that a record which arrives meanwhile is not skipped.
static void time_offsets_query(struct kafka_job *job) {
    const struct reset *reset = job->state;
    if (reset->target != TO_TIME) return new_offsets_choose_and_commit(job);
    kafka_rows_query_offsets(job, "newOffset", reset->value, new_offsets_choose_and_commit);
}

static void end_offsets_query(struct kafka_job *job) {
    kafka_rows_query_offsets(job, "endOffset", KAFKA_AT_END, time_offsets_query);
}

static void start_offsets_query(struct kafka_job *job) {
    kafka_rows_query_offsets(job, "startOffset", KAFKA_AT_START, end_offsets_query);
}

static void group_check_empty_and_locate(struct kafka_job *job) {
    const struct reset *reset = job->state;
    const json_t *group = kafka_job_group(job);
    if (group && strcmp(rt_json_text_of(group, "state"), "Empty") != 0)
        return kafka_job_fail(job, PROTO_KAFKA_NON_EMPTY_GROUP);
    if (job->topic) {
        json_array_clear(job->rows);
        json_array_extend(job->rows, reset->chosen);
    }
    // A shift needs a committed offset, so it applies only to the partitions that have one.
    if (json_array_size(job->rows) && !job->topic && reset->target != BY_SHIFT)
        return kafka_job_locate_group_partitions(job, start_offsets_query);
    if (json_array_size(job->rows)) return kafka_rows_find_owners(job, start_offsets_query);
    if (!group) return kafka_job_fail(job, PROTO_KAFKA_GROUP_ID_NOT_FOUND);
    kafka_job_refuse(job, BROKER_MANAGE_INVALID, "The group has no offsets. Name a topic");
}

// THE REQUEST

// Reads a number of up to 18 digits, and moves `*text` behind it.
static bool number_read(const char **text, int64_t *number) {
    const char *digits = *text + (**text == '-');
    size_t count = strspn(digits, "0123456789");
    *number = strtoll(*text, NULL, 10);
    *text = digits + count;
    return count > 0 && count <= 18;
}

// Returns an error message, or NULL.
static const char *partitions_read(struct kafka_job *job, json_t *chosen) {
    const char *text = kafka_job_argument(job, "partitions");
    int64_t partition = KAFKA_ALL_PARTITIONS;
    if (!job->topic) return text ? "partitions needs a topic" : NULL;
    do {
        if (text && (!number_read(&text, &partition) || partition < 0 || partition >= INT32_MAX ||
                     (*text && *text != ',') || json_array_size(chosen) == KAFKA_ROWS_MAX))
            return "partitions must be numbers with commas between them";
        json_array_append_new(chosen, kafka_row_new(rt_bytes_of(job->topic), partition));
    } while (text && *text++);
    return NULL;
}

static const char *reset_target_parse(struct kafka_job *job, struct reset *reset) {
    static const char *const names[TARGETS] = {"earliest", "latest", "offset", "time", "shift"};
    const char *to = kafka_job_argument(job, "to"), *value = kafka_job_argument(job, "value");
    const char *dry = kafka_job_argument(job, "dry-run");
    reset->is_dry_run = dry && strcmp(dry, "true") == 0;
    if (dry && !reset->is_dry_run && strcmp(dry, "false") != 0)
        return "dry-run must be true or false";
    while (reset->target < TARGETS && (!to || strcmp(to, names[reset->target]) != 0))
        reset->target++;
    if (reset->target == TARGETS) return "to must be earliest, latest, offset, time or shift";
    if (reset->target <= TO_LATEST) return value ? "earliest and latest take no value" : NULL;
    if (!value || !number_read(&value, &reset->value) || *value)
        return "value must be a whole number";
    return reset->value < 0 && reset->target != BY_SHIFT ? "value must not be negative" : NULL;
}

void kafka_job_reset_offsets(struct kafka_job *job) {
    struct reset *reset = job->state = rt_arena_zero(&job->arena, 1, sizeof(*reset));
    reset->chosen = json_array();
    json_object_set_new(job->kept, "chosen", reset->chosen);
    const char *fault = reset_target_parse(job, reset);
    if (!fault) fault = partitions_read(job, reset->chosen);
    if (fault) return kafka_job_refuse(job, BROKER_MANAGE_MALFORMED, fault);
    kafka_job_find_group(job, group_check_empty_and_locate);
}
