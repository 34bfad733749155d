// Pulsar's rules for each type of schema: whether it is valid, whether two schemas are equal, and
// whether one may follow another. AVRO, JSON and PROTOBUF have Avro definitions
// (broker/catalog/avro). A JSON definition may also have the form that clients used before
// Pulsar 2. PROTOBUF_NATIVE may change as long as its message keeps its name. KEY_VALUE is two
// schemas. Pure.
#ifndef GEMINGA_BROKER_CATALOG_SCHEMAS_COMPATIBILITY_H
#define GEMINGA_BROKER_CATALOG_SCHEMAS_COMPATIBILITY_H

#include "broker/catalog/schemas/schemas.h"

// Whether the definition is an Avro schema.
bool broker_schema_is_avro(enum proto_pulsar_schema_type type);
bool broker_schema_is_transitive(enum broker_schema_strategy strategy);

// Fails with RT_EINVAL if the schema is invalid.
rt_err broker_schema_validate(const struct broker_schema *schema, struct rt_why *why);

// Whether both have the same type and equal definitions.
bool broker_schema_same(const struct broker_schema *a, const struct broker_schema *b);

// Fails with RT_EUNSUPPORTED if `next` may not follow `older`. `only_latest` says that `next` is
// compared with this version only, and not with all versions.
rt_err broker_schema_check_compatibility(const struct broker_schema *older,
                                         const struct broker_schema *next,
                                         enum broker_schema_strategy strategy, bool only_latest,
                                         struct rt_why *why);

#endif
