#include "broker/forms/kafka_entry.h"

#include "runtime/compression/framing.h"
#include "runtime/digest/crc32c.h"

// READING

static bool batch_decode(struct rt_bytes bytes, const struct form_metadata *metadata,
                         struct proto_kafka_batch *batch) {
    if (proto_kafka_batch_decode(&bytes, batch) || bytes.size) return false;
    if (metadata->is_replicated) proto_kafka_batch_clear_producer(batch);
    return (int64_t)batch->last_offset_delta + 1 == metadata->count;
}

// Checks more than the form property, because an application can set that too.
bool form_batch_of(const struct proto_pulsar_entry *entry, const struct form_metadata *metadata,
                   struct proto_kafka_batch *batch) {
    return metadata->has_form_property && metadata->is_batch && !metadata->compression &&
           !metadata->is_encrypted && !metadata->is_marker && metadata->chunks <= 1 &&
           metadata->count <= BROKER_FORM_RECORDS_MAX && broker_form_may_be_kafka(entry) &&
           batch_decode(entry->payload, metadata, batch);
}

bool form_mark_of(const struct form_metadata *metadata, struct proto_kafka_batch *head) {
    return metadata->mark.size && batch_decode(metadata->mark, metadata, head);
}

static enum rt_framed_codec framing_of(const struct proto_kafka_batch *batch) {
    return (enum rt_framed_codec)(batch->attributes & PROTO_KAFKA_BATCH_COMPRESSION);
}

rt_err form_batch_expand(struct broker_form_scratch *scratch, const struct proto_kafka_batch *batch,
                         size_t plain_max, struct rt_reader *records) {
    *records = rt_reader_over(batch->records);
    if (!framing_of(batch)) return batch->records.size > plain_max ? RT_ETOOBIG : RT_OK;
    if (!scratch->expander) scratch->expander = rt_expander_new();
    rt_err err = rt_framing_expand(scratch->expander, framing_of(batch), batch->records, plain_max,
                                   &scratch->plain);
    *records = rt_reader_over(rt_buf_bytes(&scratch->plain));
    return err;
}

// WRITING

void form_write_mark(struct rt_writer *w, const struct proto_kafka_batch *batch) {
    struct proto_kafka_batch empty = *batch;
    uint8_t head[PROTO_KAFKA_BATCH_HEAD_SIZE];
    proto_kafka_batch_set_records(&empty, RT_BYTES_LITERAL(""));
    proto_kafka_batch_head_encode(&empty, head);
    form_write_bytes(w, BROKER_FORM_MARK_FIELD, RT_BYTES(head, sizeof(head)));
}

void form_batch_pack(struct broker_form_scratch *scratch, struct proto_kafka_batch *batch,
                     struct rt_bytes plain) {
    if (!framing_of(batch)) return proto_kafka_batch_set_records(batch, plain);
    rt_framing_compress(framing_of(batch), plain, &scratch->packed);
    proto_kafka_batch_set_records(batch, rt_buf_bytes(&scratch->packed));
}

size_t form_kafka_head_begin(struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    proto_pulsar_checksum_encode(RT_BYTES_LITERAL(""), &w);  // its value is replaced at the end
    return form_sized_begin(out);
}

void form_kafka_head_end(struct rt_buf *out, size_t start, const struct proto_kafka_batch *batch) {
    size_t summed_at = start - sizeof(uint32_t);
    form_sized_end(out, start);
    proto_kafka_batch_head_append(batch, out);
    uint32_t head_crc = rt_crc32c(0, rt_bytes_skip(rt_buf_bytes(out), summed_at));
    struct rt_writer w = rt_writer_over(out->data + summed_at - sizeof(uint32_t), sizeof(uint32_t));
    rt_write_be32(&w, rt_crc32c_join(head_crc, batch->records_crc, batch->records.size));
}
