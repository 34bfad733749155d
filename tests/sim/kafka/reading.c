#include "tests/sim/kafka/reading.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/kafka/records/batch.h"

enum { ATTEMPTS_MAX = 100, ATTEMPT_MS = 200 };

static const struct sim_kafka_partition only = {"t", 0};

struct sim_kafka_client reading;
unsigned reading_log_reads;

void reading_find_leader(void) {
    sim_kafka_find_leader(&reading, only);
}

struct proto_kafka_fetch_request *reading_request(int64_t offset) {
    struct proto_kafka_fetch_request *request = sim_kafka_fetch(&reading.arena, only, offset);
    request->min_bytes = 1;
    return request;
}

const struct proto_kafka_fetch_response *reading_call(
    const struct proto_kafka_fetch_request *request) {
    return SIM_KAFKA_CALL(&reading, fetch, READING_VERSION, request);
}

const struct proto_kafka_fetch_response_partition *reading_partition(
    const struct proto_kafka_fetch_response *response) {
    cr_assert(response && !response->error_code);
    cr_assert(response->responses_count == 1 && response->responses->partitions_count == 1);
    return response->responses->partitions;
}

const char *reading_text(const struct proto_kafka_fetch_response_partition *partition) {
    static char text[4 * CLUSTER_TEXT_SIZE];
    struct rt_bytes rest = partition->records.bytes;
    struct rt_buf words = {0};
    if (partition->error_code) rt_buf_print(&words, " error %d", partition->error_code);
    while (rest.size) {
        struct proto_kafka_batch batch;
        struct proto_kafka_record record;
        cr_assert(!proto_kafka_batch_decode(&rest, &batch) && proto_kafka_batch_is_intact(&batch));
        struct rt_reader records = rt_reader_over(batch.records);
        while (proto_kafka_record_next(&records, &record)) {
            bool is_control = batch.attributes & PROTO_KAFKA_BATCH_CONTROL;
            rt_buf_print(&words, " %" PRId64 ":", batch.base_offset + record.offset_delta);
            rt_buf_append(&words, is_control ? RT_BYTES_LITERAL("-") : record.value);
        }
    }
    text[0] = '\0';
    if (words.size) snprintf(text, sizeof(text), "%.*s", (int)words.size - 1, words.data + 1);
    rt_buf_fini(&words);
    return text;
}

static bool is_final(int16_t error) {
    return error != PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER && error != PROTO_KAFKA_OFFSET_NOT_AVAILABLE;
}

static void attempt_begin(unsigned attempt) {
    cr_assert_lt(attempt, ATTEMPTS_MAX);
    if (attempt) cluster_pass_ms(ATTEMPT_MS);
    reading_find_leader();
}

const char *reading_from(int64_t offset) {
    for (unsigned attempt = 0;; attempt++) {
        attempt_begin(attempt);
        const struct proto_kafka_fetch_response *response = reading_call(reading_request(offset));
        if (response && is_final(reading_partition(response)->error_code))
            return reading_text(reading_partition(response));
    }
}

int64_t reading_offset_at(int64_t timestamp) {
    for (unsigned attempt = 0;; attempt++) {
        attempt_begin(attempt);
        const struct proto_kafka_list_offsets_response *response = SIM_KAFKA_CALL(
            &reading, list_offsets, 7, sim_kafka_list_offsets(&reading.arena, only, timestamp));
        if (!response || !is_final(response->topics->partitions->error_code)) continue;
        cr_assert_eq(response->topics->partitions->error_code, 0);
        return response->topics->partitions->offset;
    }
}

int64_t reading_delete_below(int64_t offset) {
    struct proto_kafka_delete_records_request_partition partition = {.offset = offset};
    struct proto_kafka_delete_records_request_topic topic = {
        .name = rt_bytes_of(only.topic), .partitions = &partition, .partitions_count = 1};
    const struct proto_kafka_delete_records_request request = {.topics = &topic, .topics_count = 1};
    for (unsigned attempt = 0;; attempt++) {
        attempt_begin(attempt);
        const struct proto_kafka_delete_records_response *response =
            SIM_KAFKA_CALL(&reading, delete_records, 2, &request);
        if (!response || !is_final(response->topics->partitions->error_code)) continue;
        int16_t error = response->topics->partitions->error_code;
        return error ? -error : response->topics->partitions->low_watermark;
    }
}

void reading_close(void) {
    sim_kafka_close(&reading);
    cluster_close();
}
