#include "broker/types/schema.h"

#include "broker/records/properties.h"

struct broker_schema broker_schema_copy(struct rt_arena *arena,
                                        const struct broker_schema *schema) {
    struct broker_schema copy = *schema;
    struct proto_ml_property *properties =
        rt_arena_zero(arena, schema->property_count, sizeof(*properties));
    for (size_t i = 0; i < schema->property_count; i++) {
        properties[i].key = rt_arena_copy(arena, schema->properties[i].key);
        properties[i].value = rt_arena_copy(arena, schema->properties[i].value);
    }
    copy.definition = rt_arena_copy(arena, schema->definition);
    copy.properties = properties;
    return copy;
}

struct rt_bytes broker_schema_property(const struct broker_schema *schema, const char *name) {
    const struct rt_bytes *value =
        broker_properties_get(schema->properties, schema->property_count, name);
    return value ? *value : RT_BYTES("", 0);
}

// VERSIONS AND TYPES

void broker_schema_version_write(int64_t version, uint8_t bytes[BROKER_SCHEMA_VERSION_SIZE]) {
    struct rt_writer w = rt_writer_over(bytes, BROKER_SCHEMA_VERSION_SIZE);
    rt_write_be64(&w, (uint64_t)version);
}

// Old clients send 64 bytes, of which the first 8 are the version.
bool broker_schema_version_read(struct rt_bytes bytes, int64_t *version) {
    struct rt_reader r = rt_reader_over(bytes);
    *version = (int64_t)rt_read_be64(&r);
    return !rt_reader_failed(&r) && *version >= 0;
}

bool broker_schema_is_stored(enum proto_pulsar_schema_type type) {
    return type != PROTO_PULSAR_SCHEMA_NONE && type < PROTO_PULSAR_SCHEMA_AUTO_CONSUME;
}

static const char *const type_names[] = {[PROTO_PULSAR_SCHEMA_NONE] = "NONE",
                                         [PROTO_PULSAR_SCHEMA_STRING] = "STRING",
                                         [PROTO_PULSAR_SCHEMA_JSON] = "JSON",
                                         [PROTO_PULSAR_SCHEMA_PROTOBUF] = "PROTOBUF",
                                         [PROTO_PULSAR_SCHEMA_AVRO] = "AVRO",
                                         [PROTO_PULSAR_SCHEMA_BOOL] = "BOOLEAN",
                                         [PROTO_PULSAR_SCHEMA_INT8] = "INT8",
                                         [PROTO_PULSAR_SCHEMA_INT16] = "INT16",
                                         [PROTO_PULSAR_SCHEMA_INT32] = "INT32",
                                         [PROTO_PULSAR_SCHEMA_INT64] = "INT64",
                                         [PROTO_PULSAR_SCHEMA_FLOAT] = "FLOAT",
                                         [PROTO_PULSAR_SCHEMA_DOUBLE] = "DOUBLE",
                                         [PROTO_PULSAR_SCHEMA_DATE] = "DATE",
                                         [PROTO_PULSAR_SCHEMA_TIME] = "TIME",
                                         [PROTO_PULSAR_SCHEMA_TIMESTAMP] = "TIMESTAMP",
                                         [PROTO_PULSAR_SCHEMA_KEY_VALUE] = "KEY_VALUE",
                                         [PROTO_PULSAR_SCHEMA_INSTANT] = "INSTANT",
                                         [PROTO_PULSAR_SCHEMA_LOCAL_DATE] = "LOCAL_DATE",
                                         [PROTO_PULSAR_SCHEMA_LOCAL_TIME] = "LOCAL_TIME",
                                         [PROTO_PULSAR_SCHEMA_LOCAL_DATE_TIME] = "LOCAL_DATE_TIME",
                                         [PROTO_PULSAR_SCHEMA_PROTOBUF_NATIVE] = "PROTOBUF_NATIVE"};
static const size_t type_count = sizeof(type_names) / sizeof(type_names[0]);

const char *broker_schema_type_name(enum proto_pulsar_schema_type type) {
    return type < type_count && type_names[type] ? type_names[type] : type_names[0];
}

enum proto_pulsar_schema_type broker_schema_type_of(struct rt_bytes name) {
    for (unsigned i = 0; i < type_count; i++) {
        if (type_names[i] && rt_bytes_equal(rt_bytes_of(type_names[i]), name)) return i;
    }
    return PROTO_PULSAR_SCHEMA_NONE;
}

// KEY_VALUE

static struct rt_bytes key_or_value_read(struct rt_reader *r) {
    int32_t size = (int32_t)rt_read_be32(r);
    return size > 0 ? rt_read_bytes(r, (size_t)size) : RT_BYTES("", 0);
}

rt_err broker_schema_split(const struct broker_schema *schema, struct broker_schema_key_value *pair,
                           struct rt_why *why) {
    struct rt_reader r = rt_reader_over(schema->definition);
    *pair = (struct broker_schema_key_value){0};
    // A key or value without a type property is plain bytes, which have no schema.
    pair->key.type = broker_schema_type_of(broker_schema_property(schema, "key.schema.type"));
    pair->value.type = broker_schema_type_of(broker_schema_property(schema, "value.schema.type"));
    pair->key.definition = key_or_value_read(&r);
    pair->value.definition = key_or_value_read(&r);
    if (!rt_reader_failed(&r)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "Invalid schema definition data for KEY_VALUE schema");
}
