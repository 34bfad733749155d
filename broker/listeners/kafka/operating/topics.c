// Shows the offsets and the configs of a topic.
#include "broker/listeners/kafka/operating/operations.h"
#include "broker/listeners/kafka/operating/partitions.h"
#include "broker/listeners/kafka/topics/config_resources.h"
#include "proto/kafka/configs.h"

enum { RESOURCE_TOPIC = 2 };

// OFFSETS

static void offsets_answer(struct kafka_job *job) {
    json_object_set(job->answer, "partitions", job->rows);
    kafka_job_answer(job);
}

static void end_offsets_query(struct kafka_job *job) {
    kafka_rows_query_offsets(job, "endOffset", KAFKA_AT_END, offsets_answer);
}

static void start_offsets_query(struct kafka_job *job) {
    kafka_rows_query_offsets(job, "startOffset", KAFKA_AT_START, end_offsets_query);
}

void kafka_job_show_offsets(struct kafka_job *job) {
    if (!job->topic) return kafka_job_refuse(job, BROKER_MANAGE_MALFORMED, "topic is missing");
    json_array_append_new(job->rows, kafka_row_new(rt_bytes_of(job->topic), KAFKA_ALL_PARTITIONS));
    kafka_rows_find_owners(job, start_offsets_query);
}

// CONFIGS

static void configs_request_build(struct kafka_job *job, size_t index, void *body,
                                  struct broker_remote_call *call, struct rt_arena *arena) {
    struct proto_kafka_describe_configs_request *request = body;
    (void)index;
    (void)call;  // Each broker knows them.
    request->resources = PROTO_KAFKA_NEW(arena, describe_configs_request_resource, 1);
    request->resources_count = 1;
    request->resources->resource_type = RESOURCE_TOPIC;
    request->resources->resource_name = rt_bytes_of(job->topic);
}

static const char *source_name(int8_t source) {
    if (source == KAFKA_CONFIG_OF_TOPIC) return "topic";
    return source == KAFKA_CONFIG_DEFAULT ? "default" : "broker";
}

static int16_t configs_response_read(struct kafka_job *job, size_t index, void *response) {
    const struct proto_kafka_describe_configs_response *answer = response;
    (void)index;
    if (!answer->results_count) return PROTO_KAFKA_UNKNOWN_SERVER_ERROR;
    for (size_t i = 0; !answer->results->error_code && i < answer->results->configs_count; i++) {
        const struct proto_kafka_describe_configs_response_config *config =
            &answer->results->configs[i];
        json_array_append_new(
            job->rows, json_pack("{s:o, s:o?, s:s}", "name", rt_json_text(config->name), "value",
                                 config->value.data ? rt_json_text(config->value) : NULL, "source",
                                 source_name(config->config_source)));
    }
    json_object_set(job->answer, "configs", job->rows);
    return answer->results->error_code;
}

void kafka_job_show_configs(struct kafka_job *job) {
    static const struct kafka_round round = {&proto_kafka_describe_configs_api, 4,
                                             configs_request_build, configs_response_read};
    if (!job->topic) return kafka_job_refuse(job, BROKER_MANAGE_MALFORMED, "topic is missing");
    kafka_job_send_requests(job, &round, 1, kafka_job_answer);
}
