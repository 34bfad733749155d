// The end of a text. Pure.
#ifndef GEMINGA_RUNTIME_TEXT_SUFFIX_H
#define GEMINGA_RUNTIME_TEXT_SUFFIX_H

#include "runtime/bytes.h"

static inline bool rt_bytes_ends_with(struct rt_bytes text, const char *suffix) {
    const struct rt_bytes end = rt_bytes_of(suffix);
    return text.size >= end.size && rt_bytes_equal(rt_bytes_skip(text, text.size - end.size), end);
}

#endif
