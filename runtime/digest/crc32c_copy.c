// Copying with a checksum, into memory that only a device will read. An ordinary store first
// fetches the old content of its cache line, which is wasted on such memory.
#include <string.h>

#include "runtime/digest/crc32c.h"
#include "runtime/digest/crc32c_wide.h"

enum { CACHE_LINE = 64, UNCACHED_MIN = 4096, TAIL_LINES = 6 };

#ifdef __SSE2__
#    include <immintrin.h>

// Copies all but a last partial cache line. Returns the number of bytes.
static size_t lines_copy_uncached(uint8_t *to, struct rt_bytes from) {
    if (from.size < UNCACHED_MIN) return 0;
    size_t head = -(uintptr_t)to % CACHE_LINE, end = from.size - (from.size - head) % CACHE_LINE;
    // Prefetches the tail, since it and the caller's next bytes are written with ordinary stores.
    __builtin_prefetch(to + end, 1);
    __builtin_prefetch(to + end + CACHE_LINE, 1);
    memcpy(to, from.data, head);
    for (size_t line = head; line < end; line += CACHE_LINE) {
        __builtin_prefetch(from.data + line + RT_CRC32C_AHEAD);
#    pragma GCC unroll 4
        for (size_t at = line; at != line + CACHE_LINE; at += sizeof(__m128i))
            _mm_stream_si128((void *)(to + at), _mm_loadu_si128((const void *)(from.data + at)));
    }
    _mm_sfence();
    return end;
}
#endif

void rt_copy_uncached(uint8_t *to, struct rt_bytes from) {
    size_t copied = 0;
#ifdef __SSE2__
    copied = lines_copy_uncached(to, from);
#endif
    if (copied < from.size) memcpy(to + copied, from.data + copied, from.size - copied);
}

uint32_t rt_crc32c_copy_uncached(uint32_t crc, uint8_t *to, struct rt_bytes from) {
    if (from.size >= UNCACHED_MIN) {
        size_t copied = -(uintptr_t)to % CACHE_LINE;
        for (size_t at = 0; at < RT_CRC32C_AHEAD; at += CACHE_LINE)
            __builtin_prefetch(from.data + at);
        for (size_t line = 0; line < TAIL_LINES; line++)  // they get ordinary stores
            __builtin_prefetch(to + from.size + CACHE_LINE - line * CACHE_LINE, 1);
        memcpy(to, from.data, copied);
        crc = rt_crc32c(crc, RT_BYTES(from.data, copied));
        copied += rt_crc32c_wide_prefix(&crc, rt_bytes_skip(from, copied), to + copied);
        from = rt_bytes_skip(from, copied);
        to += copied;
    }
    crc = rt_crc32c(crc, from);
    rt_copy_uncached(to, from);
    return crc;
}
