// Kafka's requests and responses. tests/interop/wide compares the tables with Kafka's definitions.
#include <criterion/criterion.h>

#include "proto/kafka/apis.h"
#include "proto/kafka/fetch.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/metadata.h"
#include "proto/kafka/session.h"
#include "runtime/mem.h"
#include "tests/lib/kafka_samples.h"
#include "tests/unit/proto/hex.h"
#include "tests/lib/kafka_apis.h"

enum { LENGTH_SIZE = 4, SAMPLES = 6 };

static struct rt_arena arena;
static struct rt_buf out;

static struct proto_kafka_header header_of(int version) {
    return (struct proto_kafka_header){
        .api_version = (int16_t)version, .correlation_id = 7, .client_id = RT_BYTES_LITERAL("c")};
}

enum side { REQUEST, RESPONSE };

// Returns the frame without its length.
static struct rt_bytes encode(const struct proto_kafka_api *api, int version, enum side side,
                              const void *value) {
    const struct proto_kafka_header header = header_of(version);
    rt_buf_clear(&out);
    if (side == REQUEST)
        proto_kafka_request_encode(api, &header, value, &out);
    else
        proto_kafka_response_encode(api, &header, value, &out, NULL);
    struct rt_reader reader = rt_reader_over(rt_buf_bytes(&out));
    cr_assert_eq(rt_read_be32(&reader), out.size - LENGTH_SIZE);
    return rt_read_rest(&reader);
}

static rt_err decode(const struct proto_kafka_api *api, int version, enum side side,
                     struct rt_bytes frame, void **value) {
    const struct proto_kafka_header header = header_of(version);
    return side == REQUEST ? proto_kafka_request_decode(api, frame, &arena, value, NULL)
                           : proto_kafka_response_decode(api, &header, frame, &arena, value);
}

static struct rt_bytes from_hex(const char *hex) {
    rt_buf_clear(&out);
    hex_append(&out, hex);
    return rt_buf_bytes(&out);
}

static void sample_check(const struct proto_kafka_api *api, int version, enum side side, int seed) {
    const struct proto_kafka_table *table = side == REQUEST ? api->request : api->response;
    struct kafka_sampler sampler = {.arena = &arena, .version = (int16_t)version};
    rt_random_split(&sampler.random, (uint64_t)version * SAMPLES + (uint64_t)seed, api->name);
    void *value = kafka_sample(&sampler, table), *decoded = NULL;
    struct rt_bytes frame = encode(api, version, side, value);
    cr_assert_eq(decode(api, version, side, frame, &decoded), RT_OK, "%s %d", api->name, version);
    cr_assert(kafka_structs_equal(table, value, decoded), "%s %d", api->name, version);
    for (size_t size = 0; size < frame.size; size++) {
        struct rt_bytes part = exact_copy(RT_BYTES(frame.data, size));
        rt_arena_clear(&arena);
        if (decode(api, version, side, part, &decoded) != RT_ECORRUPT)
            cr_assert_fail("%s %d is taken with %zu bytes", api->name, version, size);
        rt_free((void *)part.data);
    }
}

Test(kafka_codec, every_message_returns_whole_and_is_refused_when_cut_short) {
    for (const struct proto_kafka_api *const *api = proto_kafka_apis; *api; api++) {
        cr_assert_eq(test_kafka_api_find((*api)->key), *api);
        for (int version = (*api)->version_min; version <= (*api)->version_max; version++) {
            for (int seed = 0; seed < SAMPLES; seed++)
                sample_check(*api, version, seed % 2 ? RESPONSE : REQUEST, seed);
        }
    }
    cr_assert_null(test_kafka_api_find(-1));
}

Test(kafka_codec, a_request_has_its_classic_and_its_flexible_bytes) {
    const struct proto_kafka_api *api = &proto_kafka_heartbeat_api;
    const struct proto_kafka_heartbeat_request request = {.group_id = RT_BYTES_LITERAL("g"),
                                                          .generation_id = 5};
    cr_assert(bytes_are_hex(encode(api, 3, REQUEST, &request),
                            "000c 0003 00000007 000163  000167 00000005 0000 ffff"));
    cr_assert(bytes_are_hex(encode(api, 4, REQUEST, &request),
                            "000c 0004 00000007 000163 00  0267 00000005 01 00 00"));
}

Test(kafka_codec, api_versions_has_tagged_fields_in_its_body_and_none_in_its_header) {
    const struct proto_kafka_api *api = &proto_kafka_api_versions_api;
    struct proto_kafka_api_versions_response *response =
        PROTO_KAFKA_NEW(&arena, api_versions_response, 1);
    response->api_keys = &(struct proto_kafka_api_versions_response_api_key){18, 0, 4};
    response->api_keys_count = 1;
    cr_assert(bytes_are_hex(encode(api, 3, RESPONSE, response),
                            "00000007  0000 02 0012 0000 0004 00 00000000 00"));
    response->finalized_features_epoch = 9;
    cr_assert(
        bytes_are_hex(encode(api, 3, RESPONSE, response),
                      "00000007  0000 02 0012 0000 0004 00 00000000 01 01 08 0000000000000009"));
}

Test(kafka_codec, null_differs_from_empty_and_absent_fields_have_defaults) {
    const struct proto_kafka_api *api = &proto_kafka_metadata_api;
    void *value = NULL;
    cr_assert_eq(decode(api, 1, REQUEST, from_hex("0003 0001 00000007 ffff ffffffff"), &value),
                 RT_OK);
    const struct proto_kafka_metadata_request *request = value;
    cr_assert(!request->topics && request->allow_auto_topic_creation);
    cr_assert_eq(decode(api, 1, REQUEST, from_hex("0003 0001 00000007 ffff 00000000"), &value),
                 RT_OK);
    request = value;
    cr_assert(request->topics && !request->topics_count);
    cr_assert_eq(decode(api, 0, REQUEST, from_hex("0003 0000 00000007 ffff ffffffff"), &value),
                 RT_ECORRUPT);
}

Test(kafka_codec, unknown_tags_and_bytes_behind_the_end_are_skipped) {
    struct rt_bytes frame = from_hex(
        "000c 0004 00000007 ffff 01 05 02 aabb  0267 00000005 01 00 02 00 00 8001 01 cc  dd");
    void *value = NULL;
    cr_assert_eq(decode(&proto_kafka_heartbeat_api, 4, REQUEST, frame, &value), RT_OK);
    cr_assert_eq(((struct proto_kafka_heartbeat_request *)value)->generation_id, 5);
}

Test(kafka_codec, a_large_count_is_refused_before_memory_is_taken) {
    enum { COUNT = 2 << 20 };
    const struct proto_kafka_api *api = &proto_kafka_describe_groups_api;
    void *value = NULL;
    cr_assert_eq(decode(api, 0, REQUEST, from_hex("000f 0000 00000007 ffff 00200000"), &value),
                 RT_ECORRUPT);
    rt_buf_reserve(&out, COUNT * sizeof(int16_t));
    memset(out.data + out.size, 0, COUNT * sizeof(int16_t));
    out.size += COUNT * sizeof(int16_t);
    cr_assert_eq(decode(api, 0, REQUEST, rt_buf_bytes(&out), &value), RT_ETOOBIG);
    cr_assert_lt(arena.used_bytes, 1000);
}

Test(kafka_codec, a_string_that_is_too_long_is_cut) {
    static const uint8_t text[PROTO_KAFKA_STRING_SIZE_MAX + 1];
    const struct proto_kafka_api *api = &proto_kafka_sasl_authenticate_api;
    const struct proto_kafka_sasl_authenticate_response response = {
        .error_message = {text, sizeof(text)}, .auth_bytes = {text, sizeof(text)}};
    for (int version = 1; version <= 2; version++) {
        void *value = NULL;
        struct rt_bytes frame = encode(api, version, RESPONSE, &response);
        cr_assert_eq(decode(api, version, RESPONSE, frame, &value), RT_OK);
        const struct proto_kafka_sasl_authenticate_response *decoded = value;
        cr_assert_eq(decoded->error_message.size, PROTO_KAFKA_STRING_SIZE_MAX);
        cr_assert_eq(decoded->auth_bytes.size, sizeof(text));
    }
}

Test(kafka_codec, outside_records_leave_a_gap_and_count_in_the_lengths) {
    const struct proto_kafka_header header = header_of(12);
    struct proto_kafka_fetch_response_partition partition = {
        .records = {RT_BYTES_LITERAL("in"), .outside_size = 3, .outside = &arena}};
    struct proto_kafka_fetch_response_topic topic = {.partitions = &partition,
                                                     .partitions_count = 1};
    const struct proto_kafka_fetch_response response = {.responses = &topic, .responses_count = 1};
    struct rt_buf with_gap = {0}, gaps = {0}, filled = {0};
    struct proto_kafka_gap gap;
    proto_kafka_response_encode(&proto_kafka_fetch_api, &header, &response, &with_gap, &gaps);
    cr_assert_eq(gaps.size, sizeof(gap));
    memcpy(&gap, gaps.data, sizeof(gap));
    cr_assert_eq(gap.outside, &arena);
    rt_buf_append(&filled, RT_BYTES(with_gap.data, gap.offset));
    rt_buf_append(&filled, RT_BYTES_LITERAL("out"));
    rt_buf_append(&filled, rt_bytes_skip(rt_buf_bytes(&with_gap), gap.offset));

    partition.records = (struct proto_kafka_records){.bytes = RT_BYTES_LITERAL("inout")};
    encode(&proto_kafka_fetch_api, 12, RESPONSE, &response);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&filled), rt_buf_bytes(&out)));
    rt_buf_fini(&with_gap);
    rt_buf_fini(&gaps);
    rt_buf_fini(&filled);
}

PROTO_KAFKA_RECORD(stored_item, (int8, number));
PROTO_KAFKA_RECORD(stored, (optional_of(stored_item), first), (optional_of(stored_item), second),
                   (string, note, .tagged = true, .tag = 3));

Test(kafka_codec, a_record_of_another_module_has_optional_structs_and_tags) {
    const struct stored value = {.second = &(struct stored_item){9}, .note = RT_BYTES_LITERAL("n")};
    rt_buf_clear(&out);
    proto_kafka_struct_encode(&stored_table, 0, true, &value, &out);
    cr_assert(bytes_are_hex(rt_buf_bytes(&out), "ff  01 09 00  01 03 02 026e"));
}

Test(kafka_codec, errors_have_names) {
    cr_assert_str_eq(proto_kafka_error_name(6), "NOT_LEADER_OR_FOLLOWER");
    cr_assert_str_eq(proto_kafka_error_name(30000), "UNKNOWN");
}
