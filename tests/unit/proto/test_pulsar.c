#include <criterion/criterion.h>
#include <string.h>

#include "proto/pulsar/pulsar.h"
#include "runtime/digest/crc32c.h"
#include "runtime/mem.h"
#include "runtime/random.h"
#include "tests/unit/proto/hex.h"
#include "tests/unit/proto/pulsar_samples.h"
#include "tests/lib/pulsar_formats.h"

enum { FRAME_HEAD = 8 };

static struct rt_buf frame_of(const struct proto_pulsar_command *command, const char *entry) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    proto_pulsar_command_encode(command, strlen(entry), &w);
    rt_buf_append(&out, rt_bytes_of(entry));
    return out;
}

Test(proto_pulsar, every_command_round_trips_with_the_bytes_of_pulsars_clients) {
    struct rt_arena arena = {0};
    unsigned count = 0;
    for (const struct pulsar_sample *s = pulsar_commands; s->type != PROTO_PULSAR_TYPES; s++) {
        struct rt_buf bytes = hex_bytes(s->command);
        struct proto_pulsar_command command;
        cr_assert_eq(proto_pulsar_command_decode(rt_buf_bytes(&bytes), &arena, &command), RT_OK,
                     "%s", proto_pulsar_type_name(s->type));
        cr_assert_eq(command.type, s->type);
        struct rt_buf frame = frame_of(&command, "");
        cr_assert(
            rt_bytes_equal(rt_bytes_skip(rt_buf_bytes(&frame), FRAME_HEAD), rt_buf_bytes(&bytes)),
            "%s", proto_pulsar_type_name(s->type));
        rt_buf_fini(&frame);
        rt_buf_fini(&bytes);
        rt_arena_clear(&arena);
        count++;
    }
    cr_assert_eq(count, 58);
    rt_arena_fini(&arena);
}

// Compares the hand-written coding of a command with that by the tables.
static void frequent_check(const struct proto_pulsar_command *command,
                           const struct proto_pb_message *message, const void *body) {
    struct rt_buf frame = frame_of(command, ""), expected = {0};
    struct rt_writer w = rt_writer_into(&expected);
    proto_pb_encode(message, body, &w);
    size_t size = expected.size;
    cr_assert(frame.size > size);
    cr_assert(rt_bytes_equal(rt_bytes_skip(rt_buf_bytes(&frame), frame.size - size),
                             rt_buf_bytes(&expected)));
    struct rt_arena arena = {0};
    struct proto_pulsar_command fast = {.type = command->type}, slow = fast;
    cr_assert_eq(
        proto_pulsar_command_decode(rt_bytes_skip(rt_buf_bytes(&frame), FRAME_HEAD), &arena, &fast),
        RT_OK);
    cr_assert_eq(proto_pb_decode(message, rt_buf_bytes(&expected), &arena, &slow.send), RT_OK);
    cr_assert_eq(fast.type, command->type);
    cr_assert_eq(memcmp(&fast.send, &slow.send, message->size), 0);
    rt_arena_fini(&arena);
    rt_buf_fini(&frame);
    rt_buf_fini(&expected);
}

Test(proto_pulsar, frequent_commands_are_coded_as_by_the_tables) {
    struct rt_random random;
    rt_random_seed(&random, 5);
    for (unsigned round = 0; round < 2000; round++) {
        uint64_t draw = rt_random_u64(&random), numbers[4];
        for (unsigned i = 0; i < 4; i++)
            numbers[i] = rt_random_u64(&random) >> rt_random_below(&random, 64);
        const struct proto_pulsar_id id = {.ledger_id = numbers[0],
                                           .entry_id = numbers[1],
                                           .partition = (int32_t)(draw >> 32),
                                           .has_partition = draw & 1,
                                           .batch_index = 7,
                                           .has_batch_index = (draw & 0x700) == 0};
        struct proto_pulsar_command command = {
            .type = PROTO_PULSAR_SEND_RECEIPT,
            .send_receipt = {numbers[2], numbers[3], draw, id, draw & 2, draw & 4}};
        frequent_check(&command, &proto_pulsar_send_receipt_message, &command.send_receipt);
        command = (struct proto_pulsar_command){.type = PROTO_PULSAR_MESSAGE,
                                                .message = {.consumer_id = numbers[2],
                                                            .message_id = id,
                                                            .consumer_epoch = numbers[3],
                                                            .redelivery_count = (uint32_t)draw,
                                                            .has_redelivery_count = draw & 2,
                                                            .has_consumer_epoch = draw & 4}};
        frequent_check(&command, &proto_pulsar_message_message, &command.message);
        command = (struct proto_pulsar_command){.type = PROTO_PULSAR_SEND,
                                                .send = {.producer_id = numbers[0],
                                                         .sequence_id = numbers[1],
                                                         .highest_sequence_id = numbers[2],
                                                         .txnid_least_bits = numbers[3],
                                                         .num_messages = (int32_t)draw,
                                                         .is_chunk = draw & 16,
                                                         .marker = draw & 32,
                                                         .has_num_messages = draw & 1,
                                                         .has_txnid_least_bits = (draw & 14) == 0,
                                                         .has_highest_sequence_id = draw & 4,
                                                         .has_is_chunk = draw & 8,
                                                         .has_marker = draw & 64}};
        frequent_check(&command, &proto_pulsar_send_message, &command.send);
    }
}

static void envelope_check(const char *hex, const struct proto_pb_message *message, void *record) {
    struct rt_arena arena = {0};
    struct rt_buf bytes = hex_bytes(hex), again = {0};
    struct rt_writer w = rt_writer_into(&again);
    cr_assert_eq(proto_pb_decode(message, rt_buf_bytes(&bytes), &arena, record), RT_OK);
    proto_pb_encode(message, record, &w);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&again), rt_buf_bytes(&bytes)));
    rt_buf_fini(&bytes);
    rt_buf_fini(&again);
    rt_arena_fini(&arena);
}

Test(proto_pulsar, message_metadata_round_trips_with_the_bytes_of_pulsars_clients) {
    struct proto_pulsar_metadata metadata;
    struct proto_pulsar_single_metadata single;
    struct proto_pulsar_broker_metadata broker;
    envelope_check(pulsar_metadata, &proto_pulsar_metadata_message, &metadata);
    envelope_check(pulsar_single_metadata, &proto_pulsar_single_metadata_message, &single);
    envelope_check(pulsar_broker_metadata, &proto_pulsar_broker_metadata_message, &broker);
}

// Truncated commands lack a part of a length, the body or a required field. The decoder must not
// read past their end.
Test(proto_pulsar, truncated_commands_are_refused) {
    struct rt_arena arena = {0};
    for (const struct pulsar_sample *s = pulsar_commands; s->type != PROTO_PULSAR_TYPES; s++) {
        struct rt_buf bytes = hex_bytes(s->command);
        for (size_t size = 0; size < bytes.size; size++) {
            struct rt_bytes cut = exact_copy(RT_BYTES(bytes.data, size));
            struct proto_pulsar_command command;
            cr_assert_eq(proto_pulsar_command_decode(cut, &arena, &command), RT_EPROTO, "%s at %zu",
                         proto_pulsar_type_name(s->type), size);
            rt_free((void *)(uintptr_t)cut.data);
            rt_arena_clear(&arena);
        }
        rt_buf_fini(&bytes);
    }
    rt_arena_fini(&arena);
}

static rt_err decode_hex(const char *hex, struct rt_arena *arena,
                         struct proto_pulsar_command *command) {
    struct rt_buf bytes = hex_bytes(hex);
    rt_err err = proto_pulsar_command_decode(rt_buf_bytes(&bytes), arena, command);
    rt_buf_fini(&bytes);
    return err;
}

Test(proto_pulsar, absent_fields_have_the_defaults_of_the_protocol) {
    struct rt_arena arena = {0};
    struct proto_pulsar_command command;
    // SUBSCRIBE: topic "t", subscription "s", Exclusive, consumer 1, request 2.
    cr_assert_eq(decode_hex("0804 220c 0a0174 120173 1800 2001 2802", &arena, &command), RT_OK);
    cr_expect(command.subscribe.durable && !command.subscribe.has_durable);
    cr_expect(command.subscribe.force_topic_creation);
    cr_expect_eq(command.subscribe.initial_position, PROTO_PULSAR_INITIAL_LATEST);
    // SEND: producer 1, sequence 2.
    cr_assert_eq(decode_hex("0806 3204 0801 1002", &arena, &command), RT_OK);
    cr_expect_eq(command.send.num_messages, 1);
    // MESSAGE: consumer 1, id 5:6.
    cr_assert_eq(decode_hex("0809 4a08 0801 1204 0805 1006", &arena, &command), RT_OK);
    cr_expect_eq(command.message.message_id.partition, -1);
    cr_expect_eq(command.message.message_id.batch_index, -1);
    rt_arena_fini(&arena);
}

Test(proto_pulsar, packed_repeated_fields_are_decoded) {
    struct rt_arena arena = {0};
    struct proto_pulsar_command command;
    // A MESSAGE command whose ack_set (1, 300, -1) is encoded as one packed field.
    cr_assert_eq(decode_hex("0809 4a17 0801 1204 0805 1006 220d 01 ac02 ffffffffffffffffff01",
                            &arena, &command),
                 RT_OK);
    cr_assert_eq(command.message.ack_set_count, 3);
    cr_expect_eq(command.message.ack_set[0], 1);
    cr_expect_eq(command.message.ack_set[1], 300);
    cr_expect_eq(command.message.ack_set[2], -1);
    cr_expect_eq(decode_hex("0809 4a0c 0801 1204 0805 1006 2202 01 ac", &arena, &command),
                 RT_EPROTO, "the last number is cut off");
    rt_arena_fini(&arena);
}

Test(proto_pulsar, unknown_commands_are_reported_as_unsupported) {
    struct rt_arena arena = {0};
    struct proto_pulsar_command command;
    cr_expect_eq(decode_hex("084f fa0400", &arena, &command), RT_EUNSUPPORTED);
    cr_expect_eq((int)command.type, 79);
    cr_expect_eq(decode_hex("0800", &arena, &command), RT_EUNSUPPORTED);
    cr_expect_eq(decode_hex("0806", &arena, &command), RT_EPROTO,
                 "a SEND command without its body");
    cr_expect_eq(decode_hex("0806 920100", &arena, &command), RT_EPROTO,
                 "a SEND command with the body of a PING command");
    cr_expect_eq(decode_hex("", &arena, &command), RT_EPROTO);
    cr_expect_str_eq(proto_pulsar_type_name(command.type), "SEND");
    rt_arena_fini(&arena);
}

Test(proto_pulsar, a_frame_starts_with_its_total_size_and_the_size_of_its_command) {
    struct proto_pulsar_command ping = {.type = PROTO_PULSAR_PING};
    struct rt_buf bytes = frame_of(&ping, "");
    cr_expect(bytes_are_hex(rt_buf_bytes(&bytes), "00000009 00000005 0812 920100"));
    rt_buf_fini(&bytes);
    struct proto_pulsar_command send = {.type = PROTO_PULSAR_SEND, .send = {.producer_id = 7}};
    struct proto_pulsar_frame frame;
    bytes = frame_of(&send, "entry");
    struct rt_bytes packet = rt_bytes_skip(rt_buf_bytes(&bytes), 4);
    cr_assert_eq(proto_pulsar_frame_decode(packet, &frame), RT_OK);
    cr_expect_eq(frame.command.size, 8);
    cr_expect(rt_bytes_equal(frame.entry, RT_BYTES_LITERAL("entry")));
    packet.size = 11;
    cr_expect_eq(proto_pulsar_frame_decode(packet, &frame), RT_EPROTO);
    packet.size = 3;
    cr_expect_eq(proto_pulsar_frame_decode(packet, &frame), RT_EPROTO);
    rt_buf_fini(&bytes);
}

// ENTRIES

static const struct proto_pulsar_metadata sample = {
    .producer_name = {(const uint8_t *)"p", 1}, .sequence_id = 1, .publish_time = 2};

static struct rt_buf entry_of(bool with_broker, const char *payload) {
    struct rt_buf out = {0};
    struct rt_writer w = rt_writer_into(&out);
    struct proto_pulsar_broker_metadata broker = {.index = 9, .has_index = true};
    if (with_broker) test_broker_metadata_encode(&broker, &w);
    proto_pulsar_entry_encode(&sample, rt_bytes_of(payload), &w);
    rt_buf_append(&out, rt_bytes_of(payload));
    return out;
}

Test(proto_pulsar, an_entry_is_split_into_broker_metadata_message_metadata_and_payload) {
    struct proto_pulsar_entry entry;
    struct rt_buf bytes = entry_of(true, "payload"), plain = entry_of(false, "payload");
    cr_assert_eq(proto_pulsar_entry_decode(rt_buf_bytes(&bytes), &entry), RT_OK);
    cr_expect(bytes_are_hex(entry.broker_metadata, "1009"));
    cr_expect(rt_bytes_equal(entry.message, rt_buf_bytes(&plain)));
    cr_expect(entry.has_checksum && proto_pulsar_entry_is_intact(&entry));
    cr_expect_eq(proto_pulsar_entry_crc32c(&entry), rt_crc32c(0, entry.message));
    cr_expect(bytes_are_hex(entry.metadata, "0a0170 1001 1802"));
    cr_expect(rt_bytes_equal(entry.payload, RT_BYTES_LITERAL("payload")));
    bytes.data[bytes.size - 1] ^= 1;
    cr_expect(!proto_pulsar_entry_is_intact(&entry));
    rt_buf_fini(&bytes);
    rt_buf_fini(&plain);
}

Test(proto_pulsar, an_entry_without_a_checksum_is_accepted) {
    struct proto_pulsar_entry entry;
    struct rt_buf bytes = hex_bytes("00000007 0a0170 1001 1802 6869");
    cr_assert_eq(proto_pulsar_entry_decode(rt_buf_bytes(&bytes), &entry), RT_OK);
    cr_expect(!entry.has_checksum && proto_pulsar_entry_is_intact(&entry));
    cr_expect(!entry.broker_metadata.data);
    cr_expect(rt_bytes_equal(entry.payload, RT_BYTES_LITERAL("hi")));
    rt_buf_fini(&bytes);
}

Test(proto_pulsar, an_entry_truncated_before_its_payload_is_refused) {
    struct rt_buf bytes = entry_of(true, "");
    for (size_t size = 0; size < bytes.size; size++) {
        struct rt_bytes cut = exact_copy(RT_BYTES(bytes.data, size));
        struct proto_pulsar_entry entry;
        cr_assert_eq(proto_pulsar_entry_decode(cut, &entry), RT_EPROTO, "at %zu", size);
        rt_free((void *)(uintptr_t)cut.data);
    }
    rt_buf_fini(&bytes);
}

Test(proto_pulsar, messages_of_a_batch_are_decoded_up_to_a_truncated_one) {
    struct rt_arena arena = {0};
    struct proto_pulsar_single_metadata single;
    struct rt_bytes payload;
    struct rt_buf bytes = hex_bytes("00000002 1802 6869  00000002 1800  00000002 1803 6869");
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&bytes));
    cr_assert(proto_pulsar_batch_next(&r, &arena, &single, &payload));
    cr_expect(rt_bytes_equal(payload, RT_BYTES_LITERAL("hi")));
    cr_assert(proto_pulsar_batch_next(&r, &arena, &single, &payload));
    cr_expect_eq(payload.size, 0);
    cr_expect(!proto_pulsar_batch_next(&r, &arena, &single, &payload));
    cr_expect(rt_reader_failed(&r), "the third message is truncated");
    rt_buf_fini(&bytes);
    rt_arena_fini(&arena);
}
