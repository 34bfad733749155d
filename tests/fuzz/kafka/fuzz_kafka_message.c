// Kafka's requests and responses. The first two bytes choose the API and its version. The rest is
// tried as a frame and as the body of both; an accepted body must survive a round trip.
#include <assert.h>

#include "proto/kafka/apis.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/kafka_samples.h"
#include "tests/lib/kafka_apis.h"

static void check_body(const struct proto_kafka_table *table, int16_t version, bool is_flexible,
                       struct rt_bytes body, struct rt_arena *arena) {
    struct rt_reader reader = rt_reader_over(body);
    struct rt_buf encoded = {0};
    void *value = NULL, *again = NULL;
    if (proto_kafka_struct_decode(table, version, is_flexible, &reader, arena, &value)) return;
    proto_kafka_struct_encode(table, version, is_flexible, value, &encoded);
    assert(encoded.size <= body.size);
    reader = rt_reader_over(rt_buf_bytes(&encoded));
    rt_err err = proto_kafka_struct_decode(table, version, is_flexible, &reader, arena, &again);
    assert(!err && rt_reader_done(&reader) && kafka_structs_equal(table, value, again));
    rt_buf_fini(&encoded);
}

static void check_frame(struct rt_bytes frame, struct rt_arena *arena) {
    struct proto_kafka_header header;
    void *request = NULL;
    if (proto_kafka_header_decode(frame, &header)) return;
    const struct proto_kafka_api *api = test_kafka_api_find(header.api_key);
    if (!api || header.api_version < api->version_min || header.api_version > api->version_max)
        return;
    rt_err err = proto_kafka_request_decode(api, frame, arena, &request, NULL);
    assert((err == RT_OK) == (request != NULL));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct proto_kafka_api *api = size >= 2 ? test_kafka_api_find(data[0]) : NULL;
    if (!api) return 0;
    struct rt_arena arena = {0};
    struct rt_bytes rest = RT_BYTES(data + 2, size - 2);
    int16_t version = (int16_t)(data[1] % (api->version_max + 1));
    check_frame(rest, &arena);
    check_body(api->request, version, version >= api->first_flexible, rest, &arena);
    check_body(api->response, version, version >= api->first_flexible, rest, &arena);
    rt_arena_fini(&arena);
    return 0;
}
