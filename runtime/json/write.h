// Builds and prints JSON from bytes that need not be UTF-8: each invalid byte becomes U+FFFD.
#ifndef GEMINGA_RUNTIME_JSON_WRITE_H
#define GEMINGA_RUNTIME_JSON_WRITE_H

#include "runtime/json/json.h"
#include "runtime/json/strings.h"

// Set a member of an object. rt_json_set() takes over the value, and returns it.
json_t *rt_json_set(json_t *object, struct rt_bytes name, json_t *value);
void rt_json_set_text(json_t *object, const char *name, struct rt_bytes value);
void rt_json_set_number(json_t *object, const char *name, int64_t value);
void rt_json_set_bool(json_t *object, const char *name, bool value);

// Prints in the layout of Apache's servers and tools: a line for each member, as "name" : value.
void rt_json_print_indented(const json_t *value, struct rt_buf *out);

#endif
