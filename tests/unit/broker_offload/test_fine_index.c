// The fine index of an offloaded ledger: golden bytes, places, outlines, and every damage.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "broker/storage/offload/fine_index.h"
#include "runtime/digest/crc32c.h"
#include "runtime/random.h"

enum { ENTRIES_MAX = 3000, NO_STAMP = -1, BLOCK = 5 << 20 };

struct sample {
    size_t size;
    uint64_t publish_ms;  // 0: the entry is not Pulsar's
    int64_t offset;
};

static struct {
    struct rt_buf data, bytes;
    struct rt_arena arena;
    struct offload_index index;
    struct offload_fine_index fine;
    uint64_t offsets[ENTRIES_MAX], earliest_ms, latest_ms;
} made;

// A batch of two messages.
static struct rt_buf entry_make(struct sample sample) {
    struct rt_buf metadata = {0}, plain = {0}, entry = {0};
    uint8_t *payload = calloc(1, sample.size);
    struct rt_writer fields = rt_writer_into(&metadata), w = rt_writer_into(&plain);
    rt_write_bytes(&fields, RT_BYTES_LITERAL("\x0a\x01p\x10\x00\x58\x02\x18"));
    rt_write_varint(&fields, sample.publish_ms);
    if (sample.publish_ms) {
        proto_pulsar_entry_head_encode(rt_buf_bytes(&metadata), RT_BYTES(payload, sample.size), &w);
        rt_write_bytes(&w, RT_BYTES(payload, sample.size));
    } else {
        rt_write_u8(&w, 0xff);
    }
    const struct broker_offset_stamp stamp = {sample.offset, sample.offset + 7, false, false,
                                              false};
    if (sample.offset == NO_STAMP)
        rt_buf_append(&entry, rt_buf_bytes(&plain));
    else
        broker_offset_stamp_insert(&stamp, rt_buf_bytes(&plain), &entry);
    rt_buf_fini(&metadata);
    rt_buf_fini(&plain);
    free(payload);
    return entry;
}

static void made_fini(void) {
    rt_buf_fini(&made.data);
    rt_buf_fini(&made.bytes);
    rt_arena_fini(&made.arena);
    memset(&made, 0, sizeof(made));
}

static void made_decode(void) {
    struct rt_why why = {""};
    cr_assert_eq(offload_index_decode(rt_buf_bytes(&made.bytes), &made.arena, &made.index, &why),
                 RT_OK, "%s", why.text);
    cr_assert_eq(offload_fine_decode(&made.index, &made.arena, &made.fine), RT_OK);
}

// `claimed` is the size of the ledger that the fine index is planned for; 0: the true one.
static void make(const struct sample *samples, size_t count, uint64_t claimed) {
    static const struct rt_bytes bookie = RT_BYTES_LITERAL("b:1");
    static const struct proto_ledger_segment segment = {.bookies = &bookie};
    static struct rt_buf entries[ENTRIES_MAX];
    struct offload_writer writer;
    struct offload_fine_writer fine;
    uint64_t payload = 0;
    for (size_t i = 0; i < count; i++) payload += (entries[i] = entry_make(samples[i])).size;
    offload_writer_init(&writer, (int64_t)count, payload, BLOCK);
    offload_fine_writer_init(&fine, claimed ? claimed : payload);
    for (size_t i = 0; i < count; i++) {
        cr_assert_eq(offload_writer_add(&writer, rt_buf_bytes(&entries[i]), &made.data), RT_OK);
        made.offsets[i] = writer.size - entries[i].size - OFFLOAD_ENTRY_HEADER_SIZE;
        offload_fine_writer_add(&fine, made.offsets[i], rt_buf_bytes(&entries[i]));
        rt_buf_fini(&entries[i]);
    }
    const struct offload_index index = {
        .ledger = {.ensemble_size = 1,
                   .write_quorum = 1,
                   .ack_quorum = 1,
                   .state = PROTO_LEDGER_CLOSED,
                   .last_entry = (int64_t)count - 1,
                   .segments = &segment,
                   .segment_count = 1},
        .data_size = writer.size,
        .block_header_size = OFFLOAD_BLOCK_HEADER_SIZE,
        .blocks = (const struct offload_block *)(const void *)writer.blocks.data,
        .block_count = writer.blocks.size / sizeof(struct offload_block)};
    offload_fine_writer_end(&fine, &index, &made.bytes);
    made.earliest_ms = fine.earliest_ms;
    made.latest_ms = fine.latest_ms;
    offload_fine_writer_fini(&fine);
    offload_writer_fini(&writer);
    made_decode();
}

static const struct sample four[] = {
    {10, 300, 40}, {20000, 100, 42}, {10, 200, 50}, {1 << 20, 400, NO_STAMP}};

Test(broker_offload_fine_index, has_these_bytes) {
    // clang-format off
    static const uint8_t golden[] = {
        2,                                        // version
        14,                                       // size of the marks
        2, 0x81, 0x9d, 1, 41, 108, 51, 148,       // 2 entries in 20,097 bytes
        1, 54, 140, 163, 135, 212,                // 1 in 54
        100, 0xc8, 1,                             // times: 100, and 200 more
        24, 80, 94, 114,                          // 12 offsets from 40; bounds 47 and 57
        8,                                        // the second row
        1, 0xa0, 0x80, 0x40, 10, 29, 26, 169,     // 1 entry in 1,048,608 bytes
        0x90, 3, 0, 4, 1};                        // at 400; 2 offsets; no stamp
    // clang-format on
    make(four, 4, 0);
    const struct proto_ledger_custom *custom = made.index.ledger.custom;
    cr_assert_eq(made.index.ledger.custom_count, 1);
    cr_expect(rt_bytes_equal(custom->key, RT_BYTES_LITERAL("geminga.index")));
    cr_assert_eq(custom->value.size, sizeof(golden) + 4);
    for (size_t i = 0; i < sizeof(golden); i++)
        cr_expect_eq(custom->value.data[i], golden[i], "byte %zu is %u", i, custom->value.data[i]);
    struct rt_reader r = rt_reader_over(rt_bytes_skip(custom->value, sizeof(golden)));
    cr_expect_eq(rt_read_be32(&r), rt_crc32c(0, RT_BYTES(golden, sizeof(golden))));
    cr_expect(made.earliest_ms == 100 && made.latest_ms == 400);
    made_fini();
}

Test(broker_offload_fine_index, each_entry_lies_in_a_small_mark_and_in_the_outline_of_its_row) {
    static struct sample samples[ENTRIES_MAX];
    struct rt_random random;
    rt_random_seed(&random, 1);
    for (size_t i = 0; i < ENTRIES_MAX; i++)
        samples[i] = (struct sample){1 + rt_random_below(&random, i % 500 < 100 ? 40000 : 500),
                                     1 + rt_random_below(&random, 1000), (int64_t)(3 * i)};
    make(samples, ENTRIES_MAX, 0);
    cr_assert_gt(made.index.block_count, 1);
    for (int64_t i = 0; i < ENTRIES_MAX; i++) {
        const struct offload_place place = {i, UINT64_MAX};
        const struct offload_extent mark = offload_fine_mark(&made.fine, place);
        const struct offload_row *row = offload_fine_row(&made.fine, place);
        const struct managed_outline *outline = &row->outline;
        cr_assert(mark.begin.entry <= i && i < mark.end.entry);
        cr_assert_eq(mark.begin.offset, made.offsets[mark.begin.entry]);
        cr_assert_lt(made.offsets[i] - mark.begin.offset, 64 << 10);
        cr_assert_lt(made.offsets[i] - row->extent.begin.offset, 1 << 20);
        const struct rt_bytes bytes =
            RT_BYTES(made.data.data + mark.begin.offset, mark.end.offset - mark.begin.offset);
        cr_assert(offload_fine_verify(&made.fine, &made.index, i, bytes));
        const struct offload_place by_offset = {INT64_MAX, made.offsets[i]};
        cr_assert_eq(offload_fine_mark(&made.fine, by_offset).begin.entry, mark.begin.entry);
        cr_assert(outline->earliest_ms <= samples[i].publish_ms &&
                  samples[i].publish_ms <= outline->latest_ms);
        int64_t last = samples[row->extent.end.entry - 1].offset;
        cr_assert_eq(outline->offset, samples[row->extent.begin.entry].offset);
        cr_assert_eq(outline->offset + outline->offsets, last + 2);
        cr_assert_eq(outline->first_timestamp_bound, outline->offset + 7);
        cr_assert_eq(outline->timestamp_bound, last + 7);
    }
    made_fini();
}

Test(broker_offload_fine_index, a_row_claims_only_what_holds_for_all_its_entries) {
    static const struct {
        struct sample samples[3];
        int64_t offsets;
        uint64_t latest_ms;
    } cases[] = {{{{1, 5, NO_STAMP}, {1, 6, NO_STAMP}, {1, 4, NO_STAMP}}, 6, 6},
                 {{{1, 5, NO_STAMP}, {1, 5, 2}, {1, 5, 4}}, -1, 5},
                 {{{1, 5, 0}, {1, 5, NO_STAMP}, {1, 5, 4}}, -1, 5},
                 {{{1, 5, 10}, {1, 5, 11}, {1, 5, 20}}, -1, 5},
                 {{{1, 5, 0}, {1, 5, 2}, {1, 5, INT64_MAX - 7}}, -1, 5},
                 {{{1, 5, 0}, {1, 0, NO_STAMP}, {1, 5, 4}}, -1, UINT64_MAX}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        make(cases[i].samples, 3, 0);
        const struct managed_outline *outline = &made.fine.rows->outline;
        cr_expect(outline->offset == -1 && outline->offsets == cases[i].offsets, "case %zu", i);
        cr_expect_eq(outline->latest_ms, cases[i].latest_ms);
        cr_expect_eq(!made.earliest_ms, cases[i].latest_ms == UINT64_MAX);
        made_fini();
    }
}

Test(broker_offload_fine_index, a_huge_ledger_has_wider_rows_and_marks) {
    make(four, 4, UINT64_C(1) << 40);
    cr_expect_eq(made.fine.row_count, 1);
    cr_expect_eq(offload_fine_mark(&made.fine, (struct offload_place){3, UINT64_MAX}).begin.entry,
                 0);
    made_fini();
}

static rt_err value_decode(struct offload_index index, struct rt_bytes value) {
    const struct proto_ledger_custom custom = {OFFLOAD_FINE_KEY, value};
    struct offload_fine_index fine;
    index.ledger.custom = &custom;
    rt_err err = offload_fine_decode(&index, &made.arena, &fine);
    cr_assert_eq(!err, fine.row_count > 0);
    return err;
}

// With a checksum that fits.
static rt_err body_decode(struct rt_bytes body) {
    struct rt_buf value = {0};
    struct rt_writer w = rt_writer_into(&value);
    rt_write_bytes(&w, body);
    rt_write_be32(&w, rt_crc32c(0, body));
    rt_err err = value_decode(made.index, rt_buf_bytes(&value));
    rt_buf_fini(&value);
    return err;
}

Test(broker_offload_fine_index, no_truncation_and_no_flipped_bit_is_accepted) {
    uint8_t copy[64];
    make(four, 4, 0);
    const struct rt_bytes whole = made.index.ledger.custom->value;
    memcpy(copy, whole.data, whole.size);
    for (size_t i = 0; i < whole.size; i++) {
        cr_expect_eq(value_decode(made.index, RT_BYTES(copy, i)), RT_ECORRUPT);
        cr_expect_eq(body_decode(RT_BYTES(copy, i)), i + 4 == whole.size ? RT_OK : RT_ECORRUPT);
        for (unsigned bit = 0; bit < 8; bit++) {
            copy[i] ^= (uint8_t)(1 << bit);
            cr_expect_eq(value_decode(made.index, RT_BYTES(copy, whole.size)), RT_ECORRUPT);
            copy[i] = whole.data[i];
        }
    }
    copy[0] = 3;
    cr_expect_eq(body_decode(RT_BYTES(copy, whole.size - 4)), RT_EUNSUPPORTED);
    made_fini();
}

Test(broker_offload_fine_index, that_of_another_object_is_refused) {
    make(four, 4, 0);
    struct offload_index longer = made.index, fewer = made.index;
    longer.data_size++;
    fewer.ledger.last_entry--;
    cr_expect_eq(value_decode(longer, made.index.ledger.custom->value), RT_ECORRUPT);
    cr_expect_eq(value_decode(fewer, made.index.ledger.custom->value), RT_ECORRUPT);
    made_fini();
}

Test(broker_offload_fine_index, version_1_is_still_read) {
    static const uint8_t body[] = {
        1,                                    // version
        6,    2,    0x81, 0x9d, 1,    1, 54,  // marks: 2 entries in 20,097 bytes, 1 in 54
        100,  0xc8, 1,                        // times: 100, and 200 more
        24,   80,   94,   114,                // 12 offsets from 40; bounds 47 and 57
        4,    1,    0xa0, 0x80, 0x40,         // the second row: 1 entry in 1,048,608 bytes
        0x90, 3,    0,    4,    1};           // at 400; 2 offsets; no stamp
    make(four, 4, 0);
    cr_expect_eq(body_decode(RT_BYTES(body, sizeof(body))), RT_OK);
    made_fini();
}

Test(broker_offload_fine_index, a_mark_is_verified_across_the_end_of_a_block) {
    const struct sample samples[] = {{BLOCK - 300, 1, 0}, {10, 1, 2}, {200, 1, 4}, {10, 1, 6}};
    make(samples, 4, 0);
    const struct offload_extent mark =
        offload_fine_mark(&made.fine, (struct offload_place){1, UINT64_MAX});
    const struct rt_bytes bytes =
        RT_BYTES(made.data.data + mark.begin.offset, mark.end.offset - mark.begin.offset);
    cr_assert(made.index.blocks[1].first_entry == 2 && mark.begin.entry == 1 &&
              mark.end.entry == 4);
    cr_expect(offload_fine_verify(&made.fine, &made.index, 1, bytes));
    made.data.data[made.offsets[3] + OFFLOAD_ENTRY_HEADER_SIZE + 8] ^= 1;  // in the stamp
    cr_expect_not(offload_fine_verify(&made.fine, &made.index, 1, bytes));
    made_fini();
}
