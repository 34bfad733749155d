#include "runtime/digest/siphash.h"

enum { WORD_SIZE = 8, FINAL_ROUNDS = 3 };

RT_ALWAYS_INLINE uint64_t rotate(uint64_t value, unsigned bits) {
    return value << bits | value >> (64 - bits);
}

RT_ALWAYS_INLINE void mix(uint64_t v[4]) {
    v[0] += v[1];
    v[2] += v[3];
    v[1] = rotate(v[1], 13) ^ v[0];
    v[3] = rotate(v[3], 16) ^ v[2];
    v[0] = rotate(v[0], 32) + v[3];
    v[2] += v[1];
    v[1] = rotate(v[1], 17) ^ v[2];
    v[3] = rotate(v[3], 21) ^ v[0];
    v[2] = rotate(v[2], 32);
}

RT_ALWAYS_INLINE void absorb(uint64_t v[4], uint64_t word) {
    v[3] ^= word;
    mix(v);
    v[0] ^= word;
}

uint64_t rt_siphash(uint64_t secret, uint64_t scope, struct rt_bytes bytes) {
    uint64_t v[4] = {secret ^ UINT64_C(0x736f6d6570736575), scope ^ UINT64_C(0x646f72616e646f6d),
                     secret ^ UINT64_C(0x6c7967656e657261), scope ^ UINT64_C(0x7465646279746573)};
    struct rt_reader r = rt_reader_over(bytes);
    while (rt_reader_left(&r) >= WORD_SIZE) absorb(v, __builtin_bswap64(rt_read_be64(&r)));
    uint64_t last = (uint64_t)bytes.size << 56;
    for (size_t i = 0; i < rt_reader_left(&r); i++) last |= (uint64_t)r.at[i] << (8 * i);
    absorb(v, last);
    v[2] ^= 0xff;
    for (unsigned i = 0; i < FINAL_ROUNDS; i++) mix(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}
