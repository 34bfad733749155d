// Jansson's lexer takes several function calls for each byte, and most bytes of a message are in
// strings. So the usual document is built here. This reader never refuses a text: at anything
// invalid or rare it gives up, and then jansson parses the whole text and words the error.
//
// A function that returns NULL or false gives up.
#include "runtime/json/load.h"

#include <assert.h>
#include <string.h>

#include "runtime/json/strings.h"
#include "runtime/utf8.h"

enum { DEPTH_MAX = 32 };
enum { DIGITS_MAX = 18 };  // such an integer cannot overflow

struct loading {
    struct rt_bytes rest;
    struct rt_buf scratch;  // for unescaping
    bool allows_nul;
};

static void blanks_skip(struct loading *self) {
    struct rt_bytes text = self->rest;
    while (text.size && (text.data[0] == ' ' || text.data[0] == '\t' || text.data[0] == '\r' ||
                         text.data[0] == '\n'))
        text = rt_bytes_skip(text, 1);
    self->rest = text;
}

static bool char_take(struct loading *self, uint8_t c) {
    blanks_skip(self);
    if (!self->rest.size || self->rest.data[0] != c) return false;
    self->rest = rt_bytes_skip(self->rest, 1);
    return true;
}

// The opening quote has been taken.
static bool literal_take(struct loading *self, struct rt_json_literal *literal) {
    if (!rt_json_find_literal(self->rest, literal)) return false;
    self->rest = rt_bytes_skip(self->rest, literal->body.size + 1);
    return !literal->has_controls && rt_utf8_valid_size(literal->body) == literal->body.size;
}

static json_t *string_take(struct loading *self) {
    struct rt_json_literal literal;
    if (!literal_take(self, &literal)) return NULL;
    struct rt_bytes value = literal.body;
    if (literal.has_escapes) {
        rt_buf_reserve(&self->scratch, value.size);
        const struct rt_json_unescaped result = rt_json_unescape(value, self->scratch.data);
        if (!result.is_valid || result.has_lone_surrogate) return NULL;
        value = RT_BYTES(self->scratch.data, result.size);
        if (!self->allows_nul && memchr(value.data, 0, value.size)) return NULL;
    }
    return json_stringn_nocheck((const char *)value.data, value.size);
}

// Jansson reads a number that has a sign, a fraction, an exponent, a leading zero or many digits.
static json_t *number_take(struct loading *self) {
    const struct rt_bytes text = self->rest;
    json_int_t number = 0;
    size_t digits = 0;
    while (digits < text.size && digits < DIGITS_MAX && text.data[digits] >= '0' &&
           text.data[digits] <= '9')
        number = number * 10 + (text.data[digits++] - '0');
    size_t size = digits;
    while (size < text.size && text.data[size] && strchr("0123456789+-.eE", text.data[size]))
        size++;
    if (!size) return NULL;
    self->rest = rt_bytes_skip(text, size);
    if (size == digits && (size == 1 || text.data[0] != '0')) return json_integer(number);
    return json_loadb((const char *)text.data, size, JSON_DECODE_ANY, NULL);
}

static json_t *value_take(struct loading *self, unsigned depth);

// Gives up at a name with escapes, and at a repeated name, which the flags may forbid.
static bool member_take(struct loading *self, json_t *object, unsigned depth) {
    struct rt_json_literal name;
    if (!char_take(self, '"') || !literal_take(self, &name) || name.has_escapes ||
        !char_take(self, ':'))
        return false;
    const size_t count = json_object_size(object);
    return !json_object_setn_new_nocheck(object, (const char *)name.body.data, name.body.size,
                                         value_take(self, depth)) &&
           json_object_size(object) > count;
}

// Fills an empty object or array, whose opening bracket has been taken.
static json_t *items_take(struct loading *self, json_t *container, unsigned depth) {
    const bool is_object = json_is_object(container);
    const uint8_t closing = is_object ? '}' : ']';
    if (char_take(self, closing)) return container;
    while (is_object ? member_take(self, container, depth)
                     : !json_array_append_new(container, value_take(self, depth))) {
        if (char_take(self, closing)) return container;
        if (!char_take(self, ',')) break;
    }
    json_decref(container);
    return NULL;
}

static json_t *value_take(struct loading *self, unsigned depth) {
    if (depth > DEPTH_MAX) return NULL;
    if (char_take(self, '"')) return string_take(self);
    if (char_take(self, '{')) return items_take(self, json_object(), depth + 1);
    if (char_take(self, '[')) return items_take(self, json_array(), depth + 1);
    if (self->rest.size && self->rest.data[0] <= '9') return number_take(self);
    if (rt_bytes_strip(&self->rest, "true")) return json_true();
    if (rt_bytes_strip(&self->rest, "false")) return json_false();
    return rt_bytes_strip(&self->rest, "null") ? json_null() : NULL;
}

json_t *rt_json_load(struct rt_bytes text, size_t flags, json_error_t *error) {
    assert(!(flags & ~(size_t)(JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES)));
    struct loading self = {.rest = text, .allows_nul = flags & JSON_ALLOW_NUL};
    json_t *value = value_take(&self, 0);
    blanks_skip(&self);
    rt_buf_fini(&self.scratch);
    const bool is_allowed =
        (flags & JSON_DECODE_ANY) || json_is_object(value) || json_is_array(value);
    if (value && is_allowed && !self.rest.size) return value;
    json_decref(value);
    return json_loadb(text.size ? (const char *)text.data : "", text.size, flags, error);
}
