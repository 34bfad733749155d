// Converts values between Avro's binary encoding and JSON. An item of a union is written without
// its branch, and members of records that are null are left out, so the JSON is that of Java's
// objects. Schemas and values come from clients, so depth and the number of values are limited.
#include <math.h>
#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "runtime/text/base64.h"
#include "runtime/text/short_float.h"

// Limits on the number of decoded values. One byte encodes at most two: a union and its item.
// Values that take no bytes, such as null and empty records, are normally rare, but a short schema
// can produce billions of them.
enum { VALUES_MIN = 1000, VALUES_PER_BYTE = 4 };
// A larger decimal is shown in Base64.
enum { DECIMAL_BYTES_MAX = 32, DECIMAL_DIGITS_MAX = 80 };

// DECODING

struct decoder {
    struct rt_reader r;
    unsigned depth;
    uint64_t values_left;
    bool shows_all;  // also bytes, members that are null, NaN and infinity
};

static json_t *value_decode_within_limits(struct decoder *d, const struct broker_avro_type *type);

static json_t *fail(struct decoder *d) {
    rt_reader_fail(&d->r);
    return NULL;
}

static struct rt_bytes bytes_read(struct decoder *d) {
    int64_t size = rt_read_signed_varint(&d->r);
    if (size < 0) rt_reader_fail(&d->r);
    return rt_read_bytes(&d->r, rt_reader_failed(&d->r) ? 0 : (size_t)size);
}

static json_t *text_decode(struct decoder *d) {
    struct rt_bytes text = bytes_read(d);
    json_t *value = rt_reader_failed(&d->r)
                        ? NULL
                        : json_stringn(text.size ? (const char *)text.data : "", text.size);
    return value ? value : fail(d);  // it may not be UTF-8
}

// Divides a big-endian number by 10, and returns the remainder.
static char last_digit_pop(uint8_t *number, size_t size) {
    unsigned rest = 0;
    for (size_t i = 0; i < size; i++) {
        rest = rest << 8 | number[i];
        number[i] = (uint8_t)(rest / 10);
        rest %= 10;
    }
    return (char)('0' + rest);
}

// Decodes a decimal as a string, which keeps all digits. `bytes` is the unscaled value, in two's
// complement.
static json_t *decimal_decode(struct rt_bytes bytes, size_t scale) {
    static const uint8_t zero[DECIMAL_BYTES_MAX];
    const bool is_negative = bytes.data[0] & 0x80;
    uint8_t magnitude[DECIMAL_BYTES_MAX];
    char text[DECIMAL_DIGITS_MAX + sizeof("-0.")];
    size_t at = sizeof(text);
    unsigned carry = is_negative;
    for (size_t i = bytes.size; i-- > 0; carry >>= 8) {
        carry += is_negative ? (uint8_t)~bytes.data[i] : bytes.data[i];
        magnitude[i] = (uint8_t)carry;
    }
    for (size_t digits = 0; digits <= scale || memcmp(magnitude, zero, bytes.size) != 0; digits++) {
        if (scale && digits == scale) text[--at] = '.';
        text[--at] = last_digit_pop(magnitude, bytes.size);
    }
    if (is_negative) text[--at] = '-';
    return json_stringn(text + at, sizeof(text) - at);
}

static json_t *bytes_decode(const struct decoder *d, const struct broker_avro_type *type,
                            struct rt_bytes bytes) {
    struct rt_buf text = {0};
    if (!d->shows_all) return json_null();  // JSON has no bytes
    const char *logical = json_string_value(json_object_get(type->json, "logicalType"));
    const json_int_t scale = json_integer_value(json_object_get(type->json, "scale"));
    if (logical && strcmp(logical, "decimal") == 0 && bytes.size &&
        bytes.size <= DECIMAL_BYTES_MAX && scale >= 0 && scale <= DECIMAL_DIGITS_MAX)
        return decimal_decode(bytes, (size_t)scale);
    rt_base64_encode(bytes, false, &text);
    json_t *value = rt_json_text(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return value;
}

// Returns the number of items of the next block of an array or map; 0: it was the last one.
static uint64_t block_begin(struct decoder *d) {
    int64_t count = rt_read_signed_varint(&d->r);
    if (count < 0) {
        rt_read_signed_varint(&d->r);  // the size of the block
        count = count == INT64_MIN ? INT64_MAX : -count;
    }
    if ((uint64_t)count > d->values_left) rt_reader_fail(&d->r);
    return rt_reader_failed(&d->r) ? 0 : (uint64_t)count;
}

static json_t *array_decode(struct decoder *d, const struct broker_avro_type *type) {
    json_t *all = json_array();
    for (uint64_t count; (count = block_begin(d));) {
        while (count-- && !rt_reader_failed(&d->r))
            json_array_append_new(all, value_decode_within_limits(d, type->types[0]));
    }
    return all;
}

static json_t *map_decode(struct decoder *d, const struct broker_avro_type *type) {
    json_t *all = json_object();
    for (uint64_t count; (count = block_begin(d));) {
        while (count-- && !rt_reader_failed(&d->r)) {
            json_t *key = text_decode(d);
            json_t *value = value_decode_within_limits(d, type->types[0]);
            if (key && value) json_object_set(all, json_string_value(key), value);
            json_decref(key);
            json_decref(value);
        }
    }
    return all;
}

static const char *name_of(const struct broker_avro_field *field) {
    return json_string_value(json_object_get(field->json, "name"));
}

static json_t *record_decode(struct decoder *d, const struct broker_avro_type *type) {
    json_t *record = json_object();
    for (size_t i = 0; i < type->count && !rt_reader_failed(&d->r); i++) {
        const struct broker_avro_field *field = &type->fields[i];
        // Counts long field names against the limit of values, because each JSON member copies its
        // name.
        const uint64_t name_values = d->shows_all ? field->name.size / BROKER_AVRO_STEP_BYTES : 0;
        d->values_left -= name_values < d->values_left ? name_values : d->values_left;
        json_t *value = value_decode_within_limits(d, field->type);
        if (value && (d->shows_all || !json_is_null(value)))
            json_object_set(record, name_of(field), value);
        json_decref(value);
    }
    return record;
}

static json_t *real_decode(struct decoder *d, bool is_double) {
    double value = 0;
    if (is_double) {
        uint64_t bits = rt_read_le64(&d->r);
        memcpy(&value, &bits, sizeof(value));
    } else {
        uint32_t bits = rt_read_le32(&d->r);
        float narrow = 0;
        memcpy(&narrow, &bits, sizeof(narrow));
        value = d->shows_all ? rt_short_float(narrow) : (double)narrow;
    }
    if (isfinite(value)) return json_real(value);
    if (!d->shows_all) return json_null();
    return json_string(isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity");
}

static json_t *union_or_enum_decode(struct decoder *d, const struct broker_avro_type *type) {
    int64_t at = rt_read_signed_varint(&d->r);
    size_t count = type->kind == BROKER_AVRO_UNION ? type->count : json_array_size(type->symbols);
    if (rt_reader_failed(&d->r) || at < 0 || (uint64_t)at >= count) return fail(d);
    if (type->kind == BROKER_AVRO_UNION) return value_decode_within_limits(d, type->types[at]);
    return json_incref(json_array_get(type->symbols, (size_t)at));
}

static json_t *value_decode_by_kind(struct decoder *d, const struct broker_avro_type *type) {
    switch (type->kind) {
    case BROKER_AVRO_NULL: return json_null();
    case BROKER_AVRO_BOOLEAN: return json_boolean(rt_read_u8(&d->r) != 0);
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG: return json_integer(rt_read_signed_varint(&d->r));
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE: return real_decode(d, type->kind == BROKER_AVRO_DOUBLE);
    case BROKER_AVRO_STRING: return text_decode(d);
    case BROKER_AVRO_ARRAY: return array_decode(d, type);
    case BROKER_AVRO_MAP: return map_decode(d, type);
    case BROKER_AVRO_UNION:
    case BROKER_AVRO_ENUM: return union_or_enum_decode(d, type);
    case BROKER_AVRO_RECORD: return record_decode(d, type);
    case BROKER_AVRO_BYTES: return bytes_decode(d, type, bytes_read(d));
    case BROKER_AVRO_FIXED: return bytes_decode(d, type, rt_read_bytes(&d->r, (size_t)type->size));
    }
    return fail(d);
}

static json_t *value_decode_within_limits(struct decoder *d, const struct broker_avro_type *type) {
    if (d->depth == BROKER_AVRO_DEPTH_MAX || !d->values_left) return fail(d);
    d->depth++;
    d->values_left--;
    json_t *value = value_decode_by_kind(d, type);
    d->depth--;
    return value;
}

rt_err broker_avro_decode(const struct broker_avro_schema *schema, struct rt_bytes data,
                          json_t **value) {
    struct decoder d = {.r = rt_reader_over(data),
                        .values_left = VALUES_MIN + VALUES_PER_BYTE * (uint64_t)data.size};
    *value = value_decode_within_limits(&d, schema->root);
    if (rt_reader_done(&d.r)) return RT_OK;
    json_decref(*value);
    *value = NULL;
    return RT_ECORRUPT;
}

json_t *broker_avro_decode_for_display(const struct broker_avro_schema *schema,
                                       struct rt_bytes data, uint64_t values_max) {
    const uint64_t values = VALUES_MIN + VALUES_PER_BYTE * (uint64_t)data.size;
    struct decoder d = {.r = rt_reader_over(data),
                        .values_left = values < values_max ? values : values_max,
                        .shows_all = true};
    json_t *value = value_decode_within_limits(&d, schema->root);
    if (rt_reader_done(&d.r)) return value;
    json_decref(value);
    return NULL;
}

// ENCODING. Absent members get the value that Java's objects begin with: null if that is allowed,
// otherwise 0, false, "" or an empty collection.

static bool encode(const struct broker_avro_type *type, const json_t *value, struct rt_writer *w);

static void text_write(struct rt_writer *w, const char *text) {
    struct rt_bytes bytes = rt_bytes_of(text ? text : "");
    rt_write_signed_varint(w, (int64_t)bytes.size);
    rt_write_bytes(w, bytes);
}

static bool json_matches_type(const struct broker_avro_type *type, const json_t *value) {
    switch (type->kind) {
    case BROKER_AVRO_NULL: return !value || json_is_null(value);
    case BROKER_AVRO_BOOLEAN: return json_is_boolean(value);
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG: return json_is_integer(value);
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE: return json_is_number(value);
    case BROKER_AVRO_STRING:
    case BROKER_AVRO_ENUM: return json_is_string(value);
    case BROKER_AVRO_ARRAY: return json_is_array(value);
    case BROKER_AVRO_MAP:
    case BROKER_AVRO_RECORD: return json_is_object(value);
    case BROKER_AVRO_UNION:
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_FIXED: return false;
    }
    return false;
}

static bool union_encode(const struct broker_avro_type *type, const json_t *value,
                         struct rt_writer *w) {
    for (size_t i = 0; i < type->count; i++) {
        if (!json_matches_type(type->types[i], value)) continue;
        rt_write_signed_varint(w, (int64_t)i);
        return encode(type->types[i], value, w);
    }
    return false;
}

static bool enum_encode(const struct broker_avro_type *type, const json_t *value,
                        struct rt_writer *w) {
    size_t i = 0;
    const json_t *symbol;
    json_array_foreach(type->symbols, i, symbol) {
        if (!json_equal(symbol, value)) continue;
        rt_write_signed_varint(w, (int64_t)i);
        return true;
    }
    return false;
}

static bool items_encode(const struct broker_avro_type *type, const json_t *value,
                         struct rt_writer *w) {
    size_t i = 0,
           count = type->kind == BROKER_AVRO_MAP ? json_object_size(value) : json_array_size(value);
    const json_t *item;
    const char *key;
    if (count) rt_write_signed_varint(w, (int64_t)count);
    if (type->kind == BROKER_AVRO_ARRAY) {
        json_array_foreach(value, i, item) {
            if (!encode(type->types[0], item, w)) return false;
        }
    } else {
        json_object_foreach((json_t *)value, key, item) {
            text_write(w, key);
            if (!encode(type->types[0], item, w)) return false;
        }
    }
    rt_write_signed_varint(w, 0);
    return true;
}

static bool record_encode(const struct broker_avro_type *type, const json_t *value,
                          struct rt_writer *w) {
    for (size_t i = 0; i < type->count; i++) {
        const struct broker_avro_field *field = &type->fields[i];
        if (!encode(field->type, json_object_get(value, name_of(field)), w)) return false;
    }
    return true;
}

static bool double_encode(const json_t *value, struct rt_writer *w) {
    double number = json_number_value(value);
    uint64_t bits = 0;
    memcpy(&bits, &number, sizeof(bits));
    rt_write_le64(w, bits);
    return true;
}

static bool encode(const struct broker_avro_type *type, const json_t *value, struct rt_writer *w) {
    if (type->kind == BROKER_AVRO_UNION) return union_encode(type, value, w);
    if (value && !json_is_null(value) && !json_matches_type(type, value)) return false;
    switch (type->kind) {
    case BROKER_AVRO_NULL: return true;
    case BROKER_AVRO_BOOLEAN: rt_write_u8(w, json_is_true(value)); return true;
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG: rt_write_signed_varint(w, json_integer_value(value)); return true;
    case BROKER_AVRO_DOUBLE: return double_encode(value, w);
    case BROKER_AVRO_STRING: text_write(w, json_string_value(value)); return true;
    case BROKER_AVRO_ENUM: return enum_encode(type, value, w);
    case BROKER_AVRO_ARRAY:
    case BROKER_AVRO_MAP: return items_encode(type, value, w);
    case BROKER_AVRO_RECORD: return record_encode(type, value, w);
    case BROKER_AVRO_UNION:
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_FIXED: return false;
    }
    return false;
}

rt_err broker_avro_encode(const struct broker_avro_schema *schema, const json_t *value,
                          struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    return encode(schema->root, value, &w) ? RT_OK : RT_EINVAL;
}
