// Structs to bytes.
#include <assert.h>

#include "proto/kafka/codec_private.h"

enum { VARINT_MORE = 0x80, VARINT_BITS = 7, STRUCT_PRESENT = 1, STRUCT_NULL = 0xff };

struct encoder {
    struct rt_buf *out, *gaps;
    size_t outside_size;  // of all gaps
    int16_t version;
    bool is_flexible;
};

static void write_struct(struct encoder *e, const struct proto_kafka_table *table,
                         const uint8_t *value);

// Writes the low `size` bytes of `value`. An rt_writer would make two calls for each integer.
RT_ALWAYS_INLINE void write_integer(struct encoder *e, uint64_t value, size_t size) {
    struct rt_buf *out = e->out;
    if (out->capacity - out->size < size) rt_buf_reserve(out, size);
    value = RT_BIG_ENDIAN(64, value);
    memcpy(out->data + out->size, (const uint8_t *)&value + sizeof(value) - size, size);
    out->size += size;
}

static void write_varint(struct encoder *e, uint64_t value) {
    for (; value >= VARINT_MORE; value >>= VARINT_BITS) write_integer(e, value | VARINT_MORE, 1);
    write_integer(e, value, 1);
}

// A `length` of -1 is null.
static void write_length(struct encoder *e, int64_t length, bool is_string) {
    assert(length < INT32_MAX);
    if (e->is_flexible) {
        write_varint(e, (uint64_t)(length + 1));
    } else if (is_string) {
        write_integer(e, (uint64_t)length, sizeof(int16_t));
    } else {
        write_integer(e, (uint64_t)length, sizeof(int32_t));
    }
}

static void write_bytes(struct encoder *e, struct rt_bytes bytes, bool is_string,
                        bool is_nullable) {
    if (is_string && bytes.size > PROTO_KAFKA_STRING_SIZE_MAX) {
        bytes.size = PROTO_KAFKA_STRING_SIZE_MAX;
    }
    write_length(e, !bytes.data && is_nullable ? -1 : (int64_t)bytes.size, is_string);
    if (bytes.size) rt_buf_append(e->out, bytes);
}

static void write_records(struct encoder *e, const struct proto_kafka_records *records) {
    write_length(e, (int64_t)(records->bytes.size + records->outside_size), false);
    if (records->bytes.size) rt_buf_append(e->out, records->bytes);
    if (!records->outside_size) return;
    assert(e->gaps);
    struct proto_kafka_gap gap = {.offset = e->out->size, .outside = records->outside};
    rt_buf_append(e->gaps, RT_BYTES(&gap, sizeof(gap)));
    e->outside_size += records->outside_size;
}

RT_ALWAYS_INLINE void write_item(struct encoder *e, const struct proto_kafka_field *field,
                                 const void *item) {
    switch (field->kind) {
    case PROTO_KAFKA_KIND_BOOL:
    case PROTO_KAFKA_KIND_INT8: write_integer(e, *(const uint8_t *)item, sizeof(int8_t)); break;
    case PROTO_KAFKA_KIND_INT16: write_integer(e, *(const uint16_t *)item, sizeof(int16_t)); break;
    case PROTO_KAFKA_KIND_INT32: write_integer(e, *(const uint32_t *)item, sizeof(int32_t)); break;
    case PROTO_KAFKA_KIND_INT64:
    case PROTO_KAFKA_KIND_FLOAT64: {
        uint64_t bits;
        memcpy(&bits, item, sizeof(bits));
        write_integer(e, bits, sizeof(bits));
        break;
    }
    case PROTO_KAFKA_KIND_UUID: rt_buf_append(e->out, RT_BYTES(item, field->item_size)); break;
    case PROTO_KAFKA_KIND_STRING:
    case PROTO_KAFKA_KIND_BYTES:
        write_bytes(e, *(const struct rt_bytes *)item, field->kind == PROTO_KAFKA_KIND_STRING,
                    field->shape == PROTO_KAFKA_SHAPE_ONE &&
                        proto_kafka_field_is_nullable(field, e->version));
        break;
    case PROTO_KAFKA_KIND_RECORDS: write_records(e, item); break;
    case PROTO_KAFKA_KIND_STRUCT: write_struct(e, field->table, item); break;
    }
}

static struct proto_kafka_array array_at(const void *member) {
    struct proto_kafka_array array;
    memcpy(&array, member, sizeof(array));
    assert(array.items || !array.count);
    return array;
}

static const uint8_t *pointer_at(const void *member) {
    const uint8_t *pointer;
    memcpy(&pointer, member, sizeof(pointer));
    return pointer;
}

static void write_array(struct encoder *e, const struct proto_kafka_field *field,
                        struct proto_kafka_array array) {
    bool is_null = !array.items && proto_kafka_field_is_nullable(field, e->version);
    write_length(e, is_null ? -1 : (int64_t)array.count, false);
    for (size_t i = 0; i < array.count; i++) {
        write_item(e, field, array.items + i * field->item_size);
    }
}

static void write_nullable_struct(struct encoder *e, const struct proto_kafka_table *table,
                                  const uint8_t *value) {
    write_integer(e, value ? STRUCT_PRESENT : STRUCT_NULL, 1);
    if (value) write_struct(e, table, value);
}

RT_ALWAYS_INLINE void write_field(struct encoder *e, const struct proto_kafka_field *field,
                                  const uint8_t *value) {
    const void *member = value + field->offset;
    switch (field->shape) {
    case PROTO_KAFKA_SHAPE_ONE: write_item(e, field, member); break;
    case PROTO_KAFKA_SHAPE_ARRAY: write_array(e, field, array_at(member)); break;
    case PROTO_KAFKA_SHAPE_OPTIONAL:
        write_nullable_struct(e, field->table, pointer_at(member));
        break;
    }
}

// TAGGED FIELDS

static bool has_default(const struct proto_kafka_field *field, const uint8_t *value) {
    static const struct proto_kafka_uuid zeroes;
    const void *member = value + field->offset;
    if (field->shape == PROTO_KAFKA_SHAPE_OPTIONAL || field->nullable) return !pointer_at(member);
    if (field->shape == PROTO_KAFKA_SHAPE_ARRAY) return array_at(member).count == 0;
    switch (field->kind) {
    case PROTO_KAFKA_KIND_FLOAT64:
    case PROTO_KAFKA_KIND_UUID: return memcmp(member, &zeroes, field->item_size) == 0;
    case PROTO_KAFKA_KIND_STRING:
    case PROTO_KAFKA_KIND_BYTES: return ((const struct rt_bytes *)member)->size == 0;
    case PROTO_KAFKA_KIND_STRUCT:
        for (size_t i = 0; i < field->table->field_count; i++) {
            if (!has_default(&field->table->fields[i], member)) return false;
        }
        return true;
    default: return proto_kafka_integer_get(field->kind, member) == field->initial;
    }
}

static void write_tagged_field(struct encoder *e, const struct proto_kafka_field *field,
                               const uint8_t *value) {
    struct rt_buf data = {0};
    rt_buf_reserve(&data, field->item_size);
    struct encoder inner = {.out = &data, .version = e->version, .is_flexible = true};
    write_field(&inner, field, value);
    write_varint(e, field->tag);
    write_varint(e, data.size);
    rt_buf_append(e->out, rt_buf_bytes(&data));
    rt_buf_fini(&data);
}

static void write_tagged_fields(struct encoder *e, const struct proto_kafka_table *table,
                                const uint8_t *value) {
    size_t count_at = e->out->size;  // a struct has so few fields that the varint is one byte
    write_integer(e, 0, 1);
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!field->tagged || !proto_kafka_field_exists(field, e->version)) continue;
        if (has_default(field, value)) continue;
        write_tagged_field(e, field, value);
        e->out->data[count_at]++;
    }
}

// MESSAGES

static void write_struct(struct encoder *e, const struct proto_kafka_table *table,
                         const uint8_t *value) {
    for (size_t i = 0; i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!field->tagged && proto_kafka_field_exists(field, e->version)) {
            write_field(e, field, value);
        }
    }
    if (e->is_flexible) write_tagged_fields(e, table, value);
}

// Returns the place of the frame's length.
static size_t begin_frame(struct encoder *e) {
    write_integer(e, 0, sizeof(int32_t));
    return e->out->size - sizeof(int32_t);
}

static void end_frame(struct encoder *e, size_t length_at) {
    size_t length = e->out->size - length_at - sizeof(int32_t) + e->outside_size;
    assert(length <= INT32_MAX);
    struct rt_writer writer = rt_writer_over(e->out->data + length_at, sizeof(int32_t));
    rt_write_be32(&writer, (uint32_t)length);
}

void proto_kafka_response_encode(const struct proto_kafka_api *api,
                                 const struct proto_kafka_header *request, const void *response,
                                 struct rt_buf *out, struct rt_buf *gaps) {
    struct encoder e = {.out = out, .gaps = gaps, .version = request->api_version};
    assert(proto_kafka_api_covers(api, e.version));
    e.is_flexible = e.version >= api->first_flexible;
    size_t length_at = begin_frame(&e);
    write_integer(&e, (uint32_t)request->correlation_id, sizeof(int32_t));
    if (proto_kafka_response_header_has_tags(api, e.version)) write_varint(&e, 0);
    write_struct(&e, api->response, response);
    end_frame(&e, length_at);
}

void proto_kafka_request_encode(const struct proto_kafka_api *api,
                                const struct proto_kafka_header *header, const void *request,
                                struct rt_buf *out) {
    struct encoder e = {.out = out, .version = header->api_version};
    assert(proto_kafka_api_covers(api, e.version));
    size_t length_at = begin_frame(&e);
    write_integer(&e, (uint16_t)api->key, sizeof(int16_t));
    write_integer(&e, (uint16_t)e.version, sizeof(int16_t));
    write_integer(&e, (uint32_t)header->correlation_id, sizeof(int32_t));
    write_bytes(&e, header->client_id, true, true);  // classic in all versions
    e.is_flexible = e.version >= api->first_flexible;
    if (e.is_flexible) write_varint(&e, 0);
    write_struct(&e, api->request, request);
    end_frame(&e, length_at);
}

void proto_kafka_struct_encode(const struct proto_kafka_table *table, int16_t version,
                               bool is_flexible, const void *value, struct rt_buf *out) {
    struct encoder e = {.out = out, .version = version, .is_flexible = is_flexible};
    write_struct(&e, table, value);
}
