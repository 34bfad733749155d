// Whether two schemas are equal. Names, types, defaults and custom properties are compared,
// documentation and aliases are not.
#include <string.h>

#include "broker/catalog/avro/avro.h"

// PAIRS

struct broker_avro_pair *broker_avro_pair(struct broker_avro_pairs *pairs,
                                          const struct broker_avro_type *a,
                                          const struct broker_avro_type *b) {
    uint64_t key = (uint64_t)a->index << 32 | b->index;
    struct broker_avro_pair *pair = NULL;
    HASH_FIND(hh, pairs->items, &key, sizeof(key), pair);
    if (pair) return pair;
    pair = rt_arena_zero(&pairs->arena, 1, sizeof(*pair));
    pair->key = key;
    HASH_ADD(hh, pairs->items, key, sizeof(key), pair);
    return pair;
}

void broker_avro_pairs_fini(struct broker_avro_pairs *pairs) {
    HASH_CLEAR(hh, pairs->items);
    rt_arena_fini(&pairs->arena);
}

// PROPERTIES

static bool is_in(const char *name, const char *const *list) {
    while (*list && strcmp(*list, name) != 0) list++;
    return *list;
}

static size_t properties_count(json_t *json, const char *const *reserved) {
    size_t count = 0;
    const char *name;
    json_t *value;
    json_object_foreach(json, name, value) count += !is_in(name, reserved);
    return count;
}

static bool properties_equal(const json_t *a, const json_t *b, const char *const *reserved) {
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)a, name, value) {  // it is not changed
        if (!is_in(name, reserved) && !json_equal(value, json_object_get(b, name))) return false;
    }
    return properties_count((json_t *)a, reserved) == properties_count((json_t *)b, reserved);
}

static bool attributes_equal(const struct broker_avro_type *a, const struct broker_avro_type *b) {
    static const char *const of_types[] = {"doc",       "fields",  "items",   "name",
                                           "namespace", "size",    "symbols", "values",
                                           "type",      "aliases", NULL};
    static const char *const of_enums[] = {"doc",       "fields",  "items",   "name",
                                           "namespace", "size",    "type",    "symbols",
                                           "values",    "aliases", "default", NULL};
    return a->kind == b->kind && rt_bytes_equal(a->name, b->name) && a->size == b->size &&
           a->count == b->count && (!a->symbols || json_equal(a->symbols, b->symbols)) &&
           properties_equal(a->json, b->json, a->kind == BROKER_AVRO_ENUM ? of_enums : of_types);
}

// FIELDS

static char field_sort_order(const json_t *field) {
    const char *order = json_string_value(json_object_get(field, "order"));
    return order ? (char)(*order | 0x20) : 'a';  // ascending, descending, ignore, in any case
}

static bool fields_equal(const struct broker_avro_field *a, const struct broker_avro_field *b) {
    static const char *const reserved[] = {"default", "doc",     "name", "order",
                                           "type",    "aliases", NULL};
    bool same_default = a->default_value == b->default_value ||
                        (a->default_value && json_equal(a->default_value, b->default_value));
    return same_default && rt_bytes_equal(a->name, b->name) &&
           field_sort_order(a->json) == field_sort_order(b->json) &&
           properties_equal(a->json, b->json, reserved);
}

// TREES. Each pair of types is compared only once, because any difference ends the comparison.

static bool types_equal(struct broker_avro_pairs *pairs, const struct broker_avro_type *a,
                        const struct broker_avro_type *b) {
    struct broker_avro_pair *pair = broker_avro_pair(pairs, a, b);
    if (pair->item) return true;
    pair->item = pair;
    if (!attributes_equal(a, b)) return false;
    for (size_t i = 0; i < a->count; i++) {
        if (a->kind == BROKER_AVRO_RECORD) {
            if (!fields_equal(&a->fields[i], &b->fields[i]) ||
                !types_equal(pairs, a->fields[i].type, b->fields[i].type))
                return false;
        } else if (!types_equal(pairs, a->types[i], b->types[i])) {
            return false;
        }
    }
    return true;
}

bool broker_avro_equal(const struct broker_avro_schema *a, const struct broker_avro_schema *b) {
    struct broker_avro_pairs pairs = {0};
    bool is_equal = types_equal(&pairs, a->root, b->root);
    broker_avro_pairs_fini(&pairs);
    return is_equal;
}
