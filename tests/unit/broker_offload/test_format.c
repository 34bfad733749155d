// The objects of an offloaded ledger: golden bytes (docs/protocols/pulsar-offload.md, 11), round
// trips, and everything that a damaged object may be.
#include "broker/storage/offload/format.h"

#include <criterion/criterion.h>
#include <string.h>

#include "runtime/digest/sha256.h"
#include "runtime/mem.h"

static const struct rt_bytes entries[] = {RT_BYTES_LITERAL("hello"),
                                          RT_BYTES_LITERAL("pulsar tiered"), RT_BYTES_LITERAL("x")};
enum { COUNT = 3, PAYLOAD = 19 };

static const struct rt_bytes bookies[] = {RT_BYTES_LITERAL("b1:3181"), RT_BYTES_LITERAL("b2:3181")};
static const struct proto_ledger_segment segment = {.bookies = bookies};
static const struct proto_ledger_custom custom = {RT_BYTES_LITERAL("application"),
                                                  RT_BYTES_LITERAL("pulsar")};
static const struct proto_ledger_metadata ledger = {.version = 3,
                                                    .ensemble_size = 2,
                                                    .write_quorum = 2,
                                                    .ack_quorum = 2,
                                                    .state = PROTO_LEDGER_CLOSED,
                                                    .length = PAYLOAD,
                                                    .last_entry = COUNT - 1,
                                                    .segments = &segment,
                                                    .segment_count = 1,
                                                    .has_password = true,
                                                    .password = RT_BYTES_LITERAL("secret"),
                                                    .digest = PROTO_DIGEST_CRC32C,
                                                    .has_ctime = true,
                                                    .ctime_ms = 1700000000000,
                                                    .has_token = true,
                                                    .token = 7,
                                                    .custom = &custom,
                                                    .custom_count = 1};

struct objects {
    struct rt_buf data, index;
    struct rt_arena arena;
};

static struct objects objects_make(uint64_t block_max) {
    struct objects objects = {0};
    struct offload_writer writer;
    offload_writer_init(&writer, COUNT, PAYLOAD, block_max);
    for (unsigned i = 0; i < COUNT; i++) {
        cr_assert_not(offload_writer_is_done(&writer));
        cr_assert_eq(offload_writer_add(&writer, entries[i], &objects.data), RT_OK);
    }
    cr_assert(offload_writer_is_done(&writer));
    cr_assert_eq(writer.size, objects.data.size);
    struct offload_index index = {
        .ledger = ledger,
        .data_size = writer.size,
        .block_header_size = OFFLOAD_BLOCK_HEADER_SIZE,
        .blocks = (const struct offload_block *)(const void *)writer.blocks.data,
        .block_count = writer.blocks.size / sizeof(struct offload_block)};
    offload_index_encode(&index, &objects.index);
    offload_writer_fini(&writer);
    return objects;
}

static void objects_fini(struct objects *objects) {
    rt_buf_fini(&objects->data);
    rt_buf_fini(&objects->index);
    rt_arena_fini(&objects->arena);
}

static rt_err decode(struct objects *objects, struct offload_index *index) {
    struct rt_why why = {""};
    rt_err err = offload_index_decode(rt_buf_bytes(&objects->index), &objects->arena, index, &why);
    cr_assert_eq(!err, !why.text[0], "%s", why.text);
    return err;
}

static void expect_hash(const struct rt_buf *object, const char *wanted) {
    uint8_t hash[RT_SHA256_SIZE];
    struct rt_buf text = {0};
    rt_sha256_of(rt_buf_bytes(object), hash);
    for (unsigned i = 0; i < RT_SHA256_SIZE; i++) rt_buf_print(&text, "%02x", hash[i]);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(wanted)), "%s", wanted);
    rt_buf_fini(&text);
}

Test(broker_offload_format, both_objects_have_the_bytes_of_pulsar) {
    struct objects one = objects_make(64 << 20), three = objects_make(160);
    expect_hash(&one.data, "0f263d14808e1e8204d50ae95b6fe1ab7855d6ac8521c65bcebbe41ee97d4146");
    expect_hash(&one.index, "5d065a460af8e912272b1ae8881f13ecb2f67ceb6c98b6b6bf660bc4753c4176");
    expect_hash(&three.data, "86bef72ecff63029636a0f6b36ffc9fe7008206f1c161ba5039bd4989561158f");
    expect_hash(&three.index, "31315ca0091e266ce298715db3a95da8fec1ecf49bc4cf72b5a0590fd98a234a");
    objects_fini(&one);
    objects_fini(&three);
}

Test(broker_offload_format, keys_have_pulsars_names) {
    struct offload_keys keys;
    offload_keys_build(&keys, 0x0123456789ab4def, (int64_t)0x8edcba9876543210, 42);
    cr_expect_str_eq(keys.data, "01234567-89ab-4def-8edc-ba9876543210-ledger-42");
    cr_expect_str_eq(keys.index, "01234567-89ab-4def-8edc-ba9876543210-ledger-42-index");
}

Test(broker_offload_format, each_entry_is_found_through_the_index) {
    struct objects objects = objects_make(160);
    struct offload_index index;
    cr_assert_eq(decode(&objects, &index), RT_OK);
    cr_expect_eq(index.ledger.last_entry, COUNT - 1);
    cr_expect_eq(index.ledger.digest, PROTO_DIGEST_CRC32C);
    for (int64_t i = 0; i < COUNT; i++) {
        const struct offload_block *block = offload_index_find(&index, i);
        const uint8_t *at = objects.data.data + block->offset + index.block_header_size;
        struct offload_entry entry;
        cr_expect_eq(block->first_entry, i);
        cr_assert(offload_entry_decode(at, &entry));
        cr_expect_eq(entry.entry, i);
        cr_expect(rt_bytes_equal(RT_BYTES(at + OFFLOAD_ENTRY_HEADER_SIZE, entry.size), entries[i]));
        at += OFFLOAD_ENTRY_HEADER_SIZE + entry.size;
        if (i + 1 < COUNT) cr_expect_not(offload_entry_decode(at, &entry), "this is padding");
    }
    objects_fini(&objects);
}

Test(broker_offload_format, a_truncated_index_is_refused) {
    struct objects objects = objects_make(160);
    struct offload_index index;
    size_t whole = objects.index.size;
    for (objects.index.size = 0; objects.index.size < whole; objects.index.size++)
        cr_expect_eq(decode(&objects, &index), RT_ECORRUPT);
    objects_fini(&objects);
}

// Offsets in the index with three blocks: rows begin at 98.
Test(broker_offload_format, an_index_that_contradicts_itself_is_refused) {
    static const struct {
        size_t at;
        uint8_t byte;
    } damages[] = {{0, 0},   {7, 1},   {9, 1},   {12, 1},  {14, 0},  {23, 127}, {27, 2},
                   {105, 1}, {117, 1}, {125, 0}, {125, 2}, {137, 1}, {156, 9}};
    for (size_t i = 0; i < sizeof(damages) / sizeof(damages[0]); i++) {
        struct objects objects = objects_make(160);
        struct offload_index index;
        objects.index.data[damages[i].at] = damages[i].byte;
        rt_err err = decode(&objects, &index);
        // A data object that is longer than its blocks is no contradiction.
        if (damages[i].at != 12) cr_expect_eq(err, RT_ECORRUPT, "damage %zu", i);
        objects_fini(&objects);
    }
}

Test(broker_offload_format, an_entry_that_fits_into_no_block_gets_a_larger_one) {
    struct offload_writer writer;
    struct rt_buf out = {0};
    offload_writer_init(&writer, 2, 40, 160);
    cr_expect_eq(offload_writer_add(&writer, RT_BYTES("12345678901234567890", 20), &out), RT_OK);
    offload_writer_fini(&writer);
    offload_writer_init(&writer, 2, 40, 159);
    for (unsigned i = 0; i < 2; i++)
        cr_expect_eq(offload_writer_add(&writer, RT_BYTES("12345678901234567890", 20), &out),
                     RT_OK);
    cr_expect(offload_writer_is_done(&writer) && writer.size == 320);
    cr_expect_eq(writer.blocks.size, 2 * sizeof(struct offload_block));
    offload_writer_fini(&writer);
    rt_buf_fini(&out);
}

Test(broker_offload_format, a_ledger_with_more_than_it_should_have_is_refused) {
    struct offload_writer writer;
    struct rt_buf out = {0};
    offload_writer_init(&writer, 1, 5, 160);
    cr_expect_eq(offload_writer_add(&writer, RT_BYTES_LITERAL("123456"), &out), RT_ECORRUPT);
    cr_expect_eq(offload_writer_add(&writer, RT_BYTES_LITERAL("1234"), &out), RT_OK);
    cr_expect_not(offload_writer_is_done(&writer));
    cr_expect_eq(offload_writer_add(&writer, RT_BYTES_LITERAL("5"), &out), RT_ECORRUPT);
    offload_writer_fini(&writer);
    rt_buf_fini(&out);
}

Test(broker_offload_format, a_key_is_parsed_only_if_it_is_that_of_a_ledger) {
    static const char *const others[] = {"",
                                         "x",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab-index",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab-ledger-",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab-ledger-07",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab-ledger--7",
                                         "2b0c1a56-0123-4567-89ab-0123456789ab-ledger-7-index-2",
                                         "2B0C1A56-0123-4567-89AB-0123456789AB-ledger-7",
                                         "2b0c1a560-123-4567-89ab-0123456789ab-ledger-7"};
    struct offload_keys keys;
    int64_t msb = 0, lsb = 0, id = 0;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        cr_expect_not(offload_key_parse(others[i], &msb, &lsb, &id), "%s", others[i]);
    offload_keys_build(&keys, -5, INT64_MIN + 1, 123456789012);
    for (unsigned i = 0; i < 2; i++) {
        cr_expect(offload_key_parse(i ? keys.index : keys.data, &msb, &lsb, &id));
        cr_expect_eq(msb, -5);
        cr_expect_eq(lsb, INT64_MIN + 1);
        cr_expect_eq(id, 123456789012);
    }
}
