// Decimal numbers without the cost of printf.
#ifndef GEMINGA_RUNTIME_TEXT_DECIMAL_H
#define GEMINGA_RUNTIME_TEXT_DECIMAL_H

#include "runtime/bytes.h"

enum { RT_DECIMAL_SIZE = 20 };

// Returns the text of a number, which lies in `digits` and has no NUL.
static inline struct rt_bytes rt_decimal_print(int64_t value, char digits[RT_DECIMAL_SIZE]) {
    char *const end = digits + RT_DECIMAL_SIZE, *at = end;
    uint64_t rest = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    do *--at = (char)('0' + rest % 10);
    while (rest /= 10);
    if (value < 0) *--at = '-';
    return RT_BYTES(at, (size_t)(end - at));
}

#endif
