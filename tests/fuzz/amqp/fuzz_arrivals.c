// Any key with any record from another cluster is decided without harm, and what the vhost has
// under a key is accepted under that key. An input is a key, a NUL and the record.
#include <assert.h>

#include "broker/listeners/amqp/topology/arrivals.h"
#include "runtime/text/base64.h"
#include "tests/fuzz/fuzz.h"

static void record_add(struct amqp_model *model, struct amqp_record record) {
    struct rt_buf data = {0};
    const struct amqp_key key = amqp_record_key(&record);
    amqp_record_encode(&record, &data);
    rt_err err = amqp_model_apply(
        model,
        &(struct broker_folder_record){rt_bytes_of(key.text), rt_buf_bytes(&data), .exists = true});
    assert(!err);
    rt_buf_fini(&data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = size ? memchr(data, 0, size) : NULL;
    struct amqp_model model;
    struct rt_buf text = {0};
    if (!end) return 0;
    amqp_model_init(&model, RT_BYTES_LITERAL("t/n"), "v", 1);
    record_add(&model, (struct amqp_record){AMQP_RECORD_QUEUE, .name = RT_BYTES_LITERAL("q"),
                                            .id = 0x1000});
    record_add(&model,
               (struct amqp_record){AMQP_RECORD_BINDING, .source_id = 2, .destination_id = 0x1000});
    rt_base64_encode(rt_bytes_skip(RT_BYTES(data, size), (size_t)(end + 1 - data)), false, &text);
    json_t *value =
        text.size ? json_pack("{s:o}", "record", rt_json_text(rt_buf_bytes(&text))) : NULL;
    struct amqp_arrival arrival = {.key = (const char *)data, .value = value, .unused_id = 0x2000};
    (void)amqp_arrival_decide(&arrival, &model);
    json_decref(value);
    const struct amqp_definition own = amqp_definition_find(&model, arrival.key);
    if (own.item) {
        arrival.value = value = amqp_definition_value(&own.record);
        assert(amqp_arrival_decide(&arrival, &model) == AMQP_ARRIVAL_DONE);
        json_decref(value);
    }
    amqp_arrival_fini(&arrival);
    amqp_model_fini(&model);
    rt_buf_fini(&text);
    return 0;
}
