// The checks of a produced batch, and its entry.
#include "tests/unit/broker_forms/samples.h"

TestSuite(produced, .fini = samples_free);

static struct proto_kafka_batch checked;

#define CHECK(bytes, ...)                                                                          \
    broker_batch_check(&scratch, bytes, &(struct broker_batch_rules){.now_ms = 2000, __VA_ARGS__}, \
                       &checked)

static enum broker_batch_error error_of(struct rt_bytes bytes) {
    return CHECK(bytes, .size_max = 0).error;
}

Test(produced, a_batch_is_built_to_the_bytes_of_a_real_client) {
    const struct proto_kafka_batch sent = batch_of(sample_bytes());
    struct rt_reader r = rt_reader_over(sent.records);
    struct proto_kafka_record record;
    struct rt_buf out = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&out, 0);
    while (proto_kafka_record_next(&r, &record))
        proto_kafka_builder_add(&builder, proto_kafka_batch_timestamp(&sent, &record), record);
    builder.batch.leader_epoch = 0;
    builder.batch.attributes = PROTO_KAFKA_BATCH_TRANSACTIONAL;
    builder.batch.producer_id = 7;
    builder.batch.producer_epoch = 3;
    builder.batch.base_sequence = 40;
    proto_kafka_builder_end(&builder);
    cr_assert(rt_bytes_equal(bytes_keep(&out), sample_bytes()));
}

Test(produced, every_truncation_and_every_changed_byte_is_refused) {
    enum { CRC_AT = 17 };
    const struct rt_bytes sent = sample_bytes();
    struct proto_kafka_batch batch = batch_of(sent);
    for (size_t at = 0; at < sent.size; at++) {
        char *changed = rt_arena_text(&arena, sent);
        changed[at] ^= 1;
        cr_assert_eq(error_of(RT_BYTES(sent.data, at)), BROKER_BATCH_BAD_RECORD);
        if (at >= CRC_AT)
            cr_assert_eq(error_of(RT_BYTES(changed, sent.size)), BROKER_BATCH_CORRUPT);
    }
    while (batch.records.size) {
        proto_kafka_batch_set_records(&batch, RT_BYTES(batch.records.data, batch.records.size - 1));
        cr_assert_eq(error_of(batch_bytes(batch)), BROKER_BATCH_BAD_RECORD);
    }
}

Test(produced, a_head_that_contradicts_the_records_is_refused) {
    struct proto_kafka_batch wrong[8];
    for (size_t i = 0; i < 8; i++) wrong[i] = batch_of(sample_bytes());
    wrong[0].last_offset_delta++;
    wrong[1].last_offset_delta = wrong[1].count++;
    wrong[2].count = wrong[2].last_offset_delta--;
    wrong[3].attributes |= PROTO_KAFKA_BATCH_CONTROL;
    wrong[4].attributes |= PROTO_KAFKA_GZIP;
    wrong[5].base_sequence = -1;
    wrong[6].producer_id = -1;
    wrong[7].base_offset = 1;
    for (size_t i = 0; i < 8; i++)
        cr_assert_eq(error_of(batch_bytes(wrong[i])), BROKER_BATCH_BAD_RECORD, "case %zu", i);
}

Test(produced, the_rules_of_the_topic_apply_with_each_codec) {
    size_t plain = batch_of(sample_bytes()).records.size;
    for (enum proto_kafka_compression codec = 0; codec <= PROTO_KAFKA_ZSTD; codec++) {
        struct rt_bytes sent = batch_bytes(sample_batch(codec));
        cr_assert_not(CHECK(sent, .size_max = sent.size, .plain_max = plain,
                            .limits_timestamps = true, .before_max_ms = 2000, .after_max_ms = 1000)
                          .error);
        cr_assert_eq(CHECK(sent, .size_max = sent.size - 1).error, BROKER_BATCH_TOO_LARGE);
        cr_assert_eq(CHECK(sent, .plain_max = plain - 1).error, BROKER_BATCH_TOO_LARGE);
        cr_assert_eq(CHECK(sent, .requires_keys = true).records[0].index, 1);
        cr_assert_eq(
            CHECK(sent, .limits_timestamps = true, .before_max_ms = INT64_MAX, .after_max_ms = 999)
                .records[0]
                .index,
            1);
        cr_assert_eq(
            CHECK(sent, .limits_timestamps = true, .before_max_ms = 1999, .after_max_ms = INT64_MAX)
                .records[0]
                .index,
            2);
        cr_assert_eq(CHECK(sent, .refuses_zstd = true).error,
                     codec == PROTO_KAFKA_ZSTD ? BROKER_BATCH_BAD_COMPRESSION : BROKER_BATCH_VALID);
    }
}

Test(produced, the_largest_timestamp_is_corrected_or_becomes_the_brokers) {
    struct proto_kafka_batch sent = batch_of(sample_bytes());
    sent.max_timestamp = -1;
    cr_assert_not(error_of(batch_bytes(sent)));
    cr_assert_eq(batch_of(kafka_entry_of(checked).payload).max_timestamp, 3000);
    cr_assert_not(CHECK(sample_bytes(), .sets_append_time = true).error);
    const struct proto_pulsar_entry entry = kafka_entry_of(checked);
    const struct broker_form_summary summary = broker_form_summarize(&entry);
    cr_assert(summary.is_append_time && summary.max_timestamp == 2000);
    cr_assert_not(error_of(entry.payload));  // the attribute is ignored if a producer sends it
    cr_assert(checked.max_timestamp == 3000 &&
              !(checked.attributes & PROTO_KAFKA_BATCH_APPEND_TIME));
}

Test(produced, the_envelope_has_these_bytes) {
    const struct proto_pulsar_entry entry = kafka_entry_of(batch_of(sample_bytes()));
    cr_assert(rt_bytes_equal(entry.payload, sample_bytes()));
    cr_assert(rt_bytes_equal(entry.metadata, TEXT("\x0a\1p\x10\x28\x18\x63\x58\3\xb0\1\2\xb8\1\1"
                                                  "\xc0\1\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"
                                                  "\x22\x15\x0a\14entry.format\x12\5kafka")));
}

Test(produced, both_forms_name_the_producer_and_no_client_may_send_them) {
    const struct proto_kafka_batch batch = sample_batch(PROTO_KAFKA_LZ4);
    const struct broker_batch_envelope envelope = {.headroom = 30};
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct rt_slice made[] = {broker_batch_entry(&batch, &envelope, pool),
                              broker_batch_pulsar_entry(&scratch, &batch, &envelope, pool)};
    for (size_t i = 0; i < 2; i++) {
        struct proto_pulsar_entry entry;
        cr_assert_eq(proto_pulsar_entry_decode(rt_slice_bytes(made[i]), &entry), RT_OK);
        const struct broker_form_summary summary = broker_form_summarize(&entry);
        cr_assert(proto_pulsar_entry_is_intact(&entry) && summary.is_kafka == !i);
        cr_assert(summary.producer_id == 7 && summary.producer_epoch == 3 &&
                  summary.is_transactional);
        cr_assert(summary.base_sequence == 40 && summary.count == 3 &&
                  summary.max_timestamp == 3000);
        cr_assert_not_null(broker_form_refusal(&entry));
        rt_slice_drop(&made[i]);
    }
    rt_slab_pool_free(pool);
}

Test(produced, a_replicated_batch_is_checked_and_has_no_producer) {
    struct proto_kafka_batch batch = batch_of(sample_bytes());
    struct proto_pulsar_metadata metadata = metadata_of(kafka_entry_of(batch));
    metadata.has_replicated_from = true;
    struct proto_pulsar_entry entry = entry_of(metadata, sample_bytes());
    cr_assert_null(broker_form_refusal(&entry));
    cr_assert_eq(broker_form_summarize(&entry).producer_id, PROTO_KAFKA_ABSENT);
    proto_kafka_batch_set_records(&batch, TEXT("no records"));
    entry = entry_of(metadata, batch_bytes(batch));
    cr_assert_not_null(broker_form_refusal(&entry));
}

Test(produced, a_message_whose_value_is_a_batch_is_no_kafka_entry) {
    struct proto_pulsar_metadata metadata = metadata_of(kafka_entry_of(batch_of(sample_bytes())));
    metadata.has_num_messages_in_batch = false;
    const struct proto_pulsar_entry entry = entry_of(metadata, sample_bytes());
    cr_assert(!broker_form_is_kafka(&entry) && !broker_form_refusal(&entry));
}
