#include "cli/messages/message_json.h"

#include <jansson.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/zk/zk_print.h"
#include "runtime/json/load.h"
#include "runtime/json/strings.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

enum { USUAL_MEMBERS_SIZE = 512 };  // of a line without its content

// WRITING

// Gives empty bytes a pointer, since zk_json_pair() writes null for bytes without one, and an empty
// text is not null.
static struct rt_bytes or_empty(struct rt_bytes bytes) {
    return bytes.size ? bytes : RT_BYTES_LITERAL("");
}

static bool is_text(struct rt_bytes bytes) {
    return rt_utf8_valid_size(bytes) == bytes.size;
}

// Many parsers of JSON, ours too, refuse a NUL in the name of a member.
static bool has_nul(struct rt_bytes bytes) {
    return bytes.size && memchr(bytes.data, 0, bytes.size);
}

static bool properties_fit_an_object(const struct client_message *message) {
    json_t *seen = message->properties_count > 1 ? json_object() : NULL;
    bool fit = true;
    for (size_t i = 0; fit && i < message->properties_count; i++) {
        struct rt_bytes key = or_empty(message->properties[i].key);
        fit = is_text(key) && !has_nul(key) && is_text(message->properties[i].value);
        if (fit && seen) json_object_setn(seen, (const char *)key.data, key.size, json_null());
    }
    if (seen && json_object_size(seen) < message->properties_count) fit = false;  // a name twice
    json_decref(seen);
    return fit;
}

static void base64_print(struct rt_bytes bytes, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
    rt_base64_encode(bytes, false, out);
    rt_buf_append(out, RT_BYTES_LITERAL("\""));
}

static void field_print(const char *name, struct rt_bytes value, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL(",\""));
    rt_buf_append(out, rt_bytes_of(name));
    if (is_text(value)) {
        rt_buf_append(out, RT_BYTES_LITERAL("\":"));
        rt_json_print_string(value, out);
    } else {
        rt_buf_append(out, RT_BYTES_LITERAL("Base64\":"));
        base64_print(value, out);
    }
}

// Prints the properties that fit a JSON object, then all of them as the list propertiesBase64.
static void unfit_properties_print(const struct client_message *message, struct rt_buf *out) {
    const struct proto_pulsar_property *properties = message->properties;
    json_t *object = json_object();
    for (size_t i = 0; i < message->properties_count; i++) {
        if (!has_nul(properties[i].key))
            zk_json_pair(object, properties[i].key, or_empty(properties[i].value));
    }
    rt_json_print(object, out);
    json_decref(object);
    rt_buf_append(out, RT_BYTES_LITERAL(",\"propertiesBase64\":"));
    for (size_t i = 0; i < message->properties_count; i++) {
        rt_buf_append(out, rt_bytes_of(i ? "],[" : "[["));
        base64_print(properties[i].key, out);
        rt_buf_append(out, RT_BYTES_LITERAL(","));
        base64_print(properties[i].value, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("]]"));
}

static void properties_print(const struct client_message *message, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL(",\"properties\":"));
    if (!properties_fit_an_object(message)) return unfit_properties_print(message, out);
    rt_buf_append(out, RT_BYTES_LITERAL("{"));
    for (size_t i = 0; i < message->properties_count; i++) {
        if (i) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_json_print_string(message->properties[i].key, out);
        rt_buf_append(out, RT_BYTES_LITERAL(":"));
        rt_json_print_string(message->properties[i].value, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
}

static void number_print(const char *prefix, int64_t number, struct rt_buf *out) {
    rt_buf_append(out, rt_bytes_of(prefix));
    rt_json_print_number(number, out);
}

void message_json_encode(const struct client_message *message, int64_t offset, struct rt_buf *out) {
    rt_buf_reserve(out, message->data.size + USUAL_MEMBERS_SIZE);
    number_print("{\"messageId\":\"", message->id.ledger, out);
    number_print(":", message->id.entry, out);
    number_print(":", message->id.partition, out);
    if (message->id.batch_index >= 0) number_print(":", message->id.batch_index, out);
    rt_buf_append(out, RT_BYTES_LITERAL("\",\"topic\":"));
    rt_json_print_string(rt_bytes_of(message->topic), out);
    if (offset >= 0) number_print(",\"offset\":", offset, out);
    if (message->has_key) field_print("key", message->key, out);
    if (message->has_key && message->key_is_base64)
        rt_buf_append(out, RT_BYTES_LITERAL(",\"keyIsBase64\":true"));
    if (message->has_ordering_key) field_print("orderingKey", message->ordering_key, out);
    properties_print(message, out);
    number_print(",\"publishTime\":", (int64_t)message->publish_time_ms, out);
    if (message->event_time_ms)
        number_print(",\"eventTime\":", (int64_t)message->event_time_ms, out);
    number_print(",\"redeliveryCount\":", message->redelivery_count, out);
    rt_buf_append(out, RT_BYTES_LITERAL(",\"producerName\":"));
    rt_json_print_string(message->producer_name, out);
    number_print(",\"sequenceId\":", (int64_t)message->sequence_id, out);
    if (!message->is_null) field_print("content", message->data, out);
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
}

// READING

// Each _BASE64 member must follow its plain form. The members after TOPIC are accepted and ignored.
enum member {
    CONTENT,
    CONTENT_BASE64,
    KEY,
    KEY_BASE64,
    ORDERING_KEY,
    ORDERING_KEY_BASE64,
    PROPERTIES,
    PROPERTIES_BASE64,
    KEY_IS_BASE64,
    EVENT_TIME,
    TOPIC,
    MESSAGE_ID,
    SEQUENCE_ID,
    REDELIVERY_COUNT,
    PRODUCER_NAME,
    PUBLISH_TIME,
    OFFSET,
    MEMBERS
};

static const char *const member_names[MEMBERS] = {[CONTENT] = "content",
                                                  [CONTENT_BASE64] = "contentBase64",
                                                  [KEY] = "key",
                                                  [KEY_BASE64] = "keyBase64",
                                                  [ORDERING_KEY] = "orderingKey",
                                                  [ORDERING_KEY_BASE64] = "orderingKeyBase64",
                                                  [PROPERTIES] = "properties",
                                                  [PROPERTIES_BASE64] = "propertiesBase64",
                                                  [KEY_IS_BASE64] = "keyIsBase64",
                                                  [EVENT_TIME] = "eventTime",
                                                  [TOPIC] = "topic",
                                                  [MESSAGE_ID] = "messageId",
                                                  [SEQUENCE_ID] = "sequenceId",
                                                  [REDELIVERY_COUNT] = "redeliveryCount",
                                                  [PRODUCER_NAME] = "producerName",
                                                  [PUBLISH_TIME] = "publishTime",
                                                  [OFFSET] = "offset"};

struct decoding {
    json_t *members[MEMBERS];  // NULL: missing or null
    const char *unknown;       // the first other name; NULL: none
    struct rt_arena *arena;
    struct rt_why *why;
};

static void known_members_collect(struct decoding *decoding, json_t *object) {
    const char *name;
    json_t *value;
    json_object_foreach(object, name, value) {
        size_t i = 0;
        while (i < MEMBERS && (member_names[i][0] != name[0] || strcmp(member_names[i], name) != 0))
            i++;
        if (i < MEMBERS && !json_is_null(value)) decoding->members[i] = value;
        if (i == MEMBERS && !decoding->unknown) decoding->unknown = name;
    }
}

static rt_err bytes_decode(const struct decoding *decoding, const json_t *value, bool is_base64,
                           const char *name, struct rt_bytes *bytes) {
    struct rt_buf decoded = {0};
    if (!json_is_string(value))
        return rt_why_set(decoding->why, RT_EINVAL, "%s is not a text in quotes", name);
    struct rt_bytes text = RT_BYTES(json_string_value(value), json_string_length(value));
    rt_err err = is_base64 ? rt_base64_decode(text, &decoded) : RT_OK;
    if (!err) *bytes = rt_arena_copy(decoding->arena, is_base64 ? rt_buf_bytes(&decoded) : text);
    rt_buf_fini(&decoded);
    return err ? rt_why_set(decoding->why, RT_EINVAL, "%s is not Base64", name) : RT_OK;
}

// Reads the member `plain`, or its form in Base64.
static rt_err field_decode(const struct decoding *decoding, enum member plain, bool *is_given,
                           struct rt_bytes *bytes) {
    const char *name = member_names[plain], *second = member_names[plain + 1];
    const json_t *text = decoding->members[plain], *encoded = decoding->members[plain + 1];
    *is_given = text || encoded;
    if (text && encoded)
        return rt_why_set(decoding->why, RT_EINVAL, "both %s and %s are given", name, second);
    if (!*is_given) return RT_OK;
    return bytes_decode(decoding, text ? text : encoded, !text, text ? name : second, bytes);
}

static rt_err property_list_decode(const struct decoding *decoding, const json_t *list,
                                   struct proto_pulsar_property *properties) {
    static const char name[] = "an item of propertiesBase64";
    const json_t *pair;
    size_t i = 0;
    json_array_foreach(list, i, pair) {
        if (json_array_size(pair) != 2)
            return rt_why_set(decoding->why, RT_EINVAL, "%s is not [name, value]", name);
        rt_err err =
            bytes_decode(decoding, json_array_get(pair, 0), true, name, &properties[i].key);
        if (!err)
            err = bytes_decode(decoding, json_array_get(pair, 1), true, name, &properties[i].value);
        if (err) return err;
    }
    return RT_OK;
}

static rt_err properties_decode(const struct decoding *decoding, struct client_payload *payload) {
    json_t *object = decoding->members[PROPERTIES], *value;
    const json_t *list = decoding->members[PROPERTIES_BASE64];
    const char *key;
    if (object && !json_is_object(object))
        return rt_why_set(decoding->why, RT_EINVAL, "properties is not an object");
    if (list && !json_is_array(list))
        return rt_why_set(decoding->why, RT_EINVAL, "propertiesBase64 is not a list");
    payload->properties_count = list ? json_array_size(list) : json_object_size(object);
    struct proto_pulsar_property *next =
        rt_arena_zero(decoding->arena, payload->properties_count + 1, sizeof(*next));
    payload->properties = next;
    if (list) return property_list_decode(decoding, list, next);
    json_object_foreach(object, key, value) {
        next->key = rt_arena_copy(decoding->arena, rt_bytes_of(key));
        rt_err err = bytes_decode(decoding, value, false, "the value of a property", &next->value);
        if (err) return err;
        next++;
    }
    return RT_OK;
}

static void partition_decode(const struct decoding *decoding, struct client_payload *payload) {
    const char *topic = json_string_value(decoding->members[TOPIC]);
    struct broker_name name;
    if (!topic || broker_name_parse(rt_bytes_of(topic), &name) || name.partition < 0) return;
    payload->has_partition = true;
    payload->partition = (uint32_t)name.partition;
}

static rt_err object_decode(const struct decoding *decoding, struct client_payload *payload) {
    const json_t *time = decoding->members[EVENT_TIME];
    const json_t *is_base64 = decoding->members[KEY_IS_BASE64];
    bool has_content = false;
    if (time && !json_is_integer(time))
        return rt_why_set(decoding->why, RT_EINVAL, "eventTime is not a whole number");
    if (is_base64 && !json_is_boolean(is_base64))
        return rt_why_set(decoding->why, RT_EINVAL, "keyIsBase64 is not true or false");
    // A mistyped "content" must not become a null value, which deletes its key in a compacted
    // topic.
    if (decoding->unknown)
        return rt_why_set(
            decoding->why, RT_EINVAL,
            "unknown member \"%.60s\"; a message has content, key, properties and eventTime",
            decoding->unknown);
    rt_err err = field_decode(decoding, CONTENT, &has_content, &payload->data);
    if (!err) err = field_decode(decoding, KEY, &payload->has_key, &payload->key);
    if (!err)
        err = field_decode(decoding, ORDERING_KEY, &payload->has_ordering_key,
                           &payload->ordering_key);
    if (!err) err = properties_decode(decoding, payload);
    partition_decode(decoding, payload);
    payload->is_null = !has_content;
    payload->key_is_base64 = payload->has_key && json_is_true(is_base64);
    payload->event_time_ms = (uint64_t)json_integer_value(time);
    return err;
}

// Parses a line. Rejects duplicate members, since one would be lost. A line with propertiesBase64
// may have them: its `properties` can repeat names, and is not read.
static json_t *line_parse(struct rt_bytes line, json_error_t *error) {
    enum { FLAGS = JSON_ALLOW_NUL | JSON_DECODE_ANY };
    json_t *value = rt_json_load(line, FLAGS | JSON_REJECT_DUPLICATES, error);
    if (value || json_error_code(error) != json_error_duplicate_key) return value;
    value = rt_json_load(line, FLAGS, NULL);
    if (json_is_array(json_object_get(value, "propertiesBase64"))) return value;
    json_decref(value);
    return NULL;
}

rt_err message_json_decode(struct rt_bytes line, struct rt_arena *arena,
                           struct client_payload *payload, struct rt_why *why) {
    json_error_t error;
    struct decoding decoding = {.arena = arena, .why = why};
    *payload = (struct client_payload){.is_null = false};
    json_t *object = line_parse(line, &error);
    if (!object)
        return rt_why_set(why, RT_EINVAL, "not JSON at column %d: %s", error.column, error.text);
    known_members_collect(&decoding, object);
    rt_err err = json_is_object(object)
                     ? object_decode(&decoding, payload)
                     : rt_why_set(why, RT_EINVAL, "the line is not a JSON object");
    json_decref(object);
    return err;
}
