#include "proto/pulsar/standalone_record.h"

enum { HEADER_SIZE = 41, FORMAT = 1 };

rt_err proto_standalone_record_decode(struct rt_bytes value,
                                      struct proto_standalone_record *record) {
    struct rt_reader r = rt_reader_over(value);
    uint32_t header_size = rt_read_be32(&r);
    int32_t format = (int32_t)rt_read_be32(&r);
    if (header_size < HEADER_SIZE || header_size > value.size || format < FORMAT)
        return RT_ECORRUPT;
    record->version = (int64_t)rt_read_be64(&r);
    record->owner = (int64_t)rt_read_be64(&r);
    record->created_ms = (int64_t)rt_read_be64(&r);
    record->modified_ms = (int64_t)rt_read_be64(&r);
    record->is_ephemeral = rt_read_u8(&r) != 0;
    record->data = RT_BYTES(value.data + header_size, value.size - header_size);
    return RT_OK;
}
