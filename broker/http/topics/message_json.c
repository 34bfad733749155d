#include "broker/http/topics/message_json.h"

#include "broker/http/topics/encoding.h"
#include "broker/service/handles/json_members.h"
#include "runtime/machine.h"
#include "runtime/text/base64.h"

void admin_message_format_set(struct admin_message_format *format,
                              const struct broker_schema *schema, struct rt_arena *arena) {
    struct broker_schema_key_value pair = {
        .value = {.type = schema->type, .definition = schema->definition}};
    if (schema->type == PROTO_PULSAR_SCHEMA_KEY_VALUE)
        RT_IGNORE(broker_schema_split(schema, &pair, NULL));  // the registry stores valid ones only
    format->version = schema->version;
    format->type = schema->type;
    format->is_separated = rt_bytes_equal(broker_schema_property(schema, "kv.encoding.type"),
                                          RT_BYTES_LITERAL("SEPARATED"));
    format->key = pair.key;
    format->value = pair.value;
    format->key.definition = rt_arena_copy(arena, pair.key.definition);
    format->value.definition = rt_arena_copy(arena, pair.value.definition);
}

// KEY AND PAYLOAD

// Appends one half of an INLINE pair: its size, which is -1 without `text`, and its bytes.
static rt_err key_or_value_encode(const struct broker_schema *schema, const struct rt_bytes *text,
                                  struct rt_buf *payload, struct rt_why *why) {
    struct rt_buf half = {0};
    struct rt_writer w = rt_writer_into(payload);
    rt_err err = text ? admin_encode(schema->type, schema->definition, *text, &half, why) : RT_OK;
    rt_write_be32(&w, text ? (uint32_t)half.size : UINT32_MAX);
    rt_write_bytes(&w, rt_buf_bytes(&half));
    rt_buf_fini(&half);
    return err;
}

// The key of a SEPARATED pair is in the metadata, in Base64.
static rt_err key_encode(const struct admin_message_format *format, struct rt_arena *arena,
                         struct broker_message *message, struct rt_why *why) {
    if (format->type != PROTO_PULSAR_SCHEMA_KEY_VALUE || !format->is_separated ||
        !message->has_key || message->key_is_base64)
        return RT_OK;
    const struct broker_schema *schema = &format->key;
    struct rt_buf encoded = {0}, text = {0};
    rt_err err = admin_encode(schema->type, schema->definition, message->key, &encoded, why);
    rt_base64_encode(rt_buf_bytes(&encoded), false, &text);
    message->key = rt_arena_copy(arena, rt_buf_bytes(&text));
    message->key_is_base64 = true;
    rt_buf_fini(&encoded);
    rt_buf_fini(&text);
    return err;
}

bool admin_message_key(const struct admin_message_format *format, const json_t *given,
                       struct rt_arena *arena, struct rt_bytes *key) {
    struct broker_message message = {0};
    struct rt_why why = {{0}};
    if (broker_members_read(given, arena, &message, &why) ||
        key_encode(format, arena, &message, &why))
        return false;
    *key = message.key;
    return message.has_key;
}

// A key or payload in Base64 has the bytes to store, which the client has encoded itself.
static rt_err payload_encode(const struct admin_message_format *format, const json_t *given,
                             struct rt_arena *arena, struct broker_message *message,
                             struct rt_buf *payload, struct rt_why *why) {
    const struct rt_bytes value = broker_member_text(json_object_get(given, "payload"), arena);
    bool is_pair = format->type == PROTO_PULSAR_SCHEMA_KEY_VALUE;
    rt_err err = key_encode(format, arena, message, why);
    if (err || message->is_null) return err;
    if (json_is_true(json_object_get(given, "payloadIsBase64"))) {
        err = rt_base64_decode(value, payload);
        return err ? rt_why_set(why, err, "The payload is not in Base64") : RT_OK;
    }
    if (!is_pair || format->is_separated)
        return admin_encode(format->value.type, format->value.definition, value, payload, why);
    if (message->key_is_base64)
        return rt_why_set(why, RT_EINVAL, "An INLINE pair with keyIsBase64 needs payloadIsBase64");
    err = key_or_value_encode(&format->key, message->has_key ? &message->key : NULL, payload, why);
    return err ? err : key_or_value_encode(&format->value, &value, payload, why);
}

// METADATA

static void times_read(const json_t *given, uint64_t now_ms, struct broker_message *message) {
    int64_t at_ms = broker_member_number(given, "deliverAt");
    int64_t after_ms = broker_member_number(given, "deliverAfterMs");
    if (at_ms > 0)
        message->deliver_at_ms = (uint64_t)at_ms;
    else if (after_ms > 0 && (uint64_t)after_ms <= INT64_MAX - now_ms)
        message->deliver_at_ms = now_ms + (uint64_t)after_ms;
    else if (after_ms > 0)
        message->deliver_at_ms = INT64_MAX;
}

rt_err admin_message_encode(const struct admin_message_format *format, const json_t *given,
                            struct rt_loop *loop, struct rt_arena *arena, struct rt_slice *entry,
                            struct rt_why *why) {
    uint8_t version[BROKER_SCHEMA_VERSION_SIZE];
    struct rt_buf payload = {0};
    struct broker_message message = {0};
    struct broker_entry_header header = {
        .producer_name = rt_bytes_of(format->producer_name),
        .publish_time_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS,
        .sequence_id = (uint64_t)broker_member_number(given, "sequenceId"),
        .is_unnumbered = true};
    times_read(given, header.publish_time_ms, &message);
    broker_schema_version_write(format->version, version);
    if (broker_schema_is_stored(format->type))
        header.schema_version = RT_BYTES(version, sizeof(version));
    rt_err err = broker_members_read(given, arena, &message, why);
    if (!err) err = broker_member_number_check(given, "sequenceId", why);
    if (!err) err = payload_encode(format, given, arena, &message, &payload, why);
    message.payload = rt_slice_static(rt_buf_bytes(&payload));
    if (!err) *entry = broker_entry_encode(rt_loop_slabs(loop), &header, &message, 1);
    rt_buf_fini(&payload);
    return err;
}
