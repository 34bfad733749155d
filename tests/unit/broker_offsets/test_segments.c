// The stored forms of offsets: stamps, segments and the frontier.
#include <criterion/criterion.h>

#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/segments.h"
#include "tests/lib/pulsar_formats.h"

static const struct broker_ledger_span first = {7, 10, 5}, second = {9, 15, 3};
static const char first_text[] = "0,3,100,109,50,1;3,5,109,120,-1,0;";

static void add(struct broker_segments *segments, int64_t ledger, struct broker_offset_point end,
                int64_t timestamp, bool is_counted) {
    const struct broker_segment more = {
        .ledger = ledger, .end = end, .timestamp_bound = timestamp, .is_counted = is_counted};
    broker_segments_extend(segments, more, false);
}

static struct broker_segments example(void) {
    struct broker_segments segments = {.end = {10, 100}};
    add(&segments, 7, (struct broker_offset_point){11, 104}, 50, true);
    add(&segments, 7, (struct broker_offset_point){13, 109}, 40, true);
    add(&segments, 7, (struct broker_offset_point){15, 120}, -1, false);
    add(&segments, 9, (struct broker_offset_point){18, 130}, 60, false);
    return segments;
}

static void expect_text(const struct broker_segments *segments,
                        const struct broker_ledger_span *span, const char *expected) {
    struct rt_buf text = {0};
    broker_segments_encode(segments, span, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_expect_str_eq((const char *)text.data, expected);
    rt_buf_fini(&text);
}

Test(broker_segments, entries_of_one_ledger_and_kind_join) {
    struct broker_segments segments = example();
    expect_text(&segments, &first, first_text);
    expect_text(&segments, &second, "0,3,120,130,60,0;");
    broker_segments_fini(&segments);
}

Test(broker_segments, are_found_by_offset_and_by_ordinal) {
    struct broker_segments segments = example();
    cr_expect_eq(broker_segments_find(&segments, (struct broker_offset_point){0, 108}), 0);
    cr_expect_eq(broker_segments_find(&segments, (struct broker_offset_point){0, 109}), 1);
    cr_expect_eq(broker_segments_find(&segments, (struct broker_offset_point){15, -1}), 2);
    cr_expect_eq(broker_segments_find(&segments, (struct broker_offset_point){0, 130}), 3);
    broker_segments_trim(&segments, 18);
    cr_expect_eq(broker_segments_begin(&segments).offset, 130);
    broker_segments_fini(&segments);
}

Test(broker_segments, a_gap_is_taken_back_across_segments) {
    struct broker_segments segments = example();
    broker_segments_end_at(&segments, 115);
    expect_text(&segments, &first, "0,3,100,109,50,1;3,5,109,115,-1,0;");
    expect_text(&segments, &second, "0,3,115,115,60,0;");
    broker_segments_fini(&segments);
}

Test(broker_segments, those_in_front_of_a_hole_are_dropped) {
    struct broker_segments segments = {0};
    cr_assert(broker_segments_decode(&segments, &first, rt_bytes_of(first_text)));
    expect_text(&segments, &first, first_text);
    cr_assert(broker_segments_decode(&segments, &second, rt_bytes_of("1,3,125,130,60,0;")));
    cr_expect(segments.count == 1 && broker_segments_begin(&segments).ordinal == 16);
    broker_segments_fini(&segments);
}

Test(broker_segments, cut_or_impossible_text_is_refused) {
    static const char *const texts[] = {"0,6,0,9,0,0;", "2,2,0,9,0,0;", "0,1,9,8,0,0;",
                                        "0,1,-1,8,0,0;", "0,1,0,99999999999999999999,0,0;"};
    struct broker_segments segments = {0};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        cr_expect(!broker_segments_decode(&segments, &first, rt_bytes_of(texts[i])), "%s",
                  texts[i]);
    for (size_t size = 1; size < sizeof(first_text); size++)
        cr_expect_eq(broker_segments_decode(&segments, &first, RT_BYTES(first_text, size)),
                     first_text[size - 1] == ';');
    broker_segments_fini(&segments);
}

Test(broker_segments, the_frontier_has_its_golden_text) {
    static const char golden[] = "12:-1,1099511627776,5,1;";
    struct broker_offset_frontier frontier;
    struct rt_buf text = {0};
    for (size_t size = 0; size < sizeof(golden) - 1; size++)
        cr_expect(!broker_offset_frontier_decode(RT_BYTES(golden, size), &frontier));
    cr_assert(broker_offset_frontier_decode(rt_bytes_of(golden), &frontier));
    cr_expect(frontier.position.ledger == 12 && frontier.offset == INT64_C(1) << 40);
    broker_offset_frontier_encode(&frontier, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    rt_buf_fini(&text);
}

Test(broker_offset_stamp, stands_behind_pulsars_index_and_leaves_the_entry_intact) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p")};
    const struct proto_pulsar_broker_metadata index = {.index = 5, .has_index = true};
    struct broker_offset_stamp stamp;
    struct proto_pulsar_entry parts;
    struct rt_buf plain = {0}, stamped = {0};
    struct rt_writer w = rt_writer_into(&plain);
    test_broker_metadata_encode(&index, &w);
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL(""), &w);
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&plain), &parts));
    cr_expect(!broker_offset_stamp_read(&parts, &stamp));
    broker_offset_stamp_insert(&(struct broker_offset_stamp){.offset = 300, .timestamp_bound = -1},
                               rt_buf_bytes(&plain), &stamped);
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&stamped), &parts));
    cr_expect(rt_bytes_equal(parts.broker_metadata,
                             RT_BYTES_LITERAL("\x10\x05\xc0\x3e\xac\x02\xc8\x3e\x00")));
    cr_expect(proto_pulsar_entry_is_intact(&parts));
    cr_assert(broker_offset_stamp_read(&parts, &stamp));
    cr_expect(stamp.offset == 300 && stamp.timestamp_bound == -1);
    rt_buf_fini(&plain);
    rt_buf_fini(&stamped);
}
