#include "broker/listeners/amqp/management/values.h"

#include <math.h>

#include "proto/amqp/tables.h"
#include "runtime/utf8.h"

// A table has to fit into a frame of the usual size, together with the other properties.
enum { TABLE_BYTES_MAX = 120 << 10 };

// PARSING

json_t *amqp_object_parse(struct rt_bytes text, struct rt_why *why) {
    json_error_t error;
    json_t *value =
        json_loadb(text.size ? (const char *)text.data : "", text.size, JSON_ALLOW_NUL, &error);
    if (json_is_object(value)) return value;
    if (value)
        rt_why_write(why, "the body must be a JSON object");
    else
        rt_why_write(why, "malformed JSON at line %d, column %d: %s", error.line, error.column,
                     error.text);
    json_decref(value);
    return NULL;
}

static struct rt_bytes bytes_of(const json_t *value) {
    return RT_BYTES(json_is_string(value) ? json_string_value(value) : "",
                    json_string_length(value));
}

struct rt_bytes amqp_member_bytes(const json_t *object, const char *name) {
    return bytes_of(json_object_get(object, name));
}

bool amqp_member_is(const json_t *object, const char *name, const char *text) {
    return rt_bytes_equal(amqp_member_bytes(object, name), rt_bytes_of(text));
}

void amqp_member_set_count(json_t *object, const char *name, uint64_t count) {
    json_object_set_new(object, name, json_integer((json_int_t)count));
}

const char *amqp_error_explanation(const struct proto_amqp_error *error) {
    const char *dash = strstr(error->text, " - ");
    return dash ? dash + strlen(" - ") : error->text;
}

// MEMBERS

void amqp_members_fail(struct amqp_members *members, const char *name, const char *fault) {
    if (!members->fault) members->fault = rt_arena_print(members->arena, "'%s' %s", name, fault);
}

static json_t *member_get(const struct amqp_members *members, const char *name) {
    json_t *value = json_object_get(members->object, name);
    return json_is_null(value) ? NULL : value;
}

static json_t *member_object(struct amqp_members *members, const char *name) {
    json_t *value = member_get(members, name);
    if (!value || json_is_object(value)) return value;
    if (!json_is_array(value) || json_array_size(value))
        amqp_members_fail(members, name, "must be an object");
    return NULL;
}

struct rt_bytes amqp_members_text(struct amqp_members *members, const char *name,
                                  const char *fallback) {
    const json_t *value = member_get(members, name);
    if (!value && fallback) return rt_bytes_of(fallback);
    if (!json_is_string(value))
        amqp_members_fail(members, name, value ? "must be a string" : "is missing");
    return bytes_of(value);
}

struct rt_bytes amqp_members_short(struct amqp_members *members, const char *name,
                                   const char *fallback) {
    struct rt_bytes text = amqp_members_text(members, name, fallback);
    if (text.size <= PROTO_AMQP_SHORT_STRING_MAX) return text;
    amqp_members_fail(members, name, "has more than 255 bytes");
    return RT_BYTES_LITERAL("");
}

bool amqp_members_flag(struct amqp_members *members, const char *name) {
    const json_t *value = member_get(members, name);
    if (!value) return false;
    if (json_is_true(value) || amqp_member_is(members->object, name, "true")) return true;
    if (!json_is_false(value) && !amqp_member_is(members->object, name, "false"))
        amqp_members_fail(members, name, "must be true or false");
    return false;
}

int64_t amqp_members_integer(struct amqp_members *members, const char *name, int64_t least,
                             int64_t most) {
    enum { DIGITS_MAX = 20 };
    json_t *value = member_get(members, name);
    if (!value) return 0;
    bool is_quoted = json_is_string(value) && json_string_length(value) <= DIGITS_MAX;
    value = is_quoted ? json_loads(json_string_value(value), JSON_DECODE_ANY, NULL)
                      : json_incref(value);
    int64_t number = json_integer_value(value);
    bool is_valid = json_is_integer(value) && number >= least && number <= most;
    json_decref(value);
    if (is_valid) return number;
    amqp_members_fail(members, name,
                      rt_arena_print(members->arena, "must be a whole number from %lld to %lld",
                                     (long long)least, (long long)most));
    return 0;
}

// TABLES

static struct proto_amqp_value scalar_of(const json_t *value) {
    if (json_is_string(value))
        return (struct proto_amqp_value){.kind = PROTO_AMQP_STRING, .bytes = bytes_of(value)};
    if (json_is_integer(value))
        return (struct proto_amqp_value){.kind = PROTO_AMQP_INTEGER,
                                         .integer = json_integer_value(value)};
    if (json_is_real(value))
        return (struct proto_amqp_value){.kind = PROTO_AMQP_REAL, .real = json_real_value(value)};
    if (json_is_boolean(value))
        return (struct proto_amqp_value){.kind = PROTO_AMQP_BOOL, .integer = json_is_true(value)};
    return (struct proto_amqp_value){.kind = PROTO_AMQP_VOID};
}

static bool content_put(struct rt_buf *out, json_t *container, unsigned level);

static bool field_put(struct rt_buf *out, const char *name, json_t *value, unsigned level) {
    if (name && strlen(name) > PROTO_AMQP_SHORT_STRING_MAX) return false;
    if (json_is_object(value) || json_is_array(value)) {
        size_t begun = proto_amqp_put_begin(
            out, name, json_is_array(value) ? PROTO_AMQP_ARRAY : PROTO_AMQP_TABLE);
        if (!content_put(out, value, level + 1)) return false;
        proto_amqp_put_end(out, begun);
    } else {
        const struct proto_amqp_value scalar = scalar_of(value);
        proto_amqp_put_value(out, name, &scalar);
    }
    return out->size <= TABLE_BYTES_MAX;
}

static bool content_put(struct rt_buf *out, json_t *container, unsigned level) {
    const char *name;
    json_t *value;
    if (level > PROTO_AMQP_NESTING_MAX) return false;
    json_object_foreach(container, name, value) {
        if (!field_put(out, name, value, level)) return false;
    }
    for (size_t i = 0; i < json_array_size(container); i++) {
        if (!field_put(out, NULL, json_array_get(container, i), level)) return false;
    }
    return true;
}

struct rt_bytes amqp_members_table(struct amqp_members *members, const char *name) {
    struct rt_buf out = {0};
    struct rt_bytes table = {0};
    if (content_put(&out, member_object(members, name), 1))
        table = rt_arena_copy(members->arena, rt_buf_bytes(&out));
    else
        amqp_members_fail(members, name, "exceeds 120 KiB, 64 levels, or 255 bytes in a name");
    rt_buf_fini(&out);
    return table;
}

static json_t *value_json(const struct proto_amqp_value *value) {
    switch (value->kind) {
    case PROTO_AMQP_VOID: break;
    case PROTO_AMQP_BOOL: return json_boolean(value->integer);
    case PROTO_AMQP_INTEGER:
    case PROTO_AMQP_TIMESTAMP: return json_integer(value->integer);
    case PROTO_AMQP_REAL: return isfinite(value->real) ? json_real(value->real) : json_null();
    case PROTO_AMQP_STRING: return rt_json_text(value->bytes);
    case PROTO_AMQP_TABLE: return amqp_table_json(value->bytes);
    case PROTO_AMQP_DECIMAL: {
        double divisor = 1;
        for (unsigned i = 0; i < value->scale; i++) divisor *= 10;
        return json_real((double)value->integer / divisor);
    }
    case PROTO_AMQP_ARRAY: {
        struct rt_reader r = rt_reader_over(value->bytes);
        struct proto_amqp_value item;
        json_t *array = json_array();
        while (proto_amqp_array_next(&r, &item)) json_array_append_new(array, value_json(&item));
        return array;
    }
    }
    return json_null();
}

json_t *amqp_table_json(struct rt_bytes table) {
    struct rt_reader r = rt_reader_over(table);
    struct rt_bytes name;
    struct proto_amqp_value value;
    json_t *object = json_object();
    while (proto_amqp_table_next(&r, &name, &value)) {
        json_t *key = rt_json_text(name);
        if (!json_object_get(object, json_string_value(key)))
            json_object_set_new(object, json_string_value(key), value_json(&value));
        json_decref(key);
    }
    return object;
}

// PROPERTIES

#define TEXT(member, flag) \
    { #member, PROTO_AMQP_HAS_##flag, offsetof(struct proto_amqp_properties, member) }
static const struct text_property {
    const char *name;
    uint16_t flag;
    size_t offset;
} texts[] = {TEXT(content_type, CONTENT_TYPE),
             TEXT(content_encoding, CONTENT_ENCODING),
             TEXT(correlation_id, CORRELATION_ID),
             TEXT(reply_to, REPLY_TO),
             TEXT(expiration, EXPIRATION),
             TEXT(message_id, MESSAGE_ID),
             TEXT(type, TYPE),
             TEXT(user_id, USER_ID),
             TEXT(app_id, APP_ID),
             TEXT(cluster_id, CLUSTER_ID),
             {0}};

static struct rt_bytes *text_property_slot(struct proto_amqp_properties *properties,
                                           const struct text_property *text) {
    return (void *)((char *)properties + text->offset);
}

struct proto_amqp_properties amqp_members_properties(struct amqp_members *members,
                                                     const char *name) {
    struct amqp_members given = {.object = member_object(members, name), .arena = members->arena};
    struct proto_amqp_properties properties = {
        .headers = amqp_members_table(&given, "headers"),
        .delivery_mode = (uint8_t)amqp_members_integer(&given, "delivery_mode", 0, UINT8_MAX),
        .priority = (uint8_t)amqp_members_integer(&given, "priority", 0, UINT8_MAX),
        .timestamp = (uint64_t)amqp_members_integer(&given, "timestamp", 0, INT64_MAX)};
    if (member_get(&given, "headers")) properties.flags |= PROTO_AMQP_HAS_HEADERS;
    if (member_get(&given, "delivery_mode")) properties.flags |= PROTO_AMQP_HAS_DELIVERY_MODE;
    if (member_get(&given, "priority")) properties.flags |= PROTO_AMQP_HAS_PRIORITY;
    if (member_get(&given, "timestamp")) properties.flags |= PROTO_AMQP_HAS_TIMESTAMP;
    for (const struct text_property *text = texts; text->name; text++) {
        if (!member_get(&given, text->name)) continue;
        properties.flags |= text->flag;
        *text_property_slot(&properties, text) = amqp_members_short(&given, text->name, NULL);
    }
    if (!members->fault) members->fault = given.fault;
    return properties;
}

json_t *amqp_properties_json(struct rt_bytes properties) {
    struct proto_amqp_properties read;
    json_t *object = json_object();
    proto_amqp_properties_read(properties, &read);
    if (read.flags & PROTO_AMQP_HAS_HEADERS)
        json_object_set_new(object, "headers", amqp_table_json(read.headers));
    if (read.flags & PROTO_AMQP_HAS_DELIVERY_MODE)
        amqp_member_set_count(object, "delivery_mode", read.delivery_mode);
    if (read.flags & PROTO_AMQP_HAS_PRIORITY)
        amqp_member_set_count(object, "priority", read.priority);
    if (read.flags & PROTO_AMQP_HAS_TIMESTAMP)
        amqp_member_set_count(object, "timestamp", read.timestamp);
    for (const struct text_property *text = texts; text->name; text++) {
        if (read.flags & text->flag)
            json_object_set_new(object, text->name, rt_json_text(*text_property_slot(&read, text)));
    }
    return object;
}
