#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/features/dedup/dedup_table.h"
#include "runtime/codec.h"

static struct broker_sequence_ids one(int64_t first, int64_t last) {
    return (struct broker_sequence_ids){.first = first, .last = last, .is_counted = true};
}

static bool sends(struct broker_dedup_producer *sender, int64_t first, int64_t last) {
    const struct broker_sequence_ids sequence_ids = one(first, last);
    return broker_dedup_producer_admit(sender, &sequence_ids);
}

static void sent(struct broker_dedup_producer *sender, int64_t last, bool is_stored) {
    const struct broker_sequence_ids sequence_ids = one(last, last);
    broker_dedup_producer_complete(sender, &sequence_ids, is_stored);
}

Test(broker_dedup_table, entry_with_a_known_sequence_id_is_a_duplicate) {
    struct broker_dedup_table sequences = {0};
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(&sequences, RT_BYTES_LITERAL("p"));
    cr_expect(sends(sender, 0, 9));   // a batch
    cr_expect(!sends(sender, 0, 9));  // a duplicate, although the first copy is still being written
    cr_expect(sends(sender, 10, 10));
    sent(sender, 9, true);
    cr_expect(sender->stored == 9 && sender->sent == 10);
    sent(sender, 10, true);
    cr_expect(!sends(sender, 10, 10) && !sends(sender, 3, 10));
    cr_expect(sends(sender, 8, 12));  // a batch of which some messages are new
    sent(sender, 12, true);
    broker_dedup_producer_drop(&sequences, sender, 1);
    cr_expect_eq(broker_dedup_producer_find(&sequences, RT_BYTES_LITERAL("p"))->stored, 12);
    broker_dedup_table_fini(&sequences);
}

Test(broker_dedup_table, failed_entry_is_accepted_again_once_no_write_is_pending) {
    struct broker_dedup_table sequences = {0};
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(&sequences, RT_BYTES_LITERAL("p"));
    cr_expect(sends(sender, 0, 0) && sends(sender, 1, 1) && sends(sender, 2, 2));
    sent(sender, 0, true);
    sent(sender, 1, false);
    // This must not raise `stored`, or a retry of entry 1 would count as a duplicate.
    sent(sender, 2, true);
    cr_expect(sender->stored == 0 && sender->sent == 0);
    cr_expect(sends(sender, 1, 1));
    sent(sender, 1, true);
    broker_dedup_producer_drop(&sequences, sender, 1);
    broker_dedup_table_fini(&sequences);
}

Test(broker_dedup_table, only_the_last_chunk_of_a_message_raises_the_sequence_id) {
    struct broker_dedup_table sequences = {0};
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(&sequences, RT_BYTES_LITERAL("p"));
    struct broker_sequence_ids chunk = one(5, 5);
    chunk.is_partial = true;
    cr_expect(broker_dedup_producer_admit(sender, &chunk) &&
              broker_dedup_producer_admit(sender, &chunk));
    broker_dedup_producer_complete(sender, &chunk, true);
    broker_dedup_producer_complete(sender, &chunk, true);
    cr_expect(sender->stored == -1 && sends(sender, 5, 5));
    sent(sender, 5, true);
    cr_expect(!broker_dedup_producer_admit(sender, &chunk));
    broker_dedup_producer_drop(&sequences, sender, 1);
    broker_dedup_table_fini(&sequences);
}

Test(broker_dedup_table, limit_forgets_the_oldest_producers_and_a_snapshot_restores_the_others) {
    struct broker_dedup_table sequences = {0}, next = {0};
    struct rt_arena arena = {0};
    size_t count;
    for (int i = 0; i < 10; i++) {
        char name = (char)('a' + i);
        struct broker_sequence_ids sequence_ids = one(i, i + 100);
        sequence_ids.producer = RT_BYTES(&name, 1);
        broker_dedup_table_restore(&sequences, &sequence_ids, (uint64_t)i);
    }
    struct broker_dedup_producer *used =
        broker_dedup_producer_hold(&sequences, RT_BYTES_LITERAL("a"));
    broker_dedup_table_limit(&sequences, 5, 0);
    broker_dedup_table_limit(&sequences, 5, 8);
    const struct proto_ml_number *numbers = broker_dedup_table_save(&sequences, &arena, &count);
    cr_assert_eq(count, 3);
    broker_dedup_table_load(&next, numbers, count, 0);
    cr_expect_eq(broker_dedup_producer_find(&next, RT_BYTES_LITERAL("a"))->stored, 100);
    cr_expect_eq(broker_dedup_producer_find(&next, RT_BYTES_LITERAL("j"))->sent, 109);
    cr_expect_null(broker_dedup_producer_find(&next, RT_BYTES_LITERAL("h")));
    broker_dedup_producer_drop(&sequences, used, 9);
    broker_dedup_table_fini(&sequences);
    broker_dedup_table_fini(&next);
    rt_arena_fini(&arena);
}

Test(broker_dedup_table, sequence_ids_are_read_from_the_entry_metadata) {
    struct broker_sequence_ids sequence_ids;
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .sequence_id = 7,
                                                   .highest_sequence_id = 9,
                                                   .has_highest_sequence_id = true,
                                                   .chunk_id = 1,
                                                   .has_chunk_id = true,
                                                   .num_chunks_from_msg = 3,
                                                   .has_num_chunks_from_msg = true};
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("x"), &w);
    rt_buf_append(&entry, RT_BYTES_LITERAL("x"));
    cr_assert_eq(broker_sequence_ids_of(rt_buf_bytes(&entry), &sequence_ids), RT_OK);
    cr_expect(sequence_ids.first == 7 && sequence_ids.last == 9 && sequence_ids.is_partial);
    cr_expect(sequence_ids.is_counted &&
              rt_bytes_equal(sequence_ids.producer, RT_BYTES_LITERAL("p")));
    rt_buf_fini(&entry);
}

// Appends a message of one byte, with its sequence id in its own metadata, as C++ clients do.
static void batch_put(struct rt_buf *batch, uint64_t sequence) {
    struct rt_buf single = {0};
    struct rt_writer w = rt_writer_into(&single), out = rt_writer_into(batch);
    proto_pb_encode(&proto_pulsar_single_metadata_message,
                    &(struct proto_pulsar_single_metadata){
                        .payload_size = 1, .sequence_id = sequence, .has_sequence_id = true},
                    &w);
    rt_write_be32(&out, (uint32_t)single.size);
    rt_buf_append(batch, rt_buf_bytes(&single));
    rt_buf_append(batch, RT_BYTES_LITERAL("x"));
    rt_buf_fini(&single);
}

static int64_t last_of(struct rt_bytes payload, enum proto_pulsar_compression compression,
                       size_t plain_size) {
    struct broker_sequence_ids sequence_ids;
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .sequence_id = 5,
                                                   .num_messages_in_batch = 3,
                                                   .has_num_messages_in_batch = true,
                                                   .compression = compression,
                                                   .has_compression = compression != 0,
                                                   .uncompressed_size = (uint32_t)plain_size,
                                                   .has_uncompressed_size = plain_size != 0};
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(&entry, payload);
    cr_assert_eq(broker_sequence_ids_of(rt_buf_bytes(&entry), &sequence_ids), RT_OK);
    cr_expect_eq(sequence_ids.first, 5);
    rt_buf_fini(&entry);
    return sequence_ids.last;
}

Test(broker_dedup_table, highest_sequence_id_is_read_from_the_messages_if_the_batch_lacks_it) {
    struct rt_buf batch = {0};
    uint8_t block[200];
    batch_put(&batch, 5);
    batch_put(&batch, 12);
    batch_put(&batch, 7);
    cr_expect_eq(last_of(rt_buf_bytes(&batch), PROTO_PULSAR_COMPRESSION_NONE, 0), 12);
    size_t size = rt_codec_compress(RT_CODEC_LZ4, rt_buf_bytes(&batch), block, sizeof(block));
    cr_expect_eq(last_of(RT_BYTES(block, size), PROTO_PULSAR_COMPRESSION_LZ4, batch.size), 12);
    cr_expect_eq(last_of(RT_BYTES(block, size), PROTO_PULSAR_COMPRESSION_LZ4, batch.size + 1), 5);
    cr_expect_eq(last_of(RT_BYTES_LITERAL("no batch"), PROTO_PULSAR_COMPRESSION_NONE, 0), 5);
    rt_buf_fini(&batch);
}

// Golden entry of docs/protocols/pulsar-geo-replication.md, 15: from cluster A, position 3:9.
static struct broker_sequence_ids replicated(void) {
    static const uint8_t entry[] =
        "\x0e\x01\xb7\x15\xf5\x42\x00\x00\x00\x3a\x0a\x02p1\x10\x04\x18\x80\xd0\x95\xff\xbc\x31"
        "\x22\x26\x0a\x1f__MSG_PROP_REPL_SOURCE_POSITION\x12\x03"
        "3:9\x2a\x01"
        "AH\x02hi";
    struct broker_sequence_ids ids;
    cr_assert(!broker_sequence_ids_of(RT_BYTES(entry, sizeof(entry) - 1), &ids));
    return ids;
}

Test(broker_dedup_table, replicated_entry_is_known_by_its_position_in_the_source_topic) {
    const struct broker_sequence_ids ids = replicated();
    cr_expect(ids.is_replicated && rt_bytes_equal(ids.producer, RT_BYTES_LITERAL("A")));
    cr_expect(ids.ledger == 3 && ids.last == 9);
}

// In an entry of Kafka's form, `entry.format` stands behind the position.
Test(broker_dedup_table, history_of_a_replicator_is_found_in_front_of_another_property) {
    const struct rt_bytes metadata = RT_BYTES_LITERAL(
        "\x0a\x02p1\x10\x04\x18\x01"
        "\x22\x32\x0a\x1f__MSG_PROP_REPL_SOURCE_POSITION\x12\x03"
        "3:9\xc8\x3e\x02\xd0\x3e\x07\xd8\x3e\x01\xe0\x3e\x05\x2a\x01"
        "A\x22\x15\x0a\x0c"
        "entry.format\x12\x05kafka");
    struct broker_sequence_ids ids;
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    proto_pulsar_entry_head_encode(metadata, RT_BYTES(NULL, 0), &w);
    cr_assert(!broker_sequence_ids_of(rt_buf_bytes(&entry), &ids));
    cr_expect(ids.is_replicated && ids.history.is_known);
    cr_expect(ids.history.confirmed.ledger == 2 && ids.history.confirmed.entry == 7);
    cr_expect(ids.history.gone.ledger == 1 && ids.history.gone.entry == 5);
    rt_buf_fini(&entry);
}

Test(broker_dedup_table, positions_of_a_replicator_are_compared_by_ledger_first) {
    struct broker_dedup_table sequences = {0}, next = {0};
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(&sequences, RT_BYTES_LITERAL("pulsar.repl.A-->B"));
    struct broker_sequence_ids ids = replicated();
    struct rt_arena arena = {0};
    size_t count;
    cr_expect(broker_dedup_producer_admit(sender, &ids));
    cr_expect(!broker_dedup_producer_admit(sender, &ids));
    broker_dedup_producer_complete(sender, &ids, true);
    ids.ledger = 4;
    ids.last = 0;
    cr_expect(broker_dedup_producer_admit(sender, &ids));
    broker_dedup_producer_complete(sender, &ids, false);  // after a failure it may come again
    cr_expect(sender->sent_ledger == 3 && sender->sent == 9);
    const struct proto_ml_number *numbers = broker_dedup_table_save(&sequences, &arena, &count);
    cr_assert_eq(count, 5);  // Pulsar's two, the dates, and the ledger
    cr_expect(rt_bytes_equal(numbers[4].name, RT_BYTES_LITERAL("pulsar.repl.A-->B_L3_0")) &&
              numbers[4].value == 9);
    cr_expect(rt_bytes_equal(numbers[0].name, RT_BYTES_LITERAL("pulsar.repl.A-->B_LID")));
    cr_expect(rt_bytes_equal(numbers[1].name, RT_BYTES_LITERAL("pulsar.repl.A-->B_EID")));
    cr_expect(numbers[0].value == 3 && numbers[1].value == 9);
    broker_dedup_table_load(&next, numbers, count, 1);
    const struct broker_dedup_producer *found =
        broker_dedup_producer_find(&next, RT_BYTES_LITERAL("pulsar.repl.A-->B"));
    cr_assert(found && HASH_COUNT(next.senders) == 1);
    cr_expect(found->stored_ledger == 3 && found->stored == 9);
    broker_dedup_producer_drop(&sequences, sender, 1);
    broker_dedup_table_fini(&sequences);
    broker_dedup_table_fini(&next);
    rt_arena_fini(&arena);
}

Test(broker_dedup_table, names_like_those_of_replicators_do_not_use_memory_for_ever) {
    struct broker_dedup_table sequences = {0};
    char name[32];
    for (int i = 0; i < 2000; i++) {
        snprintf(name, sizeof(name), "pulsar.repl.%d", i);
        struct broker_dedup_producer *sender =
            broker_dedup_producer_hold(&sequences, rt_bytes_of(name));
        broker_dedup_producer_drop(&sequences, sender, 1);
        if (i == 9) broker_dedup_table_limit(&sequences, 5, 2);
        if (i == 9) cr_expect_eq(HASH_COUNT(sequences.senders), 10);  // clusters that are away
    }
    broker_dedup_table_limit(&sequences, 100, 0);
    cr_expect_eq(HASH_COUNT(sequences.senders), 100);
    broker_dedup_table_fini(&sequences);
}

Test(broker_dedup_table, of_two_source_positions_the_last_one_counts) {
    const struct rt_bytes key = RT_BYTES_LITERAL("__MSG_PROP_REPL_SOURCE_POSITION");
    const struct proto_pulsar_property both[] = {{key, RT_BYTES_LITERAL("80:1")},
                                                 {key, RT_BYTES_LITERAL("3:9")}};
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .properties = both,
                                                   .properties_count = 2,
                                                   .replicated_from = RT_BYTES_LITERAL("A"),
                                                   .has_replicated_from = true};
    struct broker_sequence_ids ids;
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    cr_assert(!broker_sequence_ids_of(rt_buf_bytes(&entry), &ids));
    cr_expect(ids.ledger == 3 && ids.last == 9);
    rt_buf_fini(&entry);
}
