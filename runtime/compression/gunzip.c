#include "runtime/compression/gunzip.h"

#include <assert.h>
#include <limits.h>
#include <zlib.h>

#include "runtime/mem.h"

enum { WITH_GZIP_HEADER = 16 };

struct rt_gunzip {
    z_stream stream;
};

static voidpf zlib_alloc(voidpf unused, uInt count, uInt size) {
    (void)unused;
    return rt_alloc_zero(count, size);
}

static void zlib_free(voidpf unused, voidpf memory) {
    (void)unused;
    rt_free(memory);
}

struct rt_gunzip *rt_gunzip_new(void) {
    struct rt_gunzip *gunzip = RT_NEW(struct rt_gunzip);
    gunzip->stream = (z_stream){.zalloc = zlib_alloc, .zfree = zlib_free};
    int result = inflateInit2(&gunzip->stream, WITH_GZIP_HEADER + MAX_WBITS);
    if (result != Z_OK) rt_panic("zlib cannot be initialised: error %d", result);
    return gunzip;
}

void rt_gunzip_free(struct rt_gunzip *gunzip) {
    if (gunzip) (void)inflateEnd(&gunzip->stream);  // fails only for a stream that was not opened
    rt_free(gunzip);
}

rt_err rt_gunzip_expand(struct rt_gunzip *gunzip, struct rt_bytes *input, struct rt_buf *output,
                        size_t size_max) {
    assert(size_max > 0 && size_max <= UINT_MAX && input->size <= UINT_MAX);
    z_stream *stream = &gunzip->stream;
    rt_buf_reserve(output, size_max);
    stream->next_in = (Bytef *)(uintptr_t)input->data;
    stream->avail_in = (uInt)input->size;
    stream->next_out = output->data + output->size;
    stream->avail_out = (uInt)size_max;
    int result = inflate(stream, Z_NO_FLUSH);
    if (result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR) return RT_ECORRUPT;
    size_t unread = result == Z_STREAM_END ? 0 : stream->avail_in;
    *input = rt_bytes_skip(*input, input->size - unread);
    output->size += size_max - stream->avail_out;
    return stream->avail_out < size_max ? RT_OK : RT_EAGAIN;
}
