#include "broker/storage/log/shadow_record.h"

#include "broker/storage/log/pages/pages.h"

bool shadow_source_is(struct rt_bytes source, struct rt_bytes full) {
    struct rt_buf name = {0};
    broker_name_complete(source, &name);
    bool is_equal = source.size && rt_bytes_equal(rt_buf_bytes(&name), full);
    rt_buf_fini(&name);
    return is_equal;
}

static rt_err source_find(struct rt_bytes stored, bool takes_queues, struct rt_arena *arena,
                          struct rt_bytes *source) {
    struct broker_log_record record;
    *source = RT_BYTES(NULL, 0);
    if (!stored.size) return RT_OK;
    if (broker_record_decode(stored, arena, &record)) return RT_ECORRUPT;
    const struct proto_ml_info info = record.info;
    for (size_t i = 0; i < info.property_count && !source->size; i++) {
        const struct rt_bytes key = info.properties[i].key;
        if (rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_SHADOW_SOURCE)) ||
            (takes_queues && rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_QUEUE_SOURCE_PROPERTY))))
            *source = info.properties[i].value;
    }
    return RT_OK;
}

rt_err shadow_source_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source) {
    return source_find(stored, false, arena, source);
}

rt_err shadow_origin_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source) {
    return source_find(stored, true, arena, source);
}
