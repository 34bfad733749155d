#include "broker/storage/log/shadow_record.h"

#include "broker/storage/log/record_codec.h"

bool shadow_source_is(struct rt_bytes source, struct rt_bytes full) {
    struct rt_buf name = {0};
    broker_name_complete(source, &name);
    bool is_equal = source.size && rt_bytes_equal(rt_buf_bytes(&name), full);
    rt_buf_fini(&name);
    return is_equal;
}

rt_err shadow_source_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source) {
    struct proto_ml_info info = {0};
    enum proto_ml_compression compression;
    struct rt_bytes record;
    *source = RT_BYTES(NULL, 0);
    if (!stored.size) return RT_OK;
    if (broker_record_decompress(stored, arena, &record, &compression) ||
        proto_pb_decode(&proto_ml_info_message, record, arena, &info))
        return RT_ECORRUPT;
    for (size_t i = 0; i < info.property_count && !source->size; i++) {
        if (rt_bytes_equal(info.properties[i].key, RT_BYTES_LITERAL(BROKER_SHADOW_SOURCE)))
            *source = info.properties[i].value;
    }
    return RT_OK;
}
