// Arbitrary stored entries. Whatever a Pulsar producer has sent, a Kafka reader gets well-formed
// records within the offsets of the entry.
#include <assert.h>

#include "broker/forms/produced.h"
#include "broker/forms/records.h"
#include "broker/forms/to_pulsar.h"
#include "broker/forms/version.h"
#include "tests/fuzz/fuzz.h"

static void records_check(struct broker_form_scratch *scratch,
                          const struct proto_pulsar_entry *entry) {
    struct broker_records records;
    struct proto_kafka_record record;
    int32_t count = 0, last = -1;
    int64_t largest = broker_form_max_timestamp(scratch, entry);
    rt_err err = broker_records_open(&records, scratch, entry);
    assert(!err && proto_kafka_batch_is_intact(&records.batch));
    for (; proto_kafka_record_next(&records.reader, &record); count++) {
        assert(record.offset_delta > last &&
               record.offset_delta <= records.batch.last_offset_delta);
        assert(broker_form_summarize(entry).has_max_timestamp ||
               proto_kafka_batch_timestamp(&records.batch, &record) <= largest);
        last = record.offset_delta;
    }
    assert(rt_reader_done(&records.reader) && count == records.batch.count);
    assert((uint32_t)records.batch.last_offset_delta < broker_form_summarize(entry).count);
}

// What a replicator makes of a Kafka entry is one, too.
static void packing_check(struct broker_form_scratch *scratch,
                          const struct proto_pulsar_entry *entry) {
    struct proto_pulsar_entry copy;
    struct rt_buf packed = {0};
    if (!broker_form_pack_records(scratch, entry, 1, &packed)) {
        rt_err err = proto_pulsar_entry_decode(rt_buf_bytes(&packed), &copy);
        assert(!err && broker_form_is_kafka(&copy));
    }
    rt_buf_fini(&packed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct broker_pulsar_options options = {.is_exact = true};
    struct broker_form_scratch scratch = {0};
    struct proto_pulsar_entry entry;
    struct rt_buf converted = {0};
    if (proto_pulsar_entry_decode(RT_BYTES(data, size), &entry)) return 0;
    assert(broker_form_refusal(&entry) ||
           broker_form_summarize(&entry).producer_id == PROTO_KAFKA_ABSENT);
    assert(broker_version_of(&entry, RT_BYTES_LITERAL("east")).origin >> BROKER_ORIGIN_BITS == 0);
    assert(broker_original_read(entry.metadata).time_us <= BROKER_ORIGINAL_NUMBER_MAX);
    packing_check(&scratch, &entry);
    if (!broker_form_to_pulsar(&scratch, &entry, &options, &converted)) {
        rt_err err = proto_pulsar_entry_decode(rt_buf_bytes(&converted), &entry);
        assert(!err && !broker_form_is_kafka(&entry));
    }
    if (!broker_form_is_kafka(&entry)) records_check(&scratch, &entry);
    broker_form_scratch_fini(&scratch);
    rt_buf_fini(&converted);
    return 0;
}
