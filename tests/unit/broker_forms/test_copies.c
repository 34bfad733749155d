// What entries have for other clusters: times, offsets, and Kafka's batches without some records.
#include "broker/forms/offset_stamp.h"
#include "broker/forms/records.h"
#include "broker/forms/to_pulsar.h"
#include "broker/forms/version.h"
#include "tests/unit/broker_forms/samples.h"

#define CopyTest(claim) Test(broker_copies, claim, .fini = samples_free)

// replicated_from "east", the time 300, and the offset 5.
#define ORIGINAL   \
    TEXT(          \
        "\x2a\x04" \
        "east"     \
        "\x90\x3f\xac\x02\x98\x3f\x06")
#define CLOCK_LABEL TEXT("\xd8\x3e\xac\x02")

static struct proto_pulsar_entry copy_of(struct proto_pulsar_entry entry, struct rt_bytes fields) {
    struct rt_buf metadata = {0};
    rt_buf_append(&metadata, entry.metadata);
    rt_buf_append(&metadata, fields);
    entry.metadata = bytes_keep(&metadata);
    return entry;
}

CopyTest(an_entry_and_its_copy_have_the_same_version) {
    struct rt_buf label = {0};
    struct rt_writer w = rt_writer_into(&label);
    broker_clock_label_write(300, false, &w);
    const struct proto_pulsar_entry first = {.broker_metadata = bytes_keep(&label)};
    const struct proto_pulsar_entry copy = {.metadata = ORIGINAL,
                                            .broker_metadata = TEXT("\xd8\x3e\x07")};
    cr_expect(rt_bytes_equal(first.broker_metadata, CLOCK_LABEL));
    const struct broker_version here = broker_version_of(&first, TEXT("east")),
                                there = broker_version_of(&copy, TEXT("west"));
    cr_expect(here.time_us == 300 && there.time_us == 300 && here.origin == there.origin);
    cr_expect_eq(here.origin, 2084369);  // stored with retained messages
}

CopyTest(fields_that_are_cut_off_too_large_or_of_no_copy_count_as_absent) {
    for (size_t size = 0; size < ORIGINAL.size; size++) {
        const struct broker_original original = broker_original_read(RT_BYTES(ORIGINAL.data, size));
        cr_expect(original.time_us == (size < 10 ? 0 : 300));
    }
    for (size_t size = 0; size < CLOCK_LABEL.size; size++)
        cr_expect_eq(broker_clock_label_read(&(struct proto_pulsar_entry){
                         .broker_metadata = RT_BYTES(CLOCK_LABEL.data, size)}),
                     0);
    cr_expect_eq(broker_original_read(rt_bytes_skip(ORIGINAL, 6)).time_us, 0);
    cr_expect_eq(
        broker_original_read(TEXT("\x2a\x01x\x90\x3f\xff\xff\xff\xff\xff\xff\xff\xff\x7f")).time_us,
        0);
}

CopyTest(the_log_decides_within_a_cluster_and_without_a_time) {
    const struct broker_version early = {1, 2, false}, late = {2, 1, false}, tied = {2, 2, false},
                                timeless = {0, 3, false};
    cr_expect(broker_version_replaces(late, early) && !broker_version_replaces(early, late));
    cr_expect(broker_version_replaces(tied, late) && !broker_version_replaces(late, tied));
    cr_expect(broker_version_replaces(early, tied));
    cr_expect(broker_version_replaces(timeless, late) && broker_version_replaces(early, timeless));
}

CopyTest(an_estimate_replaces_what_its_log_had_and_competes_with_later_copies) {
    struct rt_buf fields = {0};
    struct rt_writer w = rt_writer_into(&fields);
    broker_clock_label_write(300, true, &w);
    struct proto_pulsar_entry entry = {.broker_metadata = bytes_keep(&fields)};
    cr_expect(rt_bytes_equal(entry.broker_metadata, TEXT("\xe8\x3e\xac\x02")));
    const struct broker_version estimate = broker_version_of(&entry, TEXT("east"));
    const struct broker_version early = {299, 1, false}, late = {301, 1, false};
    cr_expect(broker_version_replaces(estimate, late));
    cr_expect(broker_version_replaces(late, estimate) && !broker_version_replaces(early, estimate));
    entry.metadata = ORIGINAL;
    cr_expect_not(broker_version_of(&entry, TEXT("west")).is_estimate);
}

CopyTest(a_stamp_says_that_its_marker_takes_no_offset) {
    struct rt_buf fields = {0};
    struct rt_writer w = rt_writer_into(&fields);
    struct broker_offset_stamp stamp = {.offset = 9, .timestamp_bound = -1, .takes_none = true};
    broker_offset_stamp_write(&stamp, &w);
    const struct proto_pulsar_entry entry = {.broker_metadata = bytes_keep(&fields)};
    cr_expect(rt_bytes_equal(entry.broker_metadata, TEXT("\xc0\x3e\x09\xc8\x3e\x00\xe0\x3e\x01")));
    cr_expect(broker_offset_stamp_read(&entry, &stamp) && stamp.offset == 9 && stamp.takes_none);
}

static struct proto_pulsar_entry packed(uint32_t skipped) {
    const struct proto_pulsar_entry whole = kafka_entry_of(sample_batch(PROTO_KAFKA_GZIP));
    struct rt_buf out = {0};
    cr_assert(!broker_form_pack_records(&scratch, &whole, skipped, &out));
    return entry_keep(&out);
}

CopyTest(a_packed_batch_keeps_its_codec_and_timestamps) {
    const struct proto_pulsar_entry entry = packed(1);
    struct broker_records records;
    struct proto_kafka_record record;
    cr_assert(broker_form_is_kafka(&entry) && !broker_records_open(&records, &scratch, &entry));
    cr_expect_eq(records.batch.attributes & PROTO_KAFKA_BATCH_COMPRESSION, PROTO_KAFKA_GZIP);
    cr_expect_eq(broker_form_summarize(&entry).count, 2);
    cr_assert(proto_kafka_record_next(&records.reader, &record));
    cr_expect_eq(record.offset_delta, 0);
    cr_expect_eq(proto_kafka_batch_timestamp(&records.batch, &record), 3000);
}

CopyTest(a_copy_that_is_converted_for_the_log_keeps_its_time_and_names_no_producer) {
    const struct proto_pulsar_entry copy =
        copy_of(kafka_entry_of(sample_batch(PROTO_KAFKA_GZIP)), ORIGINAL);
    const struct broker_pulsar_options options = {.is_exact = true, .adds_mark = true};
    struct rt_buf out = {0};
    cr_assert(!broker_form_to_pulsar(&scratch, &copy, &options, &out));
    const struct proto_pulsar_entry converted = entry_keep(&out);
    cr_expect_eq(broker_form_summarize(&converted).producer_id, PROTO_KAFKA_ABSENT);
    cr_expect_eq(broker_original_read(converted.metadata).time_us, 300);
}
