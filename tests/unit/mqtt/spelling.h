// Bytes in the notation of the codec's tests: hexadecimal digits, and 'text' between apostrophes.
#ifndef GEMINGA_TESTS_UNIT_MQTT_SPELLING_H
#define GEMINGA_TESTS_UNIT_MQTT_SPELLING_H

#include <criterion/criterion.h>

#include "runtime/bytes.h"
#include "runtime/text/hex.h"

// The bytes last until the end of the test.
static inline struct rt_bytes spelled(const char *text) {
    static uint8_t memory[1 << 16];
    static size_t used;
    size_t start = used;
    for (bool is_quoted = false; *text; text++) {
        cr_assert_lt(used, sizeof(memory));
        if (*text == '\'') {
            is_quoted = !is_quoted;
        } else if (is_quoted) {
            memory[used++] = (uint8_t)*text;
        } else if (*text != ' ') {
            uint64_t value;
            cr_assert(rt_hex_read_lower(text++, 2, &value));
            memory[used++] = (uint8_t)value;
        }
    }
    return RT_BYTES(memory + start, used - start);
}

static inline bool is_spelled(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, spelled(text));
}

#endif
