// Applies the aliases of the reader to the writer's schema.
#include <string.h>

#include "broker/catalog/avro/avro.h"

static int field_compare(const void *a, const void *b) {
    const struct broker_avro_field *const *one = a, *const *other = b;
    return rt_bytes_compare((*one)->reads_as, (*other)->reads_as);
}

static int type_compare(const void *a, const void *b) {
    const struct broker_avro_type *const *one = a, *const *other = b;
    return rt_bytes_compare((*one)->reads_as, (*other)->reads_as);
}

struct broker_avro_field *broker_avro_field_find(const struct broker_avro_type *record,
                                                 struct rt_bytes name) {
    const struct broker_avro_field wanted = {.reads_as = name}, *key = &wanted;
    struct broker_avro_field **found =
        record->count ? bsearch(&key, record->by_name, record->count,
                                sizeof(struct broker_avro_field *), field_compare)
                      : NULL;
    return found ? *found : NULL;
}

// NAMES WITHOUT ALIASES: those of the reader, and of the writer if the reader has no aliases.

static void fields_sort(struct broker_avro_type *type) {
    if (type->kind != BROKER_AVRO_RECORD || !type->count) return;
    qsort(type->by_name, type->count, sizeof(struct broker_avro_field *), field_compare);
}

static void original_names_restore(struct broker_avro_schema *schema) {
    for (struct broker_avro_type *type = schema->all; type; type = type->next) {
        type->reads_as = type->name;
        for (size_t i = 0; type->kind == BROKER_AVRO_RECORD && i < type->count; i++)
            type->fields[i].reads_as = type->fields[i].name;
        fields_sort(type);
    }
}

// ALIASES. If several aliases match, the last one counts.

static struct broker_avro_type *named_type_find(const struct broker_avro_schema *schema,
                                                struct rt_bytes full) {
    struct broker_avro_type *found = NULL;
    HASH_FIND(hh, schema->named, full.data, full.size, found);
    return found;
}

static struct rt_bytes alias_at(const json_t *json, size_t at) {
    const json_t *alias = json_array_get(json_object_get(json, "aliases"), at);
    return RT_BYTES(json_string_value(alias), json_string_length(alias));
}

static size_t alias_count(const json_t *json) {
    return json_array_size(json_object_get(json, "aliases"));
}

// An alias without a namespace has that of its type.
static void type_rename(struct broker_avro_schema *writer, const struct broker_avro_type *type) {
    struct rt_buf full = {0};
    size_t space = type->name.size - broker_avro_simple_name(type->name).size;
    for (size_t i = 0; i < alias_count(type->json); i++) {
        struct rt_bytes alias = alias_at(type->json, i);
        rt_buf_clear(&full);
        if (alias.size && alias.data[0] == '.')
            alias = rt_bytes_skip(alias, 1);
        else if (broker_avro_simple_name(alias).size == alias.size)
            rt_buf_append(&full, RT_BYTES(type->name.data, space));
        rt_buf_append(&full, alias);
        struct broker_avro_type *found = named_type_find(writer, rt_buf_bytes(&full));
        if (found) found->reads_as = type->name;
    }
    rt_buf_fini(&full);
}

// `record->by_name` is still sorted by the original names.
static void fields_rename(struct broker_avro_type *record, const struct broker_avro_type *as) {
    for (size_t i = 0; as && as->kind == BROKER_AVRO_RECORD && i < as->count; i++) {
        const struct broker_avro_field *field = &as->fields[i];
        for (size_t k = 0; k < alias_count(field->json); k++) {
            struct rt_bytes alias = alias_at(field->json, k);
            size_t low = 0, high = record->count;
            while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (rt_bytes_compare(record->by_name[middle]->name, alias) < 0)
                    low = middle + 1;
                else
                    high = middle;
            }
            if (low < record->count && rt_bytes_equal(record->by_name[low]->name, alias))
                record->by_name[low]->reads_as = field->name;
        }
    }
}

static rt_err duplicate_name_refuse(struct rt_why *why, struct rt_bytes name) {
    return rt_why_set(why, RT_EUNSUPPORTED,
                      "Two fields or types of the reader's schema have the name or alias %.*s",
                      (int)name.size, (const char *)name.data);
}

static rt_err fields_check(const struct broker_avro_type *record, struct rt_why *why) {
    for (size_t i = 1; i < record->count; i++) {
        struct rt_bytes name = record->by_name[i]->reads_as;
        if (rt_bytes_equal(record->by_name[i - 1]->reads_as, name))
            return duplicate_name_refuse(why, name);
    }
    return RT_OK;
}

static rt_err branches_check(struct broker_avro_schema *schema, const struct broker_avro_type *type,
                             struct rt_why *why) {
    struct broker_avro_type **sorted =
        rt_arena_zero(&schema->arena, type->count, sizeof(struct broker_avro_type *));
    if (type->count) {
        memcpy(sorted, type->types, type->count * sizeof(struct broker_avro_type *));
        qsort(sorted, type->count, sizeof(struct broker_avro_type *), type_compare);
    }
    for (size_t i = 1; i < type->count; i++) {
        if (rt_bytes_equal(sorted[i - 1]->reads_as, sorted[i]->reads_as))
            return duplicate_name_refuse(why, sorted[i]->reads_as);
    }
    return RT_OK;
}

rt_err broker_avro_rename(struct broker_avro_schema *writer, struct broker_avro_schema *reader,
                          struct rt_why *why) {
    struct broker_avro_type *type;
    original_names_restore(reader);
    original_names_restore(writer);
    if (!reader->has_aliases || broker_avro_equal(writer, reader)) return RT_OK;
    for (type = reader->named; type; type = type->hh.next) type_rename(writer, type);
    for (type = writer->named; type; type = type->hh.next) {
        if (type->kind != BROKER_AVRO_RECORD) continue;
        fields_rename(type, named_type_find(reader, type->reads_as));
        fields_sort(type);
        rt_err err = fields_check(type, why);
        if (err) return err;
    }
    for (type = writer->all; type; type = type->next) {
        rt_err err = type->kind == BROKER_AVRO_UNION ? branches_check(writer, type, why) : RT_OK;
        if (err) return err;
    }
    return RT_OK;
}
