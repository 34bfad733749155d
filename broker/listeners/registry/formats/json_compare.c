// Whether a reader's JSON Schema accepts every value that a writer's does. A reader's schema is a
// list of demands: its own keywords, each part of allOf, anyOf, and oneOf, which counts as anyOf.
// The writer has to meet each by its own keywords, by one part of its allOf, or by all its
// branches. As in Confluent's registry, a new required property may have a default instead, and
// conditionals, formats, contains and propertyNames are not compared.
#include <math.h>

#include "broker/listeners/registry/formats/json_schema.h"
#include "runtime/json/sorted.h"
#include "runtime/text/pattern.h"

enum { STEPS_MAX = 1000000, DEPTH_MAX = 300, STEP_BYTES = 16, PATH_SHOWN = 200 };

struct comparison {
    const json_t *targets[2];
    json_t *closed;  // results of registry_json_rewrite_unevaluated, by address and role
    // The comparisons that are in progress or have succeeded; `order` lists their keys in order.
    // Schemas may be recursive, so a comparison in progress is assumed to succeed. Each value says
    // whether that result was relied on.
    json_t *assumed;
    struct rt_buf order;
    struct rt_buf path;
    size_t steps;
    unsigned depth;
    struct rt_why *why;
};

enum demand { ALL_OF_IT, OWN_KEYWORDS, ANY_BRANCH };
struct request {
    const json_t *w, *r;  // with ANY_BRANCH, `r` is the list of branches
    uint32_t types;       // only the writer's values of these types count
    uint32_t demand;
};

static bool is_compatible(struct comparison *self, struct request q);

static bool steps_charge_within_limit(struct comparison *self, size_t count) {
    self->steps += count;
    return self->steps <= STEPS_MAX;
}

static bool mismatch_fail(struct comparison *self, const char *how, const char *keyword) {
    rt_why_write(self->why, "%s at #%.*s%s%.100s", how,
                 (int)(self->path.size < PATH_SHOWN ? self->path.size : PATH_SHOWN),
                 self->path.size ? (const char *)self->path.data : "", *keyword ? "/" : "",
                 keyword);
    return false;
}

// An absent schema accepts everything.
static bool child_is_compatible(struct comparison *self, const char *keyword, const char *name,
                                const json_t *w, const json_t *r) {
    const size_t size = self->path.size;
    rt_buf_print(&self->path, "/%s%s%.100s", keyword, *name ? "/" : "", name);
    const bool result = is_compatible(
        self, (struct request){w ? w : json_true(), r ? r : json_true(), JS_ANY, ALL_OF_IT});
    self->path.size = size;
    return result;
}

// TYPES AND VALUES

unsigned registry_json_types(const json_t *type) {
    static const struct {
        const char *name;
        unsigned types;
    } names[] = {{"null", JS_NULL},     {"boolean", JS_BOOLEAN}, {"integer", JS_INTEGER},
                 {"number", JS_NUMBER}, {"string", JS_STRING},   {"array", JS_ARRAY},
                 {"object", JS_OBJECT}};
    enum { NAMES = sizeof(names) / sizeof(names[0]) };
    unsigned types = 0;
    for (size_t i = 0; i < json_array_size(type); i++) {
        const json_t *item = json_array_get(type, i);
        const unsigned more = json_is_string(item) && i < NAMES ? registry_json_types(item) : 0;
        if (!more) return 0;
        types |= more;
    }
    for (size_t i = 0; json_is_string(type) && i < NAMES; i++) {
        if (strcmp(json_string_value(type), names[i].name) == 0) return names[i].types;
    }
    return types;
}

// 1.0 is the integer 1. A schema with a number beyond 64 bits has all its integers in this form.
static bool is_whole_real(const json_t *value) {
    const double number = json_real_value(value);
    return json_is_real(value) && fabs(number) < 0x1p63 && number == (double)(int64_t)number;
}

static unsigned type_of_value(const json_t *value) {
    static const unsigned types[] = {
        [JSON_OBJECT] = JS_OBJECT,   [JSON_ARRAY] = JS_ARRAY,   [JSON_STRING] = JS_STRING,
        [JSON_INTEGER] = JS_INTEGER, [JSON_REAL] = JS_FRACTION, [JSON_TRUE] = JS_BOOLEAN,
        [JSON_FALSE] = JS_BOOLEAN,   [JSON_NULL] = JS_NULL};
    const bool is_whole = is_whole_real(value) || fabs(json_real_value(value)) >= 0x1p63;
    return is_whole ? JS_INTEGER : types[json_typeof(value)];
}

// Returns the value of const, or the value of enum at `index`. Returns NULL after the last.
static const json_t *const_or_enum_value_at(const json_t *schema, size_t index) {
    const json_t *only = json_object_get(schema, "const");
    if (only) return index ? NULL : only;
    return json_array_get(json_object_get(schema, "enum"), index);
}

static unsigned writer_types(struct comparison *self, const json_t *w) {
    const json_t *type = json_object_get(w, "type");
    unsigned of_values = const_or_enum_value_at(w, 0) ? 0 : JS_ANY;
    for (size_t i = 0; const_or_enum_value_at(w, i) && steps_charge_within_limit(self, 1); i++)
        of_values |= type_of_value(const_or_enum_value_at(w, i));
    if (type) return of_values & registry_json_types(type);
    return json_object_get(w, "properties") ? of_values & JS_OBJECT : of_values;
}

// Adds a value to a set, or only looks for it. Returns whether it was there.
static bool value_set_find_or_add(struct comparison *self, json_t *set, const json_t *value,
                                  bool adds) {
    struct rt_buf key = {0};
    if (is_whole_real(value))
        rt_buf_print(&key, "%" JSON_INTEGER_FORMAT, (json_int_t)json_real_value(value));
    else
        rt_json_print_sorted(value, &key);
    steps_charge_within_limit(self, 1 + key.size / STEP_BYTES);
    const bool is_there = json_object_getn(set, (const char *)key.data, key.size);
    if (adds) json_object_setn_nocheck(set, (const char *)key.data, key.size, json_true());
    rt_buf_fini(&key);
    return is_there;
}

static json_t *value_set_from_list(struct comparison *self, const json_t *list) {
    json_t *set = json_object();
    for (size_t i = 0; i < json_array_size(list) && steps_charge_within_limit(self, 0); i++)
        value_set_find_or_add(self, set, json_array_get(list, i), true);
    return set;
}

static bool enum_is_compatible(struct comparison *self, const json_t *w, const json_t *r,
                               unsigned types) {
    if (!const_or_enum_value_at(r, 0)) return true;
    if (!const_or_enum_value_at(w, 0)) return mismatch_fail(self, "ENUM_ARRAY_NARROWED", "enum");
    json_t *set = json_object();
    bool result = true;
    for (size_t i = 0; const_or_enum_value_at(r, i) && steps_charge_within_limit(self, 0); i++)
        value_set_find_or_add(self, set, const_or_enum_value_at(r, i), true);
    for (size_t i = 0; result && const_or_enum_value_at(w, i); i++) {
        const json_t *value = const_or_enum_value_at(w, i);
        result = !(type_of_value(value) & types) || value_set_find_or_add(self, set, value, false);
    }
    json_decref(set);
    return result || mismatch_fail(self, "ENUM_ARRAY_NARROWED", "enum");
}

// LIMITS

enum relation { AT_MOST, AT_LEAST, MULTIPLE, SAME };
static const struct limit {
    const char *keyword;
    unsigned types;
    enum relation relation;  // of the writer's value to the reader's
} limits[] = {
    {"maxLength", JS_STRING, AT_MOST},
    {"minLength", JS_STRING, AT_LEAST},
    {"pattern", JS_STRING, SAME},
    {"maximum", JS_NUMBER, AT_MOST},
    {"minimum", JS_NUMBER, AT_LEAST},
    {"exclusiveMaximum", JS_NUMBER, AT_MOST},
    {"exclusiveMinimum", JS_NUMBER, AT_LEAST},
    {"multipleOf", JS_NUMBER, MULTIPLE},
    {"maxItems", JS_ARRAY, AT_MOST},
    {"minItems", JS_ARRAY, AT_LEAST},
    {"uniqueItems", JS_ARRAY, SAME},
    {"maxProperties", JS_OBJECT, AT_MOST},
    {"minProperties", JS_OBJECT, AT_LEAST},
    {"$ref", JS_ANY, SAME},  // of a meta-schema; all others were followed
};

static bool limit_is_compatible(enum relation relation, const json_t *w, const json_t *r) {
    const double written = json_number_value(w), read = json_number_value(r);
    if (!r || json_is_false(r)) return true;
    if (relation == SAME || !json_is_number(w) || !json_is_number(r))
        return (json_is_string(r) || json_is_true(r)) && json_equal(w, r);
    if (relation != MULTIPLE) return relation == AT_MOST ? written <= read : written >= read;
    if (read <= 0) return written <= read && written >= read;
    const double times = written / read;
    return times >= 0.5 && times < 1e15 && fabs(times - (double)(int64_t)(times + 0.5)) < 1e-9;
}

static bool limits_are_compatible(struct comparison *self, const json_t *w, const json_t *r,
                                  unsigned types) {
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        const struct limit *limit = &limits[i];
        const json_t *written = json_object_get(w, limit->keyword);
        steps_charge_within_limit(self, json_string_length(written) / STEP_BYTES);
        if (limit->types & types &&
            !limit_is_compatible(limit->relation, written, json_object_get(r, limit->keyword)))
            return mismatch_fail(self, written ? "LIMIT_NARROWED" : "LIMIT_ADDED", limit->keyword);
    }
    return true;
}

// OBJECTS

// Returns the schema for a property of this name; NULL: any value is accepted.
static const json_t *property_find(struct comparison *self, const json_t *schema,
                                   const char *name) {
    const size_t name_steps = 1 + strlen(name) / STEP_BYTES;
    const char *pattern;
    json_t *found = json_object_get(json_object_get(schema, "properties"), name);
    if (!steps_charge_within_limit(self, name_steps) || found) return found;
    json_object_foreach(json_object_get(schema, "patternProperties"), pattern, found) {
        struct rt_pattern *search = rt_search_new(rt_bytes_of(pattern), NULL);
        const size_t size = strlen(pattern) + (search ? rt_pattern_size(search) : 0);
        const bool may_match =
            steps_charge_within_limit(self, (1 + size / STEP_BYTES) * name_steps);
        const bool matches = may_match && search && rt_pattern_matches(search, rt_bytes_of(name));
        rt_pattern_free(search);
        if (matches || !may_match) return found;
    }
    return json_object_get(schema, "additionalProperties");
}

static bool properties_are_compatible(struct comparison *self, const json_t *w, const json_t *r) {
    json_t *written = json_object_get(w, "properties");
    const char *name;
    json_t *property;
    json_object_foreach(written, name, property) {
        const json_t *read = property_find(self, r, name);
        if (child_is_compatible(self, "properties", name, property, read)) continue;
        return json_is_false(read) &&
               mismatch_fail(self, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", name);
    }
    json_object_foreach(json_object_get(r, "properties"), name, property) {
        if (json_object_get(written, name)) continue;
        const json_t *former = property_find(self, w, name);
        if (child_is_compatible(self, "properties", name, former, property)) continue;
        return (!former || json_is_true(former)) &&
               mismatch_fail(self, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", name);
    }
    json_object_foreach(json_object_get(w, "patternProperties"), name, property) {
        const json_t *read = json_object_get(json_object_get(r, "patternProperties"), name);
        if (!steps_charge_within_limit(self, strlen(name) / STEP_BYTES)) return false;
        if (!read) read = json_object_get(r, "additionalProperties");
        if (!child_is_compatible(self, "patternProperties", name, property, read)) return false;
    }
    return child_is_compatible(self, "additionalProperties", "",
                               json_object_get(w, "additionalProperties"),
                               json_object_get(r, "additionalProperties"));
}

// Each name that the reader requires has to be required by the writer, or have a default.
static bool names_are_compatible(struct comparison *self, const json_t *written, const json_t *read,
                                 const json_t *properties, const char *how) {
    json_t *set = value_set_from_list(self, written);
    bool result = true;
    for (size_t i = 0; result && i < json_array_size(read); i++) {
        const json_t *item = json_array_get(read, i);
        const char *name = json_is_string(item) ? json_string_value(item) : "";
        result = value_set_find_or_add(self, set, item, false) ||
                 json_object_get(json_object_get(properties, name), "default") ||
                 mismatch_fail(self, how, name);
    }
    json_decref(set);
    return result;
}

static bool object_is_compatible(struct comparison *self, const json_t *w, const json_t *r) {
    static const char *const keywords[] = {"dependencies", "dependentRequired", "dependentSchemas"};
    for (size_t i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++) {
        const char *name;
        json_t *read;
        json_object_foreach(json_object_get(r, keywords[i]), name, read) {
            const json_t *written = json_object_get(json_object_get(w, keywords[i]), name);
            if (!steps_charge_within_limit(self, 1 + strlen(name) / STEP_BYTES) ||
                !(json_is_array(read)
                      ? names_are_compatible(self, written, read, NULL, "DEPENDENCY_ADDED")
                      : child_is_compatible(self, keywords[i], name, written, read)))
                return false;
        }
    }
    return properties_are_compatible(self, w, r) &&
           names_are_compatible(self, json_object_get(w, "required"),
                                json_object_get(r, "required"), json_object_get(r, "properties"),
                                "REQUIRED_ATTRIBUTE_ADDED");
}

// ARRAYS

static const json_t *item_at(const json_t *schema, size_t index) {
    const json_t *item = json_array_get(registry_json_tuple_of(schema), index);
    return item ? item : registry_json_rest_of(schema);
}

static bool array_is_compatible(struct comparison *self, const json_t *w, const json_t *r) {
    const size_t written = json_array_size(registry_json_tuple_of(w));
    const size_t read = json_array_size(registry_json_tuple_of(r));
    for (size_t i = 0; i <= written || i <= read; i++) {
        if (!child_is_compatible(self, "items", "", item_at(w, i), item_at(r, i))) return false;
    }
    return true;
}

// DEMANDS

static bool keywords_are_compatible(struct comparison *self, const json_t *w, const json_t *r,
                                    unsigned types) {
    const json_t *type = json_object_get(r, "type"), *excluded = json_object_get(r, "not");
    const unsigned lost = type ? types & ~registry_json_types(type) : 0;
    if (lost)
        return mismatch_fail(self, lost == JS_FRACTION ? "TYPE_NARROWED" : "TYPE_CHANGED", "");
    if (excluded && !json_object_get(w, "not"))
        return mismatch_fail(self, "NOT_TYPE_EXTENDED", "not");
    return (!excluded ||
            child_is_compatible(self, "not", "", excluded, json_object_get(w, "not"))) &&
           enum_is_compatible(self, w, r, types) && limits_are_compatible(self, w, r, types) &&
           (!(types & JS_OBJECT) || object_is_compatible(self, w, r)) &&
           (!(types & JS_ARRAY) || array_is_compatible(self, w, r));
}

// Each type of the writer may be accepted by a different branch.
static bool branch_is_compatible(struct comparison *self, const json_t *w, const json_t *branches,
                                 unsigned types) {
    for (unsigned type = 1; type <= types; type <<= 1) {
        bool is_met = !(type & types);
        for (size_t i = 0;
             !is_met && i < json_array_size(branches) && steps_charge_within_limit(self, 0); i++)
            is_met = is_compatible(
                self, (struct request){w, json_array_get(branches, i), type, ALL_OF_IT});
        if (!is_met) return mismatch_fail(self, "SUM_TYPE_NARROWED", "");
    }
    return true;
}

static bool writer_branches_are_compatible(struct comparison *self, struct request request,
                                           const char *keyword) {
    const json_t *branches = json_object_get(request.w, keyword);
    for (size_t i = 0; i < json_array_size(branches); i++) {
        request.w = json_array_get(branches, i);
        if (!is_compatible(self, request)) return false;
    }
    return branches != NULL;
}

static bool writer_meets_demand(struct comparison *self, struct request q) {
    const json_t *parts = json_object_get(q.w, "allOf");
    q.types &= writer_types(self, q.w);
    if (!q.types) return true;
    if (q.demand == OWN_KEYWORDS ? keywords_are_compatible(self, q.w, q.r, q.types)
                                 : branch_is_compatible(self, q.w, q.r, q.types))
        return true;
    for (size_t i = 0; i < json_array_size(parts) && steps_charge_within_limit(self, 0); i++) {
        if (is_compatible(self, (struct request){json_array_get(parts, i), q.r, q.types, q.demand}))
            return true;
    }
    return writer_branches_are_compatible(self, q, "anyOf") ||
           writer_branches_are_compatible(self, q, "oneOf");
}

static bool writer_meets_all_demands(struct comparison *self, struct request q) {
    const json_t *parts = json_object_get(q.r, "allOf");
    const json_t *any = json_object_get(q.r, "anyOf"), *one = json_object_get(q.r, "oneOf");
    for (size_t i = 0; i < json_array_size(parts); i++) {
        if (!is_compatible(self,
                           (struct request){q.w, json_array_get(parts, i), q.types, ALL_OF_IT}))
            return false;
    }
    return writer_meets_demand(self, (struct request){q.w, q.r, q.types, OWN_KEYWORDS}) &&
           (!any || is_compatible(self, (struct request){q.w, any, q.types, ANY_BRANCH})) &&
           (!one || is_compatible(self, (struct request){q.w, one, q.types, ANY_BRANCH}));
}

static const json_t *unevaluated_rewrite_cached(struct comparison *self, const json_t *node,
                                                bool is_writer) {
    const uintptr_t key = (uintptr_t)node | is_writer;
    json_t *closed = json_object_getn(self->closed, (const char *)&key, sizeof(key));
    if (closed || !steps_charge_within_limit(self, 0)) return closed;
    closed = registry_json_rewrite_unevaluated(node, self->targets, is_writer, &self->steps);
    json_object_setn_new_nocheck(self->closed, (const char *)&key, sizeof(key), closed);
    return closed;
}

// Ignores the keywords beside a $ref, as drafts up to 7 do, unless unevaluatedProperties or
// unevaluatedItems is among them. Returns NULL if the steps are used up.
static const json_t *ref_follow(struct comparison *self, const json_t *node, bool is_writer) {
    for (;;) {
        if (json_object_get(node, "unevaluatedProperties") ||
            json_object_get(node, "unevaluatedItems"))
            return unevaluated_rewrite_cached(self, node, is_writer);
        const json_t *target = registry_json_target_of(self->targets, node);
        if (!target) return node;
        node = target;
    }
}

static bool is_compatible(struct comparison *self, struct request q) {
    q.w = ref_follow(self, q.w, true);
    q.r = ref_follow(self, q.r, false);
    if (self->depth >= DEPTH_MAX) steps_charge_within_limit(self, STEPS_MAX);
    if (!steps_charge_within_limit(self, 1)) return false;
    if (json_is_false(q.w) || json_is_true(q.r)) return true;
    if (json_is_false(q.r)) return mismatch_fail(self, "SCHEMA_CLOSED", "");
    const char *key = (const char *)&q;
    const bool is_known = json_object_getn(self->assumed, key, sizeof(q));
    json_object_setn_nocheck(self->assumed, key, sizeof(q), json_boolean(is_known));
    if (is_known) return true;
    const size_t before = self->order.size;
    rt_buf_append(&self->order, RT_BYTES(&q, sizeof(q)));
    self->depth++;
    const bool result =
        q.demand == ALL_OF_IT ? writer_meets_all_demands(self, q) : writer_meets_demand(self, q);
    self->depth--;
    if (result) return true;
    // The assumption was wrong. If it was used, the later results may rest on it, and are dropped.
    const bool was_used = json_is_true(json_object_getn(self->assumed, key, sizeof(q)));
    json_object_deln(self->assumed, key, sizeof(q));
    for (; was_used && self->order.size > before; self->order.size -= sizeof(q))
        json_object_deln(self->assumed,
                         (const char *)self->order.data + self->order.size - sizeof(q), sizeof(q));
    return false;
}

rt_err registry_json_can_read(struct registry_schema *reader, struct registry_schema *writer,
                              struct rt_why *why) {
    struct comparison self = {.targets = {reader->index, writer->index},
                              .closed = json_object(),
                              .assumed = json_object(),
                              .why = why};
    const bool result =
        is_compatible(&self, (struct request){writer->root, reader->root, JS_ANY, ALL_OF_IT});
    json_decref(self.closed);
    json_decref(self.assumed);
    rt_buf_fini(&self.order);
    rt_buf_fini(&self.path);
    if (self.steps > STEPS_MAX)
        return rt_why_set(why, RT_EUNSUPPORTED, "The schemas are too large to be compared");
    return result ? RT_OK : RT_EUNSUPPORTED;
}
