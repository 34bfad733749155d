// The tenant in the name of a namespace. Pure.
#ifndef GEMINGA_BROKER_NAMES_TENANT_H
#define GEMINGA_BROKER_NAMES_TENANT_H

#include <string.h>

#include "runtime/bytes.h"

// `space` is "tenant/namespace", or a tenant alone. The result borrows from it.
static inline struct rt_bytes broker_tenant_of(struct rt_bytes space) {
    const uint8_t *slash = space.size ? memchr(space.data, '/', space.size) : NULL;
    return slash ? RT_BYTES(space.data, (size_t)(slash - space.data)) : space;
}

#endif
