// Bytes to structs. No table contains itself, so the depth of the recursion is that of the tables.
#include <assert.h>

#include "proto/kafka/codec_private.h"

enum {
    // Responses and stored records may exceed a request's memory limit by this many bytes per
    // encoded byte. An empty string is the worst case.
    GROWTH_MAX = sizeof(struct rt_bytes),
};

struct decoder {
    struct rt_reader reader;
    struct rt_arena *arena;
    size_t memory_left;
    int16_t version;
    bool is_flexible, is_too_big, is_request;
    struct proto_kafka_counts counts;
};

static void fail_too_big(struct decoder *d) {
    d->is_too_big = true;
    rt_reader_fail(&d->reader);
}

static bool counts_are_too_high(const struct decoder *d) {
    return d->is_request &&
           (d->counts.names > PROTO_KAFKA_NAMES_MAX || d->counts.items > PROTO_KAFKA_ITEMS_MAX);
}

static void item_totals_add(struct decoder *d, const struct proto_kafka_field *field,
                            size_t count) {
    enum proto_kafka_kind first = field->table ? field->table->fields[0].kind : field->kind;
    if (first == PROTO_KAFKA_KIND_STRING || first == PROTO_KAFKA_KIND_UUID)
        d->counts.names += count;
    else if (field->item_size > 1)
        d->counts.items += count;
}

static void read_struct(struct decoder *d, const struct proto_kafka_table *table, uint8_t *value);

static uint32_t read_varint(struct rt_reader *reader) {
    uint64_t value = rt_read_varint(reader);
    if (value <= UINT32_MAX) return (uint32_t)value;
    rt_reader_fail(reader);
    return 0;
}

// Reads the length of a string, of bytes or of an array. Negative: null, or a failure. Each item
// takes at least one byte, so a length is never more than the bytes that are left.
static int64_t read_length(struct decoder *d, bool is_string, bool is_nullable) {
    int64_t length = d->is_flexible ? (int64_t)read_varint(&d->reader) - 1
                     : is_string    ? (int16_t)rt_read_be16(&d->reader)
                                    : (int32_t)rt_read_be32(&d->reader);
    if ((length < 0 && !is_nullable) || length > (int64_t)rt_reader_left(&d->reader) ||
        (is_string && length > PROTO_KAFKA_STRING_SIZE_MAX)) {
        rt_reader_fail(&d->reader);
    }
    return rt_reader_failed(&d->reader) ? -1 : length;
}

static struct rt_bytes read_bytes(struct decoder *d, const struct proto_kafka_field *field) {
    bool is_nullable =
        field->shape == PROTO_KAFKA_SHAPE_ONE && proto_kafka_field_is_nullable(field, d->version);
    int64_t length = read_length(d, field->kind == PROTO_KAFKA_KIND_STRING, is_nullable);
    if (length > 0 && field->kind == PROTO_KAFKA_KIND_STRING)
        d->counts.text_bytes += (size_t)length;
    return length < 0 ? RT_BYTES(NULL, 0) : rt_read_bytes(&d->reader, (size_t)length);
}

RT_ALWAYS_INLINE void read_item(struct decoder *d, const struct proto_kafka_field *field,
                                void *item) {
    struct rt_reader *reader = &d->reader;
    switch (field->kind) {
    case PROTO_KAFKA_KIND_BOOL: *(bool *)item = rt_read_u8(reader) != 0; break;
    case PROTO_KAFKA_KIND_INT8: *(uint8_t *)item = rt_read_u8(reader); break;
    case PROTO_KAFKA_KIND_INT16: *(uint16_t *)item = rt_read_be16(reader); break;
    case PROTO_KAFKA_KIND_INT32: *(uint32_t *)item = rt_read_be32(reader); break;
    case PROTO_KAFKA_KIND_INT64:
    case PROTO_KAFKA_KIND_FLOAT64: {
        uint64_t bits = rt_read_be64(reader);
        memcpy(item, &bits, sizeof(bits));
        break;
    }
    case PROTO_KAFKA_KIND_UUID: rt_read_into(reader, item, sizeof(struct proto_kafka_uuid)); break;
    case PROTO_KAFKA_KIND_STRING:
    case PROTO_KAFKA_KIND_BYTES: *(struct rt_bytes *)item = read_bytes(d, field); break;
    case PROTO_KAFKA_KIND_RECORDS:
        ((struct proto_kafka_records *)item)->bytes = read_bytes(d, field);
        break;
    case PROTO_KAFKA_KIND_STRUCT: read_struct(d, field->table, item); break;
    }
}

// Returns NULL if the items would take too much memory.
static uint8_t *read_items(struct decoder *d, const struct proto_kafka_field *field, size_t count) {
    item_totals_add(d, field, count);
    if (count > d->memory_left / field->item_size || counts_are_too_high(d)) {
        fail_too_big(d);
        return NULL;
    }
    d->memory_left -= count * field->item_size;
    uint8_t *items = field->table ? proto_kafka_new(d->arena, field->table, count)
                                  : rt_arena_alloc(d->arena, count * field->item_size);
    for (size_t i = 0; i < count && !rt_reader_failed(&d->reader); i++) {
        read_item(d, field, items + i * field->item_size);
    }
    return items;
}

static void read_array(struct decoder *d, const struct proto_kafka_field *field, void *member) {
    int64_t count = read_length(d, false, proto_kafka_field_is_nullable(field, d->version));
    if (count < 0) return;
    struct proto_kafka_array array = {read_items(d, field, (size_t)count), (size_t)count};
    memcpy(member, &array, sizeof(array));
}

static void read_nullable_struct(struct decoder *d, const struct proto_kafka_field *field,
                                 void *member) {
    if ((int8_t)rt_read_u8(&d->reader) < 0) return;
    uint8_t *item = read_items(d, field, 1);
    memcpy(member, &item, sizeof(item));
}

RT_ALWAYS_INLINE void read_field(struct decoder *d, const struct proto_kafka_field *field,
                                 uint8_t *value) {
    switch (field->shape) {
    case PROTO_KAFKA_SHAPE_ONE: read_item(d, field, value + field->offset); break;
    case PROTO_KAFKA_SHAPE_ARRAY: read_array(d, field, value + field->offset); break;
    case PROTO_KAFKA_SHAPE_OPTIONAL: read_nullable_struct(d, field, value + field->offset); break;
    }
}

static const struct proto_kafka_field *find_tagged_field(const struct proto_kafka_table *table,
                                                         uint32_t tag, int16_t version) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (field->tagged && field->tag == tag && proto_kafka_field_exists(field, version)) {
            return field;
        }
    }
    return NULL;
}

// Skips the fields that `table` lacks, and all if it is NULL.
static void read_tagged_fields(struct decoder *d, const struct proto_kafka_table *table,
                               uint8_t *value) {
    for (uint32_t left = read_varint(&d->reader); left > 0; left--) {
        uint32_t tag = read_varint(&d->reader);
        struct rt_bytes data = rt_read_bytes(&d->reader, read_varint(&d->reader));
        d->counts.items++;
        if (counts_are_too_high(d)) fail_too_big(d);
        if (rt_reader_failed(&d->reader)) return;
        const struct proto_kafka_field *field =
            table ? find_tagged_field(table, tag, d->version) : NULL;
        if (!field) continue;
        struct rt_reader behind = d->reader;
        d->reader = rt_reader_over(data);
        read_field(d, field, value);
        if (rt_reader_failed(&d->reader)) rt_reader_fail(&behind);
        d->reader = behind;
    }
}

static void read_struct(struct decoder *d, const struct proto_kafka_table *table, uint8_t *value) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!field->tagged && proto_kafka_field_exists(field, d->version)) {
            read_field(d, field, value);
        }
    }
    if (d->is_flexible) read_tagged_fields(d, table, value);
}

static rt_err read_message(struct decoder *d, const struct proto_kafka_table *table, void **value) {
    uint8_t *message = proto_kafka_new(d->arena, table, 1);
    read_struct(d, table, message);
    *value = NULL;
    if (rt_reader_failed(&d->reader)) return d->is_too_big ? RT_ETOOBIG : RT_ECORRUPT;
    *value = message;
    return RT_OK;
}

static struct proto_kafka_header read_header(struct rt_reader *reader) {
    struct proto_kafka_header header = {0};
    header.api_key = (int16_t)rt_read_be16(reader);
    header.api_version = (int16_t)rt_read_be16(reader);
    header.correlation_id = (int32_t)rt_read_be32(reader);
    int16_t length = (int16_t)rt_read_be16(reader);
    if (length >= 0) header.client_id = rt_read_bytes(reader, (size_t)length);
    return header;
}

rt_err proto_kafka_header_decode(struct rt_bytes frame, struct proto_kafka_header *header) {
    struct rt_reader reader = rt_reader_over(frame);
    *header = read_header(&reader);
    return rt_reader_failed(&reader) ? RT_ECORRUPT : RT_OK;
}

rt_err proto_kafka_request_decode(const struct proto_kafka_api *api, struct rt_bytes frame,
                                  struct rt_arena *arena, void **request,
                                  struct proto_kafka_counts *counts) {
    struct decoder d = {
        .reader = rt_reader_over(frame),
        .arena = arena,
        .memory_left = PROTO_KAFKA_DECODED_SIZE_MAX,
        .is_request = true,
    };
    d.version = read_header(&d.reader).api_version;
    assert(rt_reader_failed(&d.reader) || proto_kafka_api_covers(api, d.version));
    d.is_flexible = d.version >= api->first_flexible;
    if (d.is_flexible) read_tagged_fields(&d, NULL, NULL);
    rt_err err = read_message(&d, api->request, request);
    if (counts) *counts = d.counts;
    return err;
}

rt_err proto_kafka_response_decode(const struct proto_kafka_api *api,
                                   const struct proto_kafka_header *request, struct rt_bytes frame,
                                   struct rt_arena *arena, void **response) {
    int16_t version = request->api_version;
    assert(proto_kafka_api_covers(api, version));
    struct decoder d = {.reader = rt_reader_over(frame)};
    if ((int32_t)rt_read_be32(&d.reader) != request->correlation_id) rt_reader_fail(&d.reader);
    if (proto_kafka_response_header_has_tags(api, version)) read_tagged_fields(&d, NULL, NULL);
    return proto_kafka_struct_decode(api->response, version, version >= api->first_flexible,
                                     &d.reader, arena, response);
}

rt_err proto_kafka_struct_decode(const struct proto_kafka_table *table, int16_t version,
                                 bool is_flexible, struct rt_reader *reader, struct rt_arena *arena,
                                 void **value) {
    struct decoder d = {
        .reader = *reader,
        .arena = arena,
        .memory_left = PROTO_KAFKA_DECODED_SIZE_MAX + GROWTH_MAX * rt_reader_left(reader),
        .version = version,
        .is_flexible = is_flexible,
    };
    rt_err err = read_message(&d, table, value);
    *reader = d.reader;
    return err;
}
