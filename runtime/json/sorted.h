// JSON as a text that does not depend on the order of members. Digests of it are stored, so the
// text must not change between releases.
#ifndef GEMINGA_RUNTIME_JSON_SORTED_H
#define GEMINGA_RUNTIME_JSON_SORTED_H

#include "runtime/json/json.h"

void rt_json_print_sorted(const json_t *value, struct rt_buf *out);

#endif
