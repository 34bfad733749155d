#include "runtime/compression/framing.h"

#include <assert.h>
#include <lz4frame.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "runtime/codec.h"
#include "runtime/mem.h"

enum {
    ROOM_MIN = 64 << 10,
    USUAL_RATIO = 4,
    GZIP_WINDOW = 16 + MAX_WBITS,  // 16 asks zlib for gzip's header
    GZIP_MEMORY_LEVEL = 8,
    LZ4_FLAGS_AT = 4,
    LZ4_INDEPENDENT_BLOCKS = 1 << 5,
    SNAPPY_PIECE = 32 << 10,
};

#define LZ4_MAGIC RT_BYTES_LITERAL("\x04\x22\x4d\x18")
#define SNAPPY_MAGIC RT_BYTES_LITERAL("\x82SNAPPY\0")
#define SNAPPY_VERSIONS RT_BYTES_LITERAL("\0\0\0\1\0\0\0\1")

// Each state is made when it is first needed.
struct rt_expander {
    z_stream gzip;
    bool has_gzip;
    LZ4F_dctx *lz4;
    ZSTD_DCtx *zstd;
};

struct rt_expander *rt_expander_new(void) {
    return RT_NEW(struct rt_expander);
}

void rt_expander_free(struct rt_expander *expander) {
    if (!expander) return;
    // The results are ignored: they only say whether the last input was complete.
    if (expander->has_gzip) (void)inflateEnd(&expander->gzip);
    (void)LZ4F_freeDecompressionContext(expander->lz4);
    (void)ZSTD_freeDCtx(expander->zstd);
    rt_free(expander);
}

// EXPANDING

// Returns how many bytes a codec may append to `plain`. At `size_max` that is 0, which still lets
// the codec read the end of its frame.
static size_t capacity_reserve(struct rt_buf *plain, size_t wanted, size_t size_max) {
    size_t left = size_max - plain->size;
    rt_buf_reserve(plain, wanted < left ? wanted : left);
    size_t room = plain->capacity - plain->size;
    return room < left ? room : left;
}

static rt_err deflated_expand(struct rt_expander *self, int window, struct rt_bytes packed,
                              size_t size_max, struct rt_buf *plain) {
    z_stream *stream = &self->gzip;
    int result = self->has_gzip ? inflateReset2(stream, window) : inflateInit2(stream, window);
    if (result != Z_OK) rt_panic("zlib cannot be initialised: error %d", result);
    self->has_gzip = true;
    stream->next_in = (Bytef *)(uintptr_t)packed.data;
    stream->avail_in = (uInt)packed.size;
    while (result == Z_OK) {
        size_t room = capacity_reserve(plain, ROOM_MIN, size_max);
        stream->next_out = plain->data + plain->size;
        stream->avail_out = (uInt)room;
        result = inflate(stream, Z_NO_FLUSH);
        plain->size += room - stream->avail_out;
        // A gzip file may have several members.
        if (result == Z_STREAM_END && stream->avail_in) result = inflateReset(stream);
    }
    if (result == Z_STREAM_END) return RT_OK;
    return result == Z_BUF_ERROR && stream->avail_in ? RT_ETOOBIG : RT_ECORRUPT;
}

static rt_err snappy_block_expand(struct rt_bytes block, size_t size_max, struct rt_buf *plain) {
    struct rt_reader r = rt_reader_over(block);
    uint64_t size = rt_read_varint(&r);
    if (rt_reader_failed(&r)) return RT_ECORRUPT;
    if (size > size_max - plain->size) return RT_ETOOBIG;
    rt_buf_reserve(plain, size);
    rt_err err = rt_codec_expand(RT_CODEC_SNAPPY, block, plain->data + plain->size, size);
    if (!err) plain->size += size;
    return err;
}

static rt_err snappy_expand(struct rt_bytes packed, size_t size_max, struct rt_buf *plain) {
    if (!rt_bytes_starts_with(packed, SNAPPY_MAGIC))
        return snappy_block_expand(packed, size_max, plain);
    struct rt_reader r = rt_reader_over(packed);
    rt_err err = RT_OK;
    (void)rt_read_bytes(&r, SNAPPY_MAGIC.size + SNAPPY_VERSIONS.size);
    while (!err && rt_reader_left(&r))
        err = snappy_block_expand(rt_read_bytes(&r, rt_read_be32(&r)), size_max, plain);
    return rt_reader_failed(&r) ? RT_ECORRUPT : err;
}

static rt_err lz4_frame_read(LZ4F_dctx *state, struct rt_bytes packed, size_t size_max,
                             struct rt_buf *plain) {
    for (;;) {
        size_t written = capacity_reserve(plain, ROOM_MIN, size_max), taken = packed.size;
        size_t missing =
            LZ4F_decompress(state, plain->data + plain->size, &written, packed.data, &taken, NULL);
        if (LZ4F_isError(missing)) return RT_ECORRUPT;
        plain->size += written;
        packed = rt_bytes_skip(packed, taken);
        if (!missing) return packed.size ? RT_ECORRUPT : RT_OK;
        if (!written && !taken) return packed.size ? RT_ETOOBIG : RT_ECORRUPT;
    }
}

static rt_err lz4_expand(struct rt_expander *self, struct rt_bytes packed, size_t size_max,
                         struct rt_buf *plain) {
    if (!rt_bytes_starts_with(packed, LZ4_MAGIC) || packed.size <= LZ4_FLAGS_AT ||
        !(packed.data[LZ4_FLAGS_AT] & LZ4_INDEPENDENT_BLOCKS))
        return RT_ECORRUPT;
    if (!self->lz4 && LZ4F_isError(LZ4F_createDecompressionContext(&self->lz4, LZ4F_VERSION)))
        rt_panic("lz4 cannot be initialised");
    rt_err err = lz4_frame_read(self->lz4, packed, size_max, plain);
    if (!err) return RT_OK;
    // Frees the context, since a reset would keep the content size of the failed frame, and the
    // next frame would fail.
    (void)LZ4F_freeDecompressionContext(self->lz4);
    self->lz4 = NULL;
    return err;
}

// Starts again with a larger buffer if the output does not fit. Expanding as a stream would
// allocate the window that the frame asks for, and copy everything out of it.
static rt_err zstd_expand(struct rt_expander *self, struct rt_bytes packed, size_t size_max,
                          struct rt_buf *plain) {
    if (!self->zstd) self->zstd = ZSTD_createDCtx();
    if (!self->zstd) rt_panic("zstd cannot be initialised");
    size_t room = packed.size, size = 0;
    do {
        room = capacity_reserve(plain, room * USUAL_RATIO, size_max);
        size = ZSTD_decompressDCtx(self->zstd, plain->data, room, packed.data, packed.size);
    } while (ZSTD_getErrorCode(size) == ZSTD_error_dstSize_tooSmall && room < size_max);
    if (ZSTD_getErrorCode(size) == ZSTD_error_dstSize_tooSmall) return RT_ETOOBIG;
    if (ZSTD_isError(size)) return RT_ECORRUPT;
    plain->size = size;
    return RT_OK;
}

rt_err rt_framing_expand(struct rt_expander *expander, enum rt_framed_codec framing,
                         struct rt_bytes packed, size_t size_max, struct rt_buf *plain) {
    assert(packed.size <= INT32_MAX && size_max <= INT32_MAX);
    rt_buf_clear(plain);
    rt_buf_reserve(plain, ROOM_MIN);
    if (!packed.size) return RT_ECORRUPT;
    switch (framing) {
    case RT_FRAMING_GZIP: return deflated_expand(expander, GZIP_WINDOW, packed, size_max, plain);
    case RT_FRAMING_ZLIB: return deflated_expand(expander, MAX_WBITS, packed, size_max, plain);
    case RT_FRAMING_SNAPPY: return snappy_expand(packed, size_max, plain);
    case RT_FRAMING_LZ4: return lz4_expand(expander, packed, size_max, plain);
    case RT_FRAMING_ZSTD: return zstd_expand(expander, packed, size_max, plain);
    }
    return RT_ECORRUPT;
}

// COMPRESSING. With a buffer for the worst case, a codec fails only for lack of memory.

static void gzip_compress(struct rt_bytes plain, struct rt_buf *packed) {
    z_stream stream = {.next_in = (Bytef *)(uintptr_t)plain.data, .avail_in = (uInt)plain.size};
    int result = deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW,
                              GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);
    if (result != Z_OK) rt_panic("zlib cannot be initialised: error %d", result);
    stream.avail_out = (uInt)deflateBound(&stream, plain.size);
    rt_buf_reserve(packed, stream.avail_out);
    stream.next_out = packed->data;
    result = deflate(&stream, Z_FINISH);
    if (result != Z_STREAM_END) rt_panic("zlib cannot compress: error %d", result);
    packed->size = stream.total_out;
    (void)deflateEnd(&stream);  // repeats the result of deflate
}

static size_t block_append(enum rt_codec codec, struct rt_bytes plain, struct rt_buf *packed) {
    size_t bound = rt_codec_bound(codec, plain.size);
    rt_buf_reserve(packed, bound);
    size_t size = rt_codec_compress(codec, plain, packed->data + packed->size, bound);
    if (!size) rt_panic("%s cannot compress %zu bytes", rt_codec_name(codec), plain.size);
    packed->size += size;
    return size;
}

static void snappy_stream_compress(struct rt_bytes plain, struct rt_buf *packed) {
    struct rt_writer w = rt_writer_into(packed);
    rt_write_bytes(&w, SNAPPY_MAGIC);
    rt_write_bytes(&w, SNAPPY_VERSIONS);
    for (; plain.size; plain = rt_bytes_skip(plain, SNAPPY_PIECE)) {
        size_t size_at = packed->size;
        size_t piece_size = plain.size < SNAPPY_PIECE ? plain.size : SNAPPY_PIECE;
        rt_write_be32(&w, 0);
        size_t size = block_append(RT_CODEC_SNAPPY, RT_BYTES(plain.data, piece_size), packed);
        struct rt_writer front = rt_writer_over(packed->data + size_at, sizeof(uint32_t));
        rt_write_be32(&front, (uint32_t)size);
    }
}

static void lz4_compress(struct rt_bytes plain, struct rt_buf *packed) {
    const LZ4F_preferences_t preferences = {.frameInfo.blockMode = LZ4F_blockIndependent};
    size_t bound = LZ4F_compressFrameBound(plain.size, &preferences);
    rt_buf_reserve(packed, bound);
    size_t size = LZ4F_compressFrame(packed->data, bound, plain.data, plain.size, &preferences);
    if (LZ4F_isError(size)) rt_panic("lz4 cannot compress: %s", LZ4F_getErrorName(size));
    packed->size = size;
}

void rt_framing_compress(enum rt_framed_codec framing, struct rt_bytes plain,
                         struct rt_buf *packed) {
    assert(plain.size <= INT32_MAX);
    rt_buf_clear(packed);
    switch (framing) {
    case RT_FRAMING_GZIP: gzip_compress(plain, packed); break;
    case RT_FRAMING_SNAPPY: snappy_stream_compress(plain, packed); break;
    case RT_FRAMING_LZ4: lz4_compress(plain, packed); break;
    case RT_FRAMING_ZLIB: (void)block_append(RT_CODEC_ZLIB, plain, packed); break;
    case RT_FRAMING_ZSTD: (void)block_append(RT_CODEC_ZSTD, plain, packed); break;
    }
    assert(packed->size);
}
