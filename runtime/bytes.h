// Borrowed byte ranges, and readers and writers that decode and encode integers in them.
//
// A reader remembers its first failure and returns zeroes from then on, so a decoder can read all
// fields and check for failure once. A writer likewise remembers that it ran out of space. Neither
// allocates, except a writer over an rt_buf, which grows the buffer.
#ifndef GEMINGA_RUNTIME_BYTES_H
#define GEMINGA_RUNTIME_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "runtime/err.h"

// Bytes that another object owns, valid only for the duration of the call. data may be NULL when
// size is 0.
struct rt_bytes {
    const uint8_t *data;
    size_t size;
};

#define RT_BYTES(pointer, count) ((struct rt_bytes){(const uint8_t *)(pointer), (count)})
#define RT_BYTES_LITERAL(text) RT_BYTES("" text, sizeof(text) - 1)

struct rt_bytes rt_bytes_of(const char *text);  // without the terminating NUL
bool rt_bytes_equal(struct rt_bytes a, struct rt_bytes b);
int rt_bytes_compare(struct rt_bytes a, struct rt_bytes b);  // memcmp order, shorter first
bool rt_bytes_starts_with(struct rt_bytes bytes, struct rt_bytes prefix);
struct rt_bytes rt_bytes_skip(struct rt_bytes bytes, size_t count);  // count is limited to size
// Removes the prefix. Returns false, and changes nothing, if the text does not begin with it.
bool rt_bytes_strip(struct rt_bytes *text, const char *prefix);

// A heap buffer that grows. A zero-initialised struct is an empty buffer; rt_buf_fini frees its
// memory.
struct rt_buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

void rt_buf_fini(struct rt_buf *buf);
void rt_buf_clear(struct rt_buf *buf);  // keeps the memory
void rt_buf_reserve(struct rt_buf *buf, size_t more);
void rt_buf_append(struct rt_buf *buf, struct rt_bytes bytes);
void rt_buf_print(struct rt_buf *buf, const char *format, ...) RT_PRINTF(2, 3);
struct rt_bytes rt_buf_bytes(const struct rt_buf *buf);

// Readers and writers are inlined into each codec, where most of their checks become constant.
#define RT_ALWAYS_INLINE __attribute__((always_inline)) static inline

#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
#    define RT_BIG_ENDIAN(bits, value) (value)
#else
#    define RT_BIG_ENDIAN(bits, value) __builtin_bswap##bits(value)
#endif

// READERS

struct rt_reader {
    const uint8_t *at;
    const uint8_t *end;
    bool failed;
};

RT_ALWAYS_INLINE struct rt_reader rt_reader_over(struct rt_bytes bytes) {
    static const uint8_t nothing[sizeof(uint64_t)];  // gcc warns of reads beyond a smaller one
    const uint8_t *at = bytes.data ? bytes.data : nothing;
    return (struct rt_reader){.at = at, .end = at + bytes.size};
}

RT_ALWAYS_INLINE bool rt_reader_failed(const struct rt_reader *r) {
    return r->failed;
}

// No bytes are left, and there was no failure.
RT_ALWAYS_INLINE bool rt_reader_done(const struct rt_reader *r) {
    return !r->failed && r->at == r->end;
}

RT_ALWAYS_INLINE size_t rt_reader_left(const struct rt_reader *r) {
    return (size_t)(r->end - r->at);
}

// Marks a failure, for a field that is well-formed but not allowed. A failed reader has no bytes
// left, so that loops over the remaining bytes end.
RT_ALWAYS_INLINE void rt_reader_fail(struct rt_reader *r) {
    r->failed = true;
    r->at = r->end;
}

RT_ALWAYS_INLINE struct rt_bytes rt_read_bytes(struct rt_reader *r, size_t count) {
    if (count > rt_reader_left(r)) {
        rt_reader_fail(r);
        return RT_BYTES(NULL, 0);
    }
    r->at += count;
    return RT_BYTES(r->at - count, count);
}

RT_ALWAYS_INLINE struct rt_bytes rt_read_rest(struct rt_reader *r) {
    return rt_read_bytes(r, rt_reader_left(r));
}

// Leaves `memory` unchanged if the input has ended.
RT_ALWAYS_INLINE void rt_read_into(struct rt_reader *r, void *memory, size_t size) {
    struct rt_bytes bytes = rt_read_bytes(r, size);
    if (bytes.size) memcpy(memory, bytes.data, size);
}

RT_ALWAYS_INLINE uint8_t rt_read_u8(struct rt_reader *r) {
    uint8_t value = 0;
    rt_read_into(r, &value, sizeof(value));
    return value;
}

RT_ALWAYS_INLINE uint16_t rt_read_be16(struct rt_reader *r) {
    uint16_t value = 0;
    rt_read_into(r, &value, sizeof(value));
    return RT_BIG_ENDIAN(16, value);
}

RT_ALWAYS_INLINE uint32_t rt_read_be32(struct rt_reader *r) {
    uint32_t value = 0;
    rt_read_into(r, &value, sizeof(value));
    return RT_BIG_ENDIAN(32, value);
}

RT_ALWAYS_INLINE uint64_t rt_read_be64(struct rt_reader *r) {
    uint64_t value = 0;
    rt_read_into(r, &value, sizeof(value));
    return RT_BIG_ENDIAN(64, value);
}

uint32_t rt_read_le32(struct rt_reader *r);
uint64_t rt_read_le64(struct rt_reader *r);
int64_t rt_read_signed_varint(struct rt_reader *r);  // the lowest bit is the sign (zigzag)
uint64_t rt_read_long_varint(struct rt_reader *r);   // rt_read_varint() without its short cut

// LEB128, at most 10 bytes.
RT_ALWAYS_INLINE uint64_t rt_read_varint(struct rt_reader *r) {
    return r->at < r->end && *r->at < 0x80 ? *r->at++ : rt_read_long_varint(r);
}

// WRITERS

// Writes into fixed memory, or at the end of an rt_buf (`buf` is then set and writes never fail).
struct rt_writer {
    uint8_t *at;
    uint8_t *end;
    struct rt_buf *buf;
    size_t written;
    bool failed;
};

RT_ALWAYS_INLINE struct rt_writer rt_writer_over(void *memory, size_t capacity) {
    uint8_t *at = (uint8_t *)memory;
    return (struct rt_writer){.at = at, .end = capacity ? at + capacity : at};
}

RT_ALWAYS_INLINE struct rt_writer rt_writer_into(struct rt_buf *buf) {
    return (struct rt_writer){.buf = buf};
}

RT_ALWAYS_INLINE bool rt_writer_failed(const struct rt_writer *w) {
    return w->failed;
}

// Once something did not fit, nothing more is written.
RT_ALWAYS_INLINE void rt_write_bytes(struct rt_writer *w, struct rt_bytes bytes) {
    if (bytes.size == 0) return;
    if (w->buf) {
        rt_buf_append(w->buf, bytes);
    } else if (w->failed || !w->at || bytes.size > (size_t)(w->end - w->at)) {
        w->failed = true;
        return;
    } else {
        memcpy(w->at, bytes.data, bytes.size);
        w->at += bytes.size;
    }
    w->written += bytes.size;
}

RT_ALWAYS_INLINE void rt_write_u8(struct rt_writer *w, uint8_t value) {
    rt_write_bytes(w, RT_BYTES(&value, sizeof(value)));
}

RT_ALWAYS_INLINE void rt_write_be16(struct rt_writer *w, uint16_t value) {
    value = RT_BIG_ENDIAN(16, value);
    rt_write_bytes(w, RT_BYTES(&value, sizeof(value)));
}

RT_ALWAYS_INLINE void rt_write_be32(struct rt_writer *w, uint32_t value) {
    value = RT_BIG_ENDIAN(32, value);
    rt_write_bytes(w, RT_BYTES(&value, sizeof(value)));
}

RT_ALWAYS_INLINE void rt_write_be64(struct rt_writer *w, uint64_t value) {
    value = RT_BIG_ENDIAN(64, value);
    rt_write_bytes(w, RT_BYTES(&value, sizeof(value)));
}

void rt_write_le32(struct rt_writer *w, uint32_t value);
void rt_write_le64(struct rt_writer *w, uint64_t value);
void rt_write_varint(struct rt_writer *w, uint64_t value);
void rt_write_signed_varint(struct rt_writer *w, int64_t value);

#endif
