// A version of a topic's schema, as the registry and listeners share it. Pure.
#ifndef GEMINGA_BROKER_TYPES_SCHEMA_H
#define GEMINGA_BROKER_TYPES_SCHEMA_H

#include "proto/pulsar/managed_ledger.h"
#include "proto/pulsar/pulsar.h"

enum { BROKER_SCHEMA_LATEST = -1, BROKER_SCHEMA_VERSION_SIZE = 8 };

struct broker_schema {
    int64_t version;
    enum proto_pulsar_schema_type type;
    struct rt_bytes definition;
    const struct proto_ml_property *properties;
    size_t property_count;
    int64_t stored_ms;
};
// The copy has its definition and properties in the arena.
struct broker_schema broker_schema_copy(struct rt_arena *arena, const struct broker_schema *schema);
// Returns an empty text if the schema has no such property.
struct rt_bytes broker_schema_property(const struct broker_schema *schema, const char *name);

// Clients get a version as 8 bytes. Reading returns false if they are invalid.
void broker_schema_version_write(int64_t version, uint8_t bytes[BROKER_SCHEMA_VERSION_SIZE]);
bool broker_schema_version_read(struct rt_bytes bytes, int64_t *version);

// Pulsar's names of the types, such as "KEY_VALUE". Unknown names give NONE.
const char *broker_schema_type_name(enum proto_pulsar_schema_type type);
enum proto_pulsar_schema_type broker_schema_type_of(struct rt_bytes name);
// Returns false for types without a definition: NONE, which also stands for bytes, and
// AUTO_CONSUME.
bool broker_schema_is_stored(enum proto_pulsar_schema_type type);

// A KEY_VALUE schema contains two schemas. Its definition has both definitions, each after its
// size, and its properties have their types.
struct broker_schema_key_value {
    struct broker_schema key, value;  // without properties
};
// Splits a KEY_VALUE schema, borrowing its definition. Fails with RT_EINVAL if it is not a valid
// one.
rt_err broker_schema_split(const struct broker_schema *schema, struct broker_schema_key_value *pair,
                           struct rt_why *why);

#endif
