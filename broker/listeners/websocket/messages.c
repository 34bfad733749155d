#include "broker/listeners/websocket/messages.h"

#include <inttypes.h>
#include <string.h>

#include "broker/listeners/websocket/session.h"
#include "broker/service/handles/json_members.h"
#include "proto/pulsar/pulsar_types.h"
#include "runtime/json/size.h"
#include "runtime/json/strings.h"
#include "runtime/text/base64.h"
#include "runtime/text/time_text.h"

// MESSAGE IDS

void websocket_id_print(const struct broker_message_id *id, struct rt_buf *out) {
    const struct proto_pulsar_id wire = {.ledger_id = (uint64_t)id->ledger,
                                         .entry_id = (uint64_t)id->entry,
                                         .partition = id->partition,
                                         .has_partition = id->partition >= 0,
                                         .batch_index = id->batch_index,
                                         .has_batch_index = id->batch_index >= 0,
                                         .batch_size = id->batch_size,
                                         .has_batch_size = id->batch_size > 0};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    proto_pb_encode(&proto_pulsar_id_message, &wire, &w);
    rt_base64_encode(rt_buf_bytes(&bytes), false, out);
    rt_buf_fini(&bytes);
}

rt_err websocket_id_parse(const char *text, struct broker_message_id *id) {
    struct proto_pulsar_id wire = {0};
    struct rt_buf bytes = {0};
    struct rt_arena arena = {0};
    rt_err err = rt_base64_decode(rt_bytes_of(text), &bytes);
    if (!err) err = proto_pb_decode(&proto_pulsar_id_message, rt_buf_bytes(&bytes), &arena, &wire);
    *id = (struct broker_message_id){.ledger = (int64_t)wire.ledger_id,
                                     .entry = (int64_t)wire.entry_id,
                                     .partition = wire.has_partition ? wire.partition : -1,
                                     .batch_index = wire.has_batch_index ? wire.batch_index : -1,
                                     .batch_size = wire.batch_size};
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
    return err ? RT_EINVAL : RT_OK;
}

// WRITING

static void field_print(struct rt_buf *out, const char *name, struct rt_bytes text) {
    rt_buf_print(out, ",\"%s\":", name);
    rt_json_print_string(text, out);
}

static void time_field_print(struct rt_buf *out, const char *name, uint64_t ms) {
    char text[RT_TIME_TEXT_SIZE];
    field_print(out, name, rt_bytes_of(rt_time_print(ms, text)));
}

void websocket_receipt_print(const struct broker_message_id *id, int error, const char *why,
                             const char *context, struct rt_buf *out) {
    if (id) {
        rt_buf_append(out, RT_BYTES_LITERAL("{\"result\":\"ok\",\"messageId\":\""));
        websocket_id_print(id, out);
        rt_buf_append(out, RT_BYTES_LITERAL("\""));
    } else {
        rt_buf_print(out, "{\"result\":\"send-error:%d\"", error);
        field_print(out, "errorMsg", rt_bytes_of(why));
    }
    if (context) field_print(out, "context", rt_bytes_of(context));
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
}

void websocket_message_print(const struct broker_message *message, struct rt_buf *out) {
    websocket_message_print_head(message, out);
    rt_base64_encode(rt_slice_bytes(message->payload), false, out);
    websocket_message_print_tail(message, out);
}

void websocket_message_print_head(const struct broker_message *message, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL("{\"messageId\":\""));
    websocket_id_print(&message->id, out);
    rt_buf_append(out, RT_BYTES_LITERAL("\",\"payload\":\""));
}

void websocket_message_print_tail(const struct broker_message *message, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL("\",\"properties\":{"));
    for (size_t i = 0; i < message->properties_count; i++) {
        if (i) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_json_print_string(message->properties[i].key, out);
        rt_buf_append(out, RT_BYTES_LITERAL(":"));
        rt_json_print_string(message->properties[i].value, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
    time_field_print(out, "publishTime", message->publish_time_ms);
    rt_buf_print(out, ",\"redeliveryCount\":%" PRIu32, message->redelivery_count);
    if (message->event_time_ms) time_field_print(out, "eventTime", message->event_time_ms);
    if (message->has_key) field_print(out, "key", message->key);
    if (message->has_key && message->key_is_base64)
        rt_buf_append(out, RT_BYTES_LITERAL(",\"keyIsBase64\":true"));
    if (message->is_null) rt_buf_append(out, RT_BYTES_LITERAL(",\"nullValue\":true"));
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
}

// READING

static const char *string_of(struct rt_arena *arena, const json_t *value) {
    return value && !json_is_null(value) ? rt_arena_text(arena, broker_member_text(value, arena))
                                         : NULL;
}

// Jackson accepts numbers and booleans for texts, but no objects and arrays.
static bool has_nested_property(const json_t *object) {
    json_t *properties = json_object_get(object, "properties"), *value;
    const char *name;
    json_object_foreach(properties, name, value) {
        if (json_is_object(value) || json_is_array(value)) return true;
    }
    return false;
}

static int refuse(struct rt_why *why, int error, const char *text) {
    RT_IGNORE(rt_why_set(why, RT_EINVAL, "%s", text));
    return error;
}

static int members_parse(const json_t *object, struct rt_arena *arena,
                         struct websocket_publish *publish, struct rt_why *why) {
    struct broker_message *payload = &publish->payload;
    const json_t *data = json_object_get(object, "payload");
    struct rt_buf bytes = {0};
    rt_err err =
        has_nested_property(object) ? RT_EPROTO : broker_members_read(object, arena, payload, why);
    if (err == RT_EPROTO)
        return refuse(why, WEBSOCKET_BAD_JSON, "Failed to de-serialize from JSON");
    if (err) return WEBSOCKET_BAD_PAYLOAD;
    if (!json_is_string(data) && !payload->is_null)
        return refuse(why, WEBSOCKET_BAD_PAYLOAD, "The payload is missing");
    err = rt_base64_decode(RT_BYTES(json_string_value(data), json_string_length(data)), &bytes);
    payload->payload = rt_slice_static(rt_arena_copy(arena, rt_buf_bytes(&bytes)));
    rt_buf_fini(&bytes);
    if (err) return refuse(why, WEBSOCKET_BAD_PAYLOAD, "Invalid Base64 message-payload");
    int64_t at = broker_member_number(object, "deliverAt");
    int64_t after = broker_member_number(object, "deliverAfterMs");
    payload->deliver_at_ms = at > 0 ? (uint64_t)at : 0;
    publish->delay_ms = after > 0 ? (uint64_t)after : 0;
    return 0;
}

int websocket_publish_parse(struct rt_bytes text, struct rt_arena *arena,
                            struct websocket_publish *publish, struct rt_why *why) {
    json_t *object = NULL;
    *publish = (struct websocket_publish){0};
    if (rt_json_is_too_large(text))
        return refuse(why, WEBSOCKET_BAD_JSON, "The message has more than 100000 JSON values");
    if (rt_json_parse_content(text, &object, why)) return WEBSOCKET_BAD_JSON;
    publish->context = string_of(arena, json_object_get(object, "context"));
    int error = json_is_object(object)
                    ? members_parse(object, arena, publish, why)
                    : refuse(why, WEBSOCKET_BAD_JSON, "Failed to de-serialize from JSON");
    json_decref(object);
    return error;
}

static enum websocket_command_type type_of(const char *name) {
    static const char *const names[] = {[WEBSOCKET_NEGATIVE_ACK] = "negativeAcknowledge",
                                        [WEBSOCKET_PERMIT] = "permit",
                                        [WEBSOCKET_UNSUBSCRIBE] = "unsubscribe",
                                        [WEBSOCKET_IS_END_OF_TOPIC] = "isEndOfTopic"};
    for (unsigned i = 1; name && i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) return (enum websocket_command_type)i;
    }
    return WEBSOCKET_ACK;
}

static void message_id_read(const char *text, struct websocket_command *command) {
    struct rt_buf bytes = {0};
    command->has_id = text && !websocket_id_parse(text, &command->id);
    command->has_base64 = command->has_id || (text && !rt_base64_decode(rt_bytes_of(text), &bytes));
    rt_buf_fini(&bytes);
}

rt_err websocket_command_parse(struct rt_bytes text, struct websocket_command *command) {
    json_t *object = NULL;
    struct rt_why why;
    *command = (struct websocket_command){0};
    if (rt_json_is_too_large(text) || rt_json_parse(text, &object, &why)) return RT_EINVAL;
    const json_t *permits = json_object_get(object, "permitMessages");
    bool is_valid =
        json_is_object(object) && (!permits || json_is_null(permits) || json_is_integer(permits));
    command->type = type_of(json_string_value(json_object_get(object, "type")));
    message_id_read(json_string_value(json_object_get(object, "messageId")), command);
    command->permits = json_integer_value(permits);
    command->has_permits = json_is_integer(permits) && command->permits >= 0;
    json_decref(object);
    return is_valid ? RT_OK : RT_EINVAL;
}
