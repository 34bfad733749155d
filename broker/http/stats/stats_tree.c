#include "broker/http/stats/stats_tree.h"

#include <math.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "runtime/json/write.h"
#include "runtime/utf8.h"

// BUILDING

static struct stats_value *value_new(struct rt_arena *arena, const char *key,
                                     enum stats_kind kind) {
    struct stats_value *value = rt_arena_alloc(arena, sizeof(*value));
    *value = (struct stats_value){.key = key, .kind = kind, .arena = arena};
    return value;
}

struct stats_value *stats_new(struct rt_arena *arena) {
    return value_new(arena, NULL, STATS_OBJECT);
}

static void append(struct stats_value *parent, struct stats_value *value) {
    *(parent->last ? &parent->last->next : &parent->first) = value;
    parent->last = value;
}

struct stats_value *stats_add(struct stats_value *parent, const char *key, enum stats_kind kind) {
    append(parent, value_new(parent->arena, key, kind));
    return parent->last;
}

static void key_copy(struct stats_value *member, struct rt_arena *arena) {
    member->key = rt_arena_text(arena, rt_bytes_of(member->key));
    member->has_copied_key = true;
}

struct stats_value *stats_add_named(struct stats_value *object, const char *name,
                                    enum stats_kind kind) {
    key_copy(stats_add(object, name, kind), object->arena);
    return object->last;
}

static int64_t clamp_to_int64(uint64_t count) {
    return count > INT64_MAX ? INT64_MAX : (int64_t)count;
}

void stats_count(struct stats_value *parent, const char *key, uint64_t value) {
    stats_integer(parent, key, clamp_to_int64(value));
}

void stats_integer(struct stats_value *parent, const char *key, int64_t value) {
    stats_add(parent, key, STATS_INTEGER)->integer = value;
}

void stats_real(struct stats_value *parent, const char *key, double value) {
    if (isfinite(value)) stats_add(parent, key, STATS_REAL)->real = value;
}

void stats_bool(struct stats_value *parent, const char *key, bool value) {
    stats_add(parent, key, STATS_BOOL)->is_true = value;
}

static void json_add(struct stats_value *parent, const char *key, json_t *value) {
    if (json_is_object(value)) {
        stats_import_members(stats_add(parent, key, STATS_OBJECT), value);
    } else if (json_is_array(value)) {
        struct stats_value *array = stats_add(parent, key, STATS_ARRAY);
        for (size_t i = 0; i < json_array_size(value); i++)
            json_add(array, NULL, json_array_get(value, i));
    } else if (json_is_string(value)) {
        stats_add(parent, key, STATS_TEXT)->text = rt_arena_copy(
            parent->arena, RT_BYTES(json_string_value(value), json_string_length(value)));
    } else if (json_is_integer(value)) {
        stats_integer(parent, key, json_integer_value(value));
    } else if (json_is_real(value)) {
        stats_real(parent, key, json_real_value(value));
    } else if (json_is_boolean(value)) {
        stats_bool(parent, key, json_is_true(value));
    } else {
        stats_add(parent, key, STATS_NULL);
    }
}

void stats_import(struct stats_value *parent, const char *key, json_t *value) {
    if (value) json_add(parent, key, value);
    json_decref(value);
}

void stats_import_members(struct stats_value *object, json_t *members) {
    const char *key;
    json_t *value;
    json_object_foreach(members, key, value) {
        json_add(object, key, value);
        key_copy(object->last, object->arena);
    }
}

void stats_text(struct stats_value *parent, const char *key, struct rt_bytes value) {
    if (value.size && (rt_utf8_valid_size(value) < value.size || memchr(value.data, 0, value.size)))
        return stats_import(parent, key, field_text_json(value));
    stats_add(parent, key, STATS_TEXT)->text = rt_arena_copy(parent->arena, value);
}

// CHANGING

struct stats_value *stats_find(const struct stats_value *object, const char *key) {
    stats_each (member, object) {
        if (strcmp(member->key, key) == 0) return member;
    }
    return NULL;
}

void stats_count_set(struct stats_value *object, const char *key, uint64_t value) {
    struct stats_value *member = stats_find(object, key);
    if (!member) return stats_count(object, key, value);
    member->kind = STATS_INTEGER;
    member->integer = clamp_to_int64(value);
}

void stats_join(struct stats_value *object, const struct stats_value *other) {
    if (!other->first) return;
    append(object, other->first);
    object->last = other->last;
}

void stats_filter(struct stats_value *object, bool (*keeps)(void *context, const char *key),
                  void *context) {
    struct stats_value *member = object->first;
    object->first = object->last = NULL;
    while (member) {
        struct stats_value *next = member->next;
        member->next = NULL;
        if (keeps(context, member->key)) append(object, member);
        member = next;
    }
}

// PRINTING

static void char_print(char c, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES(&c, 1));
}

static void real_print(double value, struct rt_buf *out) {
    if (value == 0) return rt_buf_append(out, RT_BYTES_LITERAL("0.0"));
    json_t *real = json_real(value);
    rt_json_print(real, out);
    json_decref(real);
}

static void key_print(const struct stats_value *member, struct rt_buf *out) {
    if (member->has_copied_key) {
        rt_json_print_string(rt_bytes_of(member->key), out);
    } else {
        char_print('"', out);
        rt_buf_append(out, rt_bytes_of(member->key));
        char_print('"', out);
    }
    char_print(':', out);
}

static void integer_print(int64_t value, struct rt_buf *out) {
    char digits[sizeof("-9223372036854775808")];
    size_t at = sizeof(digits);
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    do {
        digits[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest);
    if (value < 0) digits[--at] = '-';
    rt_buf_append(out, RT_BYTES(digits + at, sizeof(digits) - at));
}

static void items_print(const struct stats_value *parent, struct rt_buf *out) {
    const bool is_object = parent->kind == STATS_OBJECT;
    char_print(is_object ? '{' : '[', out);
    stats_each (item, parent) {
        if (is_object) key_print(item, out);
        stats_print(item, out);
        if (item->next) char_print(',', out);
    }
    char_print(is_object ? '}' : ']', out);
}

void stats_print(const struct stats_value *value, struct rt_buf *out) {
    switch (value->kind) {
    case STATS_NULL: return rt_buf_append(out, RT_BYTES_LITERAL("null"));
    case STATS_BOOL: return rt_buf_append(out, rt_bytes_of(value->is_true ? "true" : "false"));
    case STATS_INTEGER: return integer_print(value->integer, out);
    case STATS_REAL: return real_print(value->real, out);
    case STATS_TEXT: return rt_json_print_string(value->text, out);
    case STATS_PRINTED: return rt_buf_append(out, value->text);
    case STATS_OBJECT:
    case STATS_ARRAY: return items_print(value, out);
    }
}
