#include "runtime/json/write.h"

#include "runtime/utf8.h"

json_t *rt_json_string(struct rt_bytes text) {
    json_t *string = json_stringn(text.size ? (const char *)text.data : "", text.size);
    if (string) return string;
    struct rt_buf mended = {0};
    while (text.size) {
        size_t valid = rt_utf8_valid_size(text);
        rt_buf_append(&mended, valid ? RT_BYTES(text.data, valid) : RT_BYTES_LITERAL("\ufffd"));
        text = rt_bytes_skip(text, valid ? valid : 1);
    }
    string = json_stringn((const char *)mended.data, mended.size);
    rt_buf_fini(&mended);
    return string;
}

json_t *rt_json_set(json_t *object, struct rt_bytes name, json_t *value) {
    json_t *key = rt_json_string(name);
    json_object_setn_new_nocheck(object, json_string_value(key), json_string_length(key), value);
    json_decref(key);
    return value;
}

void rt_json_set_text(json_t *object, const char *name, struct rt_bytes value) {
    json_object_set_new(object, name, rt_json_string(value));
}

void rt_json_set_number(json_t *object, const char *name, int64_t value) {
    json_object_set_new(object, name, json_integer(value));
}

void rt_json_set_bool(json_t *object, const char *name, bool value) {
    json_object_set_new(object, name, json_boolean(value));
}

// Whether the text is ASCII that stands for itself in a JSON string.
static bool is_plain(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') return false;
    }
    return true;
}

void rt_json_print_string(struct rt_bytes text, struct rt_buf *out) {
    if (is_plain(text)) {
        rt_buf_append(out, RT_BYTES_LITERAL("\""));
        rt_buf_append(out, text);
        return rt_buf_append(out, RT_BYTES_LITERAL("\""));
    }
    json_t *string = rt_json_string(text);
    rt_json_print(string, out);
    json_decref(string);
}

static void indented_print(const json_t *value, int indent, struct rt_buf *out) {
    const char *key;
    const json_t *item;
    size_t i = 0, size;
    if (json_is_object(value)) {
        rt_buf_print(out, "{");
        json_object_keylen_foreach((json_t *)value, key, size, item) {
            rt_buf_print(out, "%s\n%*s", i++ ? "," : "", indent + 2, "");
            rt_json_print_string(RT_BYTES(key, size), out);
            rt_buf_print(out, " : ");
            indented_print(item, indent + 2, out);
        }
        rt_buf_print(out, "%s%*s}", i ? "\n" : "", i ? indent : 1, "");
    } else if (json_is_array(value)) {
        rt_buf_print(out, "[");
        json_array_foreach(value, i, item) {
            rt_buf_print(out, i ? ", " : " ");
            indented_print(item, indent, out);
        }
        rt_buf_print(out, " ]");
    } else if (json_is_real(value)) {
        char text[32];
        size = json_dumpb(value, text, sizeof(text), JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        rt_buf_append(out, RT_BYTES(text, size));
    } else {
        rt_json_print(value, out);
    }
}

void rt_json_print_indented(const json_t *value, struct rt_buf *out) {
    indented_print(value, 0, out);
}
