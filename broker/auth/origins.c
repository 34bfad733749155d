#include "broker/auth/origins.h"

#include <stdlib.h>

#include "broker/records/partitions.h"
#include "runtime/utf8.h"

enum { NAME_BYTES_MAX = 64 << 10 };  // of all origins of a topic

static struct broker_origin origin_of(struct rt_bytes text, const json_t *value) {
    struct broker_origin origin = {text, text, .is_in_letters = json_is_true(value)};
    if (broker_name_parse(text, &origin.topic))
        origin.topic = (struct broker_name){0};
    else
        origin.space = broker_name_namespace(&origin.topic);
    return origin;
}

static int origin_compare(const void *a, const void *b) {
    const struct broker_origin *x = a, *y = b;
    return rt_bytes_compare(x->text, y->text);
}

static rt_err origins_parse(struct rt_bytes key, const json_t *json, struct rt_arena *arena,
                            void **value, struct rt_why *why) {
    struct broker_origins *origins =
        rt_arena_alloc(arena, sizeof(*origins) + json_object_size(json) * sizeof(*origins->items));
    const char *text;
    json_t *member;
    (void)key;
    origins->count = 0;
    json_object_foreach((json_t *)json, text, member) {
        if (!*text || !json_is_boolean(member))
            return rt_why_set(why, RT_EINVAL, "An origin is a name with true or false");
        origins->items[origins->count++] =
            origin_of(rt_arena_copy(arena, rt_bytes_of(text)), member);
    }
    qsort(origins->items, origins->count, sizeof(*origins->items), origin_compare);
    *value = origins;
    return RT_OK;
}

const struct broker_table_form broker_origins_form = {.parse = origins_parse};

struct rt_bytes broker_origins_key(const struct broker_name *topic) {
    struct rt_bytes key = broker_name_base_local(topic);
    if (key.size > BROKER_TABLE_KEY_BYTES_MAX)
        key.size = rt_utf8_valid_size(RT_BYTES(key.data, BROKER_TABLE_KEY_BYTES_MAX));
    return key;
}

rt_err broker_origins_find(const struct broker_tables *tables, const struct broker_name *topic,
                           const struct broker_origins **origins) {
    const struct broker_entry *entry = NULL;
    const rt_err err =
        broker_tables_find(tables, BROKER_TABLE_ORIGINS, broker_name_namespace(topic),
                           broker_origins_key(topic), &entry);
    *origins = err ? NULL : entry->value;
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static bool has_origin(const struct broker_origins *origins, struct rt_bytes text,
                       bool is_in_letters) {
    const struct broker_origin wanted = {.text = text};
    const struct broker_origin *found =
        bsearch(&wanted, origins->items, origins->count, sizeof(wanted), origin_compare);
    return found && (is_in_letters || !found->is_in_letters);
}

bool broker_origins_cover(const struct broker_origins *origins,
                          const struct broker_origin *origin) {
    return origins && (has_origin(origins, origin->text, origin->is_in_letters) ||
                       has_origin(origins, origin->space, origin->is_in_letters));
}

void broker_origin_add(json_t *value, struct rt_bytes text, bool is_in_letters) {
    if (!json_is_false(json_object_getn(value, (const char *)text.data, text.size)))
        json_object_setn_nocheck(value, (const char *)text.data, text.size,
                                 json_boolean(is_in_letters));
}

void broker_origins_unite(json_t **value, json_t *added) {
    const char *text;
    json_t *member;
    size_t bytes = 0;
    if (!*value) *value = json_object();
    json_object_foreach(added, text, member)
        broker_origin_add(*value, rt_bytes_of(text), json_is_true(member));
    json_object_foreach(*value, text, member) bytes += strlen(text);
    if (bytes <= NAME_BYTES_MAX) return;
    json_t *spaces = json_object();
    json_object_foreach(*value, text, member)
        broker_origin_add(spaces, origin_of(rt_bytes_of(text), member).space, json_is_true(member));
    json_decref(*value);
    *value = spaces;
}
