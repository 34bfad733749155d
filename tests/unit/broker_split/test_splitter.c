// The pieces of a batch.
#include <criterion/criterion.h>

#include "broker/features/queues/split/splitter.h"
#include "broker/topic/entry.h"
#include "broker/topic/messages.h"
#include "runtime/mem.h"
#include "tests/lib/batches.h"

#define TEXT(text) RT_BYTES_LITERAL(text)

enum { SIZE_MAX_BYTES = PROTO_PULSAR_MESSAGE_SIZE_MAX };

static struct broker_split_batch split;
static struct rt_arena arena;

static void release(void) {
    broker_split_batch_fini(&split);
    rt_arena_fini(&arena);
}

TestSuite(broker_splitter, .fini = release);

// Frees the payload.
static bool splits(struct proto_pulsar_metadata outside, unsigned count, struct rt_buf *plain) {
    if (!outside.producer_name.size) outside.producer_name = TEXT("p");
    struct rt_buf entry = test_entry_make(outside, count, rt_buf_bytes(plain));
    broker_split_batch_fini(&split);
    bool is_split = broker_split_batch_build(&split, rt_buf_bytes(&entry), SIZE_MAX_BYTES);
    rt_buf_fini(&entry);
    rt_buf_fini(plain);
    return is_split;
}

static struct proto_pulsar_entry parts_of(unsigned index) {
    struct proto_pulsar_entry parts;
    size_t begin = index ? split.ends[index - 1] : 0;
    struct rt_bytes bytes = RT_BYTES(split.bytes.data + begin, split.ends[index] - begin);
    cr_assert_eq(proto_pulsar_entry_decode(bytes, &parts), RT_OK);
    cr_assert(parts.has_checksum && proto_pulsar_entry_is_intact(&parts));
    cr_assert_eq(broker_piece_mark_find(parts.metadata).index, index);
    return parts;
}

static struct proto_pulsar_metadata metadata_of(unsigned index) {
    struct proto_pulsar_metadata metadata;
    cr_assert(!proto_pb_decode(&proto_pulsar_metadata_message, parts_of(index).metadata, &arena,
                               &metadata));
    return metadata;
}

Test(broker_splitter, a_piece_has_the_fields_of_its_message_and_inherits_the_others) {
    const struct proto_pulsar_property colour = {TEXT("colour"), TEXT("red")};
    struct rt_buf plain = {0};
    test_batch_add(&plain,
                   (struct proto_pulsar_single_metadata){.properties = &colour,
                                                         .properties_count = 1,
                                                         .partition_key = TEXT("aw=="),
                                                         .has_partition_key = true,
                                                         .partition_key_b64_encoded = true,
                                                         .has_partition_key_b64_encoded = true,
                                                         .ordering_key = TEXT("o"),
                                                         .has_ordering_key = true,
                                                         .event_time = 7,
                                                         .has_event_time = true},
                   TEXT("one"));
    test_batch_add(&plain,
                   (struct proto_pulsar_single_metadata){.null_value = true,
                                                         .has_null_value = true,
                                                         .null_partition_key = true,
                                                         .has_null_partition_key = true},
                   TEXT(""));
    // Go clients repeat the key and the properties of the first message.
    cr_assert(splits((struct proto_pulsar_metadata){.publish_time = 99,
                                                    .properties = &colour,
                                                    .properties_count = 1,
                                                    .partition_key = TEXT("aw=="),
                                                    .has_partition_key = true,
                                                    .compression = PROTO_PULSAR_COMPRESSION_LZ4,
                                                    .schema_version = TEXT("v"),
                                                    .has_schema_version = true,
                                                    .deliver_at_time = 500,
                                                    .has_deliver_at_time = true,
                                                    .txnid_least_bits = 3,
                                                    .has_txnid_least_bits = true,
                                                    .replicate_to = &TEXT("west"),
                                                    .replicate_to_count = 1},
                     2, &plain));
    const struct proto_pulsar_metadata one = metadata_of(0), two = metadata_of(1);
    cr_expect(rt_bytes_equal(parts_of(0).payload, TEXT("one")) && !one.has_compression);
    cr_expect(one.properties_count == 1 && rt_bytes_equal(one.properties->value, TEXT("red")));
    cr_expect(rt_bytes_equal(one.partition_key, TEXT("aw==")) && one.partition_key_b64_encoded);
    cr_expect(rt_bytes_equal(one.ordering_key, TEXT("o")) && one.event_time == 7);
    cr_expect(!two.properties_count && !two.has_partition_key && !two.has_event_time);
    cr_expect(two.null_value && two.null_partition_key && !one.null_value);
    cr_expect(two.publish_time == 99 && two.deliver_at_time == 500 && two.txnid_least_bits == 3);
    cr_expect(rt_bytes_equal(two.schema_version, TEXT("v")) && two.replicate_to_count == 1);
    cr_expect(!one.has_num_messages_in_batch && !two.has_num_messages_in_batch);
}

// An id of -1 is left out.
static void ids_split(struct proto_pulsar_metadata outside, const int ids[3]) {
    struct rt_buf plain = {0};
    for (unsigned i = 0; i < 3; i++)
        test_batch_add(&plain,
                       (struct proto_pulsar_single_metadata){.sequence_id = (uint64_t)ids[i],
                                                             .has_sequence_id = ids[i] >= 0},
                       TEXT("v"));
    cr_assert(splits(outside, 3, &plain));
}

// Returns the id to which the piece raises that of its producer, or -1.
static int64_t counted(unsigned index) {
    const struct proto_pulsar_metadata metadata = metadata_of(index);
    return (int64_t)(metadata.has_highest_sequence_id ? metadata.highest_sequence_id
                                                      : metadata.sequence_id);
}

Test(broker_splitter, only_the_last_piece_reaches_the_sequence_id_of_its_batch) {
    static const struct {
        int ids[3], counted[3];
        enum broker_piece_tie tie;
    } cases[] = {{{4, 5, 6}, {4, 5, 6}, BROKER_PIECE_FREE},
                 {{4, 6, 9}, {4, 6, 9}, BROKER_PIECE_TIED},
                 {{4, 9, 5}, {4, -1, 9}, BROKER_PIECE_TIED},
                 {{-1, -1, -1}, {-1, -1, 4}, BROKER_PIECE_TIED}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ids_split((struct proto_pulsar_metadata){.sequence_id = 4}, cases[i].ids);
        cr_expect_eq(split.mark.tie, cases[i].tie, "case %zu", i);
        for (unsigned k = 0; k < 3; k++) cr_expect_eq(counted(k), cases[i].counted[k]);
    }
    ids_split((struct proto_pulsar_metadata){.highest_sequence_id = PROTO_METADATA_UNNUMBERED,
                                             .has_highest_sequence_id = true},
              cases[0].ids);
    for (unsigned k = 0; k < 3; k++) cr_expect_eq(counted(k), -1);
}

Test(broker_splitter, only_the_last_piece_has_the_position_in_the_source_topic) {
    const struct proto_pulsar_property now = {TEXT(BROKER_SOURCE_PROPERTY), TEXT("8:9")};
    const struct proto_pulsar_property former = {TEXT(BROKER_SOURCE_PROPERTY), TEXT("70:1")};
    struct rt_buf plain = {0};
    struct proto_ml_position source;
    for (unsigned i = 0; i < 2; i++)
        test_batch_add(
            &plain,
            (struct proto_pulsar_single_metadata){.properties = &former, .properties_count = 1},
            TEXT("v"));
    cr_assert(splits((struct proto_pulsar_metadata){.properties = &now,
                                                    .properties_count = 1,
                                                    .replicated_from = TEXT("west"),
                                                    .has_replicated_from = true},
                     2, &plain));
    cr_expect(metadata_of(0).has_replicated_from && counted(0) == -1);
    cr_expect(!broker_entry_source(parts_of(0).metadata, &source));
    cr_expect(broker_entry_source(parts_of(1).metadata, &source) && source.ledger == 8);
}

static bool zeroes_split(size_t size, unsigned count, struct proto_pulsar_metadata outside) {
    struct rt_buf plain = {0};
    uint8_t *zeroes = rt_alloc_zero(size + 1, 1);
    for (unsigned i = 0; i < count; i++)
        test_batch_add(&plain, (struct proto_pulsar_single_metadata){0}, RT_BYTES(zeroes, size));
    rt_free(zeroes);
    return splits(outside, count, &plain);
}

Test(broker_splitter, a_large_message_is_compressed_again) {
    const struct proto_pulsar_metadata outside = {.compression = PROTO_PULSAR_COMPRESSION_ZSTD};
    struct broker_entry_messages messages = {0};
    struct rt_bytes value;
    cr_assert(zeroes_split(SIZE_MAX_BYTES + 5000, 2, outside));
    cr_expect_lt(split.bytes.size, 10000);
    cr_assert_eq(broker_entry_messages_read(&messages, parts_of(1).message), RT_OK);
    cr_expect(broker_entry_value(&messages, messages.items, &value));
    cr_expect_eq(value.size, SIZE_MAX_BYTES + 5000);
    broker_entry_messages_fini(&messages);
}

Test(broker_splitter, batches_beyond_a_limit_and_encrypted_ones_stay_whole) {
    static const uint8_t long_name[20000];
    const struct proto_pulsar_encryption_key key = {.key = TEXT("k"), .value = TEXT("v")};
    const struct proto_pulsar_metadata zstd = {.compression = PROTO_PULSAR_COMPRESSION_ZSTD};
    cr_expect(!zeroes_split(1 << 20, 17, zstd));
    cr_expect(!zeroes_split(0, BROKER_PIECES_MAX + 1, zstd));
    cr_expect(!zeroes_split(
        0, 1000,
        (struct proto_pulsar_metadata){.producer_name = RT_BYTES(long_name, sizeof(long_name))}));
    cr_expect(!zeroes_split(
        1, 2, (struct proto_pulsar_metadata){.encryption_keys = &key, .encryption_keys_count = 1}));
    cr_expect(!zeroes_split(
        1, 2, (struct proto_pulsar_metadata){.has_chunk_id = true, .has_uuid = true}));
}

// Properties are compressed only within a batch, and no consumer takes such a frame.
Test(broker_splitter, a_batch_stays_whole_if_a_piece_would_exceed_the_size_of_a_message) {
    uint8_t *zeroes = rt_alloc_zero(6 << 20, 1);
    const struct proto_pulsar_property huge = {TEXT("p"), RT_BYTES(zeroes, 6 << 20)};
    struct rt_buf plain = {0};
    test_batch_add(
        &plain, (struct proto_pulsar_single_metadata){.properties = &huge, .properties_count = 1},
        TEXT("v"));
    rt_free(zeroes);
    cr_expect(!splits((struct proto_pulsar_metadata){.compression = PROTO_PULSAR_COMPRESSION_LZ4},
                      1, &plain));
}

Test(broker_splitter, the_mark_has_these_bytes) {
    const struct broker_piece_mark mark = {2, 300, 1, BROKER_PIECE_TIED};
    const struct rt_bytes golden = TEXT("\xc2\x3e\x05\x02\xac\x02\x01\x01");
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    broker_piece_mark_write(&mark, &w);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), golden));
    cr_expect_eq(broker_piece_mark_find(golden).count, 300);
    for (size_t size = 0; size < 5; size++)
        cr_expect_eq(broker_piece_mark_decode(RT_BYTES(golden.data + 3, size)).count, 0);
    rt_buf_fini(&out);
}
