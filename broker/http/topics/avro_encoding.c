// Converts JSON to Avro's binary format as Avro's JsonDecoder reads it: a union is null or {"type":
// value}, and bytes are texts with characters up to U+00FF.
#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "broker/http/topics/encoding.h"
#include "runtime/utf8.h"

static rt_err value_write(const struct broker_avro_type *type, const json_t *value,
                          struct rt_buf *out, struct rt_why *why);

static rt_err type_mismatch_error(const struct broker_avro_type *type, struct rt_why *why) {
    return rt_why_set(why, RT_EINVAL, "a value is no %.*s", (int)type->name.size,
                      (const char *)type->name.data);
}

static void long_write(int64_t value, struct rt_buf *out) {
    uint64_t rest = ((uint64_t)value << 1) ^ (uint64_t)(value >> 63);
    do {
        uint8_t byte = (uint8_t)((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0));
        rt_buf_append(out, RT_BYTES(&byte, 1));
        rest >>= 7;
    } while (rest);
}

static void real_write(const struct broker_avro_type *type, double value, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    float narrow = (float)value;
    uint32_t four;
    uint64_t eight;
    memcpy(&four, &narrow, sizeof(four));
    memcpy(&eight, &value, sizeof(eight));
    if (type->kind == BROKER_AVRO_FLOAT)
        rt_write_le32(&w, four);
    else
        rt_write_le64(&w, eight);
}

// Converts characters to bytes. Returns false if one is above U+00FF.
static bool latin1_convert(const json_t *value, struct rt_buf *bytes) {
    struct rt_bytes text = RT_BYTES(json_string_value(value), json_string_length(value));
    while (text.size) {
        uint32_t code = 0;
        size_t size = rt_utf8_decode(text, &code);
        uint8_t byte = (uint8_t)code;
        if (!size || code > 0xff) return false;
        rt_buf_append(bytes, RT_BYTES(&byte, 1));
        text = RT_BYTES(text.data + size, text.size - size);
    }
    return true;
}

static rt_err bytes_write(const struct broker_avro_type *type, const json_t *value,
                          struct rt_buf *out, struct rt_why *why) {
    struct rt_buf bytes = {0};
    bool fits = json_is_string(value) && latin1_convert(value, &bytes);
    if (type->kind == BROKER_AVRO_FIXED) fits &= (int64_t)bytes.size == type->size;
    if (fits && type->kind == BROKER_AVRO_BYTES) long_write((int64_t)bytes.size, out);
    if (fits) rt_buf_append(out, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return fits ? RT_OK : type_mismatch_error(type, why);
}

static void text_write(const char *text, size_t size, struct rt_buf *out) {
    long_write((int64_t)size, out);
    rt_buf_append(out, RT_BYTES(text, size));
}

static rt_err items_write(const struct broker_avro_type *type, const json_t *value,
                          struct rt_buf *out, struct rt_why *why) {
    bool is_map = type->kind == BROKER_AVRO_MAP;
    const char *key;
    json_t *item;
    size_t i = 0, count = is_map ? json_object_size(value) : json_array_size(value);
    rt_err err = RT_OK;
    if (is_map ? !json_is_object(value) : !json_is_array(value))
        return type_mismatch_error(type, why);
    if (count) long_write((int64_t)count, out);
    json_object_foreach((json_t *)(uintptr_t)value, key, item) {
        text_write(key, strlen(key), out);
        if (!err) err = value_write(type->types[0], item, out, why);
    }
    json_array_foreach(value, i, item) {
        if (!err) err = value_write(type->types[0], item, out, why);
    }
    long_write(0, out);
    return err;
}

static rt_err union_write(const struct broker_avro_type *type, const json_t *value,
                          struct rt_buf *out, struct rt_why *why) {
    const char *name = json_is_null(value)
                           ? "null"
                           : json_object_iter_key(json_object_iter((json_t *)(uintptr_t)value));
    for (size_t i = 0; name && i < type->count; i++) {
        if (!rt_bytes_equal(type->types[i]->name, rt_bytes_of(name))) continue;
        long_write((int64_t)i, out);
        const json_t *inner = json_is_null(value) ? value : json_object_get(value, name);
        return value_write(type->types[i], inner, out, why);
    }
    return type_mismatch_error(type, why);
}

static rt_err enum_write(const struct broker_avro_type *type, const json_t *value,
                         struct rt_buf *out, struct rt_why *why) {
    size_t i = 0;
    const json_t *symbol;
    json_array_foreach(type->symbols, i, symbol) {
        if (!json_is_string(value) || !json_equal(symbol, value)) continue;
        long_write((int64_t)i, out);
        return RT_OK;
    }
    return type_mismatch_error(type, why);
}

static rt_err record_write(const struct broker_avro_type *type, const json_t *value,
                           struct rt_buf *out, struct rt_why *why) {
    if (!json_is_object(value)) return type_mismatch_error(type, why);
    for (size_t i = 0; i < type->count; i++) {
        struct rt_bytes name = type->fields[i].name;
        const json_t *item = json_object_getn(value, (const char *)name.data, name.size);
        if (!item)
            return rt_why_set(why, RT_EINVAL, "the field %.*s is missing", (int)name.size,
                              (const char *)name.data);
        rt_err err = value_write(type->fields[i].type, item, out, why);
        if (err) return err;
    }
    return RT_OK;
}

static rt_err int_write(const struct broker_avro_type *type, const json_t *value,
                        struct rt_buf *out, struct rt_why *why) {
    int64_t number = json_integer_value(value);
    bool fits = type->kind == BROKER_AVRO_LONG || (number >= INT32_MIN && number <= INT32_MAX);
    if (!json_is_integer(value) || !fits) return type_mismatch_error(type, why);
    long_write(number, out);
    return RT_OK;
}

static rt_err value_write(const struct broker_avro_type *type, const json_t *value,
                          struct rt_buf *out, struct rt_why *why) {
    uint8_t is_true = json_is_true(value);
    switch (type->kind) {
    case BROKER_AVRO_NULL: return json_is_null(value) ? RT_OK : type_mismatch_error(type, why);
    case BROKER_AVRO_BOOLEAN:
        if (!json_is_boolean(value)) return type_mismatch_error(type, why);
        rt_buf_append(out, RT_BYTES(&is_true, 1));
        return RT_OK;
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG: return int_write(type, value, out, why);
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE:
        if (!json_is_number(value)) return type_mismatch_error(type, why);
        real_write(type, json_number_value(value), out);
        return RT_OK;
    case BROKER_AVRO_STRING:
        if (!json_is_string(value)) return type_mismatch_error(type, why);
        text_write(json_string_value(value), json_string_length(value), out);
        return RT_OK;
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_FIXED: return bytes_write(type, value, out, why);
    case BROKER_AVRO_ARRAY:
    case BROKER_AVRO_MAP: return items_write(type, value, out, why);
    case BROKER_AVRO_UNION: return union_write(type, value, out, why);
    case BROKER_AVRO_ENUM: return enum_write(type, value, out, why);
    case BROKER_AVRO_RECORD: return record_write(type, value, out, why);
    }
    return type_mismatch_error(type, why);
}

rt_err admin_encode_avro(struct rt_bytes definition, const json_t *value, struct rt_buf *out,
                         struct rt_why *why) {
    struct broker_avro_schema schema = {0};
    rt_err err = broker_avro_parse(definition, &schema, why);
    if (!err) err = value_write(schema.root, value, out, why);
    broker_avro_fini(&schema);
    return err;
}
