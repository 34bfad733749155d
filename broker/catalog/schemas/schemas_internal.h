// Private to broker/catalog/schemas.
#ifndef GEMINGA_BROKER_CATALOG_SCHEMAS_SCHEMAS_INTERNAL_H
#define GEMINGA_BROKER_CATALOG_SCHEMAS_SCHEMAS_INTERNAL_H

#include "broker/catalog/schemas/schemas.h"

enum schema_kind {
    SCHEMA_GET,
    SCHEMA_LIST,
    SCHEMA_DELETE,
    SCHEMA_FIND,  // from here on, a given schema is compared with stored ones
    SCHEMA_CHECK,
    SCHEMA_TEST,
    SCHEMA_PUT
};

// schemas.c
void schema_begin(struct broker_schema_op *op);  // also to start again after a conflicting write
void schema_end_with_stored_version(struct broker_schema_op *op);
void schema_end(struct broker_schema_op *op, rt_err err);
void schema_end_with_version(struct broker_schema_op *op, int64_t version);

// comparing.c. Returns whether a version has to be read and compared.
bool schema_is_compared(const struct broker_schema_op *op, size_t at);
// Compares a version that was read. Returns true if this has ended the operation.
bool schema_compare(struct broker_schema_op *op, const struct broker_schema *version);
void schema_comparison_finish(struct broker_schema_op *op);  // all versions were compared

// store.c. Stores the given schema as the next version, or marks all versions as deleted.
void schema_store(struct broker_schema_op *op);

#endif
