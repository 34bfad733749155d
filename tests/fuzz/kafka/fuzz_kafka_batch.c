// Produced batches with any codec. One that passes the check has the same records in both forms.
#include <assert.h>

#include "broker/forms/produced.h"
#include "broker/forms/records.h"
#include "tests/fuzz/fuzz.h"

// Frees the entry. Numbers in a record may be padded, so the records are encoded again.
static struct rt_buf records_of(struct broker_form_scratch *scratch, struct rt_slice stored) {
    struct proto_pulsar_entry entry;
    struct broker_records records;
    struct proto_kafka_record record;
    struct proto_kafka_record_header header;
    struct rt_buf out = {0};
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(stored), &entry);
    if (!err) err = broker_records_open(&records, scratch, &entry);
    assert(!err && proto_pulsar_entry_is_intact(&entry));
    while (proto_kafka_record_next(&records.reader, &record)) {
        struct rt_reader headers = rt_reader_over(record.headers);
        record.timestamp_delta = proto_kafka_batch_timestamp(&records.batch, &record);
        record.headers.size = 0;
        proto_kafka_record_encode(&record, &out);
        while (proto_kafka_record_header_next(&headers, &header))
            proto_kafka_record_header_encode(header, &out);
    }
    assert(rt_reader_done(&records.reader));
    rt_slice_drop(&stored);
    return out;
}

static void forms_compare(struct broker_form_scratch *scratch,
                          const struct proto_kafka_batch *batch) {
    const struct broker_batch_envelope envelope = {.publish_ms = 1};
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct rt_buf kafka = records_of(scratch, broker_batch_entry(batch, &envelope, pool));
    struct rt_buf pulsar =
        records_of(scratch, broker_batch_pulsar_entry(scratch, batch, &envelope, pool));
    assert(rt_bytes_equal(rt_buf_bytes(&kafka), rt_buf_bytes(&pulsar)));
    rt_buf_fini(&kafka);
    rt_buf_fini(&pulsar);
    rt_slab_pool_free(pool);
}

// Size and checksum are mended first, or hardly any input would reach the records.
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct broker_batch_rules rules = {.plain_max = 1 << 20};
    struct broker_form_scratch scratch = {0};
    struct rt_bytes rest = RT_BYTES(data, size);
    struct proto_kafka_batch batch;
    struct rt_buf sent = {0};
    if (proto_kafka_batch_decode(&rest, &batch)) return 0;
    proto_kafka_batch_set_records(&batch,
                                  RT_BYTES(batch.records.data, batch.records.size + rest.size));
    proto_kafka_batch_head_append(&batch, &sent);
    rt_buf_append(&sent, batch.records);
    struct broker_batch_verdict verdict =
        broker_batch_check(&scratch, rt_buf_bytes(&sent), &rules, &batch);
    assert(verdict.error != BROKER_BATCH_CORRUPT && !verdict.error == !verdict.message);
    if (!verdict.error) forms_compare(&scratch, &batch);
    broker_form_scratch_fini(&scratch);
    rt_buf_fini(&sent);
    return 0;
}
