#include "broker/features/dedup/dedup_table.h"
#include "broker/features/queues/shared/mover_entry.h"
#include "broker/features/queues/split/splitter.h"
#include "broker/topic/messages.h"
#include "broker/topic/pieces.h"
#include "tests/unit/broker_expiry/entries.h"

static struct rt_buf copy;
static struct rt_arena arena;
static struct broker_entry_messages messages;
static struct proto_pulsar_metadata metadata;

static void finish(void) {
    rt_buf_fini(&copy);
    rt_arena_fini(&arena);
    broker_entry_messages_fini(&messages);
    entries_fini();
}

TestSuite(mover_entry, .fini = finish);

static rt_err copy_make(const struct broker_entry_facts *facts, const char *producer) {
    static const struct proto_pulsar_property added = {RT_BYTES_LITERAL("a"),
                                                       RT_BYTES_LITERAL("new")};
    static const char *const removed[] = {"b", NULL};
    const struct queue_move_edit edit = {
        .added = &added, .added_count = 1, .removed = removed, .removes_delay = true};
    const struct queue_move_stamp stamp = {77, RT_BYTES_LITERAL("v2"), rt_bytes_of(producer), 9,
                                           false};
    rt_err err = queue_move_copy(facts, &edit, &stamp, &copy);
    if (err) return err;
    cr_assert(!broker_entry_messages_read(&messages, rt_buf_bytes(&copy)));
    cr_assert(proto_pulsar_entry_is_intact(&messages.parts));
    return proto_pb_decode(&proto_pulsar_metadata_message, messages.parts.metadata, &arena,
                           &metadata);
}

static void properties_expect(uint32_t index, const char *expected) {
    struct broker_properties rest = messages.items[index].properties;
    struct proto_pulsar_property pair;
    struct rt_buf text = {0};
    while (broker_property_next(&rest, &pair))
        rt_buf_print(&text, "%.*s=%.*s ", (int)pair.key.size, (const char *)pair.key.data,
                     (int)pair.value.size, (const char *)pair.value.data);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(expected)), "%.*s", (int)text.size,
              (const char *)text.data);
    rt_buf_fini(&text);
}

Test(mover_entry, a_copy_belongs_to_no_transaction_and_no_other_cluster) {
    const struct proto_pulsar_metadata given = {.sequence_id = 5,
                                                .replicated_from = RT_BYTES_LITERAL("west"),
                                                .has_replicated_from = true,
                                                .has_txnid_least_bits = true,
                                                .has_txnid_most_bits = true,
                                                .deliver_at_time = 8,
                                                .has_deliver_at_time = true,
                                                .event_time = 3,
                                                .has_event_time = true};
    cr_assert(
        !copy_make(single_make("a=1,b=2,c=3,__MSG_PROP_REPL_SOURCE_POSITION=1:1", given), ""));
    properties_expect(0, "a=new c=3 ");
    cr_expect(!metadata.has_replicated_from && !metadata.has_txnid_least_bits &&
              !metadata.has_txnid_most_bits && !metadata.has_deliver_at_time);
    cr_expect(metadata.publish_time == 77 && metadata.event_time == 3 && metadata.sequence_id == 5);
    cr_expect_eq(metadata.highest_sequence_id, PROTO_METADATA_UNNUMBERED);
    cr_expect(rt_bytes_equal(metadata.schema_version, RT_BYTES_LITERAL("v2")));
    cr_expect(rt_bytes_equal(messages.parts.payload, RT_BYTES_LITERAL("value")));
}

Test(mover_entry, with_deduplication_it_has_the_name_and_the_number_of_the_mover) {
    const struct proto_pulsar_metadata given = {.highest_sequence_id = 500,
                                                .has_highest_sequence_id = true};
    cr_assert(!copy_make(single_make("", given), "mover"));
    cr_expect(rt_bytes_equal(metadata.producer_name, RT_BYTES_LITERAL("mover")));
    cr_expect(metadata.sequence_id == 9 && !metadata.has_highest_sequence_id);
}

Test(mover_entry, each_message_of_a_batch_is_edited_and_the_batch_is_not_numbered) {
    const char *const members[] = {"a=1,b=2", "c=3", NULL};
    cr_assert(!copy_make(batch_make("", members), "mover"));
    cr_assert(messages.form == BROKER_ENTRY_BATCH && messages.count == 2);
    properties_expect(0, "a=new ");
    properties_expect(1, "c=3 a=new ");
    cr_expect(rt_bytes_equal(messages.items[1].value, RT_BYTES_LITERAL("value")));
    cr_expect_eq(metadata.highest_sequence_id, PROTO_METADATA_UNNUMBERED);
}

static bool is_taken(struct broker_dedup_producer *sender, struct rt_bytes entry) {
    struct broker_sequence_ids ids;
    cr_assert(!broker_sequence_ids_of(entry, &ids));
    cr_assert(rt_bytes_equal(ids.producer, RT_BYTES_LITERAL("mover")));
    if (!broker_dedup_producer_admit(sender, &ids)) return false;
    broker_dedup_producer_complete(sender, &ids, true);
    return true;
}

Test(mover_entry, a_marked_batch_is_stored_once_also_if_its_target_splits_it) {
    const char *const members[] = {"a=1", "c=3", NULL};
    const struct queue_move_stamp stamp = {.producer = RT_BYTES_LITERAL("mover"), .is_mark = true};
    struct broker_dedup_producer sender = {.sent = -1, .stored = -1};
    struct broker_split_batch split;
    cr_assert(
        !queue_move_copy(batch_make("", members), &(struct queue_move_edit){0}, &stamp, &copy));
    cr_assert(broker_split_batch_build(&split, rt_buf_bytes(&copy), 1 << 20));
    const struct rt_bytes first = RT_BYTES(split.bytes.data, split.ends[0]);
    const struct rt_bytes second = rt_bytes_skip(rt_buf_bytes(&split.bytes), first.size);
    cr_expect(is_taken(&sender, first) && !is_taken(&sender, first));
    cr_expect(is_taken(&sender, second) && !is_taken(&sender, second));
    sender = (struct broker_dedup_producer){.sent = -1, .stored = -1};
    cr_expect(is_taken(&sender, rt_buf_bytes(&copy)) && !is_taken(&sender, rt_buf_bytes(&copy)));
    cr_expect(!is_taken(&sender, first) && !is_taken(&sender, second));
    broker_split_batch_fini(&split);
}

Test(mover_entry, an_encrypted_batch_keeps_its_keys_and_its_payload) {
    const struct proto_pulsar_encryption_key key = {.key = RT_BYTES_LITERAL("k"),
                                                    .value = RT_BYTES_LITERAL("secret")};
    const struct proto_pulsar_metadata given = {.encryption_keys = &key,
                                                .encryption_keys_count = 1,
                                                .num_messages_in_batch = 3,
                                                .has_num_messages_in_batch = true};
    cr_assert(!copy_make(single_make("", given), ""));
    cr_expect(messages.form == BROKER_ENTRY_OPAQUE && metadata.encryption_keys_count == 1);
    cr_expect(rt_bytes_equal(messages.parts.payload, RT_BYTES_LITERAL("value")));
}

Test(mover_entry, the_copy_of_a_piece_of_a_split_batch_is_no_piece) {
    const struct broker_entry_facts *plain = single_make("", (struct proto_pulsar_metadata){0});
    struct rt_buf mark = {0}, piece = {0};
    struct rt_writer w = rt_writer_into(&mark);
    struct broker_entry_facts facts;
    broker_piece_mark_write(&(struct broker_piece_mark){1, 3, 7, BROKER_PIECE_TIED}, &w);
    const struct broker_entry_edit edit = {.fields = rt_buf_bytes(&mark)};
    cr_assert(!broker_entry_edit(&plain->parts, &edit, &piece));
    cr_assert(!broker_entry_facts(rt_buf_bytes(&piece), &facts));
    cr_assert_eq(broker_piece_mark_find(facts.parts.metadata).count, 3);
    cr_assert(!copy_make(&facts, "mover"));
    cr_expect_eq(broker_piece_mark_find(messages.parts.metadata).count, 0);
    rt_buf_fini(&mark);
    rt_buf_fini(&piece);
}

Test(mover_entry, a_damaged_entry_gets_no_new_checksum) {
    struct broker_entry_facts facts = *single_make("", (struct proto_pulsar_metadata){0});
    facts.parts.checksum++;
    cr_expect_eq(copy_make(&facts, ""), RT_ECORRUPT);
}
