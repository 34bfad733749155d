#include "broker/http/topics/schema_json.h"

#include <string.h>

#include "broker/http/call/fields.h"
#include "runtime/text/base64.h"

void admin_schema_refuse(struct admin_call *call, rt_err err, const char *why) {
    if (err == RT_ENOTFOUND)
        admin_refuse(call, 404, "Schema not found");
    else if (err == RT_EINVAL)
        admin_refuse(call, 422, "%s", why);
    else if (err == RT_EUNSUPPORTED)
        admin_refuse(call, 409, "%s", *why ? why : "Incompatible schema");
    else
        admin_refuse(call, 500, "Failed to access the schema: %s", why);
}

// BYTES and NONE are the schema of topics whose messages are plain bytes.
static bool is_plain_bytes_type(const char *type) {
    return type && (strcmp(type, "BYTES") == 0 || strcmp(type, "NONE") == 0);
}

bool admin_schema_parse(struct admin_call *call, const json_t *given,
                        struct broker_schema *schema) {
    const char *type = json_string_value(json_object_get(given, "type"));
    const json_t *text = json_object_get(given, "schema");
    json_t *properties = json_object_get(given, "properties"), *value;
    const char *key;
    struct proto_ml_property *pairs =
        rt_arena_zero(call->arena, json_object_size(properties) + 1, sizeof(*pairs));
    *schema = (struct broker_schema){0};
    if (type) schema->type = broker_schema_type_of(rt_bytes_of(type));
    if (!schema->type && !is_plain_bytes_type(type)) {
        admin_refuse(call, 422, "Unknown type of schema: %s", type ? type : "none given");
        return false;
    }
    schema->definition = RT_BYTES(json_string_value(text), json_string_length(text));
    json_object_foreach(properties, key, value) {
        if (!json_is_string(value)) continue;
        pairs[schema->property_count++] = (struct proto_ml_property){
            rt_bytes_of(key), RT_BYTES(json_string_value(value), json_string_length(value))};
    }
    schema->properties = pairs;
    return true;
}

// THE SCHEMA OF MESSAGES

// Reads a schema from a text in the body. Its definition is plain or, as Java writes a SchemaInfo,
// in Base64. The schema borrows from the body, where the parsed value replaces the text. Returns
// false after refusing the call.
static bool member_schema_parse(struct admin_call *call, const char *member,
                                struct broker_schema *schema) {
    struct rt_buf plain = {0};
    struct rt_why why = {{0}};
    json_t *info = NULL;
    rt_err err = rt_json_parse(rt_bytes_of(rt_json_text_of(call->body, member)), &info, &why);
    if (err || !json_is_object(info)) {
        json_decref(info);
        admin_refuse(call, 400, "%s is not a valid schema: %s", member, why.text);
        return false;
    }
    json_object_set_new(call->body, member, info);
    const char *definition = rt_json_text_of(info, "schema");
    if (*definition && !strchr("{[\"", *definition) &&
        !rt_base64_decode(rt_bytes_of(definition), &plain))
        json_object_set_new(info, "schema", json_stringn((const char *)plain.data, plain.size));
    rt_buf_fini(&plain);
    return admin_schema_parse(call, info, schema);
}

static void key_or_value_schema_write(struct rt_writer *w, struct rt_bytes definition) {
    rt_write_be32(w, (uint32_t)definition.size);
    rt_write_bytes(w, definition);
}

// Makes `value` a KEY_VALUE schema of both, with the key in the metadata (SEPARATED).
static void key_value_build(struct rt_arena *arena, const struct broker_schema *key,
                            struct broker_schema *value) {
    struct rt_buf both = {0};
    struct rt_writer w = rt_writer_into(&both);
    struct proto_ml_property *properties = rt_arena_zero(arena, 3, sizeof(*properties));
    key_or_value_schema_write(&w, key->definition);
    key_or_value_schema_write(&w, value->definition);
    properties[0].key = RT_BYTES_LITERAL("key.schema.type");
    properties[0].value = rt_bytes_of(broker_schema_type_name(key->type));
    properties[1].key = RT_BYTES_LITERAL("value.schema.type");
    properties[1].value = rt_bytes_of(broker_schema_type_name(value->type));
    properties[2].key = RT_BYTES_LITERAL("kv.encoding.type");
    properties[2].value = RT_BYTES_LITERAL("SEPARATED");
    *value = (struct broker_schema){.type = PROTO_PULSAR_SCHEMA_KEY_VALUE,
                                    .definition = rt_arena_copy(arena, rt_buf_bytes(&both)),
                                    .properties = properties,
                                    .property_count = 3};
    rt_buf_fini(&both);
}

bool admin_message_schema_parse(struct admin_call *call, struct broker_schema *schema) {
    struct broker_schema key;
    bool has_key = *rt_json_text_of(call->body, "keySchema");
    *schema = (struct broker_schema){.type = PROTO_PULSAR_SCHEMA_STRING};
    if (has_key && !member_schema_parse(call, "keySchema", &key)) return false;
    if (*rt_json_text_of(call->body, "valueSchema") &&
        !member_schema_parse(call, "valueSchema", schema))
        return false;
    if (has_key) key_value_build(call->arena, &key, schema);
    return true;
}
