// Avro schemas, by broker/catalog/avro.
#include "broker/catalog/avro/avro.h"
#include "broker/listeners/registry/formats/json_text.h"
#include "broker/listeners/registry/formats/schema.h"
#include "runtime/json/sorted.h"

// THE IDENTITY

static json_t *type_normalize(const struct broker_avro_type *type, bool *seen);

static json_t *fields_normalize(const struct broker_avro_type *record, bool *seen) {
    json_t *fields = json_array();
    for (size_t i = 0; i < record->count; i++) {
        json_t *field = json_copy((json_t *)record->fields[i].json);
        json_object_set_new(field, "type", type_normalize(record->fields[i].type, seen));
        json_array_append_new(fields, field);
    }
    return fields;
}

// Returns the definition with full names, and without objects that only name a primitive type.
static json_t *type_normalize(const struct broker_avro_type *type, bool *seen) {
    const bool is_named = type->kind >= BROKER_AVRO_ENUM;
    const bool is_plain = type->kind <= BROKER_AVRO_STRING && json_object_size(type->json) <= 1;
    if (is_plain || (is_named && seen[type->index])) return rt_json_text(type->name);
    seen[type->index] = true;
    if (type->kind == BROKER_AVRO_UNION) {
        json_t *branches = json_array();
        for (size_t i = 0; i < type->count; i++)
            json_array_append_new(branches, type_normalize(type->types[i], seen));
        return branches;
    }
    json_t *copy = json_copy((json_t *)type->json);
    if (is_named) {
        json_object_del(copy, "namespace");
        json_object_set_new(copy, "name", rt_json_text(type->name));
    }
    if (type->kind == BROKER_AVRO_RECORD)
        json_object_set_new(copy, "fields", fields_normalize(type, seen));
    if (type->kind == BROKER_AVRO_ARRAY || type->kind == BROKER_AVRO_MAP)
        json_object_set_new(copy, type->kind == BROKER_AVRO_MAP ? "values" : "items",
                            type_normalize(type->types[0], seen));
    return copy;
}

// THE MEANING is what Avro's Java library keeps of a schema. It lists the named types in the order
// of their first use, so it is the same whether they are references or are written in place.

struct describing {
    const struct broker_avro_type **named;
    size_t count;
    bool *is_listed;  // by a type's index
};

// Returns the members that Avro does not reserve. `json` may be NULL.
static json_t *custom_properties_of(const json_t *json, const char *const *reserved) {
    json_t *copy = json ? json_copy((json_t *)json) : json_object();
    for (; *reserved; reserved++) json_object_del(copy, *reserved);
    return copy;
}

static json_t *type_properties_of(const struct broker_avro_type *type) {
    static const char *const reserved[] = {"aliases",   "doc",  "fields",  "items",  "name",
                                           "namespace", "size", "symbols", "values", NULL};
    return custom_properties_of(type->json, reserved);
}

// `space` includes its trailing dot. Java prints an alias without a namespace like one in the
// type's own namespace.
static void doc_and_aliases_add(json_t *description, const json_t *json, struct rt_bytes space) {
    json_t *doc = json_object_get(json, "doc"), *aliases = json_object(), *alias;
    struct rt_buf full = {0};
    size_t i;
    json_array_foreach(json_object_get(json, "aliases"), i, alias) {
        const char *name = json_is_string(alias) ? json_string_value(alias) : "";
        name += *name == '.';
        rt_buf_clear(&full);
        if (!strchr(name, '.')) rt_buf_append(&full, space);
        rt_buf_print(&full, "%s", name);
        json_object_set_new(aliases, (const char *)full.data, json_true());
    }
    json_object_set_new(description, "aliases", aliases);
    if (json_is_string(doc)) json_object_set(description, "doc", doc);
    rt_buf_fini(&full);
}

static json_t *type_reference_describe(struct describing *self,
                                       const struct broker_avro_type *type) {
    if (type->kind >= BROKER_AVRO_ENUM) {
        if (!self->is_listed[type->index]) self->named[self->count++] = type;
        self->is_listed[type->index] = true;
        return json_pack("{s:o}", "name", rt_json_text(type->name));
    }
    json_t *description = type_properties_of(type), *items = json_array();
    for (size_t i = 0; i < type->count; i++)
        json_array_append_new(items, type_reference_describe(self, type->types[i]));
    json_object_set_new(description, "type", rt_json_text(type->name));
    json_object_set_new(description, "items", items);
    return description;
}

// The default of a float or a double may be written as 1, 1.0 or "1".
static void float_default_normalize(json_t *description, const json_t *given) {
    json_t *number = json_is_string(given)
                         ? registry_json_parse(rt_bytes_of(json_string_value(given)), NULL)
                         : json_incref((json_t *)given);
    if (json_is_number(number))
        json_object_set_new(description, "default", json_real(json_number_value(number)));
    json_decref(number);
}

// Java reads the order case-insensitively.
static void field_sort_order_add(json_t *description, const json_t *field) {
    char order[sizeof("descending")] = "";
    const char *given = rt_json_text_of(field, "order");
    for (size_t i = 0; given[i] && i + 1 < sizeof(order); i++) order[i] = (char)(given[i] | 0x20);
    if (strcmp(order, "descending") == 0 || strcmp(order, "ignore") == 0)
        json_object_set_new(description, "order", json_string(order));
}

static json_t *field_describe(struct describing *self, const struct broker_avro_field *field) {
    static const char *const reserved[] = {"doc", "order", NULL};
    json_t *description = custom_properties_of(field->json, reserved);
    doc_and_aliases_add(description, field->json, RT_BYTES_LITERAL(""));
    json_object_set_new(description, "type", type_reference_describe(self, field->type));
    field_sort_order_add(description, field->json);
    if (field->type->kind == BROKER_AVRO_FLOAT || field->type->kind == BROKER_AVRO_DOUBLE)
        float_default_normalize(description, field->default_value);
    return description;
}

static json_t *definition_describe(struct describing *self, const struct broker_avro_type *type) {
    json_t *description = type_properties_of(type), *fields = json_array();
    const size_t space_size = type->name.size - broker_avro_simple_name(type->name).size;
    doc_and_aliases_add(description, type->json, RT_BYTES(type->name.data, space_size));
    for (size_t i = 0; i < type->count; i++)
        json_array_append_new(fields, field_describe(self, &type->fields[i]));
    json_object_set_new(description, "fields", fields);
    if (type->kind == BROKER_AVRO_FIXED)
        json_object_set_new(description, "size", json_integer(type->size));
    if (type->kind == BROKER_AVRO_ENUM) {
        json_object_set(description, "symbols", (json_t *)type->symbols);
        if (!type->default_value) json_object_del(description, "default");
    }
    return description;
}

static void avro_describe(const struct registry_schema *schema, struct registry_meaning *meaning) {
    const struct broker_avro_schema *avro = schema->avro;
    struct describing self = {.named = (const struct broker_avro_type **)rt_alloc_zero(
                                  avro->count, sizeof(struct broker_avro_type *)),
                              .is_listed = rt_alloc_zero(avro->count, sizeof(bool))};
    json_t *all = json_pack("[o]", type_reference_describe(&self, avro->root));
    for (size_t i = 0; i < self.count; i++)
        json_array_append_new(all, definition_describe(&self, self.named[i]));
    rt_json_print_sorted(all, &meaning->core);
    json_decref(all);
    rt_free((void *)self.named);
    rt_free(self.is_listed);
}

// LOADING

static bool is_stored(const struct registry_source *source) {
    return json_object_get(source->record, "id") != NULL;
}

// Joins the sources as the fields of one record, so that each sees the names defined before it. A
// new text is first parsed alone, so that it cannot close its field and inject others.
static rt_err sources_join(const struct registry_source *sources, size_t count, struct rt_buf *all,
                           struct rt_why *why) {
    rt_buf_print(all, "{\"type\":\"record\",\"name\":\"geminga_sources_\",\"fields\":[");
    for (size_t i = 0; i < count; i++) {
        rt_buf_print(all, "%s{\"name\":\"s%zu\",\"type\":", i ? "," : "", i);
        const size_t start = all->size;
        registry_json_blank_comments(sources[i].text, all);
        if (!is_stored(&sources[i])) {
            json_t *alone = registry_json_parse(rt_bytes_skip(rt_buf_bytes(all), start), why);
            if (!alone) return RT_EINVAL;
            json_decref(alone);
        }
        rt_buf_print(all, "}");
    }
    rt_buf_print(all, "]}");
    return RT_OK;
}

// `avro` has the joined sources. The identity is that of the last one.
static void identity_print(const struct broker_avro_schema *avro, struct rt_buf *out) {
    bool *seen = rt_alloc_zero(avro->count, sizeof(*seen));
    seen[avro->root->index] = true;
    json_t *fields = fields_normalize(avro->root, seen);
    rt_json_print_sorted(json_object_get(json_array_get(fields, avro->root->count - 1), "type"),
                         out);
    json_decref(fields);
    rt_free(seen);
}

static rt_err avro_load(struct registry_schema *schema, const struct registry_source *sources,
                        size_t count, struct rt_why *why) {
    struct broker_avro_schema *avro = schema->avro = RT_NEW(struct broker_avro_schema);
    struct rt_buf all = {0};
    rt_err err = sources_join(sources, count, &all, why);
    if (!err) err = broker_avro_parse(rt_buf_bytes(&all), avro, why);
    rt_buf_fini(&all);
    if (err) return err;
    if (avro->root->kind != BROKER_AVRO_RECORD || avro->root->count != count)
        return rt_why_set(why, RT_EINVAL, "A stored schema is malformed");
    if (!is_stored(&sources[count - 1])) identity_print(avro, &schema->identity);
    avro->root = avro->root->fields[count - 1].type;
    avro->is_strict = true;
    return RT_OK;
}

// COMPARING AND DECODING

static rt_err avro_can_read(struct registry_schema *reader, struct registry_schema *writer,
                            struct rt_why *why) {
    return broker_avro_can_read(reader->avro, writer->avro, why);
}

static json_t *avro_decode(const struct registry_schema *schema, struct rt_bytes data) {
    // Confluent's serializers write a value of the schema "bytes" without its length.
    if (schema->avro->root->kind == BROKER_AVRO_BYTES) return registry_json_base64(data);
    return broker_avro_decode_for_display(schema->avro, data, REGISTRY_VALUES_MAX);
}

const struct registry_format registry_avro = {"AVRO", avro_load, avro_can_read, avro_decode,
                                              avro_describe};
