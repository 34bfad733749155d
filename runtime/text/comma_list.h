// Lists in configuration files, whose items are separated by commas. Pure.
#ifndef GEMINGA_RUNTIME_TEXT_COMMA_LIST_H
#define GEMINGA_RUNTIME_TEXT_COMMA_LIST_H

#include "runtime/bytes.h"

// Returns the next item without spaces around it; it is empty at the end of the list.
static inline struct rt_bytes rt_comma_list_next(const char **rest) {
    const char *at = *rest + strspn(*rest, " ,");
    size_t size = strcspn(at, ",");
    *rest = at + size;
    while (size && at[size - 1] == ' ') size--;
    return RT_BYTES(at, size);
}

static inline bool rt_comma_list_has(const char *list, struct rt_bytes wanted) {
    for (struct rt_bytes item = rt_comma_list_next(&list); item.size;
         item = rt_comma_list_next(&list)) {
        if (rt_bytes_equal(item, wanted)) return true;
    }
    return false;
}

#endif
