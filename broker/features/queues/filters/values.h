// The values of filter expressions, with their conversions, order and arithmetic. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_VALUES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_VALUES_H

#include "runtime/bytes.h"

// FILTER_NULL also stands for the truth value "unknown".
enum filter_type { FILTER_NULL, FILTER_BOOLEAN, FILTER_INTEGER, FILTER_REAL, FILTER_TEXT };

// It has 16 bytes, so that functions pass and return it in registers.
struct filter_value {
    enum filter_type type;
    uint32_t size;  // of a text
    union {
        bool boolean;
        int64_t integer;
        double real;          // never NaN
        const uint8_t *data;  // of a text
    };
};

#define FILTER_UNKNOWN ((struct filter_value){.type = FILTER_NULL})

static inline struct filter_value filter_boolean(bool boolean) {
    return (struct filter_value){.type = FILTER_BOOLEAN, .boolean = boolean};
}
static inline struct filter_value filter_integer(int64_t integer) {
    return (struct filter_value){.type = FILTER_INTEGER, .integer = integer};
}
static inline struct filter_value filter_text(struct rt_bytes text) {
    return (struct filter_value){
        .type = FILTER_TEXT, .size = (uint32_t)text.size, .data = text.data};
}
static inline struct rt_bytes filter_text_of(struct filter_value text) {
    return RT_BYTES(text.data, text.size);
}
static inline bool filter_is_number(struct filter_value value) {
    return value.type == FILTER_INTEGER || value.type == FILTER_REAL;
}
struct filter_value filter_real(double real);  // NULL for NaN

// Like memcmp, whose call costs more than comparing a short name or value.
static inline int filter_bytes_compare(const uint8_t *a, const uint8_t *b, size_t size) {
    enum { SHORT_MAX = 8 };
    if (size > SHORT_MAX) return memcmp(a, b, size);
    for (size_t i = 0; i < size; i++) {
        if (a[i] != b[i]) return a[i] - b[i];
    }
    return 0;
}

// Whether `text` is `word`, which is in capitals, in any case of its letters.
bool filter_is_word(struct rt_bytes text, const char *word);
// Reads a decimal number with an optional sign, fraction and exponent, of at most 64 characters. An
// integer beyond 64 bits becomes a real number. Any other text gives NULL.
struct filter_value filter_number_parse(struct rt_bytes text);
// Reads `true` or `false` in any case of their letters. Any other text gives NULL.
struct filter_value filter_boolean_parse(struct rt_bytes text);

// Compares two numbers exactly. The result is negative, 0 or positive.
int filter_numbers_compare(struct filter_value a, struct filter_value b);
// `sign` is one of + - * / %. The result is NULL unless both are numbers, and after an overflow or
// a division by zero. A division does not truncate, and only integers have a remainder.
struct filter_value filter_calculate(char sign, struct filter_value a, struct filter_value b);

#endif
