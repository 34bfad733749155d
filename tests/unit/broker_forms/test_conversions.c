// Entries of each form as the readers of the other one get them.
#include "broker/forms/records.h"
#include "broker/forms/to_kafka.h"
#include "broker/forms/to_pulsar.h"
#include "tests/unit/broker_forms/samples.h"

TestSuite(conversions, .fini = samples_free);

static struct rt_bytes fetched(struct proto_pulsar_entry entry) {
    struct rt_buf out = {0};
    rt_buf_append(&out, broker_form_to_kafka(&scratch, &entry, 100, &out));
    return bytes_keep(&out);
}

static struct proto_pulsar_entry converted(struct proto_pulsar_entry entry, size_t size_max) {
    const struct broker_pulsar_options options = {.size_max = size_max, .is_exact = true};
    struct rt_buf out = {0};
    cr_assert_eq(broker_form_to_pulsar(&scratch, &entry, &options, &out), RT_OK);
    const struct proto_pulsar_entry result = entry_keep(&out);
    cr_assert(rt_bytes_equal(result.broker_metadata, entry.broker_metadata));
    return result;
}

static struct proto_kafka_record only_record(struct rt_bytes batch) {
    struct rt_reader r = rt_reader_over(batch_of(batch).records);
    struct proto_kafka_record record;
    cr_assert(proto_kafka_record_next(&r, &record) && rt_reader_done(&r));
    return record;
}

static struct proto_pulsar_single_metadata message_at(struct proto_pulsar_entry entry, int index) {
    struct rt_reader r = rt_reader_over(entry.payload);
    struct proto_pulsar_single_metadata single = {0};
    struct rt_bytes value;
    for (int i = 0; i <= index; i++)
        cr_assert(proto_pulsar_batch_next(&r, &arena, &single, &value));
    return single;
}

static bool has_properties(struct proto_pulsar_single_metadata message, const char *expected) {
    struct rt_buf text = {0};
    for (size_t i = 0; i < message.properties_count; i++)
        rt_buf_print(&text, "%s=%s ", rt_arena_text(&arena, message.properties[i].key),
                     rt_arena_text(&arena, message.properties[i].value));
    return rt_bytes_equal(bytes_keep(&text), rt_bytes_of(expected));
}

static struct proto_pulsar_entry entry_with_record(struct proto_kafka_record record) {
    struct rt_buf out = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&out, 0);
    proto_kafka_builder_add(&builder, 1, record);
    proto_kafka_builder_end(&builder);
    return kafka_entry_of(batch_of(bytes_keep(&out)));
}

Test(conversions, a_fetch_does_not_copy_the_records_of_a_kafka_entry) {
    const struct proto_pulsar_entry entry = kafka_entry_of(sample_batch(PROTO_KAFKA_ZSTD));
    struct rt_bytes rest = broker_form_to_kafka(&scratch, &entry, 0, &scratch.built);
    cr_assert_eq(rest.data, entry.payload.data + PROTO_KAFKA_BATCH_HEAD_SIZE);
    cr_assert_eq(batch_of(fetched(entry)).base_offset, 100);
}

Test(conversions, records_become_messages_and_the_same_records_again) {
    for (enum proto_kafka_compression codec = 0; codec <= PROTO_KAFKA_ZSTD; codec++) {
        const struct proto_pulsar_entry entry = converted(kafka_entry_of(sample_batch(codec)), 0);
        const struct proto_pulsar_single_metadata odd = message_at(entry, 2);
        cr_assert(!metadata_of(entry).properties_count && metadata_of(entry).txnid_least_bits == 2);
        cr_assert_eq(message_at(entry, 0).event_time, 1000);
        cr_assert(message_at(entry, 1).null_value && !message_at(entry, 1).has_partition_key);
        cr_assert(odd.partition_key_b64_encoded && rt_bytes_equal(odd.partition_key, TEXT("/w==")));
        cr_assert(!odd.null_value && !odd.has_event_time &&
                  has_properties(odd, "b.base64=/g== n= a=2 "));
        cr_assert(
            rt_bytes_equal(batch_of(fetched(entry)).records, batch_of(sample_bytes()).records));
    }
}

Test(conversions, of_many_headers_the_last_of_each_name_is_kept) {
    struct rt_buf headers = {0};
    for (int i = 0; i < BROKER_FORM_HEADERS_MAX; i++) {
        const struct proto_kafka_record_header header = {
            rt_bytes_of(i % 2 ? "a" : "b"), rt_bytes_of(rt_arena_print(&arena, "%d", i))};
        proto_kafka_record_header_encode(header, &headers);
    }
    const struct proto_kafka_record record = {.headers = bytes_keep(&headers),
                                              .header_count = BROKER_FORM_HEADERS_MAX};
    cr_assert(
        has_properties(message_at(converted(entry_with_record(record), 0), 0), "b=65534 a=65535 "));
}

Test(conversions, large_results_are_compressed_in_both_directions) {
    enum { SIZE = 17 << 20 };
    struct proto_kafka_record record = {.value = RT_BYTES(rt_arena_zero(&arena, SIZE, 1), SIZE)};
    const struct proto_pulsar_entry entry = converted(entry_with_record(record), 1 << 20);
    struct broker_records records;
    cr_assert(entry.message.size < 1 << 20 && fetched(entry).size < 1 << 20);
    cr_assert_eq(broker_records_open(&records, &scratch, &entry), RT_OK);
    cr_assert(proto_kafka_record_next(&records.reader, &record) && record.value.size == SIZE);
}

Test(conversions, removing_records_keeps_offsets_and_batch_indexes) {
    for (enum proto_kafka_compression codec = 0; codec <= PROTO_KAFKA_ZSTD; codec++) {
        const struct proto_pulsar_entry whole = kafka_entry_of(sample_batch(codec));
        struct rt_buf out = {0};
        cr_assert_eq(broker_form_keep_records(&scratch, &whole, (bool[3]){0}, &out), RT_ENOTFOUND);
        cr_assert_eq(broker_form_keep_records(&scratch, &whole, (bool[3]){[1] = true}, &out),
                     RT_OK);
        const struct proto_pulsar_entry kept = entry_keep(&out), entry = converted(kept, 0);
        const struct proto_kafka_batch batch = batch_of(fetched(kept));
        cr_assert(rt_bytes_equal(kept.broker_metadata, whole.broker_metadata));
        cr_assert(batch.count == 1 && batch.last_offset_delta == 2);
        cr_assert_eq(batch.attributes & PROTO_KAFKA_BATCH_COMPRESSION, codec);
        for (int i = 0; i < 3; i++) cr_assert_eq(message_at(entry, i).compacted_out, i != 1);
        cr_assert_eq(metadata_of(entry).compacted_batch_indexes_count, 1);
        cr_assert_eq(only_record(fetched(entry)).offset_delta, 1);
        cr_assert_eq(batch_of(fetched(entry)).last_offset_delta, 2);
    }
}

Test(conversions, the_largest_timestamp_is_found_in_both_forms) {
    const struct proto_pulsar_entry kafka = kafka_entry_of(sample_batch(PROTO_KAFKA_GZIP));
    const struct proto_pulsar_entry pulsar = converted(kafka, 0);
    cr_assert_eq(broker_form_max_timestamp(&scratch, &kafka), 3000);
    cr_assert_eq(broker_form_max_timestamp(&scratch, &pulsar), 3000);
}

Test(conversions, an_entry_that_cannot_be_read_is_one_record_at_its_last_offset) {
    struct proto_pulsar_metadata metadata = {.num_messages_in_batch = 4,
                                             .has_num_messages_in_batch = true};
    struct rt_bytes three = converted(kafka_entry_of(batch_of(sample_bytes())), 0).payload;
    const struct proto_pulsar_entry entry = entry_of(metadata, three);
    const struct proto_kafka_record record = only_record(fetched(entry));
    cr_assert(record.offset_delta == 3 && rt_bytes_equal(record.value, entry.message));
    cr_assert(rt_bytes_equal(record.headers, TEXT("\30pulsar.entry\24unreadable")));
    metadata.encryption_keys = &(struct proto_pulsar_encryption_key){0};
    metadata.encryption_keys_count = 1;
    cr_assert(rt_bytes_equal(only_record(fetched(entry_of(metadata, three))).headers,
                             TEXT("\30pulsar.entry\22encrypted")));
}

Test(conversions, markers_and_early_chunks_are_gaps) {
    struct proto_pulsar_metadata chunk = {
        .num_chunks_from_msg = 2, .has_num_chunks_from_msg = true, .has_chunk_id = true};
    struct rt_buf out = {0};
    cr_assert_eq(
        fetched(entry_of((struct proto_pulsar_metadata){.has_marker_type = true}, TEXT(""))).size,
        0);
    cr_assert_eq(fetched(entry_of(chunk, TEXT("a"))).size, 0);
    chunk.chunk_id = 1;
    const struct proto_pulsar_entry last = entry_of(chunk, TEXT("b"));
    broker_form_chunks_to_kafka(&scratch, &last, TEXT("ab"), 9, &out);
    cr_assert(rt_bytes_equal(only_record(bytes_keep(&out)).value, TEXT("ab")));
    proto_kafka_gap_batch_encode(8, true, &out);
    const struct proto_kafka_batch gap = batch_of(bytes_keep(&out));
    cr_assert(gap.base_offset + gap.last_offset_delta == 8 &&
              gap.attributes & PROTO_KAFKA_BATCH_CONTROL);
    proto_kafka_gap_batch_encode(8, false, &out);
    const struct proto_kafka_batch empty = batch_of(bytes_keep(&out));
    cr_assert(empty.base_offset == 8 && !empty.last_offset_delta && !empty.count &&
              !empty.attributes);
}

Test(conversions, damaged_records_get_no_new_checksum) {
    struct proto_pulsar_entry entry = kafka_entry_of(batch_of(sample_bytes()));
    char *payload = rt_arena_text(&arena, entry.payload);
    struct rt_buf out = {0};
    payload[entry.payload.size - 1] ^= 1;
    entry.payload.data = (const uint8_t *)payload;
    cr_assert_eq(broker_form_to_pulsar(&scratch, &entry, &(struct broker_pulsar_options){0}, &out),
                 RT_ECORRUPT);
    cr_assert_eq(broker_form_keep_records(&scratch, &entry, (bool[3]){true}, &out), RT_ECORRUPT);
    cr_assert_eq(out.size, 0);
}
