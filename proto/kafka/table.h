// Describes a struct of Kafka's protocol once, for the compiler and for the codec.
//
//     PROTO_KAFKA_STRUCT(example,
//         (string, name, .nullable = true),
//         (int32, epoch, .since = 2, .initial = -1),
//         (array(example_item), items));
//
// declares struct proto_kafka_example and proto_kafka_example_table. A field is its type (see
// TYPES), its name, and options from struct proto_kafka_field. A struct has at most 16 fields.
#ifndef GEMINGA_PROTO_KAFKA_TABLE_H
#define GEMINGA_PROTO_KAFKA_TABLE_H

#include "proto/kafka/codec.h"

enum proto_kafka_kind {
    PROTO_KAFKA_KIND_BOOL,
    PROTO_KAFKA_KIND_INT8,
    PROTO_KAFKA_KIND_INT16,
    PROTO_KAFKA_KIND_INT32,
    PROTO_KAFKA_KIND_INT64,
    PROTO_KAFKA_KIND_FLOAT64,
    PROTO_KAFKA_KIND_UUID,
    PROTO_KAFKA_KIND_STRING,
    PROTO_KAFKA_KIND_BYTES,
    PROTO_KAFKA_KIND_RECORDS,
    PROTO_KAFKA_KIND_STRUCT,
};

enum proto_kafka_shape {
    PROTO_KAFKA_SHAPE_ONE,
    PROTO_KAFKA_SHAPE_ARRAY,     // a pointer and a count
    PROTO_KAFKA_SHAPE_OPTIONAL,  // a pointer to a struct, or NULL
};

struct proto_kafka_field {
    const char *name;
    const struct proto_kafka_table *table;  // of a struct
    enum proto_kafka_kind kind;
    enum proto_kafka_shape shape;
    uint16_t offset, item_size;

    // The options that PROTO_KAFKA_STRUCT accepts for a field.
    int16_t since;           // the first version that has the field
    int16_t before;          // the first version that lacks it again; 0: none
    int16_t nullable_since;  // in place of `nullable`, if earlier versions have no null
    bool nullable;
    bool tagged;  // sent only if it differs from its default; the tags of a struct ascend
    uint8_t tag;
    int32_t initial;  // the default of an integer or a boolean
};

struct proto_kafka_table {
    size_t size;
    const struct proto_kafka_field *fields;
    size_t field_count;
};

// The layout of an array's two members.
struct proto_kafka_array {
    uint8_t *items;
    size_t count;
};

RT_ALWAYS_INLINE bool proto_kafka_field_exists(const struct proto_kafka_field *field,
                                               int16_t version) {
    return version >= field->since && (!field->before || version < field->before);
}

RT_ALWAYS_INLINE bool proto_kafka_field_is_nullable(const struct proto_kafka_field *field,
                                                    int16_t version) {
    return field->nullable || (field->nullable_since && version >= field->nullable_since);
}

// Access to a member whose kind is a boolean or an integer.
int64_t proto_kafka_integer_get(enum proto_kafka_kind kind, const void *member);
void proto_kafka_integer_set(enum proto_kafka_kind kind, void *member, int64_t value);

// Only apis.c defines PROTO_KAFKA_WITH_TABLES.
#ifdef PROTO_KAFKA_WITH_TABLES
#    define PROTO_KAFKA_STRUCT(name, ...)                     \
        PROTO_KAFKA_MEMBERS(proto_kafka_##name, __VA_ARGS__); \
        PROTO_KAFKA_TABLE(, proto_kafka_##name, __VA_ARGS__)
#    define PROTO_KAFKA_API(name, text, key, min, max, flexible)  \
        const struct proto_kafka_api proto_kafka_##name##_api = { \
            key,                                                  \
            text,                                                 \
            min,                                                  \
            max,                                                  \
            flexible,                                             \
            &proto_kafka_##name##_request_table,                  \
            &proto_kafka_##name##_response_table}
#else
#    define PROTO_KAFKA_STRUCT(name, ...)                     \
        PROTO_KAFKA_MEMBERS(proto_kafka_##name, __VA_ARGS__); \
        extern const struct proto_kafka_table proto_kafka_##name##_table
#    define PROTO_KAFKA_API(name, text, key, min, max, flexible) \
        extern const struct proto_kafka_api proto_kafka_##name##_api
#endif

// For a record of another module: defines `struct name` and the static `name_table`. Within
// another record its type is `array_of(name)`, `one_of(name)` or `optional_of(name)`.
#define PROTO_KAFKA_RECORD(name, ...)       \
    PROTO_KAFKA_MEMBERS(name, __VA_ARGS__); \
    PROTO_KAFKA_TABLE(static __attribute__((unused)), name, __VA_ARGS__)

// TYPES

// Each type expands to its shape, its kind, its type in C and its table.
#define PROTO_KAFKA_TYPE_boolean ONE, BOOL, bool, NULL
#define PROTO_KAFKA_TYPE_int8 ONE, INT8, int8_t, NULL
#define PROTO_KAFKA_TYPE_int16 ONE, INT16, int16_t, NULL
#define PROTO_KAFKA_TYPE_int32 ONE, INT32, int32_t, NULL
#define PROTO_KAFKA_TYPE_int64 ONE, INT64, int64_t, NULL
#define PROTO_KAFKA_TYPE_float64 ONE, FLOAT64, double, NULL
#define PROTO_KAFKA_TYPE_uuid ONE, UUID, struct proto_kafka_uuid, NULL
#define PROTO_KAFKA_TYPE_string ONE, STRING, struct rt_bytes, NULL
#define PROTO_KAFKA_TYPE_bytes ONE, BYTES, struct rt_bytes, NULL
#define PROTO_KAFKA_TYPE_records ONE, RECORDS, struct proto_kafka_records, NULL
#define PROTO_KAFKA_TYPE_int8s ARRAY, INT8, int8_t, NULL
#define PROTO_KAFKA_TYPE_int32s ARRAY, INT32, int32_t, NULL
#define PROTO_KAFKA_TYPE_int64s ARRAY, INT64, int64_t, NULL
#define PROTO_KAFKA_TYPE_uuids ARRAY, UUID, struct proto_kafka_uuid, NULL
#define PROTO_KAFKA_TYPE_strings ARRAY, STRING, struct rt_bytes, NULL
#define PROTO_KAFKA_TYPE_one_of(name) ONE, STRUCT, struct name, &name##_table
#define PROTO_KAFKA_TYPE_array_of(name) ARRAY, STRUCT, struct name, &name##_table
#define PROTO_KAFKA_TYPE_optional_of(name) OPTIONAL, STRUCT, struct name, &name##_table
#define PROTO_KAFKA_TYPE_one(name) PROTO_KAFKA_TYPE_one_of(proto_kafka_##name)
#define PROTO_KAFKA_TYPE_array(name) PROTO_KAFKA_TYPE_array_of(proto_kafka_##name)
#define PROTO_KAFKA_TYPE_optional(name) PROTO_KAFKA_TYPE_optional_of(proto_kafka_##name)

// EXPANSION

// clang-format off
#define PROTO_KAFKA_MEMBERS(s, ...) \
    struct s { PROTO_KAFKA_EACH(PROTO_KAFKA_MEMBER, s, __VA_ARGS__) }
#define PROTO_KAFKA_MEMBER(s, x) PROTO_KAFKA_CALL(PROTO_KAFKA_MEMBER_FROM, PROTO_KAFKA_PARTS x, )
#define PROTO_KAFKA_MEMBER_FROM(shape, kind, type, table, name, ...) \
    PROTO_KAFKA_MEMBER_##shape(type, name)
#define PROTO_KAFKA_MEMBER_ONE(type, name) type name;
#define PROTO_KAFKA_MEMBER_ARRAY(type, name) type *name; size_t name##_count;
#define PROTO_KAFKA_MEMBER_OPTIONAL(type, name) type *name;

#define PROTO_KAFKA_TABLE(linkage, s, ...) \
    static const struct proto_kafka_field s##_fields[] = { \
        PROTO_KAFKA_EACH(PROTO_KAFKA_FIELD, s, __VA_ARGS__)}; \
    linkage const struct proto_kafka_table s##_table = { \
        sizeof(struct s), s##_fields, sizeof(s##_fields) / sizeof(s##_fields[0])}
#define PROTO_KAFKA_FIELD(s, x) PROTO_KAFKA_CALL(PROTO_KAFKA_FIELD_FROM, s, PROTO_KAFKA_PARTS x, )
#define PROTO_KAFKA_FIELD_FROM(s, its_shape, its_kind, type, its_table, member, ...) \
    {.name = #member, .table = its_table, .kind = PROTO_KAFKA_KIND_##its_kind, \
     .shape = PROTO_KAFKA_SHAPE_##its_shape, .offset = offsetof(struct s, member), \
     .item_size = sizeof(type), __VA_ARGS__},

#define PROTO_KAFKA_PARTS(type, ...) PROTO_KAFKA_TYPE_##type, __VA_ARGS__
#define PROTO_KAFKA_CALL(f, ...) f(__VA_ARGS__)

// Expands to f(s, x) for each further argument x.
#define PROTO_KAFKA_EACH(f, s, ...) \
    PROTO_KAFKA_EACH_N(__VA_ARGS__, 16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, ) \
    (f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_N(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, count, ...) \
    PROTO_KAFKA_EACH_##count
#define PROTO_KAFKA_EACH_1(f, s, x) f(s, x)
#define PROTO_KAFKA_EACH_2(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_1(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_3(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_2(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_4(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_3(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_5(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_4(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_6(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_5(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_7(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_6(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_8(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_7(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_9(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_8(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_10(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_9(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_11(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_10(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_12(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_11(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_13(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_12(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_14(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_13(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_15(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_14(f, s, __VA_ARGS__)
#define PROTO_KAFKA_EACH_16(f, s, x, ...) f(s, x) PROTO_KAFKA_EACH_15(f, s, __VA_ARGS__)
// clang-format on

#endif
