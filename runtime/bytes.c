#include "runtime/bytes.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "runtime/mem.h"

struct rt_bytes rt_bytes_of(const char *text) {
    return RT_BYTES(text, strlen(text));
}

bool rt_bytes_equal(struct rt_bytes a, struct rt_bytes b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

int rt_bytes_compare(struct rt_bytes a, struct rt_bytes b) {
    size_t shared = a.size < b.size ? a.size : b.size;
    int order = shared ? memcmp(a.data, b.data, shared) : 0;
    if (order) return order;
    return (a.size > b.size) - (a.size < b.size);
}

bool rt_bytes_starts_with(struct rt_bytes bytes, struct rt_bytes prefix) {
    if (bytes.size < prefix.size) return false;
    return rt_bytes_equal(RT_BYTES(bytes.data, prefix.size), prefix);
}

struct rt_bytes rt_bytes_skip(struct rt_bytes bytes, size_t count) {
    if (count > bytes.size) count = bytes.size;
    if (count == 0) return bytes;
    return RT_BYTES(bytes.data + count, bytes.size - count);
}

bool rt_bytes_strip(struct rt_bytes *text, const char *prefix) {
    if (!rt_bytes_starts_with(*text, rt_bytes_of(prefix))) return false;
    *text = rt_bytes_skip(*text, strlen(prefix));
    return true;
}

// BUFFERS

enum { BUF_CAPACITY_MIN = 64 };

void rt_buf_fini(struct rt_buf *buf) {
    rt_free(buf->data);
    *buf = (struct rt_buf){0};
}

void rt_buf_clear(struct rt_buf *buf) {
    buf->size = 0;
}

void rt_buf_reserve(struct rt_buf *buf, size_t more) {
    if (more <= buf->capacity - buf->size) return;
    if (more > SIZE_MAX / 2 - buf->size) {
        rt_panic("buffer of %zu bytes asked for %zu more", buf->size, more);
    }
    size_t capacity = buf->capacity ? buf->capacity : BUF_CAPACITY_MIN;
    while (capacity < buf->size + more) capacity *= 2;
    buf->data = rt_realloc(buf->data, capacity);
    buf->capacity = capacity;
}

void rt_buf_append(struct rt_buf *buf, struct rt_bytes bytes) {
    if (bytes.size == 0) return;
    if (bytes.size > buf->capacity - buf->size) rt_buf_reserve(buf, bytes.size);
    memcpy(buf->data + buf->size, bytes.data, bytes.size);
    buf->size += bytes.size;
}

void rt_buf_print(struct rt_buf *buf, const char *format, ...) {
    va_list args;
    va_start(args, format);
    va_list again;
    va_copy(again, args);
    size_t room = buf->capacity - buf->size;
    int length = vsnprintf(room ? (char *)buf->data + buf->size : NULL, room, format, args);
    va_end(args);
    assert(length >= 0);
    if ((size_t)length >= room) {
        // The terminator is written, but not counted in the size.
        rt_buf_reserve(buf, (size_t)length + 1);
        vsnprintf((char *)buf->data + buf->size, (size_t)length + 1, format, again);
    }
    va_end(again);
    buf->size += (size_t)length;
}

struct rt_bytes rt_buf_bytes(const struct rt_buf *buf) {
    return RT_BYTES(buf->data, buf->size);
}

// READERS

// Little-endian integers are the reverse of big-endian ones.
uint32_t rt_read_le32(struct rt_reader *r) {
    return __builtin_bswap32(rt_read_be32(r));
}

uint64_t rt_read_le64(struct rt_reader *r) {
    return __builtin_bswap64(rt_read_be64(r));
}

uint64_t rt_read_long_varint(struct rt_reader *r) {
    const uint8_t *at = r->at;
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && at < r->end; shift += 7) {
        uint8_t byte = *at++;
        if (shift == 63 && byte > 1) break;  // more than 64 bits
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte & 0x80) continue;
        r->at = at;
        return value;
    }
    rt_reader_fail(r);
    return 0;
}

int64_t rt_read_signed_varint(struct rt_reader *r) {
    uint64_t value = rt_read_varint(r);
    return (int64_t)(value >> 1 ^ (0 - (value & 1)));
}

// WRITERS

void rt_write_le32(struct rt_writer *w, uint32_t value) {
    rt_write_be32(w, __builtin_bswap32(value));
}

void rt_write_le64(struct rt_writer *w, uint64_t value) {
    rt_write_be64(w, __builtin_bswap64(value));
}

enum { VARINT_SIZE_MAX = 10 };

static inline size_t varint_put(uint8_t *bytes, uint64_t value) {
    size_t size = 0;
    for (; value >= 0x80; value >>= 7) bytes[size++] = (uint8_t)(value | 0x80);
    bytes[size++] = (uint8_t)value;
    return size;
}

static __attribute__((noinline)) void varint_copy(struct rt_writer *w, uint64_t value) {
    uint8_t bytes[VARINT_SIZE_MAX];
    rt_write_bytes(w, RT_BYTES(bytes, varint_put(bytes, value)));
}

// Each message has dozens of varints, so they are written in place while there is room for any.
void rt_write_varint(struct rt_writer *w, uint64_t value) {
    struct rt_buf *buf = w->buf;
    size_t size;
    if (buf && buf->capacity - buf->size >= VARINT_SIZE_MAX) {
        size = varint_put(buf->data + buf->size, value);
        buf->size += size;
    } else if (!buf && !w->failed && w->at && w->end - w->at >= VARINT_SIZE_MAX) {
        size = varint_put(w->at, value);
        w->at += size;
    } else {
        return varint_copy(w, value);
    }
    w->written += size;
}

void rt_write_signed_varint(struct rt_writer *w, int64_t value) {
    rt_write_varint(w, (uint64_t)value << 1 ^ (uint64_t)(value >> 63));
}
