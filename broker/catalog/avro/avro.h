// Avro schemas: parses definitions, compares them, and decides whether a reader with one schema can
// read data that was written with another. The rules are those of Avro's Java library, which
// Pulsar's brokers use, even where it departs from Avro's specification. Logical types are ignored.
// Pure.
//
// Definitions come from clients, so their cost is limited: size, nesting depth, length of names,
// and the steps of a comparison. Definitions beyond these limits are refused.
#ifndef GEMINGA_BROKER_CATALOG_AVRO_AVRO_H
#define GEMINGA_BROKER_CATALOG_AVRO_AVRO_H

#include "runtime/arena.h"
#include "runtime/hash.h"
#include "runtime/json/json.h"

enum {
    BROKER_AVRO_SIZE_MAX = 1 << 20,
    BROKER_AVRO_DEPTH_MAX = 200,
    BROKER_AVRO_NAME_MAX = 1024,
    BROKER_AVRO_STEPS_MAX = 1000000,
    BROKER_AVRO_STEP_BYTES = 64  // of names that are compared count as a step
};

enum broker_avro_kind {
    BROKER_AVRO_NULL,
    BROKER_AVRO_BOOLEAN,
    BROKER_AVRO_INT,
    BROKER_AVRO_LONG,
    BROKER_AVRO_FLOAT,
    BROKER_AVRO_DOUBLE,
    BROKER_AVRO_BYTES,
    BROKER_AVRO_STRING,  // types up to here are primitive
    BROKER_AVRO_ARRAY,
    BROKER_AVRO_MAP,
    BROKER_AVRO_UNION,
    BROKER_AVRO_ENUM,  // types from here on have names
    BROKER_AVRO_FIXED,
    BROKER_AVRO_RECORD
};

struct broker_avro_type;
struct broker_avro_field {
    struct rt_bytes name;
    struct broker_avro_type *type;
    const json_t *json, *default_value;  // default_value: the default value; NULL: none
    // The name by which the reader knows this field: its own, or that of the reader's field with
    // this alias.
    struct rt_bytes reads_as;
};

struct broker_avro_type {
    enum broker_avro_kind kind;
    unsigned index;            // unique within the schema
    struct rt_bytes name;      // full name; for types without a name, that of the kind
    const json_t *json;        // NULL: the definition is only the name of the type
    struct rt_bytes reads_as;  // as in broker_avro_field
    // Of an array or a map: the type of the items. Of a union: its branches.
    struct broker_avro_type **types;
    // Fields in the order of the definition, and sorted by reads_as.
    struct broker_avro_field *fields, **by_name;
    const json_t *symbols, *default_value;  // of an enum
    size_t symbols_size;                    // what a look at all of them costs, in bytes
    int64_t size;                           // of a fixed
    size_t count;                           // of types or fields
    // The next type of the schema, in the order of definition.
    struct broker_avro_type *next;
    UT_hash_handle hh;  // by name, if it has one
};

struct broker_avro_schema {
    struct broker_avro_type *root;
    // May be set for a reader's schema. As in Confluent's registry, a record must then have the
    // writer's name or an alias for it, and an enum must have all the writer's symbols or a
    // default.
    bool is_strict;
    struct broker_avro_type *all, *named;  // private from here
    struct broker_avro_type **last;
    unsigned count;
    bool has_aliases;
    json_t *json;
    struct rt_arena arena;
};

// Fails with RT_EINVAL if the definition is invalid. Call broker_avro_fini in either case.
rt_err broker_avro_parse(struct rt_bytes definition, struct broker_avro_schema *schema,
                         struct rt_why *why);
void broker_avro_fini(struct broker_avro_schema *schema);

// Whether both are equal, apart from documentation and aliases.
bool broker_avro_equal(const struct broker_avro_schema *a, const struct broker_avro_schema *b);

// Returns RT_EUNSUPPORTED if a reader with `reader` cannot read all data that is written with
// `writer`; `why` has the reason. Sets `reads_as` in both schemas.
rt_err broker_avro_can_read(struct broker_avro_schema *reader, struct broker_avro_schema *writer,
                            struct rt_why *why);

// aliases.c, for broker_avro_can_read: sets `reads_as` by the aliases of the reader. Fails with
// RT_EUNSUPPORTED if two fields or types would have the same name.
rt_err broker_avro_rename(struct broker_avro_schema *writer, struct broker_avro_schema *reader,
                          struct rt_why *why);
struct broker_avro_field *broker_avro_field_find(const struct broker_avro_type *record,
                                                 struct rt_bytes name);
struct rt_bytes broker_avro_simple_name(struct rt_bytes full);

// defaults.c. Whether a default value is valid for its type. Adds to `steps`, which
// BROKER_AVRO_STEPS_MAX limits.
bool broker_avro_default_is_valid(const struct broker_avro_type *type, const json_t *default_value,
                                  unsigned *steps);

// binary.c. Decodes a value into JSON, as Java's objects are printed: members that are null are
// left out. Fails with RT_ECORRUPT if the data does not match the schema. The caller releases
// `value`.
rt_err broker_avro_decode(const struct broker_avro_schema *schema, struct rt_bytes data,
                          json_t **value);
// Like broker_avro_decode, for display: keeps members that are null, shows bytes in Base64, and NaN
// and infinity as strings. Returns NULL if the data does not match, or has more than `values_max`
// values.
json_t *broker_avro_decode_for_display(const struct broker_avro_schema *schema,
                                       struct rt_bytes data, uint64_t values_max);
// Appends the encoded value. Members that the schema does not have are left out. Fails with
// RT_EINVAL if a member's type differs from the schema or is not supported (bytes, fixed, float).
rt_err broker_avro_encode(const struct broker_avro_schema *schema, const json_t *value,
                          struct rt_buf *out);

// PAIRS of types, one of each schema, that were visited already. Schemas may be recursive.
struct broker_avro_pair {
    uint64_t key;
    void *item;
    UT_hash_handle hh;
};
struct broker_avro_pairs {
    struct broker_avro_pair *items;
    struct rt_arena arena;
};
// Returns the existing pair, or a new one without an item.
struct broker_avro_pair *broker_avro_pair(struct broker_avro_pairs *pairs,
                                          const struct broker_avro_type *a,
                                          const struct broker_avro_type *b);
void broker_avro_pairs_fini(struct broker_avro_pairs *pairs);

#endif
