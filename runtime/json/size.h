// A limit for JSON from clients. The parser takes about 100 bytes and 200 ns for each value, which
// may have two bytes of text.
#ifndef GEMINGA_RUNTIME_JSON_SIZE_H
#define GEMINGA_RUNTIME_JSON_SIZE_H

#include "runtime/bytes.h"

enum { RT_JSON_VALUES_MAX = 100000 };

// An empty array or object counts as two. The text is UTF-8, as the parser gets it.
size_t rt_json_count_values(struct rt_bytes text);
// Whether the text has more than RT_JSON_VALUES_MAX values.
bool rt_json_is_too_large(struct rt_bytes text);

#endif
