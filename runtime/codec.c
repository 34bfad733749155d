#include "runtime/codec.h"

#include <lz4.h>
#include <snappy-c.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>

enum { ZSTD_LEVEL = 3 };

static const char *const names[RT_CODEC_COUNT] = {"NONE", "LZ4", "ZLIB", "ZSTD", "SNAPPY"};

const char *rt_codec_name(enum rt_codec codec) {
    return codec < RT_CODEC_COUNT ? names[codec] : "unknown";
}

size_t rt_codec_bound(enum rt_codec codec, size_t plain_size) {
    if (plain_size > LZ4_MAX_INPUT_SIZE) return 0;  // the smallest limit of all codecs
    switch (codec) {
    case RT_CODEC_LZ4: return (size_t)LZ4_compressBound((int)plain_size);
    case RT_CODEC_ZLIB: return compressBound(plain_size);
    case RT_CODEC_ZSTD: return ZSTD_compressBound(plain_size);
    case RT_CODEC_SNAPPY: return snappy_max_compressed_length(plain_size);
    case RT_CODEC_NONE:
    case RT_CODEC_COUNT: break;
    }
    return plain_size;
}

// COMPRESSING

static size_t lz4_compress(struct rt_bytes plain, void *memory, size_t capacity) {
    int room = capacity > LZ4_MAX_INPUT_SIZE ? LZ4_MAX_INPUT_SIZE : (int)capacity;
    int size = LZ4_compress_default((const char *)plain.data, memory, (int)plain.size, room);
    return size > 0 ? (size_t)size : 0;
}

static size_t zlib_compress(struct rt_bytes plain, void *memory, size_t capacity) {
    uLongf size = capacity;
    return compress(memory, &size, plain.data, plain.size) == Z_OK ? size : 0;
}

static size_t zstd_compress(struct rt_bytes plain, void *memory, size_t capacity) {
    size_t size = ZSTD_compress(memory, capacity, plain.data, plain.size, ZSTD_LEVEL);
    return ZSTD_isError(size) ? 0 : size;
}

static size_t snappy_compress_into(struct rt_bytes plain, void *memory, size_t capacity) {
    const char *data = (const char *)plain.data;
    return snappy_compress(data, plain.size, memory, &capacity) == SNAPPY_OK ? capacity : 0;
}

size_t rt_codec_compress(enum rt_codec codec, struct rt_bytes plain, void *memory,
                         size_t capacity) {
    if (!rt_codec_bound(codec, plain.size)) return 0;
    switch (codec) {
    case RT_CODEC_LZ4: return lz4_compress(plain, memory, capacity);
    case RT_CODEC_ZLIB: return zlib_compress(plain, memory, capacity);
    case RT_CODEC_ZSTD: return zstd_compress(plain, memory, capacity);
    case RT_CODEC_SNAPPY: return snappy_compress_into(plain, memory, capacity);
    case RT_CODEC_NONE:
    case RT_CODEC_COUNT: break;
    }
    if (plain.size > capacity) return 0;
    if (plain.size) memcpy(memory, plain.data, plain.size);
    return plain.size;
}

// EXPANDING

static bool lz4_expand(struct rt_bytes block, void *memory, size_t size) {
    if (block.size > LZ4_MAX_INPUT_SIZE) return false;
    return LZ4_decompress_safe((const char *)block.data, memory, (int)block.size, (int)size) ==
           (int)size;
}

// Java clients flush their zlib streams without finishing them, so the trailer may be missing. The
// stream must still contain exactly `size` bytes.
static bool zlib_expand(struct rt_bytes block, void *memory, size_t size) {
    z_stream stream = {.next_in = (Bytef *)(uintptr_t)block.data,
                       .avail_in = (uInt)block.size,
                       .next_out = memory,
                       .avail_out = (uInt)size};
    Bytef more;
    if (block.size > LZ4_MAX_INPUT_SIZE || inflateInit(&stream) != Z_OK) return false;
    int result = inflate(&stream, Z_SYNC_FLUSH);
    bool is_full = stream.total_out == size;
    if (is_full && result == Z_OK) {
        stream.next_out = &more;
        stream.avail_out = sizeof(more);
        result = inflate(&stream, Z_SYNC_FLUSH);
    }
    bool is_good = result == Z_OK || result == Z_STREAM_END || result == Z_BUF_ERROR;
    is_good = is_good && is_full && stream.total_out == size;
    (void)inflateEnd(&stream);  // repeats the result of inflate
    return is_good;
}

static bool snappy_expand(struct rt_bytes block, void *memory, size_t size) {
    const char *data = (const char *)block.data;
    size_t written = 0;
    return snappy_uncompressed_length(data, block.size, &written) == SNAPPY_OK && written == size &&
           snappy_uncompress(data, block.size, memory, &written) == SNAPPY_OK;
}

static bool plain_take(struct rt_bytes block, void *memory, size_t size) {
    if (block.size != size) return false;
    if (size) memcpy(memory, block.data, size);
    return true;
}

size_t rt_lz4_expand_front(struct rt_bytes front, void *memory, size_t size) {
    if (front.size > LZ4_MAX_INPUT_SIZE || size > LZ4_MAX_INPUT_SIZE) return 0;
    int written = LZ4_decompress_safe_partial((const char *)front.data, memory, (int)front.size,
                                              (int)size, (int)size);
    return written > 0 ? (size_t)written : 0;
}

rt_err rt_codec_expand(enum rt_codec codec, struct rt_bytes block, void *memory,
                       size_t plain_size) {
    bool is_good = false;
    if (plain_size > LZ4_MAX_INPUT_SIZE) return RT_ECORRUPT;
    switch (codec) {
    case RT_CODEC_LZ4: is_good = lz4_expand(block, memory, plain_size); break;
    case RT_CODEC_ZLIB: is_good = zlib_expand(block, memory, plain_size); break;
    case RT_CODEC_ZSTD:
        is_good = ZSTD_decompress(memory, plain_size, block.data, block.size) == plain_size;
        break;
    case RT_CODEC_SNAPPY: is_good = snappy_expand(block, memory, plain_size); break;
    case RT_CODEC_NONE: is_good = plain_take(block, memory, plain_size); break;
    case RT_CODEC_COUNT: break;
    }
    return is_good ? RT_OK : RT_ECORRUPT;
}
