#include "broker/forms/records.h"

#include <assert.h>

#include "broker/forms/kafka_entry.h"
#include "broker/forms/to_kafka.h"

// Returns false if the entry, which is in Pulsar's form, has no records.
static bool batch_convert(struct broker_form_scratch *scratch,
                          const struct proto_pulsar_entry *entry, struct proto_kafka_batch *batch) {
    rt_buf_clear(&scratch->built);
    struct rt_bytes rest = broker_form_to_kafka(scratch, entry, 0, &scratch->built);
    struct rt_bytes made = rt_buf_bytes(&scratch->built);
    assert(!rest.size);
    return !proto_kafka_batch_decode(&made, batch);
}

rt_err broker_records_open(struct broker_records *records, struct broker_form_scratch *scratch,
                           const struct proto_pulsar_entry *entry) {
    const struct form_metadata metadata = form_metadata_read(entry);
    bool is_kafka = form_batch_of(entry, &metadata, &records->batch);
    if (!is_kafka && !batch_convert(scratch, entry, &records->batch))
        records->batch = (struct proto_kafka_batch){.max_timestamp = PROTO_KAFKA_ABSENT};
    size_t plain_max = is_kafka ? BROKER_FORM_PLAIN_MAX : INT32_MAX;
    rt_err err = form_batch_expand(scratch, &records->batch, plain_max, &records->reader);
    return err ? RT_ECORRUPT : RT_OK;
}

// TIMESTAMPS

// Finds the largest timestamp without building records, because it runs for each batch that a
// Pulsar producer sends to a topic with offsets. Returns false if the messages cannot be read.
static bool messages_max_timestamp(struct broker_form_scratch *scratch,
                                   const struct proto_pulsar_entry *entry, int64_t *largest) {
    const struct form_metadata metadata = form_metadata_read(entry);
    struct rt_bytes payload = entry->payload;
    struct form_message message;
    if (metadata.is_marker || metadata.is_encrypted || metadata.chunks > 1 ||
        !form_payload_expand(&metadata, scratch, &payload))
        return false;
    struct rt_reader r = rt_reader_over(payload);
    for (uint32_t i = 0; i < metadata.count; i++) {
        if (!form_message_next(&r, &message)) return false;
        int64_t timestamp = form_message_timestamp(&message, &metadata);
        if (!message.is_removed && timestamp > *largest) *largest = timestamp;
    }
    return true;
}

int64_t broker_form_max_timestamp(struct broker_form_scratch *scratch,
                                  const struct proto_pulsar_entry *entry) {
    const struct broker_form_summary summary = broker_form_summarize(entry);
    int64_t largest = PROTO_KAFKA_ABSENT;
    bool is_read = !summary.has_max_timestamp && messages_max_timestamp(scratch, entry, &largest);
    return is_read ? largest : summary.max_timestamp;
}

// REMOVING RECORDS

// Copies the kept records to `plain`, and gives the batch their number and largest timestamp.
static rt_err records_select(struct broker_records *records, const bool *keeps,
                             struct rt_buf *plain) {
    struct proto_kafka_batch *batch = &records->batch;
    struct proto_kafka_record record;
    int64_t largest = PROTO_KAFKA_ABSENT;
    batch->count = 0;
    rt_buf_clear(plain);
    while (proto_kafka_record_next(&records->reader, &record)) {
        if (record.offset_delta > batch->last_offset_delta) return RT_ECORRUPT;
        if (!keeps[record.offset_delta]) continue;
        int64_t timestamp = proto_kafka_batch_timestamp(batch, &record);
        if (timestamp > largest) largest = timestamp;
        rt_buf_append(plain, record.encoded);
        batch->count++;
    }
    batch->max_timestamp = largest;
    if (rt_reader_failed(&records->reader)) return RT_ECORRUPT;
    return batch->count ? RT_OK : RT_ENOTFOUND;
}

rt_err broker_form_keep_records(struct broker_form_scratch *scratch,
                                const struct proto_pulsar_entry *entry, const bool *keeps,
                                struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    struct broker_records records;
    assert(broker_form_is_kafka(entry));
    rt_err err = broker_records_open(&records, scratch, entry);
    if (!err && !proto_kafka_batch_is_intact(&records.batch)) err = RT_ECORRUPT;
    if (!err) err = records_select(&records, keeps, &scratch->built);
    if (err) return err;
    form_batch_pack(scratch, &records.batch, rt_buf_bytes(&scratch->built));
    form_write_prefix(&w, entry);
    size_t start = form_kafka_head_begin(out);
    rt_buf_append(out, entry->metadata);
    form_kafka_head_end(out, start, &records.batch);
    rt_buf_append(out, records.batch.records);
    return RT_OK;
}

static void metadata_recount(struct rt_bytes metadata, int32_t count, struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(metadata);
    struct rt_writer w = rt_writer_into(out);
    struct proto_pb_item item;
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (item.number == PROTO_METADATA_NUM_MESSAGES)
            form_write_number(&w, PROTO_METADATA_NUM_MESSAGES, (uint64_t)count);
        else
            rt_buf_append(out, RT_BYTES(begin, (size_t)(r.at - begin)));
    }
}

rt_err broker_form_pack_records(struct broker_form_scratch *scratch,
                                const struct proto_pulsar_entry *entry, uint32_t skipped,
                                struct rt_buf *out) {
    struct broker_records records;
    struct proto_kafka_batch *batch = &records.batch;
    struct proto_kafka_record record;
    const struct form_metadata metadata = form_metadata_read(entry);
    if (!form_batch_of(entry, &metadata, batch)) return RT_ECORRUPT;
    if (!skipped && batch->count == batch->last_offset_delta + 1) return RT_OK;
    if (broker_records_open(&records, scratch, entry) || !proto_kafka_batch_is_intact(batch))
        return RT_ECORRUPT;
    rt_buf_clear(&scratch->built);
    for (batch->count = 0; proto_kafka_record_next(&records.reader, &record);) {
        if ((uint32_t)record.offset_delta < skipped) continue;
        record.offset_delta = batch->count;
        proto_kafka_record_encode(&record, &scratch->built);
        batch->count++;
    }
    if (rt_reader_failed(&records.reader)) return RT_ECORRUPT;
    if (!batch->count) return RT_ENOTFOUND;
    batch->last_offset_delta = batch->count - 1;
    form_batch_pack(scratch, batch, rt_buf_bytes(&scratch->built));
    size_t start = form_kafka_head_begin(out);
    metadata_recount(entry->metadata, batch->last_offset_delta + 1, out);
    form_kafka_head_end(out, start, batch);
    rt_buf_append(out, batch->records);
    return RT_OK;
}
