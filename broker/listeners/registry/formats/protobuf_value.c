// Decodes a record into JSON for people. Bytes become Base64, and a field that the schema lacks is
// named by its number.
#include <inttypes.h>
#include <stdio.h>

#include "broker/listeners/registry/formats/json_text.h"
#include "broker/listeners/registry/formats/protobuf.h"
#include "runtime/text/short_float.h"

enum { DEPTH_MAX = 100, VALUE_BYTES = 64 };

struct decoder {
    const json_t *types;
    int64_t values_left;
    unsigned depth;
};

static json_t *message_decode(struct decoder *self, const json_t *message, struct rt_bytes bytes);

static const json_t *type_of(const struct decoder *self, const json_t *field) {
    return json_object_get(self->types, rt_json_text_of(field, "type_name"));
}

// A long name counts as several values against the decoder's limit.
static json_t *name_of(struct decoder *self, const json_t *node) {
    json_t *name = json_object_get(node, "name");
    self->values_left -= (int64_t)(json_string_length(name) / VALUE_BYTES);
    return name;
}

static json_t *real_decode(uint64_t bits, bool is_double) {
    const double value = pb_real_of(bits, is_double);
    json_t *number = json_real(is_double ? value : rt_short_float((float)value));
    return number ? number : json_sprintf("%f", value);  // JSON has no infinity and no NaN
}

static json_t *number_decode(struct decoder *self, const json_t *field, uint64_t bits) {
    const json_int_t type = pb_int(field, "type");
    self->values_left--;
    if (type == PB_DOUBLE || type == PB_FLOAT) return real_decode(bits, type == PB_DOUBLE);
    if (type == PB_BOOL) return json_boolean(bits);
    if (type == PB_SINT32 || type == PB_SINT64)
        return json_integer((int64_t)((bits >> 1) ^ (0 - (bits & 1))));
    if (type == PB_ENUM) {
        const json_t *value = registry_pb_find_by_number(type_of(self, field), (int32_t)bits);
        if (value) return json_incref(name_of(self, value));
    }
    if (type == PB_INT32 || type == PB_SFIXED32 || type == PB_ENUM)
        return json_integer((int32_t)bits);
    if (type == PB_INT64 || type == PB_SFIXED64 || bits <= INT64_MAX)
        return json_integer((int64_t)bits);
    return json_sprintf("%" PRIu64, bits);
}

// `field` may be NULL. Returns NULL if the item does not match.
static json_t *item_decode(struct decoder *self, const json_t *field,
                           const struct proto_pb_item *item) {
    const json_int_t type = pb_int(field, "type");
    if (field && item->wire != pb_wire_of(type)) return NULL;
    if (item->wire != PROTO_PB_LENGTH) return number_decode(self, field, item->value);
    self->values_left--;
    if (type == PB_MESSAGE) return message_decode(self, type_of(self, field), item->bytes);
    if (type != PB_STRING) return registry_json_base64(item->bytes);
    return json_stringn(item->bytes.size ? (const char *)item->bytes.data : "", item->bytes.size);
}

static bool packed_decode(struct decoder *self, const json_t *field, struct rt_bytes bytes,
                          json_t *object, const char *name) {
    const enum proto_pb_wire wire = pb_wire_of(pb_int(field, "type"));
    struct rt_reader r = rt_reader_over(bytes);
    while (rt_reader_left(&r) && self->values_left > 0)
        registry_pb_append(object, name, number_decode(self, field, pb_packed_read(&r, wire)));
    return rt_reader_done(&r);
}

// The entries of a map stay a list of keys and values.
static bool member_decode(struct decoder *self, const json_t *message,
                          const struct proto_pb_item *item, json_t *object) {
    const json_t *field = registry_pb_find_by_number(message, item->number);
    const bool is_repeated = pb_int(field, "label") == PB_REPEATED;
    char number[sizeof("4294967295")];
    snprintf(number, sizeof(number), "%" PRIu32, item->number);
    const char *name = field ? json_string_value(name_of(self, field)) : number;
    if (is_repeated && item->wire == PROTO_PB_LENGTH &&
        pb_wire_of(pb_int(field, "type")) != PROTO_PB_LENGTH)
        return packed_decode(self, field, item->bytes, object, name);
    json_t *value = item_decode(self, field, item);
    if (!value) return false;
    if (is_repeated || !field)
        registry_pb_append(object, name, value);
    else
        json_object_set_new(object, name, value);
    return true;
}

static json_t *message_decode(struct decoder *self, const json_t *message, struct rt_bytes bytes) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    json_t *object = json_object();
    if (++self->depth > DEPTH_MAX) rt_reader_fail(&r);
    while (proto_pb_next(&r, &item)) {
        if (self->values_left <= 0 || !member_decode(self, message, &item, object))
            rt_reader_fail(&r);
    }
    self->depth--;
    if (!rt_reader_failed(&r)) return object;
    json_decref(object);
    return NULL;
}

// A record begins with the indexes that lead to its message in the file. An empty list means the
// first message.
json_t *registry_pb_decode(const struct registry_schema *schema, struct rt_bytes data) {
    struct decoder self = {.types = schema->index, .values_left = REGISTRY_VALUES_MAX};
    struct rt_reader r = rt_reader_over(data);
    const json_t *messages = json_object_get(schema->root, "message_type");
    const json_t *message = json_array_get(messages, 0);
    const int64_t count = rt_read_signed_varint(&r);
    for (int64_t i = 0; message && i < count; i++) {
        message = json_array_get(messages, (size_t)rt_read_signed_varint(&r));
        messages = json_object_get(message, "nested_type");
    }
    if (!message || count < 0 || rt_reader_failed(&r)) return NULL;
    return message_decode(&self, message, rt_read_rest(&r));
}
