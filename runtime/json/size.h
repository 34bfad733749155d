// A limit on the number of values in JSON from clients. A value may be only two bytes of text, but
// costs the parser about 100 bytes and 200 ns.
#ifndef GEMINGA_RUNTIME_JSON_SIZE_H
#define GEMINGA_RUNTIME_JSON_SIZE_H

#include "runtime/bytes.h"

enum { RT_JSON_VALUES_MAX = 100000 };

// An empty array or object counts as two values. `text` is the UTF-8 that the parser would get.
size_t rt_json_count_values(struct rt_bytes text);
// Whether the text has more than RT_JSON_VALUES_MAX values.
bool rt_json_is_too_large(struct rt_bytes text);

#endif
