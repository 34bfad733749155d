#include "broker/features/queues/filters/values.h"

#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>

enum { NUMBER_SIZE_MAX = 64 };

struct filter_value filter_real(double real) {
    return isnan(real) ? FILTER_UNKNOWN : (struct filter_value){.type = FILTER_REAL, .real = real};
}

// CONVERSIONS

bool filter_is_word(struct rt_bytes text, const char *word) {
    size_t at = 0;
    for (; at < text.size && word[at]; at++) {
        int letter = text.data[at];
        if (letter >= 'a' && letter <= 'z') letter -= 'a' - 'A';
        if (letter != word[at]) return false;
    }
    return at == text.size && !word[at];
}

struct filter_value filter_boolean_parse(struct rt_bytes text) {
    if (filter_is_word(text, "TRUE")) return filter_boolean(true);
    return filter_is_word(text, "FALSE") ? filter_boolean(false) : FILTER_UNKNOWN;
}

static bool integer_parse(struct rt_bytes text, int64_t *result) {
    int64_t integer = 0;
    bool is_negative = text.data[0] == '-';
    size_t at = is_negative || text.data[0] == '+';
    if (at == text.size) return false;
    for (; at < text.size; at++) {
        int digit = text.data[at] - '0';
        if (digit < 0 || digit > 9 || ckd_mul(&integer, integer, 10) ||
            ckd_add(&integer, integer, is_negative ? -digit : digit))
            return false;
    }
    *result = integer;
    return true;
}

struct filter_value filter_number_parse(struct rt_bytes text) {
    char copy[NUMBER_SIZE_MAX + 1], *end = NULL;
    int64_t integer = 0;
    if (!text.size || text.size > NUMBER_SIZE_MAX) return FILTER_UNKNOWN;
    if (integer_parse(text, &integer)) return filter_integer(integer);
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    // strtod would also read white space, hexadecimal numbers and "nan".
    if (strspn(copy, "0123456789+-.eE") != text.size) return FILTER_UNKNOWN;
    double real = strtod(copy, &end);
    return end == copy + text.size && isfinite(real) ? filter_real(real) : FILTER_UNKNOWN;
}

// ORDER

// A double cannot hold every integer, so the whole part of the real number is compared first.
static int mixed_compare(int64_t integer, double real) {
    if (real >= 0x1p63) return -1;
    if (real < -0x1p63) return 1;
    int64_t whole = (int64_t)real;
    if (integer != whole) return integer < whole ? -1 : 1;
    return ((double)whole > real) - ((double)whole < real);
}

int filter_numbers_compare(struct filter_value a, struct filter_value b) {
    if (a.type == FILTER_INTEGER && b.type == FILTER_INTEGER)
        return (a.integer > b.integer) - (a.integer < b.integer);
    if (a.type == FILTER_INTEGER) return mixed_compare(a.integer, b.real);
    if (b.type == FILTER_INTEGER) return -mixed_compare(b.integer, a.real);
    return (a.real > b.real) - (a.real < b.real);
}

// ARITHMETIC

static struct filter_value reals_calculate(char sign, double a, double b) {
    if (sign == '%' || (sign == '/' && fpclassify(b) == FP_ZERO)) return FILTER_UNKNOWN;
    double result = sign == '+' ? a + b : sign == '-' ? a - b : sign == '*' ? a * b : a / b;
    return isfinite(result) ? filter_real(result) : FILTER_UNKNOWN;
}

static struct filter_value integers_divide(char sign, int64_t a, int64_t b) {
    if (!b) return FILTER_UNKNOWN;
    if (a == INT64_MIN && b == -1) return sign == '%' ? filter_integer(0) : FILTER_UNKNOWN;
    if (sign == '%') return filter_integer(a % b);
    return a % b ? reals_calculate('/', (double)a, (double)b) : filter_integer(a / b);
}

static double real_of(struct filter_value number) {
    return number.type == FILTER_REAL ? number.real : (double)number.integer;
}

struct filter_value filter_calculate(char sign, struct filter_value a, struct filter_value b) {
    int64_t result = 0;
    if (!filter_is_number(a) || !filter_is_number(b)) return FILTER_UNKNOWN;
    if (a.type == FILTER_REAL || b.type == FILTER_REAL)
        return reals_calculate(sign, real_of(a), real_of(b));
    if (sign == '/' || sign == '%') return integers_divide(sign, a.integer, b.integer);
    bool overflows = sign == '+'   ? ckd_add(&result, a.integer, b.integer)
                     : sign == '-' ? ckd_sub(&result, a.integer, b.integer)
                                   : ckd_mul(&result, a.integer, b.integer);
    return overflows ? FILTER_UNKNOWN : filter_integer(result);
}
