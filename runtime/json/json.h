// Parses and prints JSON with jansson. Objects keep the order of their members.
#ifndef GEMINGA_RUNTIME_JSON_JSON_H
#define GEMINGA_RUNTIME_JSON_JSON_H

#include <jansson.h>

#include "runtime/bytes.h"

// Parses any JSON value, also a bare "text", 5 or true. `value` is NULL if the text is empty or
// null. Fails with RT_EINVAL, and `why` then has the position of the error.
rt_err rt_json_parse(struct rt_bytes text, json_t **value, struct rt_why *why);
// Like rt_json_parse, for a client's messages, whose strings may contain \u0000.
rt_err rt_json_parse_content(struct rt_bytes text, json_t **value, struct rt_why *why);
void rt_json_print(const json_t *value, struct rt_buf *out);  // NULL is printed as null
// Returns a string. Each byte that is not valid UTF-8 becomes U+FFFD.
json_t *rt_json_text(struct rt_bytes text);
// Returns the member of an object if it is a string, otherwise "".
const char *rt_json_text_of(const json_t *object, const char *key);
// Whether `list` is an array with this string in it.
bool rt_json_has_text(const json_t *list, const char *text);

#endif
