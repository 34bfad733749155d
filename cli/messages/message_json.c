#include "cli/messages/message_json.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/zk/zk_print.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

// WRITING

// zk_json_pair() sets null for bytes without memory, but an empty text is not a null value.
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

static void properties_encode(const struct client_message *message, json_t *json) {
    const struct proto_pulsar_property *properties = message->properties;
    json_t *inner = rt_json_set(json, RT_BYTES_LITERAL("properties"), json_object());
    for (size_t i = 0; i < message->properties_count; i++) {
        if (!has_nul(properties[i].key))
            zk_json_pair(inner, properties[i].key, or_empty(properties[i].value));
    }
    if (properties_fit_an_object(message)) return;
    json_t *list = rt_json_set(json, RT_BYTES_LITERAL("propertiesBase64"), json_array());
    for (size_t i = 0; i < message->properties_count; i++) {
        json_array_append_new(list, json_pack("[o,o]", zk_json_base64(properties[i].key),
                                              zk_json_base64(properties[i].value)));
    }
}

void message_json_encode(const struct client_message *message, int64_t offset, struct rt_buf *out) {
    char id[96];
    const struct client_id *at = &message->id;
    int size = snprintf(id, sizeof(id), "%lld:%lld:%d", (long long)at->ledger, (long long)at->entry,
                        at->partition);
    if (at->batch_index >= 0)
        snprintf(id + size, sizeof(id) - (size_t)size, ":%d", at->batch_index);
    json_t *json = json_object();
    rt_json_set_text(json, "messageId", rt_bytes_of(id));
    rt_json_set_text(json, "topic", rt_bytes_of(message->topic));
    if (offset >= 0) rt_json_set_number(json, "offset", offset);
    if (message->has_key) zk_json_data(json, "key", or_empty(message->key));
    if (message->has_key && message->key_is_base64) rt_json_set_bool(json, "keyIsBase64", true);
    if (message->has_ordering_key)
        zk_json_data(json, "orderingKey", or_empty(message->ordering_key));
    properties_encode(message, json);
    rt_json_set_number(json, "publishTime", (int64_t)message->publish_time_ms);
    if (message->event_time_ms)
        rt_json_set_number(json, "eventTime", (int64_t)message->event_time_ms);
    rt_json_set_number(json, "redeliveryCount", message->redelivery_count);
    rt_json_set_text(json, "producerName", message->producer_name);
    rt_json_set_number(json, "sequenceId", (int64_t)message->sequence_id);
    if (!message->is_null) zk_json_data(json, "content", or_empty(message->data));
    rt_json_print(json, out);
    json_decref(json);
}

// READING

struct decoding {
    json_t *object;
    struct rt_arena *arena;
    struct rt_why *why;
};

// A mistyped "content" must not become a null value, which deletes its key in a compacted topic.
static rt_err members_check(const struct decoding *decoding) {
    static const char *const known[] = {"content",           "contentBase64",   "key",
                                        "keyBase64",         "keyIsBase64",     "orderingKey",
                                        "orderingKeyBase64", "properties",      "propertiesBase64",
                                        "eventTime",         "messageId",       "topic",
                                        "sequenceId",        "redeliveryCount", "producerName",
                                        "publishTime",       "offset"};
    enum { KNOWN = sizeof(known) / sizeof(known[0]) };
    const char *name;
    const json_t *value;
    json_object_foreach(decoding->object, name, value) {
        size_t i = 0;
        while (i < KNOWN && strcmp(known[i], name) != 0) i++;
        if (i == KNOWN)
            return rt_why_set(decoding->why, RT_EINVAL,
                              "unknown member \"%.60s\"; a message has content, key, properties "
                              "and eventTime",
                              name);
    }
    return RT_OK;
}

// Returns NULL if the member is missing or null.
static json_t *member_of(const struct decoding *decoding, const char *name) {
    json_t *value = json_object_get(decoding->object, name);
    return json_is_null(value) ? NULL : value;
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

// Reads the member `name` or the one with Base64 behind that name.
static rt_err field_decode(const struct decoding *decoding, const char *name, bool *is_given,
                           struct rt_bytes *bytes) {
    char second[32];
    snprintf(second, sizeof(second), "%sBase64", name);
    const json_t *text = member_of(decoding, name), *encoded = member_of(decoding, second);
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
    json_t *object = member_of(decoding, "properties"), *value;
    const json_t *list = member_of(decoding, "propertiesBase64");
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
    const char *topic = json_string_value(member_of(decoding, "topic"));
    struct broker_name name;
    if (!topic || broker_name_parse(rt_bytes_of(topic), &name) || name.partition < 0) return;
    payload->has_partition = true;
    payload->partition = (uint32_t)name.partition;
}

static rt_err object_decode(const struct decoding *decoding, struct client_payload *payload) {
    const json_t *time = member_of(decoding, "eventTime");
    const json_t *is_base64 = member_of(decoding, "keyIsBase64");
    bool has_content = false;
    if (!json_is_object(decoding->object))
        return rt_why_set(decoding->why, RT_EINVAL, "the line is not a JSON object");
    if (time && !json_is_integer(time))
        return rt_why_set(decoding->why, RT_EINVAL, "eventTime is not a whole number");
    if (is_base64 && !json_is_boolean(is_base64))
        return rt_why_set(decoding->why, RT_EINVAL, "keyIsBase64 is not true or false");
    rt_err err = members_check(decoding);
    if (!err) err = field_decode(decoding, "content", &has_content, &payload->data);
    if (!err) err = field_decode(decoding, "key", &payload->has_key, &payload->key);
    if (!err)
        err = field_decode(decoding, "orderingKey", &payload->has_ordering_key,
                           &payload->ordering_key);
    if (!err) err = properties_decode(decoding, payload);
    partition_decode(decoding, payload);
    payload->is_null = !has_content;
    payload->key_is_base64 = payload->has_key && json_is_true(is_base64);
    payload->event_time_ms = (uint64_t)json_integer_value(time);
    return err;
}

// Of a member that occurs twice one would be lost. Such a line passes only if it has
// propertiesBase64, since `properties` is then written with repeated names, and is not read.
static json_t *line_parse(struct rt_bytes line, json_error_t *error) {
    enum { FLAGS = JSON_ALLOW_NUL | JSON_DECODE_ANY };
    const char *text = (const char *)line.data;
    json_t *value = json_loadb(text, line.size, FLAGS | JSON_REJECT_DUPLICATES, error);
    if (value || json_error_code(error) != json_error_duplicate_key) return value;
    value = json_loadb(text, line.size, FLAGS, NULL);
    if (json_is_array(json_object_get(value, "propertiesBase64"))) return value;
    json_decref(value);
    return NULL;
}

rt_err message_json_decode(struct rt_bytes line, struct rt_arena *arena,
                           struct client_payload *payload, struct rt_why *why) {
    json_error_t error;
    struct decoding decoding = {.arena = arena, .why = why};
    *payload = (struct client_payload){.is_null = false};
    decoding.object = line_parse(or_empty(line), &error);
    if (!decoding.object)
        return rt_why_set(why, RT_EINVAL, "not JSON at column %d: %s", error.column, error.text);
    rt_err err = object_decode(&decoding, payload);
    json_decref(decoding.object);
    return err;
}
