#include <stdlib.h>
#include <string.h>

#include "cli/apply/apply.h"
#include "cli/users/users.h"
#include "runtime/mem.h"

json_t *apply_json_keep(struct apply *run, json_t *value) {
    json_array_append_new(run->kept, value);
    return value;
}

// SETS

// The key includes the name's length, so that different items never get the same key.
static const char *key_of(struct apply *run, const struct apply_kind *kind,
                          const struct apply_item *parent, const char *name) {
    return rt_arena_print(&run->arena, "%s/%s %zu %s", parent ? parent->key : "", kind->section,
                          strlen(name), name);
}

struct apply_item *apply_item_find(struct apply *run, const struct apply_items *items,
                                   const struct apply_kind *kind, const struct apply_item *parent,
                                   const char *name) {
    const json_t *number = json_object_get(items->numbers, key_of(run, kind, parent, name));
    return number ? items->all[json_integer_value(number)] : NULL;
}

struct apply_item *apply_item_add(struct apply *run, struct apply_items *items,
                                  const struct apply_kind *kind, const struct apply_item *parent,
                                  const char *name, json_t *value) {
    const struct apply_items *others = items == &run->file ? &run->cluster : &run->file;
    const char *key = key_of(run, kind, parent, name);
    const json_t *number = json_object_get(items->numbers, key);
    apply_json_keep(run, value);
    if (number) return items->all[json_integer_value(number)];
    struct apply_item *item = rt_arena_alloc(&run->arena, sizeof(*item));
    *item = (struct apply_item){kind, parent, rt_arena_optional_text(&run->arena, name), key,
                                .value = value};
    number = json_object_get(others->numbers, key);
    if (number) item->twin = others->all[json_integer_value(number)];
    if (number) item->twin->twin = item;
    if (!(items->count & (items->count - 1)))
        items->all = (struct apply_item **)rt_realloc((void *)items->all,
                                                      (2 * items->count + 1) * sizeof(item));
    json_object_set_new_nocheck(items->numbers, key, json_integer((json_int_t)items->count));
    items->all[items->count++] = item;
    return item;
}

static bool is_text_list(const json_t *value) {
    return json_is_string(json_array_get(value, 0));
}

// Sorts lists of strings and drops their duplicates, so that they compare as sets.
rt_err apply_item_complete(struct apply *run, struct apply_item *item,
                           const struct broker_value_shape *shape, struct rt_why *why) {
    const char *name;
    json_t *member;
    if (!item->kind->has_own_parser) {
        json_t *value = broker_value_shape_parse(shape, item->value, why);
        if (!value) return RT_EINVAL;
        item->value = apply_json_keep(run, value);
    }
    if (is_text_list(item->value)) apply_list_sort(run, item->value);
    json_object_foreach(item->value, name, member) {
        if (is_text_list(member)) apply_list_sort(run, member);
    }
    if (item->kind->normalize) item->kind->normalize(run, item);
    return RT_OK;
}

static const struct broker_value_shape *shape_of(const struct apply_item *item) {
    struct apply_mistake none = {0};
    if (item->kind->shape) return item->kind->shape;
    return item->kind->shape_of(&(struct apply_node){APPLY_SCALAR, .key = item->name}, &none);
}

// A value that fails validation is kept unchanged, so it differs from any value that a file can
// have.
struct apply_item *apply_cluster_item_add(struct apply *run, const struct apply_kind *kind,
                                          const struct apply_item *parent, const char *name,
                                          const json_t *value) {
    json_t *copy = apply_json_keep(run, value ? json_deep_copy(value) : json_object());
    struct apply_item read = {kind, parent, name, .value = copy};
    struct rt_why why = {{0}};
    RT_IGNORE(apply_item_complete(run, &read, shape_of(&read), &why));
    struct apply_item *item =
        apply_item_add(run, &run->cluster, kind, parent, read.name, json_incref(read.value));
    item->is_hidden = read.is_hidden;
    return item;
}

json_t *apply_item_without_defaults(struct apply *run, const struct apply_item *item) {
    const struct broker_value_shape *shape = shape_of(item);
    json_t *brief = json_deep_copy(item->value);
    for (const struct broker_value_member *at = shape->members; at && at->name; at++) {
        const json_t *value = json_object_get(brief, at->name);
        if (value && at->fallback && strcmp(apply_value_text(run, value), at->fallback) == 0)
            json_object_del(brief, at->name);
    }
    const json_t *clusters = json_object_get(brief, "allowedClusters");
    if (json_array_size(clusters) == 1 && rt_json_has_text(clusters, run->cluster_name))
        json_object_del(brief, "allowedClusters");
    return brief;
}

// SECTIONS

void apply_section_record(struct apply *run, const struct apply_kind *kind,
                          const struct apply_item *parent) {
    json_object_set_new(run->file.sections, key_of(run, kind, parent, ""), json_true());
    json_object_set_new(run->file.sections, kind->section, json_true());
}

bool apply_has_section(struct apply *run, const struct apply_kind *kind,
                       const struct apply_item *parent) {
    return json_object_get(run->file.sections, key_of(run, kind, parent, "")) != NULL;
}

bool apply_has_kind(const struct apply *run, const struct apply_kind *kind) {
    return json_object_get(run->file.sections, kind->section) != NULL;
}

// NAMES

static const char *full_name(struct apply *run, const struct apply_item *item) {
    if (!item->kind->is_topic) return item->name;
    return rt_arena_print(&run->arena, "%s/%s", item->parent->name, item->name);
}

const char *apply_item_title(struct apply *run, const struct apply_item *item) {
    if (!item->parent || item->kind->is_topic)
        return rt_arena_print(&run->arena, "%s %s", item->kind->noun, full_name(run, item));
    return rt_arena_print(&run->arena, "%s %s of %s", item->kind->noun, item->name,
                          full_name(run, item->parent));
}

const char *apply_item_path(struct apply *run, const struct apply_item *item) {
    if (item->kind->is_topic)
        return rt_arena_print(&run->arena, "persistent/%s/%s", item->parent->name,
                              users_encode(&run->arena, item->name));
    return rt_arena_print(&run->arena, "%s/%s", item->kind->section, item->name);
}

const char *apply_tenant_of(struct apply *run, const struct apply_item *space) {
    return rt_arena_text(&run->arena, RT_BYTES(space->name, strcspn(space->name, "/")));
}

// VALUES

const char *apply_value_text(struct apply *run, const json_t *value) {
    const size_t flags = JSON_ENCODE_ANY | JSON_SORT_KEYS, size = json_dumpb(value, NULL, 0, flags);
    char *text = rt_arena_zero(&run->arena, size + 1, 1);
    json_dumpb(value, text, size, flags);
    return text;
}

struct sorted {
    const char *text;
    json_t *value;
};

static int sorted_compare(const void *a, const void *b) {
    return strcmp(((const struct sorted *)a)->text, ((const struct sorted *)b)->text);
}

void apply_list_sort(struct apply *run, json_t *list) {
    const size_t count = json_array_size(list);
    if (count < 2) return;
    struct sorted *rows = rt_arena_zero(&run->arena, count, sizeof(*rows));
    for (size_t i = 0; i < count; i++) {
        json_t *value = json_incref(json_array_get(list, i));
        rows[i] = (struct sorted){apply_value_text(run, value), value};
    }
    qsort(rows, count, sizeof(*rows), sorted_compare);
    json_array_clear(list);
    for (size_t i = 0; i < count; i++) {
        if (!i || strcmp(rows[i].text, rows[i - 1].text) != 0)
            json_array_append(list, rows[i].value);
        json_decref(rows[i].value);
    }
}
