#include "broker/storage/backup/fields.h"

#include <assert.h>

#include "runtime/codec.h"
#include "runtime/digest/crc32c.h"

uint64_t backup_read_up_to(struct rt_reader *r, uint64_t max) {
    uint64_t value = rt_read_varint(r);
    if (value <= max) return value;
    rt_reader_fail(r);
    return 0;
}

void backup_compress(struct rt_bytes plain, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    size_t bound = rt_codec_bound(RT_CODEC_ZSTD, plain.size);
    rt_write_varint(&w, plain.size);
    rt_buf_reserve(out, bound);
    size_t size = rt_codec_compress(RT_CODEC_ZSTD, plain, out->data + out->size, bound);
    assert(size > 0);
    out->size += size;
}

rt_err backup_decompress(struct rt_bytes packed, size_t size_max, struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(packed);
    size_t size = (size_t)backup_read_up_to(&r, size_max);
    if (rt_reader_failed(&r)) return RT_ECORRUPT;
    rt_buf_clear(out);
    rt_buf_reserve(out, size + 1);
    rt_err err = rt_codec_expand(RT_CODEC_ZSTD, rt_read_rest(&r), out->data, size);
    if (!err) out->size = size;
    return err;
}

void backup_checksum_append(struct rt_buf *out, size_t from) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, rt_crc32c(0, rt_bytes_skip(rt_buf_bytes(out), from)));
}

bool backup_checksum_strip(struct rt_bytes *bytes) {
    if (bytes->size < sizeof(uint32_t)) return false;
    struct rt_reader r = rt_reader_over(*bytes);
    *bytes = rt_read_bytes(&r, bytes->size - sizeof(uint32_t));
    return rt_read_be32(&r) == rt_crc32c(0, *bytes);
}
