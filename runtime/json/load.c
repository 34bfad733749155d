// Jansson takes several function calls for each byte. Two shortcuts spare it most bytes of
// messages.
//
// A FLAT OBJECT has only strings, integers, booleans, and objects of these. Most messages are such
// objects, and they are built without jansson's parser.
//
// Of any other document, jansson parses an OUTLINE, in which the placeholders "#0", "#1" and so on
// stand for the long strings:
//
//   [{"payload":"SGVsbG8sIHdvcmxkIQ...","key":"a"}]   becomes   [{"payload":"#0","key":"a"}]
//
// Neither shortcut refuses a text. If both give up, jansson parses the original and words the
// error.
#include "runtime/json/load.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/json/strings.h"
#include "runtime/utf8.h"

enum { LONG_SIZE = 24 };  // for a shorter string, a placeholder costs more than it saves
enum { MARK = '#' };

enum { DIGITS_MAX = 18 };  // such an integer cannot overflow

struct loading {
    struct rt_buf scratch;  // for unescaping
    bool allows_nul;
    struct rt_bytes rest;  // of a flat object
    struct rt_buf outline;
    json_t *strings;  // an array, indexed by the placeholders; NULL until the first one
};

static struct rt_bytes blanks_skip(struct rt_bytes text) {
    while (text.size && (text.data[0] == ' ' || text.data[0] == '\t' || text.data[0] == '\r' ||
                         text.data[0] == '\n'))
        text = rt_bytes_skip(text, 1);
    return text;
}

static bool is_valid_as_written(const struct rt_json_literal *literal) {
    return !literal->has_controls && rt_utf8_valid_size(literal->body) == literal->body.size;
}

// Returns NULL for a string that jansson refuses.
static json_t *string_decode(struct loading *self, const struct rt_json_literal *literal) {
    struct rt_bytes value = literal->body;
    if (!is_valid_as_written(literal)) return NULL;
    if (literal->has_escapes) {
        rt_buf_reserve(&self->scratch, value.size);
        const struct rt_json_unescaped result = rt_json_unescape(value, self->scratch.data);
        if (!result.is_valid || result.has_lone_surrogate) return NULL;
        value = RT_BYTES(self->scratch.data, result.size);
        if (!self->allows_nul && memchr(value.data, 0, value.size)) return NULL;
    }
    return json_stringn_nocheck((const char *)value.data, value.size);
}

// FLAT OBJECTS. A function that returns NULL or false gives up.

static bool char_take(struct loading *self, uint8_t c) {
    self->rest = blanks_skip(self->rest);
    if (!self->rest.size || self->rest.data[0] != c) return false;
    self->rest = rt_bytes_skip(self->rest, 1);
    return true;
}

// The opening quote has been taken.
static bool literal_take(struct loading *self, struct rt_json_literal *literal) {
    if (!rt_json_find_literal(self->rest, literal)) return false;
    self->rest = rt_bytes_skip(self->rest, literal->body.size + 1);
    return true;
}

// Takes no sign, fraction or exponent. The caller gives up at what is left of such a number.
static json_t *integer_take(struct loading *self) {
    const struct rt_bytes text = self->rest;
    json_int_t number = 0;
    size_t size = 0;
    while (size < text.size && size < DIGITS_MAX && text.data[size] >= '0' &&
           text.data[size] <= '9')
        number = number * 10 + (text.data[size++] - '0');
    if (!size || (size > 1 && text.data[0] == '0')) return NULL;
    self->rest = rt_bytes_skip(text, size);
    return json_integer(number);
}

static json_t *scalar_take(struct loading *self) {
    struct rt_json_literal literal;
    if (char_take(self, '"'))
        return literal_take(self, &literal) ? string_decode(self, &literal) : NULL;
    json_t *integer = integer_take(self);
    if (integer) return integer;
    if (rt_bytes_strip(&self->rest, "true")) return json_true();
    return rt_bytes_strip(&self->rest, "false") ? json_false() : NULL;
}

static json_t *object_take(struct loading *self, bool is_inner);

// Gives up at a repeated name, which the flags may forbid.
static bool member_take(struct loading *self, json_t *object, bool is_inner) {
    struct rt_json_literal name;
    if (!char_take(self, '"') || !literal_take(self, &name) || name.has_escapes ||
        !is_valid_as_written(&name) || !char_take(self, ':'))
        return false;
    const size_t count = json_object_size(object);
    json_t *value = !is_inner && char_take(self, '{') ? object_take(self, true) : scalar_take(self);
    return !json_object_setn_new_nocheck(object, (const char *)name.body.data, name.body.size,
                                         value) &&
           json_object_size(object) > count;
}

// The opening brace has been taken.
static json_t *object_take(struct loading *self, bool is_inner) {
    json_t *object = json_object();
    if (char_take(self, '}')) return object;
    while (member_take(self, object, is_inner)) {
        if (char_take(self, '}')) return object;
        if (!char_take(self, ',')) break;
    }
    json_decref(object);
    return NULL;
}

static json_t *flat_load(struct loading *self, struct rt_bytes text) {
    self->rest = text;
    json_t *object = char_take(self, '{') ? object_take(self, false) : NULL;
    if (!blanks_skip(self->rest).size) return object;
    json_decref(object);
    return NULL;
}

// OUTLINES

// A short string is replaced too if its value may begin with the mark. So in the parsed outline,
// every value that begins with the mark is a placeholder.
static bool needs_placeholder(struct rt_bytes body) {
    return body.size >= LONG_SIZE || (body.size && (body.data[0] == MARK || body.data[0] == '\\'));
}

// `rest` is the text behind a string.
static bool is_member_name(struct rt_bytes rest) {
    rest = blanks_skip(rest);
    return rest.size && rest.data[0] == ':';
}

static bool placeholder_add(struct loading *self, const struct rt_json_literal *literal) {
    const char mark = MARK;
    if (!self->strings) self->strings = json_array();
    rt_buf_append(&self->outline, RT_BYTES(&mark, 1));
    rt_json_print_number((int64_t)json_array_size(self->strings), &self->outline);
    return json_array_append_new(self->strings, string_decode(self, literal)) == 0;
}

// Returns false if the text has no string to replace, or an invalid one.
static bool outline_make(struct loading *self, struct rt_bytes text) {
    const uint8_t *uncopied = text.data, *end = text.data + text.size;
    for (const uint8_t *at = text.data; at < end;) {
        struct rt_json_literal literal;
        if (*at++ != '"') continue;
        if (!rt_json_find_literal(RT_BYTES(at, (size_t)(end - at)), &literal)) return false;
        at += literal.body.size + 1;
        if (!needs_placeholder(literal.body) || is_member_name(RT_BYTES(at, (size_t)(end - at))))
            continue;
        rt_buf_append(&self->outline, RT_BYTES(uncopied, (size_t)(literal.body.data - uncopied)));
        if (!placeholder_add(self, &literal)) return false;
        uncopied = at - 1;
    }
    if (!self->strings) return false;
    rt_buf_append(&self->outline, RT_BYTES(uncopied, (size_t)(end - uncopied)));
    return true;
}

// Returns the string that `value` stands for, or NULL if it is no placeholder. Placeholders within
// an array or object are replaced in place. Jansson has limited the depth.
static json_t *placeholders_resolve(json_t *value, const json_t *strings) {
    if (json_is_string(value)) {
        const char *text = json_string_value(value);
        return text[0] == MARK ? json_array_get(strings, strtoull(text + 1, NULL, 10)) : NULL;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *string = placeholders_resolve(json_array_get(value, i), strings);
        if (string) json_array_set(value, i, string);
    }
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at)) {
        json_t *string = placeholders_resolve(json_object_iter_value(at), strings);
        if (string) json_object_iter_set(value, at, string);
    }
    return NULL;
}

static json_t *jansson_load(struct rt_bytes text, size_t flags, json_error_t *error) {
    return json_loadb(text.size ? (const char *)text.data : "", text.size, flags, error);
}

static json_t *outline_load(struct loading *self, struct rt_bytes text, size_t flags) {
    if (text.size < LONG_SIZE || !outline_make(self, text)) return NULL;
    json_t *value = jansson_load(rt_buf_bytes(&self->outline), flags, NULL);
    json_t *whole = placeholders_resolve(value, self->strings);
    if (!whole) return value;
    json_decref(value);
    return json_incref(whole);
}

json_t *rt_json_load(struct rt_bytes text, size_t flags, json_error_t *error) {
    assert(!(flags & ~(size_t)(JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES)));
    struct loading self = {.allows_nul = flags & JSON_ALLOW_NUL};
    json_t *value = flat_load(&self, text);
    if (!value) value = outline_load(&self, text, flags);
    json_decref(self.strings);
    rt_buf_fini(&self.outline);
    rt_buf_fini(&self.scratch);
    return value ? value : jansson_load(text, flags, error);
}
