// unevaluatedProperties and unevaluatedItems apply to the members that neither a schema nor its
// parts name. Parts are the schemas that apply to the same value, such as those of allOf. Once the
// schema lists the members of its parts, the two keywords mean what additionalProperties and items
// do.
#include "broker/listeners/registry/formats/json_schema.h"

enum { STEP_BYTES = 16 };

struct closing {
    const json_t *const *targets;
    json_t *properties, *patterns, *tuple, *required;
    bool has_all_properties, has_all_items;  // nothing is left unevaluated
    json_t *parts;                           // each as [schema, whether it is binding]
    json_t *seen;
    size_t steps;
};

// A part is binding if it belongs to the writer's schema and holds for all of the writer's values.
// Of other parts, only the member names are used. A reader's parts are checked as separate demands.
static void subschema_add(struct closing *self, json_t *part, bool is_binding) {
    const uintptr_t key = (uintptr_t)part | is_binding;
    self->steps++;
    if (!json_is_object(part) || json_object_getn(self->seen, (const char *)&key, sizeof(key)))
        return;
    json_object_setn_nocheck(self->seen, (const char *)&key, sizeof(key), json_true());
    json_array_append_new(self->parts, json_pack("[O b]", part, is_binding));
}

static void subschemas_add(struct closing *self, const json_t *schema, bool is_binding) {
    static const char *const lists[] = {"allOf", "anyOf", "oneOf"};
    static const char *const conditions[] = {"if", "then", "else"};
    const char *name;
    json_t *part;
    size_t at;
    subschema_add(self, registry_json_target_of(self->targets, schema), is_binding);
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        json_array_foreach(json_object_get(schema, lists[i]), at, part)
            subschema_add(self, part, is_binding && !i);
    }
    for (size_t i = 0; i < sizeof(conditions) / sizeof(conditions[0]); i++)
        subschema_add(self, json_object_get(schema, conditions[i]), false);
    json_object_foreach(json_object_get(schema, "dependentSchemas"), name, part)
        subschema_add(self, part, false);
}

static void property_schemas_merge(struct closing *self, json_t *all, json_t *members,
                                   bool is_binding) {
    const char *name;
    json_t *member;
    json_object_foreach(members, name, member) {
        const json_t *known = json_object_get(all, name);
        self->steps += 1 + strlen(name) / STEP_BYTES;
        if (!known || json_is_true(known))
            json_object_set(all, name, is_binding ? member : json_true());
    }
}

static void properties_and_items_collect(struct closing *self, const json_t *schema,
                                         bool is_binding) {
    const json_t *tuple = registry_json_tuple_of(schema);
    json_t *required = json_object_get(schema, "required");
    property_schemas_merge(self, self->properties, json_object_get(schema, "properties"),
                           is_binding);
    property_schemas_merge(self, self->patterns, json_object_get(schema, "patternProperties"),
                           is_binding);
    for (size_t i = json_array_size(self->tuple); i < json_array_size(tuple); i++)
        json_array_append(self->tuple, is_binding ? json_array_get(tuple, i) : json_true());
    if (is_binding) json_array_extend(self->required, required);
    self->steps += json_array_size(tuple) + json_array_size(required);
    if (json_object_get(schema, "additionalProperties")) self->has_all_properties = true;
    if (registry_json_rest_of(schema) || json_object_get(schema, "contains"))
        self->has_all_items = true;
}

static void subschemas_visit(struct closing *self) {
    json_t *entry;
    size_t i;
    json_array_foreach(self->parts, i, entry) {
        const json_t *part = json_array_get(entry, 0);
        const bool is_binding = json_is_true(json_array_get(entry, 1));
        properties_and_items_collect(self, part, is_binding);
        subschemas_add(self, part, is_binding);
        if (json_object_get(part, "unevaluatedProperties")) self->has_all_properties = true;
        if (json_object_get(part, "unevaluatedItems")) self->has_all_items = true;
    }
}

static void unevaluated_keywords_replace(const struct closing *self, json_t *closed) {
    json_t *properties = json_object_get(closed, "unevaluatedProperties");
    json_t *items = json_object_get(closed, "unevaluatedItems");
    if (properties && !self->has_all_properties) {
        // Sets "properties" only if there are some, since a writer with it and no "type" counts as
        // an object.
        if (json_object_size(self->properties))
            json_object_set(closed, "properties", self->properties);
        json_object_set(closed, "patternProperties", self->patterns);
        json_object_set(closed, "required", self->required);
        json_object_set(closed, "additionalProperties", properties);
    }
    if (items && !self->has_all_items) {
        json_object_set(closed, "prefixItems", self->tuple);
        json_object_set(closed, "items", items);
    }
    json_object_del(closed, "unevaluatedProperties");
    json_object_del(closed, "unevaluatedItems");
}

json_t *registry_json_rewrite_unevaluated(const json_t *schema, const json_t *const targets[2],
                                          bool is_writer, size_t *steps) {
    struct closing self = {.targets = targets,
                           .properties = json_object(),
                           .patterns = json_object(),
                           .tuple = json_array(),
                           .required = json_array(),
                           .parts = json_array(),
                           .seen = json_object()};
    json_t *closed = json_copy((json_t *)schema);
    json_t *target = registry_json_target_of(targets, schema);
    properties_and_items_collect(&self, schema, true);
    subschemas_add(&self, schema, is_writer);
    subschemas_visit(&self);
    unevaluated_keywords_replace(&self, closed);
    if (target) {
        json_t *all = json_pack("[O]", target);
        json_array_extend(all, json_object_get(schema, "allOf"));
        json_object_set_new(closed, "allOf", all);
        json_object_del(closed, "$ref");
    }
    *steps += self.steps + json_object_size(schema);
    json_decref(self.properties);
    json_decref(self.patterns);
    json_decref(self.tuple);
    json_decref(self.required);
    json_decref(self.parts);
    json_decref(self.seen);
    return closed;
}
