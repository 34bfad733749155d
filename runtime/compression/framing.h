// Compressed data in the framings that Kafka's and RocketMQ's clients use. Unlike the blocks of
// codec.h, they are expanded without knowing their size. Pure.
#ifndef GEMINGA_RUNTIME_COMPRESSION_FRAMING_H
#define GEMINGA_RUNTIME_COMPRESSION_FRAMING_H

#include "runtime/bytes.h"

// The numbers are those of Kafka's protocol.
enum rt_framed_codec {
    RT_FRAMING_GZIP = 1,  // RFC 1952
    RT_FRAMING_SNAPPY,    // the stream of snappy-java; one raw block is read, too
    RT_FRAMING_LZ4,       // one frame of independent blocks, which is all that Java can read
    RT_FRAMING_ZSTD,
    RT_FRAMING_ZLIB = 8,  // RFC 1950; beyond the three bits that Kafka has for the number
};

// Keeps the state of the codecs from one call to the next.
struct rt_expander;
struct rt_expander *rt_expander_new(void);
void rt_expander_free(struct rt_expander *expander);  // NULL is allowed

// The two functions below replace the contents of their output buffer, and accept less than 2 GiB.

// Fails with RT_ETOOBIG if the data expand to more than `size_max` bytes, and with RT_ECORRUPT if
// they are malformed, cut short or followed by other bytes, or there is no such framing.
rt_err rt_framing_expand(struct rt_expander *expander, enum rt_framed_codec framing,
                         struct rt_bytes packed, size_t size_max, struct rt_buf *plain);
void rt_framing_compress(enum rt_framed_codec framing, struct rt_bytes plain,
                         struct rt_buf *packed);

#endif
