#include "broker/forms/offset_stamp.h"

#include <assert.h>

#include "proto/protobuf/item_inline.h"

enum {
    OFFSET_FIELD = 1000,
    BOUND_FIELD = 1001,
    TAKES_NONE_FIELD = 1004,
    FOLLOWS_CHUNK_FIELD = 1006,
    WIRE_TYPE_BITS = 3,
    BROKER_METADATA_MAGIC = 0x0e02
};

bool broker_offset_stamp_read(const struct proto_pulsar_entry *entry,
                              struct broker_offset_stamp *stamp) {
    struct rt_reader r = rt_reader_over(entry->broker_metadata);
    struct proto_pb_item item;
    *stamp = (struct broker_offset_stamp){.offset = -1, .timestamp_bound = -1};
    while (proto_pb_next_inline(&r, &item)) {
        if (item.wire != PROTO_PB_VARINT) continue;
        if (item.number == OFFSET_FIELD) stamp->offset = (int64_t)item.value;
        if (item.number == BOUND_FIELD) stamp->timestamp_bound = (int64_t)(item.value - 1);
        if (item.number == TAKES_NONE_FIELD) stamp->takes_none = item.value != 0;
        if (item.number == FOLLOWS_CHUNK_FIELD) stamp->follows_chunk = item.value != 0;
        if (item.number == FOLLOWS_CHUNK_FIELD) stamp->follows_copied_chunk = item.value == 2;
    }
    return stamp->offset >= 0;
}

static void flag_write(uint64_t number, unsigned value, struct rt_writer *fields) {
    rt_write_varint(fields, number << WIRE_TYPE_BITS | PROTO_PB_VARINT);
    rt_write_varint(fields, value);
}

void broker_offset_stamp_write(const struct broker_offset_stamp *stamp, struct rt_writer *fields) {
    assert(stamp->offset >= 0 && stamp->timestamp_bound >= -1);
    rt_write_varint(fields, OFFSET_FIELD << WIRE_TYPE_BITS | PROTO_PB_VARINT);
    rt_write_varint(fields, (uint64_t)stamp->offset);
    rt_write_varint(fields, BOUND_FIELD << WIRE_TYPE_BITS | PROTO_PB_VARINT);
    rt_write_varint(fields, (uint64_t)stamp->timestamp_bound + 1);
    if (stamp->takes_none) flag_write(TAKES_NONE_FIELD, 1, fields);
    if (stamp->follows_chunk)
        flag_write(FOLLOWS_CHUNK_FIELD, 1U + stamp->follows_copied_chunk, fields);
}

void broker_offset_stamp_insert(const struct broker_offset_stamp *stamp, struct rt_bytes entry,
                                struct rt_buf *out) {
    uint8_t memory[BROKER_OFFSET_STAMP_SIZE_MAX];
    struct rt_writer fields = rt_writer_over(memory, sizeof(memory)), w = rt_writer_into(out);
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(entry, &parts)) return rt_buf_append(out, entry);
    broker_offset_stamp_write(stamp, &fields);
    rt_write_be16(&w, BROKER_METADATA_MAGIC);
    rt_write_be32(&w, (uint32_t)(parts.broker_metadata.size + fields.written));
    rt_write_bytes(&w, parts.broker_metadata);
    rt_write_bytes(&w, RT_BYTES(memory, fields.written));
    rt_write_bytes(&w, parts.message);
}
