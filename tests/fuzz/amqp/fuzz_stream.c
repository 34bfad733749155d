// The input is one direction of a stream between brokers. Its packets must not depend on how it is
// cut into pieces, and must survive another encoding.
#include <assert.h>

#include "broker/listeners/amqp/link/wire.h"
#include "tests/fuzz/fuzz.h"

// Decodes the stream and encodes its packets again, both in pieces of this size.
static bool stream_copy(struct rt_bytes stream, size_t piece_size, struct rt_buf *copy) {
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct amqp_decoder decoder = {0};
    struct amqp_encoder encoder = {0};
    bool is_valid = true;
    for (; is_valid && stream.size; stream = rt_bytes_skip(stream, piece_size)) {
        size_t size = stream.size < piece_size ? stream.size : piece_size;
        is_valid = amqp_decoder_feed(&decoder, pool, RT_BYTES(stream.data, size), &encoder.waiting);
    }
    while (!amqp_encoder_is_empty(&encoder)) amqp_encoder_take(&encoder, piece_size, copy);
    amqp_decoder_fini(&decoder);
    amqp_encoder_fini(&encoder);
    rt_slab_pool_free(pool);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct rt_bytes input = RT_BYTES(data, size);
    struct rt_buf whole = {0}, cut = {0}, again = {0};
    struct broker_stream_call call;
    if (amqp_stream_call_read(input, &call)) assert(call.verb < BROKER_STREAM_VERBS);
    bool is_valid = stream_copy(input, size + 1, &whole);
    bool is_cut_valid = stream_copy(input, size % 13 + 1, &cut);
    bool is_copy_valid = stream_copy(rt_buf_bytes(&whole), size + 1, &again);
    assert(is_cut_valid || !is_valid);
    assert(rt_bytes_equal(rt_buf_bytes(&whole), rt_buf_bytes(&cut)));
    assert(is_copy_valid && rt_bytes_equal(rt_buf_bytes(&whole), rt_buf_bytes(&again)));
    rt_buf_fini(&whole);
    rt_buf_fini(&cut);
    rt_buf_fini(&again);
    return 0;
}
