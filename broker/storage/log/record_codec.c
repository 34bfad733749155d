#include "broker/storage/log/record_codec.h"

#include "runtime/codec.h"
#include "runtime/mem.h"

rt_err broker_record_decompress(struct rt_bytes stored, struct rt_arena *arena,
                                struct rt_bytes *record, enum proto_ml_compression *found) {
    struct proto_ml_envelope envelope;
    *found = PROTO_ML_NONE;
    *record = stored;
    if (!proto_ml_envelope_decode(stored, &envelope)) return RT_OK;
    if (envelope.uncompressed_size > BROKER_RECORD_PLAIN_MAX) return RT_ECORRUPT;
    size_t size = (size_t)envelope.uncompressed_size;
    void *plain = rt_arena_alloc(arena, size);
    *record = RT_BYTES(plain, size);
    *found = envelope.compression;
    return rt_codec_expand((enum rt_codec)envelope.compression, envelope.value, plain, size);
}

void broker_record_compress(struct rt_buf *record, const struct broker_record_codec *wanted,
                            enum proto_ml_compression found) {
    const struct broker_record_codec same = {.compression = found};
    if (!wanted->compression) wanted = &same;
    if (!wanted->compression || record->size <= wanted->size_min) return;
    enum rt_codec codec = (enum rt_codec)wanted->compression;
    size_t bound = rt_codec_bound(codec, record->size);
    void *block = rt_alloc(bound);
    size_t size = rt_codec_compress(codec, rt_buf_bytes(record), block, bound);
    if (size) {
        const struct proto_ml_envelope envelope = {.compression = wanted->compression,
                                                   .uncompressed_size = (int32_t)record->size,
                                                   .value = RT_BYTES(block, size)};
        rt_buf_clear(record);
        struct rt_writer w = rt_writer_into(record);
        proto_ml_envelope_encode(&envelope, &w);
    }
    rt_free(block);
}
