#include "runtime/json/json.h"

#include <string.h>

#include "runtime/json/find.h"
#include "runtime/json/load.h"
#include "runtime/json/size.h"
#include "runtime/json/sorted.h"
#include "runtime/json/strings.h"
#include "runtime/utf8.h"

static bool is_blank(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c != ' ' && c != '\t' && c != '\r' && c != '\n') return false;
    }
    return true;
}

size_t rt_json_count_values(struct rt_bytes text) {
    size_t values = 1;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        struct rt_json_literal literal;
        values += c == ',' || c == '[' || c == '{';
        if (c != '"') continue;
        if (!rt_json_find_literal(rt_bytes_skip(text, i + 1), &literal)) break;
        i += literal.body.size + 1;
    }
    return values;
}

bool rt_json_is_too_large(struct rt_bytes text) {
    return text.size >= RT_JSON_VALUES_MAX && rt_json_count_values(text) > RT_JSON_VALUES_MAX;
}

static rt_err text_parse(struct rt_bytes text, size_t flags, json_t **value, struct rt_why *why) {
    json_error_t error;
    *value = NULL;
    if (is_blank(text)) return RT_OK;
    json_t *parsed = rt_json_load(text, flags, &error);
    if (!parsed) {
        return rt_why_set(why, RT_EINVAL, "malformed JSON at line %d, column %d: %s", error.line,
                          error.column, error.text);
    }
    if (json_is_null(parsed))
        json_decref(parsed);
    else
        *value = parsed;
    return RT_OK;
}

rt_err rt_json_parse(struct rt_bytes text, json_t **value, struct rt_why *why) {
    return text_parse(text, JSON_DECODE_ANY, value, why);
}

rt_err rt_json_parse_content(struct rt_bytes text, json_t **value, struct rt_why *why) {
    return text_parse(text, JSON_DECODE_ANY | JSON_ALLOW_NUL, value, why);
}

static int dump_append(const char *text, size_t size, void *out) {
    rt_buf_append(out, RT_BYTES(text, size));
    return 0;
}

static void object_print(const json_t *object, struct rt_buf *out) {
    const char *key;
    const json_t *item;
    size_t count = 0, size;
    rt_buf_append(out, RT_BYTES_LITERAL("{"));
    json_object_keylen_foreach((json_t *)object, key, size, item) {
        if (count++) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_json_print_string(RT_BYTES(key, size), out);
        rt_buf_append(out, RT_BYTES_LITERAL(":"));
        rt_json_print(item, out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("}"));
}

static void array_print(const json_t *array, struct rt_buf *out) {
    rt_buf_append(out, RT_BYTES_LITERAL("["));
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (i) rt_buf_append(out, RT_BYTES_LITERAL(","));
        rt_json_print(json_array_get(array, i), out);
    }
    rt_buf_append(out, RT_BYTES_LITERAL("]"));
}

// The text equals that of jansson's JSON_COMPACT, whose escaping is several times slower.
void rt_json_print(const json_t *value, struct rt_buf *out) {
    if (json_is_object(value))
        object_print(value, out);
    else if (json_is_array(value))
        array_print(value, out);
    else if (json_is_string(value))
        rt_json_print_string(RT_BYTES(json_string_value(value), json_string_length(value)), out);
    else if (json_is_integer(value))
        rt_json_print_number(json_integer_value(value), out);
    else if (json_is_boolean(value))
        rt_buf_append(out, rt_bytes_of(json_is_true(value) ? "true" : "false"));
    else if (!json_is_real(value) || json_dump_callback(value, dump_append, out, JSON_ENCODE_ANY))
        rt_buf_append(out, RT_BYTES_LITERAL("null"));
}

void rt_json_print_sorted(const json_t *value, struct rt_buf *out) {
    json_dump_callback(value, dump_append, out, JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS);
}

const char *rt_json_text_of(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

const char *rt_json_find_member(struct rt_bytes json, const char *name, struct rt_arena *arena) {
    json_t *object;
    struct rt_buf text = {0};
    if (rt_json_parse_content(json, &object, NULL)) return NULL;
    const json_t *value = json_object_get(object, name);
    const char *string = json_string_value(value), *found = NULL;
    if (json_is_number(value)) {
        rt_json_print(value, &text);
        found = rt_arena_text(arena, rt_buf_bytes(&text));
    } else if (string && strlen(string) == json_string_length(value)) {
        found = rt_arena_text(arena, rt_bytes_of(string));
    }
    rt_buf_fini(&text);
    json_decref(object);
    return found;
}

bool rt_json_has_text(const json_t *list, const char *text) {
    size_t i;
    const json_t *item;
    json_array_foreach(list, i, item) {
        if (json_is_string(item) && strcmp(json_string_value(item), text) == 0) return true;
    }
    return false;
}

json_t *rt_json_text(struct rt_bytes text) {
    if (rt_utf8_valid_size(text) == text.size)
        return json_stringn_nocheck(text.size ? (const char *)text.data : "", text.size);
    struct rt_buf mended = {0};
    while (text.size) {
        size_t valid = rt_utf8_valid_size(text);
        rt_buf_append(&mended, valid ? RT_BYTES(text.data, valid) : RT_BYTES_LITERAL("\ufffd"));
        text = rt_bytes_skip(text, valid ? valid : 1);
    }
    json_t *string = json_stringn_nocheck((const char *)mended.data, mended.size);
    rt_buf_fini(&mended);
    return string;
}
