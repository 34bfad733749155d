// A step converts 8 groups, each in one 32-bit word of a vector.
#include "runtime/text/base64_wide.h"

#include <string.h>

#if defined(__x86_64__)
#    include <immintrin.h>
#    define WIDE_TARGET __attribute__((target("avx2")))

enum { STEP_GROUPS = 8, STEP_BYTES = 3 * STEP_GROUPS, STEP_DIGITS = 4 * STEP_GROUPS };

// Comparing two such vectors gives -1 in each byte where the comparison holds, and 0 elsewhere.
typedef int8_t chars __attribute__((vector_size(STEP_DIGITS)));
typedef uint32_t words __attribute__((vector_size(STEP_DIGITS)));

// Returns the 6-bit values of the groups, in the order of their digits.
WIDE_TARGET static chars groups_split(const uint8_t *bytes) {
    // The upper half is loaded from byte 8, so that nothing behind the step is read.
    const __m256i halves = _mm256_loadu2_m128i((const void *)(bytes + 8), (const void *)bytes);
    const chars order = {2, 1, 0, -1, 5, 4, 3, -1, 8,  7,  6,  -1, 11, 10, 9,  -1,
                         6, 5, 4, -1, 9, 8, 7, -1, 12, 11, 10, -1, 15, 14, 13, -1};
    const words bits = (words)_mm256_shuffle_epi8(halves, (__m256i)order);
    return (chars)(bits >> 18 | (bits >> 4 & 63 << 8) | (bits << 10 & 63 << 16) |
                   (bits << 24 & 63 << 24));
}

WIDE_TARGET static size_t steps_encode(struct rt_bytes bytes, uint8_t *out) {
    const size_t steps = bytes.size / STEP_BYTES;
    for (size_t i = 0; i < steps; i++) {
        const chars values = groups_split(bytes.data + i * STEP_BYTES);
        // The distance from a value to its digit changes at the start of each range of the
        // alphabet.
        const chars distance =
            'A' + ((values > 25) & ('a' - 26 - 'A')) + ((values > 51) & ('0' - 52 - ('a' - 26))) +
            ((values > 61) & ('+' - 62 - ('0' - 52))) + ((values > 62) & ('/' - 63 - ('+' - 62)));
        const chars digits = values + distance;
        memcpy(out + i * STEP_DIGITS, &digits, STEP_DIGITS);
    }
    return steps * STEP_GROUPS;
}

// The reverse of groups_split().
WIDE_TARGET static void groups_join(chars values, uint8_t *out) {
    const __m256i pairs = _mm256_maddubs_epi16((__m256i)values, _mm256_set1_epi16(1 << 8 | 64));
    const __m256i bits = _mm256_madd_epi16(pairs, _mm256_set1_epi32(1 << 16 | 64 * 64));
    const chars order = {2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1,
                         2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1};
    const __m256i halves = _mm256_shuffle_epi8(bits, (__m256i)order);
    const __m256i bytes =
        _mm256_permutevar8x32_epi32(halves, _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7));
    _mm_storeu_si128((void *)out, _mm256_castsi256_si128(bytes));
    _mm_storel_epi64((void *)(out + 16), _mm256_extracti128_si256(bytes, 1));
}

WIDE_TARGET static size_t steps_decode(struct rt_bytes text, uint8_t *out) {
    size_t step = 0;
    for (; step < text.size / STEP_DIGITS; step++) {
        chars c;
        memcpy(&c, text.data + step * STEP_DIGITS, STEP_DIGITS);
        const chars upper = (c >= 'A') & (c <= 'Z'), lower = (c >= 'a') & (c <= 'z');
        const chars number = (c >= '0') & (c <= '9');
        const chars is_62 = (c == '+') | (c == '-'), is_63 = (c == '/') | (c == '_');
        if (_mm256_movemask_epi8((__m256i)(upper | lower | number | is_62 | is_63)) != -1) break;
        const chars distance = (upper & -'A') | (lower & (26 - 'a')) | (number & (52 - '0'));
        const chars values = ((c + distance) & ~(is_62 | is_63)) | (is_62 & 62) | (is_63 & 63);
        groups_join(values, out + step * STEP_BYTES);
    }
    return step * STEP_GROUPS;
}

size_t rt_base64_encode_wide(struct rt_bytes bytes, uint8_t *out) {
    return __builtin_cpu_supports("avx2") ? steps_encode(bytes, out) : 0;
}

size_t rt_base64_decode_wide(struct rt_bytes text, uint8_t *out) {
    return __builtin_cpu_supports("avx2") ? steps_decode(text, out) : 0;
}

#else

size_t rt_base64_encode_wide(struct rt_bytes bytes, uint8_t *out) {
    (void)bytes, (void)out;
    return 0;
}

size_t rt_base64_decode_wide(struct rt_bytes text, uint8_t *out) {
    (void)text, (void)out;
    return 0;
}

#endif
