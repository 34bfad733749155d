// Parsing with jansson's own flags and errors.
#ifndef GEMINGA_RUNTIME_JSON_LOAD_H
#define GEMINGA_RUNTIME_JSON_LOAD_H

#include <jansson.h>

#include "runtime/bytes.h"

// Returns the same value or error as json_loadb(), but reads messages many times faster. `flags`
// may have JSON_DECODE_ANY, JSON_ALLOW_NUL and JSON_REJECT_DUPLICATES. `error` may be NULL, and is
// meaningful only if NULL is returned.
json_t *rt_json_load(struct rt_bytes text, size_t flags, json_error_t *error);

#endif
