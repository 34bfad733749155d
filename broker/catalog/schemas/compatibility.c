#include "broker/catalog/schemas/compatibility.h"

#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "broker/catalog/schemas/native.h"
#include "runtime/json/size.h"

bool broker_schema_is_avro(enum proto_pulsar_schema_type type) {
    return type == PROTO_PULSAR_SCHEMA_AVRO || type == PROTO_PULSAR_SCHEMA_JSON ||
           type == PROTO_PULSAR_SCHEMA_PROTOBUF;
}

bool broker_schema_is_transitive(enum broker_schema_strategy strategy) {
    return strategy >= BROKER_SCHEMA_BACKWARD_ALL;
}

// THE OLD FORM OF JSON: {"type": "object", "id": ..., "properties": ...}. Returns the id, whose
// data is NULL if there is none.

static bool is_legacy_json_schema(struct rt_bytes definition, struct rt_arena *arena,
                                  struct rt_bytes *id) {
    static const char *const types[] = {"any",  "array",  "boolean", "integer",
                                        "null", "number", "object",  "string"};
    json_t *json = NULL;
    bool is = false;
    if (definition.size > BROKER_AVRO_SIZE_MAX || rt_json_is_too_large(definition) ||
        rt_json_parse(definition, &json, NULL))
        return false;
    const char *type = json_string_value(json_object_get(json, "type"));
    const char *given = json_string_value(json_object_get(json, "id"));
    for (size_t i = 0; type && i < sizeof(types) / sizeof(types[0]); i++)
        is |= strcmp(types[i], type) == 0;
    *id = given ? rt_arena_copy(arena, rt_bytes_of(given)) : RT_BYTES(NULL, 0);
    json_decref(json);
    return is;
}

// VALIDITY

static rt_err avro_validate(const struct broker_schema *schema, struct rt_why *why) {
    struct broker_avro_schema avro;
    struct rt_arena arena = {0};
    struct rt_bytes id;
    rt_err err = broker_avro_parse(schema->definition, &avro, why);
    bool is_union = !err && avro.root->kind == BROKER_AVRO_UNION;
    broker_avro_fini(&avro);
    if (is_union && schema->type == PROTO_PULSAR_SCHEMA_AVRO)
        return rt_why_set(why, RT_EINVAL, "Avro schema typed [UNION] is not supported");
    if (err && schema->type == PROTO_PULSAR_SCHEMA_JSON &&
        is_legacy_json_schema(schema->definition, &arena, &id))
        err = RT_OK;
    rt_arena_fini(&arena);
    if (!err) return RT_OK;
    return rt_why_prefix(why, err, "Invalid schema definition data for %s schema",
                         broker_schema_type_name(schema->type));
}

static rt_err key_value_schema_validate(const struct broker_schema *schema, struct rt_why *why) {
    struct broker_schema_key_value pair;
    rt_err err = broker_schema_split(schema, &pair, why);
    if (!err) err = broker_schema_validate(&pair.key, why);
    if (!err) err = broker_schema_validate(&pair.value, why);
    return err;
}

// Python clients send "null" as the definition of a string.
static rt_err primitive_schema_validate(const struct broker_schema *schema, struct rt_why *why) {
    size_t size = schema->definition.size;
    bool is_null = schema->type == PROTO_PULSAR_SCHEMA_STRING &&
                   rt_bytes_equal(schema->definition, RT_BYTES_LITERAL("null"));
    if (!size || is_null) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "Invalid schema definition data for primitive schemas :length of schema data "
                      "should be zero, but %zu bytes is found",
                      size);
}

rt_err broker_schema_validate(const struct broker_schema *schema, struct rt_why *why) {
    struct rt_arena arena = {0};
    struct rt_bytes name;
    if (schema->type == PROTO_PULSAR_SCHEMA_NONE) return RT_OK;
    if (broker_schema_is_avro(schema->type)) return avro_validate(schema, why);
    if (schema->type == PROTO_PULSAR_SCHEMA_KEY_VALUE)
        return key_value_schema_validate(schema, why);
    if (schema->type != PROTO_PULSAR_SCHEMA_PROTOBUF_NATIVE)
        return primitive_schema_validate(schema, why);
    rt_err err = broker_schema_native_name(schema->definition, &arena, &name, why);
    rt_arena_fini(&arena);
    return err;
}

// EQUALITY: Avro definitions are compared by their meaning, all others byte by byte

bool broker_schema_same(const struct broker_schema *a, const struct broker_schema *b) {
    struct broker_avro_schema one, other;
    if (a->type != b->type) return false;
    if (rt_bytes_equal(a->definition, b->definition)) return true;
    if (!broker_schema_is_avro(a->type)) return false;
    bool are_avro = !broker_avro_parse(a->definition, &one, NULL);
    are_avro = !broker_avro_parse(b->definition, &other, NULL) && are_avro;
    bool are_same = are_avro && broker_avro_equal(&one, &other);
    broker_avro_fini(&one);
    broker_avro_fini(&other);
    return are_same;
}

// AVRO

static rt_err avro_compare(struct broker_avro_schema *older, struct broker_avro_schema *next,
                           enum broker_schema_strategy strategy, struct rt_why *why) {
    rt_err err = RT_OK;
    switch (strategy) {
    case BROKER_SCHEMA_ALWAYS: break;
    case BROKER_SCHEMA_UNDEFINED:
    case BROKER_SCHEMA_NEVER:
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "Unable to read schema: the new schema has no compatible type");
    case BROKER_SCHEMA_BACKWARD:
    case BROKER_SCHEMA_BACKWARD_ALL: return broker_avro_can_read(next, older, why);
    case BROKER_SCHEMA_FORWARD:
    case BROKER_SCHEMA_FORWARD_ALL: return broker_avro_can_read(older, next, why);
    case BROKER_SCHEMA_FULL:
    case BROKER_SCHEMA_FULL_ALL:
        err = broker_avro_can_read(older, next, why);
        return err ? err : broker_avro_can_read(next, older, why);
    }
    return err;
}

static rt_err avro_compatibility_check(const struct broker_schema *older,
                                       const struct broker_schema *next,
                                       enum broker_schema_strategy strategy, struct rt_why *why) {
    struct broker_avro_schema was, is;
    rt_err err = broker_avro_parse(older->definition, &was, why);
    rt_err other = broker_avro_parse(next->definition, &is, err ? NULL : why);
    if (err || other)
        err = RT_EUNSUPPORTED;
    else
        err = avro_compare(&was, &is, strategy, why);
    broker_avro_fini(&was);
    broker_avro_fini(&is);
    if (!err) return RT_OK;
    // The text names the Java class because client tests and users search for it.
    return rt_why_prefix(why, err,
                         "Error during schema compatibility check with strategy %s: "
                         "org.apache.avro.SchemaValidationException",
                         broker_schema_strategies[strategy]);
}

// JSON: the old form and the Avro form may follow each other. Two definitions of the old form need
// the same id.

static bool is_avro(struct rt_bytes definition) {
    struct broker_avro_schema avro;
    bool is = !broker_avro_parse(definition, &avro, NULL);
    broker_avro_fini(&avro);
    return is;
}

static rt_err json_compatibility_check(const struct broker_schema *older,
                                       const struct broker_schema *next,
                                       enum broker_schema_strategy strategy, struct rt_why *why) {
    struct rt_arena arena = {0};
    struct rt_bytes was = {0}, is = {0};
    bool was_avro = is_avro(older->definition), is_new = is_avro(next->definition);
    if (was_avro && is_new) return avro_compatibility_check(older, next, strategy, why);
    bool was_old = !was_avro && is_legacy_json_schema(older->definition, &arena, &was);
    bool is_old = !is_new && is_legacy_json_schema(next->definition, &arena, &is);
    bool fits =
        was_avro ? is_old
                 : !was_old || is_new || (is_old && is.data && was.data && rt_bytes_equal(is, was));
    rt_arena_fini(&arena);
    return fits ? RT_OK : rt_why_set(why, RT_EUNSUPPORTED, "Unknown schema format");
}

// PROTOBUF_NATIVE

static rt_err protobuf_compatibility_check(const struct broker_schema *older,
                                           const struct broker_schema *next,
                                           enum broker_schema_strategy strategy,
                                           struct rt_why *why) {
    struct rt_arena arena = {0};
    struct rt_bytes was = {0}, is = {0};
    rt_err err = broker_schema_native_name(older->definition, &arena, &was, why);
    if (!err) err = broker_schema_native_name(next->definition, &arena, &is, why);
    if (err)
        err = RT_EUNSUPPORTED;
    else if (strategy == BROKER_SCHEMA_NEVER)
        err = rt_why_set(why, RT_EUNSUPPORTED, "Unknown SchemaCompatibilityStrategy.");
    else if (strategy != BROKER_SCHEMA_ALWAYS && !rt_bytes_equal(was, is))
        err = rt_why_set(why, RT_EUNSUPPORTED,
                         "Protobuf root message change is not allowed under the '%s' strategy. "
                         "Original message name: '%.*s', new message name: '%.*s'.",
                         broker_schema_strategies[strategy], (int)was.size, (const char *)was.data,
                         (int)is.size, (const char *)is.data);
    rt_arena_fini(&arena);
    return err;
}

// KEY_VALUE

static rt_err key_value_compatibility_check(const struct broker_schema *older,
                                            const struct broker_schema *next,
                                            enum broker_schema_strategy strategy,
                                            struct rt_why *why) {
    struct broker_schema_key_value was, is = {0};
    rt_err err = broker_schema_split(older, &was, why);
    if (!err) err = broker_schema_split(next, &is, why);
    if (!err && (was.key.type != is.key.type || was.value.type != is.value.type))
        err = rt_why_set(
            why, RT_EUNSUPPORTED,
            "Key schemas or Value schemas are different schema type, from key schema "
            "type is %s and to key schema is %s, from value schema is %s and to value "
            "schema is %s",
            broker_schema_type_name(was.key.type), broker_schema_type_name(is.key.type),
            broker_schema_type_name(was.value.type), broker_schema_type_name(is.value.type));
    // As in Pulsar, the key and value schemas are compared with only_latest=false.
    if (!err) err = broker_schema_check_compatibility(&was.key, &is.key, strategy, false, why);
    if (!err) err = broker_schema_check_compatibility(&was.value, &is.value, strategy, false, why);
    return err ? RT_EUNSUPPORTED : RT_OK;
}

rt_err broker_schema_check_compatibility(const struct broker_schema *older,
                                         const struct broker_schema *next,
                                         enum broker_schema_strategy strategy, bool only_latest,
                                         struct rt_why *why) {
    if (strategy == BROKER_SCHEMA_ALWAYS) return RT_OK;
    if (older->type != next->type)
        return rt_why_set(
            why, RT_EUNSUPPORTED, "Incompatible schema: exists schema type %s, new schema type %s",
            broker_schema_type_name(older->type), broker_schema_type_name(next->type));
    if (only_latest && rt_bytes_equal(older->definition, next->definition)) return RT_OK;
    if (next->type == PROTO_PULSAR_SCHEMA_JSON && only_latest)
        return json_compatibility_check(older, next, strategy, why);
    if (broker_schema_is_avro(next->type))
        return avro_compatibility_check(older, next, strategy, why);
    if (next->type == PROTO_PULSAR_SCHEMA_PROTOBUF_NATIVE)
        return protobuf_compatibility_check(older, next, strategy, why);
    if (next->type == PROTO_PULSAR_SCHEMA_KEY_VALUE)
        return key_value_compatibility_check(older, next, strategy, why);
    if (strategy != BROKER_SCHEMA_NEVER) return RT_OK;
    return rt_why_set(why, RT_EUNSUPPORTED, "Schema compatibility strategy is ALWAYS_INCOMPATIBLE");
}
