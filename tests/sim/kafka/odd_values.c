#include "tests/sim/kafka/odd_values.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/kafka/produce.h"
#include "proto/kafka/records/batch.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

// The usual values of the fields whose names contain `part`. The first row that matches counts.
// In these lists "*" is the last such value of a response, and "_" an empty text.
static const struct usual {
    const char *part, *values;
} usuals[] = {
    {"topic_id", "*"},
    {"member_id", "* * * * _ m"},
    {"generation_id", "* * -1"},
    {"member_epoch", "* * * 0 0 -1"},
    {"producer_id", "* * * * * -1"},
    {"producer_epoch", "*"},
    {"session_id", "* 0"},
    {"session_epoch", "0 0 1 2 -1"},
    {"leader_epoch", "-1"},
    {"replica", "-1"},
    {"instance_id", "i"},
    {"group", "g"},
    {"transactional_id", "x"},
    {"protocol_type", "consumer"},
    {"assignor", "uniform range"},
    {"regex", "_ t.* ("},
    {"principal", "User:u"},
    {"acks", "-1 1"},
    {"max_wait_ms", "0 100"},
    {"_ms", "6000 10000"},
    {"max_", "1 100000"},
    {"num_partitions", "-1 2"},
    {"count", "2 3"},
    {"partition", "0 0 0 1"},
    {"index", "0 0 0 1"},
    {"timestamp", "-1 -2 -3 0"},
    {"offset", "0 0 1 2 5"},
    {"resource_type", "2 2 2 4 32"},
    {"iterations", "4096"},
    {"value", "-1 0 1 1000 compact delete compact,delete earliest 9223372036854775807"},
    {"name", "t t t t t u"},
    {"topic", "t t t u"},
    {"", "0 0 1 1 2"},
};
static const struct usual config_names = {
    "name",
    "retention.ms retention.bytes cleanup.policy segment.bytes segment.ms max.message.bytes "
    "delete.retention.ms min.compaction.lag.ms share.auto.offset.reset"};

static struct odd_state {
    struct kafka_sampler sampler;
    const struct proto_kafka_api *api;
    unsigned odd_percent;
    struct learned {
        int64_t number;
        struct rt_bytes bytes;
    } learned[COUNT_OF(usuals)];
} state;

static size_t below(size_t bound) {
    return (size_t)rt_random_below(&state.sampler.random, bound);
}

static size_t row_of(const char *name) {
    size_t row = 0;
    while (!strstr(name, usuals[row].part)) row++;
    return row;
}

static struct rt_bytes word_draw(const char *words) {
    struct rt_bytes chosen = rt_bytes_of("");
    for (size_t seen = 1; *words; seen++) {
        size_t size = strcspn(words, " ");
        if (below(seen) == 0) chosen = RT_BYTES(words, *words == '_' && size == 1 ? 0 : size);
        words += size + (words[size] == ' ');
    }
    return chosen;
}

static struct rt_bytes batch_draw(void) {
    static const int64_t timestamps[] = {0, 1000, -1, INT64_MAX};
    struct rt_buf out = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&out, 0);
    int64_t timestamp = timestamps[below(COUNT_OF(timestamps))];
    if (below(2)) {
        builder.batch.producer_id = state.learned[row_of("producer_id")].number;
        builder.batch.producer_epoch = (int16_t)state.learned[row_of("producer_epoch")].number;
        builder.batch.base_sequence = below(4) ? (int32_t)below(3) : INT32_MAX;
        builder.batch.attributes = below(2) ? PROTO_KAFKA_BATCH_TRANSACTIONAL : 0;
    }
    for (int32_t i = 0, count = 1 + (int32_t)below(3); i < count; i++) {
        struct proto_kafka_record record = {.offset_delta = i};
        if (below(4)) record.key = word_draw("k _ \xff");
        if (below(4)) record.value = word_draw("v _");
        proto_kafka_builder_add(&builder, timestamp, record);
    }
    if (below(100) < state.odd_percent) builder.batch.attributes = (uint16_t)below(128);
    proto_kafka_builder_end(&builder);
    struct rt_bytes bytes = rt_arena_copy(state.sampler.arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return bytes;
}

static struct rt_bytes odd_text_draw(void) {
    static const size_t sizes[] = {249, 250, 1000, PROTO_KAFKA_STRING_SIZE_MAX};
    if (below(3))
        return word_draw(
            ". .. / a/b public/default/t no/such/t t-partition-0 %s%n \"\n "
            "persistent://public/default/t __change_events pulsar/system/__kafka_groups");
    size_t size = sizes[below(COUNT_OF(sizes))];
    return RT_BYTES(memset(rt_arena_alloc(state.sampler.arena, size), 'a', size), size);
}

static void usual_set(const struct proto_kafka_field *field, void *item) {
    size_t row = row_of(field->name);
    bool is_config = strstr(state.api->name, "Configs") && strcmp(field->name, "name") == 0;
    struct rt_bytes word = word_draw(is_config ? config_names.values : usuals[row].values);
    struct learned value = {strtoll((const char *)word.data, NULL, 10), word};
    if (*word.data == '*') value = state.learned[row];
    // Groups of different kinds mostly have different names.
    if (row == row_of("group") && below(8))
        value.bytes = rt_bytes_of(strstr(state.api->name, "Share")      ? "s"
                                  : strstr(state.api->name, "Consumer") ? "c"
                                                                        : "g");
    if (field->kind <= PROTO_KAFKA_KIND_INT64)
        proto_kafka_integer_set(field->kind, item, value.number);
    if (field->kind == PROTO_KAFKA_KIND_STRING) *(struct rt_bytes *)item = value.bytes;
    if (field->kind == PROTO_KAFKA_KIND_RECORDS) *(struct rt_bytes *)item = batch_draw();
    if (field->kind == PROTO_KAFKA_KIND_UUID && value.bytes.size == field->item_size)
        memcpy(item, value.bytes.data, field->item_size);
}

// Thousands of partitions are valid, but take long.
static bool is_costly(const struct proto_kafka_field *field, const void *item) {
    if (strcmp(field->name, "num_partitions") != 0 && strcmp(field->name, "count") != 0)
        return false;
    return *(const int32_t *)item == INT16_MAX;
}

static void value_adjust(struct kafka_sampler *sampler, const struct proto_kafka_field *field,
                         void *item) {
    (void)sampler;
    if (below(100) >= state.odd_percent || is_costly(field, item))
        usual_set(field, item);
    else if (field->kind == PROTO_KAFKA_KIND_STRING && below(2))
        *(struct rt_bytes *)item = odd_text_draw();
}

void odd_values_begin(uint64_t seed, struct rt_arena *arena) {
    state = (struct odd_state){.sampler = {.arena = arena, .adjust = value_adjust}};
    rt_random_split(&state.sampler.random, seed, "values");
}

void *odd_request(const struct proto_kafka_api *api, int16_t version) {
    static const unsigned percents[] = {0, 0, 10, 10, 25, 60};
    state.api = api;
    state.sampler.version = version;
    state.odd_percent = percents[below(COUNT_OF(percents))];
    return kafka_sample(&state.sampler, api->request);
}

static void value_learn(const struct proto_kafka_field *field, const void *item) {
    static const struct proto_kafka_uuid none;
    struct learned *learned = &state.learned[row_of(field->name)];
    struct rt_bytes bytes = {0};
    if (field->kind <= PROTO_KAFKA_KIND_INT64)
        learned->number = proto_kafka_integer_get(field->kind, item);
    if (field->kind == PROTO_KAFKA_KIND_STRING) bytes = *(const struct rt_bytes *)item;
    if (field->kind == PROTO_KAFKA_KIND_UUID && memcmp(item, &none, sizeof(none)) != 0)
        bytes = RT_BYTES(item, sizeof(none));
    if (bytes.size) learned->bytes = rt_arena_copy(state.sampler.arena, bytes);
}

void odd_values_learn(const struct proto_kafka_table *table, void *response) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        struct proto_kafka_array array = kafka_field_items(field, response);
        bool is_error = strcmp(field->name, "error_code") == 0;
        int64_t error = is_error ? proto_kafka_integer_get(field->kind, array.items) : 0;
        if (error && error != PROTO_KAFKA_MEMBER_ID_REQUIRED) return;
        for (size_t at = 0; at < array.count * field->item_size; at += field->item_size) {
            if (field->table)
                odd_values_learn(field->table, array.items + at);
            else
                value_learn(field, array.items + at);
        }
    }
}
