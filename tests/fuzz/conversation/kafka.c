// A Kafka client for every API, by the tables of proto/kafka. Every response must decode.
#include <assert.h>
#include <stdlib.h>

#include "proto/kafka/apis.h"
#include "proto/kafka/records/batch.h"
#include "tests/fuzz/conversation/speaker.h"
#include "tests/lib/kafka_samples.h"
#include "tests/lib/kafka_apis.h"

enum { ITEMS_MAX = 4, RECORDS_MAX = 20, VERSIONS_MAX = 100 };

// A request repeats these fields of the responses, unless its line has them.
enum { PRODUCER_ID, PRODUCER_EPOCH };
static const char *const repeated[] = {"producer_id",  "producer_epoch", "topic_id",  "member_id",
                                       "member_epoch", "generation_id",  "session_id"};

struct value {
    int64_t number;
    struct rt_bytes bytes;
};

struct client {
    struct value learned[COUNT_OF(repeated)];  // `bytes.data` NULL: none yet
    struct line *line;
    int16_t version;
};

static struct value *learned_find(struct client *self, const char *name) {
    for (size_t i = 0; i < COUNT_OF(repeated); i++) {
        if (strncmp(name, repeated[i], strlen(repeated[i])) == 0) return &self->learned[i];
    }
    return NULL;
}

// REQUESTS

static void record_add(struct line *line, struct proto_kafka_builder *builder, int32_t index) {
    struct rt_buf headers = {0};
    const struct proto_kafka_record_header header = {line_bytes(line, "header"),
                                                     line_bytes(line, "header_value")};
    if (header.name.data) proto_kafka_record_header_encode(header, &headers);
    const struct proto_kafka_record record = {.offset_delta = index,
                                              .key = line_bytes(line, "key"),
                                              .value = line_bytes(line, "value"),
                                              .headers = rt_buf_bytes(&headers),
                                              .header_count = header.name.data != NULL};
    proto_kafka_builder_add(builder, line_number(line, "timestamp", 0), record);
    rt_buf_fini(&headers);
}

static struct rt_bytes batch_of(struct client *self, int64_t count) {
    struct line *line = self->line;
    struct rt_buf out = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&out, 0);
    struct proto_kafka_batch *batch = &builder.batch;
    for (int32_t i = 0; i < count && i < RECORDS_MAX; i++) record_add(line, &builder, i);
    batch->attributes = (uint16_t)line_number(line, "attributes", 0);
    batch->base_sequence = (int32_t)line_number(line, "sequence", PROTO_KAFKA_ABSENT);
    if (batch->base_sequence != PROTO_KAFKA_ABSENT) {
        batch->producer_id = line_number(line, "producer_id", self->learned[PRODUCER_ID].number);
        batch->producer_epoch =
            (int16_t)line_number(line, "producer_epoch", self->learned[PRODUCER_EPOCH].number);
    }
    if (count > 0) proto_kafka_builder_end(&builder);
    const struct rt_bytes bytes =
        rt_arena_copy(line->arena, RT_BYTES(out.data, count > 0 ? out.size : 0));
    rt_buf_fini(&out);
    return bytes;
}

static void item_fill(struct client *self, const struct proto_kafka_field *field, const char *text,
                      void *item) {
    const struct value *learned = learned_find(self, field->name);
    if (!text && !(learned && learned->bytes.data)) return;
    const struct value value =
        text ? (struct value){strtoll(text, NULL, 10), line_expand(text, self->line->arena)}
             : *learned;
    if (field->kind <= PROTO_KAFKA_KIND_INT64)
        proto_kafka_integer_set(field->kind, item, value.number);
    else if (field->kind == PROTO_KAFKA_KIND_RECORDS)
        *(struct rt_bytes *)item = batch_of(self, value.number);
    else if (field->kind >= PROTO_KAFKA_KIND_STRING)
        *(struct rt_bytes *)item = value.bytes;
    else if (value.bytes.size >= field->item_size)
        memcpy(item, value.bytes.data, field->item_size);
}

static void struct_fill(struct client *self, const struct proto_kafka_table *table, uint8_t *value);

static struct proto_kafka_array items_of(struct client *self, const struct proto_kafka_field *field,
                                         const char *text) {
    struct rt_arena *arena = self->line->arena;
    struct proto_kafka_array array = {0};
    if (text ? strcmp(text, "null") == 0 : !field->table) return array;
    if (field->table) {
        array.count = text ? strtoul(text, NULL, 10) % (ITEMS_MAX + 1) : 1;
        array.items = proto_kafka_new(arena, field->table, array.count + 1);
        for (size_t i = 0; i < array.count; i++)
            struct_fill(self, field->table, array.items + i * field->item_size);
        return array;
    }
    array.items = rt_arena_zero(arena, ITEMS_MAX, field->item_size);
    for (char *rest = rt_arena_text(arena, rt_bytes_of(text)); *rest && array.count < ITEMS_MAX;)
        item_fill(self, field, line_cut(&rest, ','),
                  array.items + array.count++ * field->item_size);
    return array;
}

static void struct_fill(struct client *self, const struct proto_kafka_table *table,
                        uint8_t *value) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!proto_kafka_field_exists(field, self->version)) continue;
        const char *text = line_next(self->line, field->name);
        if (field->shape != PROTO_KAFKA_SHAPE_ONE) {
            const struct proto_kafka_array array = items_of(self, field, text);
            memcpy(value + field->offset, &array,
                   field->shape == PROTO_KAFKA_SHAPE_ARRAY ? sizeof(array) : sizeof(array.items));
        } else if (field->table) {
            struct_fill(self, field->table, value + field->offset);
        } else {
            item_fill(self, field, text, value + field->offset);
        }
    }
}

// The correlation id names the API and the version, for decoding the response.
static void request_write(struct speaker *speaker, struct line *line, struct rt_buf *out) {
    struct client *self = speaker->state;
    const struct proto_kafka_api *const *row = proto_kafka_apis;
    while (*row && strcmp((*row)->name, line->verb) != 0) row++;
    const struct proto_kafka_api *api = *row;
    if (!api) return;
    self->line = line;
    self->version =
        (int16_t)((uint16_t)line_number(line, "v", api->version_max) % (api->version_max + 1));
    if (self->version < api->version_min) self->version = api->version_min;
    const struct proto_kafka_header header = {.api_version = self->version,
                                              .correlation_id =
                                                  api->key * VERSIONS_MAX + self->version,
                                              .client_id = line_bytes(line, "client_id")};
    void *request = proto_kafka_new(line->arena, api->request, 1);
    struct_fill(self, api->request, request);
    proto_kafka_request_encode(api, &header, request, out);
}

// RESPONSES

static void item_learn(struct client *self, const struct proto_kafka_field *field,
                       const void *item) {
    static const struct proto_kafka_uuid none;
    struct value value = {0, RT_BYTES(item, field->item_size)},
                 *learned = learned_find(self, field->name);
    if (field->kind <= PROTO_KAFKA_KIND_INT64)
        value.number = proto_kafka_integer_get(field->kind, item);
    if (field->kind == PROTO_KAFKA_KIND_STRING) value.bytes = *(const struct rt_bytes *)item;
    if (value.number && strstr(field->name, "error_code"))
        conversation_log("error %d\n", (int)value.number);
    if (learned && value.number >= 0 && value.bytes.size &&
        !rt_bytes_equal(value.bytes, RT_BYTES(&none, sizeof(none))))
        *learned = value;
}

static void batches_check(struct rt_bytes rest) {
    struct proto_kafka_batch batch;
    while (rest.size) {
        rt_err err = proto_kafka_batch_decode(&rest, &batch);
        assert(!err && proto_kafka_batch_is_intact(&batch));
    }
}

// The members of a group are other clients.
static void struct_read(struct client *self, const struct proto_kafka_table *table, void *value) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        const struct proto_kafka_array array = kafka_field_items(field, value);
        for (size_t k = 0; k < array.count && strcmp(field->name, "members") != 0; k++) {
            void *item = array.items + k * field->item_size;
            if (field->table)
                struct_read(self, field->table, item);
            else if (field->kind == PROTO_KAFKA_KIND_RECORDS)
                batches_check(*(const struct rt_bytes *)item);
            else
                item_learn(self, field, item);
        }
    }
}

static void response_read(struct speaker *speaker, struct rt_bytes frame) {
    struct rt_reader r = rt_reader_over(frame);
    const int32_t id = (int32_t)rt_read_be32(&r);
    const struct proto_kafka_header header = {.api_version = (int16_t)(id % VERSIONS_MAX),
                                              .correlation_id = id};
    const struct proto_kafka_api *api = test_kafka_api_find((int16_t)(id / VERSIONS_MAX));
    void *response;
    assert(api);
    if (proto_kafka_response_decode(api, &header, rt_arena_copy(&speaker->arena, frame),
                                    &speaker->arena, &response))
        rt_panic("the response to %s is malformed", api->name);
    conversation_log("answered %s\n", api->name);
    struct_read(speaker->state, api->response, response);
    speaker->is_answered = true;
}

const struct speaker_kind kafka_speaker = {.state_size = sizeof(struct client),
                                           .wait_ms = 500,
                                           .write = request_write,
                                           .read = response_read};
