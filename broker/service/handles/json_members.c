#include "broker/service/handles/json_members.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/text/base64.h"
#include "runtime/text/time_text.h"

// Pulsar's clients set this dummy cluster as the target of a message that must not be replicated.
#define NO_CLUSTER RT_BYTES_LITERAL("__local__")

// Returns the member, or NULL if it is missing or JSON null.
static json_t *member_of(const json_t *object, const char *name) {
    json_t *value = json_object_get(object, name);
    return json_is_null(value) ? NULL : value;
}

struct rt_bytes broker_member_text(const json_t *value, struct rt_arena *arena) {
    struct rt_buf text = {0};
    if (!value || json_is_null(value)) return RT_BYTES_LITERAL("");
    if (json_is_string(value))
        return rt_arena_copy(arena, RT_BYTES(json_string_value(value), json_string_length(value)));
    rt_json_print(value, &text);
    const struct rt_bytes kept = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

int64_t broker_member_number(const json_t *object, const char *name) {
    const json_t *value = json_object_get(object, name);
    double real = json_real_value(value);
    if (json_is_string(value)) return strtoll(json_string_value(value), NULL, 10);
    if (real > 0) return real < (double)INT64_MAX ? (int64_t)real : INT64_MAX;
    return json_integer_value(value);
}

rt_err broker_member_number_check(const json_t *object, const char *name, struct rt_why *why) {
    const json_t *value = member_of(object, name);
    const char *text = json_string_value(value);
    if (text && *text == '-') text++;
    if (!value || json_is_number(value) || (text && !text[strspn(text, "0123456789")]))
        return RT_OK;
    return rt_why_set(why, RT_EPROTO, "%s is not a number", name);
}

// Compaction compares keys as they are stored, so Base64 is brought into its standard spelling.
static rt_err key_read(const json_t *object, struct rt_arena *arena, struct broker_message *message,
                       struct rt_why *why) {
    const json_t *key = member_of(object, "key");
    if (!key) return RT_OK;
    message->has_key = true;
    message->key = broker_member_text(key, arena);
    message->key_is_base64 = json_is_true(member_of(object, "keyIsBase64"));
    if (!message->key_is_base64) return RT_OK;
    struct rt_buf bytes = {0}, text = {0};
    rt_err err = rt_base64_decode(message->key, &bytes);
    rt_base64_encode(rt_buf_bytes(&bytes), false, &text);
    message->key = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&bytes);
    rt_buf_fini(&text);
    return err ? rt_why_set(why, RT_EINVAL, "The key is not in Base64") : RT_OK;
}

static rt_err properties_read(const json_t *object, struct rt_arena *arena,
                              struct broker_message *message, struct rt_why *why) {
    json_t *properties = member_of(object, "properties"), *value;
    const char *name;
    if (properties && !json_is_object(properties))
        return rt_why_set(why, RT_EPROTO, "The properties are not an object");
    struct proto_pulsar_property *pairs =
        rt_arena_zero(arena, json_object_size(properties) + 1, sizeof(*pairs));
    json_object_foreach(properties, name, value) {
        if (json_is_null(value)) continue;
        pairs[message->properties_count++] = (struct proto_pulsar_property){
            rt_arena_copy(arena, rt_bytes_of(name)), broker_member_text(value, arena)};
    }
    message->properties = pairs;
    return RT_OK;
}

// Pulsar's REST API has milliseconds, as a number or a string, and its WebSocket API has ISO 8601.
static rt_err event_time_read(const json_t *object, struct broker_message *message,
                              struct rt_why *why) {
    const json_t *value = member_of(object, "eventTime");
    const char *text = json_string_value(value);
    char *end = NULL;
    int64_t ms = text ? strtoll(text, &end, 10) : broker_member_number(object, "eventTime");
    message->event_time_ms = ms > 0 ? (uint64_t)ms : 0;
    if (text && *end && rt_time_parse(rt_bytes_of(text), &message->event_time_ms))
        return rt_why_set(why, RT_EINVAL, "The eventTime could not be parsed");
    return RT_OK;
}

static rt_err clusters_read(const json_t *object, struct rt_arena *arena,
                            struct broker_message *message, struct rt_why *why) {
    const json_t *list = member_of(object, "replicationClusters");
    struct rt_bytes *names = rt_arena_zero(arena, json_array_size(list) + 1, sizeof(*names));
    size_t count = 0;
    for (; json_is_string(json_array_get(list, count)); count++)
        names[count] = broker_member_text(json_array_get(list, count), arena);
    if (list && (!json_is_array(list) || count < json_array_size(list)))
        return rt_why_set(why, RT_EPROTO, "replicationClusters is not a list of names");
    if (json_is_true(member_of(object, "disableReplication"))) {
        names[0] = NO_CLUSTER;
        count = 1;
    }
    message->replicate_to = names;
    message->replicate_to_count = count;
    return RT_OK;
}

rt_err broker_members_read(const json_t *object, struct rt_arena *arena,
                           struct broker_message *message, struct rt_why *why) {
    message->is_null = json_is_true(member_of(object, "nullValue"));
    if (message->is_null && broker_member_text(member_of(object, "payload"), arena).size)
        return rt_why_set(why, RT_EINVAL, "A message with nullValue cannot have a payload");
    rt_err err = properties_read(object, arena, message, why);
    if (!err) err = broker_member_number_check(object, "deliverAt", why);
    if (!err) err = broker_member_number_check(object, "deliverAfterMs", why);
    if (!err) err = clusters_read(object, arena, message, why);
    if (!err) err = key_read(object, arena, message, why);
    return err ? err : event_time_read(object, message, why);
}
