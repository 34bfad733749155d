#include "proto/kafka/records/batch.h"

#include <assert.h>

#include "runtime/digest/crc32c.h"

enum { MAGIC = 2, SIZED_FROM = 12, MAGIC_AT = 16, SUMMED_FROM = 21 };

// No producer gets this id. It fits into 53 bits, the narrowest number type among clients.
#define GAP_PRODUCER_ID ((INT64_C(1) << 53) - 1)

// Converts the records' checksum to the batch's, or back. It XORs in the head's contribution, so
// applying it twice undoes it.
static uint32_t crc_add_or_remove_header(const uint8_t *head, uint32_t crc, size_t records_size) {
    struct rt_bytes summed =
        RT_BYTES(head + SUMMED_FROM, PROTO_KAFKA_BATCH_HEAD_SIZE - SUMMED_FROM);
    return rt_crc32c_join(rt_crc32c(0, summed), crc, records_size);
}

rt_err proto_kafka_batch_decode(struct rt_bytes *rest, struct proto_kafka_batch *batch) {
    struct rt_reader all = rt_reader_over(*rest);
    if (rest->size > MAGIC_AT && rest->data[MAGIC_AT] != MAGIC) return RT_EUNSUPPORTED;
    batch->base_offset = (int64_t)rt_read_be64(&all);
    struct rt_reader r = rt_reader_over(rt_read_bytes(&all, rt_read_be32(&all)));
    batch->leader_epoch = (int32_t)rt_read_be32(&r);
    (void)rt_read_u8(&r);  // the magic
    uint32_t crc = rt_read_be32(&r);
    batch->attributes = rt_read_be16(&r);
    batch->last_offset_delta = (int32_t)rt_read_be32(&r);
    batch->base_timestamp = (int64_t)rt_read_be64(&r);
    batch->max_timestamp = (int64_t)rt_read_be64(&r);
    batch->producer_id = (int64_t)rt_read_be64(&r);
    batch->producer_epoch = (int16_t)rt_read_be16(&r);
    batch->base_sequence = (int32_t)rt_read_be32(&r);
    batch->count = (int32_t)rt_read_be32(&r);
    if (rt_reader_failed(&r)) return RT_ECORRUPT;
    batch->records = rt_read_rest(&r);
    batch->records_crc = crc_add_or_remove_header(rest->data, crc, batch->records.size);
    *rest = rt_read_rest(&all);
    return RT_OK;
}

void proto_kafka_batch_head_encode(const struct proto_kafka_batch *batch,
                                   uint8_t head[PROTO_KAFKA_BATCH_HEAD_SIZE]) {
    size_t size = PROTO_KAFKA_BATCH_HEAD_SIZE - SIZED_FROM + batch->records.size;
    struct rt_writer w =
        rt_writer_over(head + SUMMED_FROM, PROTO_KAFKA_BATCH_HEAD_SIZE - SUMMED_FROM);
    assert(size <= INT32_MAX);
    rt_write_be16(&w, batch->attributes);
    rt_write_be32(&w, (uint32_t)batch->last_offset_delta);
    rt_write_be64(&w, (uint64_t)batch->base_timestamp);
    rt_write_be64(&w, (uint64_t)batch->max_timestamp);
    rt_write_be64(&w, (uint64_t)batch->producer_id);
    rt_write_be16(&w, (uint16_t)batch->producer_epoch);
    rt_write_be32(&w, (uint32_t)batch->base_sequence);
    rt_write_be32(&w, (uint32_t)batch->count);

    w = rt_writer_over(head, SUMMED_FROM);
    rt_write_be64(&w, (uint64_t)batch->base_offset);
    rt_write_be32(&w, (uint32_t)size);
    rt_write_be32(&w, (uint32_t)batch->leader_epoch);
    rt_write_u8(&w, MAGIC);
    rt_write_be32(&w, crc_add_or_remove_header(head, batch->records_crc, batch->records.size));
}

void proto_kafka_batch_head_append(const struct proto_kafka_batch *batch, struct rt_buf *out) {
    uint8_t head[PROTO_KAFKA_BATCH_HEAD_SIZE];
    proto_kafka_batch_head_encode(batch, head);
    rt_buf_append(out, RT_BYTES(head, sizeof(head)));
}

bool proto_kafka_batch_is_intact(const struct proto_kafka_batch *batch) {
    return rt_crc32c(0, batch->records) == batch->records_crc;
}

void proto_kafka_batch_set_records(struct proto_kafka_batch *batch, struct rt_bytes records) {
    batch->records = records;
    batch->records_crc = rt_crc32c(0, records);
}

void proto_kafka_batch_clear_producer(struct proto_kafka_batch *batch) {
    batch->producer_id = PROTO_KAFKA_ABSENT;
    batch->producer_epoch = PROTO_KAFKA_ABSENT;
    batch->base_sequence = PROTO_KAFKA_ABSENT;
    batch->attributes &= (uint16_t)~PROTO_KAFKA_BATCH_TRANSACTIONAL;
}

// The sum wraps, as it does in Java.
int64_t proto_kafka_batch_timestamp(const struct proto_kafka_batch *batch,
                                    const struct proto_kafka_record *record) {
    if (batch->attributes & PROTO_KAFKA_BATCH_APPEND_TIME) return batch->max_timestamp;
    return (int64_t)((uint64_t)batch->base_timestamp + (uint64_t)record->timestamp_delta);
}

// BUILDING

struct proto_kafka_builder proto_kafka_builder_begin(struct rt_buf *out, int64_t base_offset) {
    struct proto_kafka_builder builder = {.batch = {.base_offset = base_offset,
                                                    .leader_epoch = PROTO_KAFKA_ABSENT,
                                                    .max_timestamp = PROTO_KAFKA_ABSENT},
                                          .out = out,
                                          .start = out->size};
    proto_kafka_batch_clear_producer(&builder.batch);
    rt_buf_reserve(out, PROTO_KAFKA_BATCH_HEAD_SIZE);
    out->size += PROTO_KAFKA_BATCH_HEAD_SIZE;
    return builder;
}

void proto_kafka_builder_add(struct proto_kafka_builder *builder, int64_t timestamp,
                             struct proto_kafka_record record) {
    struct proto_kafka_batch *batch = &builder->batch;
    if (!batch->count++) batch->base_timestamp = timestamp;
    if (timestamp > batch->max_timestamp) batch->max_timestamp = timestamp;
    if (record.offset_delta > batch->last_offset_delta)
        batch->last_offset_delta = record.offset_delta;
    record.timestamp_delta = (int64_t)((uint64_t)timestamp - (uint64_t)batch->base_timestamp);
    proto_kafka_record_encode(&record, builder->out);
}

void proto_kafka_builder_end(struct proto_kafka_builder *builder) {
    size_t records_at = builder->start + PROTO_KAFKA_BATCH_HEAD_SIZE;
    proto_kafka_batch_set_records(&builder->batch,
                                  rt_bytes_skip(rt_buf_bytes(builder->out), records_at));
    proto_kafka_batch_head_encode(&builder->batch, builder->out->data + builder->start);
}

void proto_kafka_gap_batch_encode(int64_t last_offset, bool is_marker, struct rt_buf *out) {
    const struct proto_kafka_record commit = {
        .key = RT_BYTES_LITERAL("\0\0\0\1"),        // version 0, commit
        .value = RT_BYTES_LITERAL("\0\0\0\0\0\0"),  // version 0, epoch of the coordinator
    };
    struct proto_kafka_builder builder = proto_kafka_builder_begin(out, last_offset);
    if (!is_marker) return proto_kafka_builder_end(&builder);
    builder.batch.attributes = PROTO_KAFKA_BATCH_TRANSACTIONAL | PROTO_KAFKA_BATCH_CONTROL;
    builder.batch.producer_id = GAP_PRODUCER_ID;
    builder.batch.producer_epoch = 0;
    proto_kafka_builder_add(&builder, 0, commit);
    proto_kafka_builder_end(&builder);
    assert(out->size - builder.start == PROTO_KAFKA_GAP_BATCH_SIZE);
}
