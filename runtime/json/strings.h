// The text form of JSON strings and integers. Strings are searched 16 bytes at a time. Pure.
#ifndef GEMINGA_RUNTIME_JSON_STRINGS_H
#define GEMINGA_RUNTIME_JSON_STRINGS_H

#include "runtime/bytes.h"

// Appends the text in quotes. Each byte that is not valid UTF-8 becomes U+FFFD.
void rt_json_print_string(struct rt_bytes text, struct rt_buf *out);
void rt_json_print_number(int64_t number, struct rt_buf *out);

// A string as it is written in a document.
struct rt_json_literal {
    struct rt_bytes body;  // between the quotes
    bool has_escapes;
    bool has_controls;  // unescaped bytes below 0x20, which RFC 8259 forbids
};
// `text` begins behind the opening quote. Returns false if the closing quote is missing.
bool rt_json_find_literal(struct rt_bytes text, struct rt_json_literal *literal);

struct rt_json_unescaped {
    size_t size;
    bool is_valid;            // false: an escape sequence is unknown or incomplete
    bool has_lone_surrogate;  // it was replaced by U+FFFD
};
// Writes the value of a literal's body to `out`, which has room for body.size bytes.
struct rt_json_unescaped rt_json_unescape(struct rt_bytes body, uint8_t *out);

#endif
