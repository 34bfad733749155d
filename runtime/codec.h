// Compression of blocks with the codecs that Pulsar's clients and records use. A block does not
// contain its uncompressed size: the caller stores that separately. Pure functions.
#ifndef GEMINGA_RUNTIME_CODEC_H
#define GEMINGA_RUNTIME_CODEC_H

#include "runtime/bytes.h"

// The numbers are those of Pulsar's protocol and records.
enum rt_codec {
    RT_CODEC_NONE,
    RT_CODEC_LZ4,     // a raw block
    RT_CODEC_ZLIB,    // a zlib stream with header, either finished or only flushed
    RT_CODEC_ZSTD,    // a frame
    RT_CODEC_SNAPPY,  // a raw block
    RT_CODEC_COUNT
};

const char *rt_codec_name(enum rt_codec codec);  // as in configuration files

// The largest possible size of the compressed block. 0: plain_size is more than the codec accepts.
size_t rt_codec_bound(enum rt_codec codec, size_t plain_size);
// Returns the size of the compressed block, 0 when it does not fit. SNAPPY always fails when
// capacity is less than rt_codec_bound.
size_t rt_codec_compress(enum rt_codec codec, struct rt_bytes plain, void *memory, size_t capacity);
// Writes exactly plain_size bytes to `memory`. Returns RT_ECORRUPT when the block expands to any
// other size.
rt_err rt_codec_expand(enum rt_codec codec, struct rt_bytes block, void *memory, size_t plain_size);
// Writes the first `size` bytes of an LZ4 block's content to `memory`. `front` is the block or a
// beginning of it. Returns the number of bytes written, which is lower if `front` is too short or
// damaged.
size_t rt_lz4_expand_front(struct rt_bytes front, void *memory, size_t size);

#endif
