#include "broker/http/topics/encoding.h"

#include <stdlib.h>
#include <string.h>

#include "proto/decimal.h"

static rt_err refuse(struct rt_why *why, struct rt_bytes text, const char *type) {
    return rt_why_set(why, RT_EINVAL, "\"%.*s\" is no %s", (int)(text.size < 100 ? text.size : 100),
                      (const char *)text.data, type);
}

// Writes an integer with `size` bytes in big-endian order.
static rt_err int_encode(const char *digits, struct rt_bytes text, size_t size, struct rt_buf *out,
                         struct rt_why *why) {
    int64_t value = 0, most = (int64_t)(UINT64_MAX >> (65 - 8 * size));
    if (!*digits || !proto_decimal_read(rt_bytes_of(digits), &value) || value > most ||
        value < -most - 1)
        return refuse(why, text, "number of its schema");
    for (size_t i = size; i-- > 0;) {
        uint8_t byte = (uint8_t)((uint64_t)value >> (8 * i));
        rt_buf_append(out, RT_BYTES(&byte, 1));
    }
    return RT_OK;
}

static rt_err real_encode(const char *digits, struct rt_bytes text, bool is_double,
                          struct rt_buf *out, struct rt_why *why) {
    struct rt_writer w = rt_writer_into(out);
    char *end;
    double value = strtod(digits, &end);
    float narrow = (float)value;
    uint32_t four;
    uint64_t eight;
    if (!*digits || *end) return refuse(why, text, "number");
    memcpy(&four, &narrow, sizeof(four));
    memcpy(&eight, &value, sizeof(eight));
    if (is_double)
        rt_write_be64(&w, eight);
    else
        rt_write_be32(&w, four);
    return RT_OK;
}

static rt_err json_encode(enum proto_pulsar_schema_type type, struct rt_bytes definition,
                          struct rt_bytes text, struct rt_buf *out, struct rt_why *why) {
    json_t *value = NULL;
    rt_err err = rt_json_parse(text, &value, why);
    if (!err && !value) value = json_null();
    if (!err && type == PROTO_PULSAR_SCHEMA_JSON)
        err = admin_check_json(definition, value, text.size, why);
    if (!err && type == PROTO_PULSAR_SCHEMA_AVRO)
        err = admin_encode_avro(definition, value, out, why);
    else if (!err)
        rt_json_print(value, out);
    json_decref(value);
    return err;
}

static rt_err bool_encode(struct rt_bytes text, struct rt_buf *out) {
    uint8_t is_true = text.size == 4 && strncasecmp((const char *)text.data, "true", 4) == 0;
    rt_buf_append(out, RT_BYTES(&is_true, 1));  // other texts count as false, as in Java
    return RT_OK;
}

rt_err admin_encode(enum proto_pulsar_schema_type type, struct rt_bytes definition,
                    struct rt_bytes text, struct rt_buf *out, struct rt_why *why) {
    char digits[64] = {0};
    if (text.size < sizeof(digits) && text.size && !memchr(text.data, 0, text.size))
        memcpy(digits, text.data, text.size);
    switch ((int)type) {
    case PROTO_PULSAR_SCHEMA_NONE:
    case PROTO_PULSAR_SCHEMA_STRING: rt_buf_append(out, text); return RT_OK;
    case PROTO_PULSAR_SCHEMA_INT8: return int_encode(digits, text, 1, out, why);
    case PROTO_PULSAR_SCHEMA_INT16: return int_encode(digits, text, 2, out, why);
    case PROTO_PULSAR_SCHEMA_INT32: return int_encode(digits, text, 4, out, why);
    case PROTO_PULSAR_SCHEMA_INT64:
    case PROTO_PULSAR_SCHEMA_TIME:
    case PROTO_PULSAR_SCHEMA_TIMESTAMP: return int_encode(digits, text, 8, out, why);
    case PROTO_PULSAR_SCHEMA_FLOAT: return real_encode(digits, text, false, out, why);
    case PROTO_PULSAR_SCHEMA_DOUBLE: return real_encode(digits, text, true, out, why);
    case PROTO_PULSAR_SCHEMA_BOOL: return bool_encode(text, out);
    case PROTO_PULSAR_SCHEMA_JSON:
    case PROTO_PULSAR_SCHEMA_AVRO: return json_encode(type, definition, text, out, why);
    default:
        return rt_why_set(why, RT_EUNSUPPORTED, "Messages of type %s cannot be written over REST",
                          broker_schema_type_name(type));
    }
}
