// JSON Schema, drafts 4 to 2020-12. `index` of a loaded schema has the target of each $ref, by the
// address of the object that has it. Chains of targets are short, and end. Private to this folder.
// Pure.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_JSON_SCHEMA_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_FORMATS_JSON_SCHEMA_H

#include "broker/listeners/registry/formats/schema.h"

enum {
    JS_NULL = 1,
    JS_BOOLEAN = 2,
    JS_INTEGER = 4,
    JS_FRACTION = 8,
    JS_NUMBER = JS_INTEGER | JS_FRACTION,
    JS_STRING = 16,
    JS_ARRAY = 32,
    JS_OBJECT = 64,
    JS_ANY = 127
};

// json_compare.c

// Returns the types that a value of "type" permits, or 0 if it is invalid.
unsigned registry_json_types(const json_t *type);
rt_err registry_json_can_read(struct registry_schema *reader, struct registry_schema *writer,
                              struct rt_why *why);

// json_unevaluated.c

// Returns an equivalent of `schema` that uses additionalProperties and items instead of
// unevaluatedProperties and unevaluatedItems. Its $ref moves into allOf. `targets` are the $ref
// indexes of two loaded schemas. Adds its cost to `steps`.
json_t *registry_json_rewrite_unevaluated(const json_t *schema, const json_t *const targets[2],
                                          bool is_writer, size_t *steps);

// The schemas for the first items of an array, and the one for all others. Each may be NULL.
static inline json_t *registry_json_tuple_of(const json_t *schema) {
    json_t *items = json_object_get(schema, "items");
    return json_is_array(items) ? items : json_object_get(schema, "prefixItems");
}
static inline json_t *registry_json_rest_of(const json_t *schema) {
    json_t *items = json_object_get(schema, "items");
    return json_is_array(items) ? json_object_get(schema, "additionalItems") : items;
}

static inline json_t *registry_json_by_address(const json_t *table, const json_t *node) {
    const uintptr_t address = (uintptr_t)node;
    return json_object_getn(table, (const char *)&address, sizeof(address));
}

// Returns the target of a $ref in one of two indexes; NULL: none.
static inline json_t *registry_json_target_of(const json_t *const targets[2], const json_t *node) {
    json_t *target = registry_json_by_address(targets[0], node);
    return target ? target : registry_json_by_address(targets[1], node);
}

#endif
