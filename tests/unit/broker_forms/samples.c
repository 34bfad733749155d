#include "tests/unit/broker_forms/samples.h"

#include "runtime/compression/framing.h"
#include "tests/lib/pulsar_formats.h"

struct broker_form_scratch scratch;
struct rt_arena arena;

void samples_free(void) {
    broker_form_scratch_fini(&scratch);
    rt_arena_fini(&arena);
}

struct rt_bytes bytes_keep(struct rt_buf *buf) {
    struct rt_bytes kept = rt_arena_copy(&arena, rt_buf_bytes(buf));
    rt_buf_fini(buf);
    return kept;
}

struct proto_pulsar_entry entry_keep(struct rt_buf *buf) {
    struct proto_pulsar_entry entry;
    cr_assert_eq(proto_pulsar_entry_decode(bytes_keep(buf), &entry), RT_OK);
    cr_assert(entry.has_checksum && proto_pulsar_entry_is_intact(&entry));
    return entry;
}

struct rt_bytes sample_bytes(void) {
    return TEXT(
        "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x5e\x00\x00\x00\x00\x02\x8a\x0a\x8e\xd1\x00"
        "\x10\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x03\xe8\x00\x00\x00\x00\x00\x00\x0b\xb8\x00"
        "\x00\x00\x00\x00\x00\x00\x07\x00\x03\x00\x00\x00\x28\x00\x00\x00\x03\x18\x00\x00\x00\x02"
        "\x6b\x02\x76\x02\x02\x68\x02\x78\x0e\x00\xa0\x1f\x02\x01\x01\x00\x2e\x00\xcf\x0f\x04\x02"
        "\xff\x00\x08\x02\x61\x02\x31\x02\x62\x02\xfe\x02\x6e\x01\x02\x61\x02\x32");
}

struct proto_kafka_batch sample_batch(enum proto_kafka_compression codec) {
    struct proto_kafka_batch batch = batch_of(sample_bytes());
    struct rt_buf packed = {0};
    if (!codec) return batch;
    rt_framing_compress((enum rt_framed_codec)codec, batch.records, &packed);
    proto_kafka_batch_set_records(&batch, bytes_keep(&packed));
    batch.attributes |= (uint16_t)codec;
    return batch;
}

struct rt_bytes batch_bytes(struct proto_kafka_batch batch) {
    struct rt_buf out = {0};
    proto_kafka_batch_head_append(&batch, &out);
    rt_buf_append(&out, batch.records);
    return bytes_keep(&out);
}

struct proto_kafka_batch batch_of(struct rt_bytes bytes) {
    struct proto_kafka_batch batch;
    cr_assert_eq(proto_kafka_batch_decode(&bytes, &batch), RT_OK);
    cr_assert(!bytes.size && proto_kafka_batch_is_intact(&batch));
    return batch;
}

struct proto_pulsar_entry kafka_entry_of(struct proto_kafka_batch batch) {
    const struct broker_batch_envelope envelope = {
        .producer_name = TEXT("p"), .publish_ms = 99, .txn = &(struct broker_txn_id){1, 2}};
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    test_broker_metadata_encode(
        &(struct proto_pulsar_broker_metadata){.index = 5, .has_index = true}, &w);
    broker_batch_entry_head(&batch, &envelope, &out);
    rt_buf_append(&out, batch.records);
    return entry_keep(&out);
}

struct proto_pulsar_entry entry_of(struct proto_pulsar_metadata metadata, struct rt_bytes payload) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(&out, payload);
    return entry_keep(&out);
}

struct proto_pulsar_metadata metadata_of(struct proto_pulsar_entry entry) {
    struct proto_pulsar_metadata metadata;
    cr_assert_eq(proto_pb_decode(&proto_pulsar_metadata_message, entry.metadata, &arena, &metadata),
                 RT_OK);
    return metadata;
}
