// Parses the bodies of requests to the admin endpoints. No I/O.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_ADMIN_JSON_H
#define GEMINGA_BOOKIE_SERVER_NODE_ADMIN_JSON_H

#include "runtime/bytes.h"

struct bookie_json_flag {
    const char *name;
    bool is_given, value;
};
// Parses an object whose members are true, false, "true" or "false". Ignores members that are not
// in `flags`. An empty body is an empty object. Returns false if the body is not such an object.
bool bookie_json_flags(struct rt_bytes body, struct bookie_json_flag *flags, size_t count);
// Parses an object whose only member is `name`, a number from 0 to INT32_MAX.
bool bookie_json_only_number(struct rt_bytes body, const char *name, int32_t *value);

#endif
