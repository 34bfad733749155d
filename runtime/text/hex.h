// Hexadecimal digits. Pure.
#ifndef GEMINGA_RUNTIME_TEXT_HEX_H
#define GEMINGA_RUNTIME_TEXT_HEX_H

#include <stdbool.h>
#include <stdint.h>

// Returns the value of a digit in either case, or -1 for any other byte.
static inline int rt_hex_digit(uint8_t c) {
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    if (c >= 'A' && c <= 'F') return c - 'A' + 10;
    return -1;
}

// Reads `count` digits, at most 16, in the name of a file or record. Upper case is refused, so that
// a number has only one name. Reads nothing after the first byte that is not a digit, such as a
// NUL.
static inline bool rt_hex_read_lower(const char *text, unsigned count, uint64_t *value) {
    *value = 0;
    for (unsigned i = 0; i < count; i++) {
        int digit = rt_hex_digit((uint8_t)text[i]);
        if (digit < 0 || (text[i] >= 'A' && text[i] <= 'F')) return false;
        *value = *value << 4 | (uint64_t)digit;
    }
    return true;
}

#endif
