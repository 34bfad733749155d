// The golden bytes are from docs/protocols/pulsar-geo-replication.md, 15.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/replicated_entry.h"
#include "proto/pulsar/metadata_fields.h"
#include "proto/pulsar/pulsar.h"
#include "tests/lib/pulsar_formats.h"

#define STORED "0e0170a2f62c0000000f0a02703110041880d095ffbc3148026869"
#define SENT                                                               \
    "0e01b715f5420000003a0a02703110041880d095ffbc3122260a1f5f5f4d53475f50" \
    "524f505f5245504c5f534f555243455f504f534954494f4e1203333a392a014148026869"
#define MARKER                                                           \
    "0e016dc1a2f10000001b0a0d70756c7361722e6d61726b657210001880d095ffbc" \
    "31a0010a0a027331120141"

static struct rt_buf from_hex(const char *hex) {
    struct rt_buf bytes = {0};
    for (; *hex; hex += 2) {
        const char digits[3] = {hex[0], hex[1], '\0'};
        rt_buf_append(&bytes, RT_BYTES(&(uint8_t){(uint8_t)strtoul(digits, NULL, 16)}, 1));
    }
    return bytes;
}

static struct client_entry source_of(struct rt_bytes bytes) {
    return (struct client_entry){.bytes = rt_slice_static(bytes),
                                 .ledger = 3,
                                 .entry = 9,
                                 .replicated_from = RT_BYTES_LITERAL("A")};
}

static struct rt_buf whole(struct client_replicated_entry *made) {
    rt_buf_append(&made->head, made->payload);
    return made->head;
}

Test(client_replicated_entry, a_replicated_entry_has_the_bytes_that_pulsar_sends) {
    struct rt_buf stored = from_hex(STORED), sent = from_hex(SENT);
    struct client_entry source = source_of(rt_buf_bytes(&stored));
    struct client_replicated_entry made;
    cr_assert(!client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made));
    struct rt_buf bytes = whole(&made);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), rt_buf_bytes(&sent)));
    cr_assert_eq(made.sequence_id, 4);
    cr_assert(made.message_count == 1 && !made.is_marker && !made.is_chunk);
    rt_buf_fini(&bytes);
    rt_buf_fini(&stored);
    rt_buf_fini(&sent);
}

Test(client_replicated_entry, markers_of_replicated_subscriptions_are_recognised) {
    struct rt_buf marker = from_hex(MARKER);
    struct client_entry source = source_of(rt_buf_bytes(&marker));
    struct client_replicated_entry made;
    cr_assert(!client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made));
    cr_assert(made.is_marker && made.is_replication_marker);
    rt_buf_fini(&made.head);
    rt_buf_fini(&marker);
}

static struct rt_buf entry_of(const struct proto_pulsar_metadata *metadata,
                              bool has_broker_feature) {
    const struct proto_pulsar_broker_metadata broker = {.index = 5, .has_index = true};
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    if (has_broker_feature) test_broker_metadata_encode(&broker, &w);
    proto_pulsar_entry_encode(metadata, RT_BYTES_LITERAL("payload"), &w);
    rt_write_bytes(&w, RT_BYTES_LITERAL("payload"));
    return entry;
}

Test(client_replicated_entry, replication_changes_only_the_fields_that_belong_to_a_cluster) {
    const struct proto_pulsar_property property = {.key = RT_BYTES_LITERAL("k"),
                                                   .value = RT_BYTES_LITERAL("v")};
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .sequence_id = 8,
                                                   .publish_time = 99,
                                                   .properties = &property,
                                                   .properties_count = 1,
                                                   .schema_version = RT_BYTES_LITERAL("old"),
                                                   .has_schema_version = true,
                                                   .num_messages_in_batch = 6,
                                                   .has_num_messages_in_batch = true,
                                                   .txnid_least_bits = 1,
                                                   .has_txnid_least_bits = true,
                                                   .txnid_most_bits = 2,
                                                   .has_txnid_most_bits = true,
                                                   .total_chunk_msg_size = 500,
                                                   .has_total_chunk_msg_size = true};
    struct rt_buf stored = entry_of(&metadata, true);
    struct client_entry source = source_of(rt_buf_bytes(&stored));
    struct client_replicated_entry made;
    struct proto_pulsar_entry parts;
    struct proto_pulsar_metadata now;
    struct rt_arena arena = {0};
    source.schema_version = RT_BYTES_LITERAL("new");
    cr_assert(!client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made));
    cr_assert(made.is_chunk && made.message_count == 6);
    struct rt_buf bytes = whole(&made);
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&bytes), &parts));
    cr_assert(proto_pulsar_entry_is_intact(&parts) && !parts.broker_metadata.data);
    cr_assert(!proto_pb_decode(&proto_pulsar_metadata_message, parts.metadata, &arena, &now));
    cr_assert(!now.has_txnid_least_bits && !now.has_txnid_most_bits);
    cr_assert(rt_bytes_equal(now.schema_version, RT_BYTES_LITERAL("new")));
    cr_assert(now.properties_count == 2 && rt_bytes_equal(now.properties[0].key, property.key));
    cr_assert(now.publish_time == 99 && now.num_messages_in_batch == 6 && now.sequence_id == 8);
    cr_assert(rt_bytes_equal(parts.payload, RT_BYTES_LITERAL("payload")));
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
    rt_buf_fini(&stored);
}

Test(client_replicated_entry, a_damaged_or_truncated_entry_is_not_replicated) {
    struct rt_buf stored = from_hex(STORED);
    for (size_t i = 2; i < stored.size; i++) {
        struct client_entry source = source_of(rt_buf_bytes(&stored));
        struct client_replicated_entry made;
        stored.data[i] ^= 1;
        cr_assert(client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made), "byte %zu", i);
        stored.data[i] ^= 1;
        source.bytes.size = i;
        cr_assert(client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made), "%zu bytes",
                  i);
    }
    rt_buf_fini(&stored);
}

Test(client_replicated_entry, the_position_of_an_earlier_journey_is_replaced) {
    struct rt_buf sent = from_hex(SENT);
    struct client_entry source = source_of(rt_buf_bytes(&sent));
    struct client_replicated_entry made;
    cr_assert(!client_replicated_entry_build(&source, CLIENT_BY_SEQUENCE, &made));
    struct rt_buf bytes = whole(&made);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&bytes), rt_buf_bytes(&sent)));
    rt_buf_fini(&bytes);
    rt_buf_fini(&sent);
}

static void numbering_expect(enum client_copy_check check, const char *name, uint64_t sequence) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .highest_sequence_id = PROTO_METADATA_UNNUMBERED,
                                                   .has_highest_sequence_id = true};
    struct rt_buf stored = entry_of(&metadata, false);
    struct client_entry source = source_of(rt_buf_bytes(&stored));
    struct client_replicated_entry made;
    struct proto_pulsar_entry parts;
    struct proto_pulsar_metadata sent;
    struct rt_arena arena = {0};
    source.ledger_ms = 77;
    cr_assert(!client_replicated_entry_build(&source, check, &made));
    struct rt_buf bytes = whole(&made);
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&bytes), &parts));
    cr_assert(!proto_pb_decode(&proto_pulsar_metadata_message, parts.metadata, &arena, &sent));
    cr_assert(rt_bytes_equal(sent.producer_name, rt_bytes_of(name)));
    cr_assert(sent.sequence_id == sequence && made.sequence_id == sequence);
    rt_arena_fini(&arena);
    rt_buf_fini(&bytes);
    rt_buf_fini(&stored);
}

Test(client_replicated_entry, an_unnumbered_entry_is_numbered_only_where_sequence_ids_count) {
    numbering_expect(CLIENT_BY_SEQUENCE, "A-ledger-3-77", 9);
    numbering_expect(CLIENT_BY_POSITION, "p", 0);
}
