// The checksum of two byte strings in a row. In the arithmetic of CRCs, the first one is multiplied
// by x^(8 * size of the second) and the second one is added.
#include <assert.h>

#include "runtime/digest/crc32c.h"

#if defined(__x86_64__)
#    include <x86intrin.h>
#endif

// x^(8 * 2^i - 33) modulo the polynomial. The 33 is the factor that crc_polynomial_multiply() adds.
static const uint32_t powers[32] = {
    0xbf818109, 0x780d5a4d, 0x05ec76f1, 0x00000001, 0x493c7d27, 0xba4fc28e, 0x9e4addf8, 0x0d3b6092,
    0xb9e02b86, 0xdd7e3b0c, 0x170076fa, 0xa51b6135, 0x82f89c77, 0x54a86326, 0x1dc403cc, 0x5ae703ab,
    0xc5013a36, 0xac2ac6dd, 0x9b4615a9, 0x688d1c61, 0xf6af14e6, 0xb6ffe386, 0xb717425b, 0x478b0d30,
    0x54cc62e5, 0x7b2102ee, 0x8a99adef, 0xa7568c8f, 0xd610d67e, 0x6b086b3f, 0xd94f3c0b, 0xbf818109,
};

// Returns a * b * x^33: the 63-bit carry-less product, reduced by taking its CRC.
static uint32_t crc_polynomial_multiply(uint32_t a, uint32_t b) {
    uint64_t product = 0;
    for (unsigned i = 0; i < 32; i++) product ^= (uint64_t)a << i & -(uint64_t)(b >> i & 1);
    uint8_t bytes[sizeof(product)];
    for (unsigned i = 0; i < sizeof(bytes); i++) bytes[i] = (uint8_t)(product >> 8 * i);
    return ~rt_crc32c_portable(UINT32_MAX, RT_BYTES(bytes, sizeof(bytes)));
}

uint32_t rt_crc32c_join_portable(uint32_t first, uint32_t second, size_t second_size) {
    assert(second_size <= UINT32_MAX);
    for (unsigned i = 0; second_size >> i; i++) {
        if (second_size >> i & 1) first = crc_polynomial_multiply(first, powers[i]);
    }
    return first ^ second;
}

#if defined(__x86_64__)

__attribute__((target("sse4.2,pclmul"))) static uint32_t join_instruction(uint32_t first,
                                                                          uint32_t second,
                                                                          size_t second_size) {
    for (; second_size; second_size &= second_size - 1) {
        __m128i power = _mm_cvtsi32_si128((int)powers[__builtin_ctzll(second_size)]);
        __m128i product = _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)first), power, 0);
        first = (uint32_t)_mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
    }
    return first ^ second;
}

uint32_t rt_crc32c_join(uint32_t first, uint32_t second, size_t second_size) {
    assert(second_size <= UINT32_MAX);
    if (__builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul"))
        return join_instruction(first, second, second_size);
    return rt_crc32c_join_portable(first, second, second_size);
}

#else

uint32_t rt_crc32c_join(uint32_t first, uint32_t second, size_t second_size) {
    return rt_crc32c_join_portable(first, second, second_size);
}

#endif
