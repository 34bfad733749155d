#include <criterion/criterion.h>

#include "broker/features/queues/trace/chapter.h"

#define AT(ledger, entry) ((struct proto_ml_position){ledger, entry})

static const struct trace_chapter chapter = {.body = {7, 0},
                                             .link = {-1, -1},
                                             .body_count = 3,
                                             .signature = 0x01020304,
                                             .opaque_count = 2,
                                             .end_ms = 300,
                                             .entries = {1, {{{4, 0}, {4, 9}}}}};
static const uint8_t golden[] = {1, 1, 1, 8, 1, 0, 0, 3, 1, 2, 3, 4, 2, 0xac, 2, 1, 5, 1, 5, 10};

static rt_err end_decode(struct rt_bytes bytes, struct trace_chapter *chapters, size_t *count) {
    struct trace_record record;
    rt_err err = trace_record_decode(bytes, &record);
    return err ? err : trace_end_decode(record.content, chapters, count);
}

Test(trace_chapter, an_end_record_has_its_golden_bytes_and_is_read_back) {
    struct trace_chapter chapters[TRACE_LISTED_MAX];
    struct rt_buf bytes = {0};
    size_t count = 0;
    trace_end_encode(&chapter, 1, &bytes);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), RT_BYTES(golden, sizeof(golden))));
    cr_assert(!end_decode(rt_buf_bytes(&bytes), chapters, &count));
    cr_assert_eq(count, 1);
    rt_buf_clear(&bytes);
    trace_end_encode(chapters, count, &bytes);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), RT_BYTES(golden, sizeof(golden))));
    rt_buf_fini(&bytes);
}

Test(trace_chapter, each_truncation_and_an_unknown_version_are_refused) {
    struct trace_chapter chapters[TRACE_LISTED_MAX];
    size_t count = 0;
    for (size_t size = 0; size < sizeof(golden); size++)
        cr_assert_eq(end_decode(RT_BYTES(golden, size), chapters, &count), RT_ECORRUPT);
    cr_assert_eq(end_decode(RT_BYTES_LITERAL("\2\1"), chapters, &count), RT_ECORRUPT);
}

Test(trace_chapter, a_body_has_its_link_before_its_content) {
    struct trace_record record;
    struct rt_buf bytes = {0};
    trace_body_begin(AT(2, 5), &bytes);
    rt_buf_print(&bytes, "x");
    cr_assert(rt_bytes_equal(rt_buf_bytes(&bytes), RT_BYTES_LITERAL("\1\0\3\6x")));
    cr_assert(!trace_record_decode(rt_buf_bytes(&bytes), &record));
    cr_assert(record.kind == TRACE_RECORD_BODY && record.link.ledger == 2 &&
              record.link.entry == 5);
    cr_assert(rt_bytes_equal(record.content, RT_BYTES_LITERAL("x")));
    rt_buf_fini(&bytes);
}

Test(trace_chapter, a_slow_subscription_does_not_make_the_ranges_cover_its_backlog) {
    struct trace_ranges ranges = {0};
    for (int64_t i = 0; i < 1000; i += 3) {
        trace_ranges_add(&ranges, (struct trace_range){AT(1, i), AT(1, i)});
        trace_ranges_add(&ranges, (struct trace_range){AT(1, 40000 + i), AT(1, 40000 + i)});
        trace_ranges_add(&ranges, (struct trace_range){AT(9, i), AT(9, i)});
    }
    cr_assert(!trace_ranges_have(&ranges, AT(1, 20000)) && !trace_ranges_have(&ranges, AT(5, 0)));
}

Test(trace_chapter, ranges_keep_every_position_that_was_added_and_stay_in_order) {
    enum { ADDED = 30 };
    uint64_t state = 1;
    for (unsigned round = 0; round < 300; round++) {
        struct trace_range added[ADDED];
        struct trace_ranges ranges = {0}, copy;
        for (unsigned i = 0; i < ADDED; i++) {
            state = state * 6364136223846793005U + 1442695040888963407U;
            int64_t first = (int64_t)(state >> 40) % 900;
            int64_t last = first + (int64_t)(state >> 20 & 0xffff) % (i % 9 ? 3 : 200);
            added[i] =
                (struct trace_range){AT(first / 300, first % 300), AT(last / 300, last % 300)};
            trace_ranges_add(&ranges, added[i]);
            for (unsigned j = 0; j <= i; j++)
                cr_assert(trace_ranges_have(&ranges, added[j].first) &&
                          trace_ranges_have(&ranges, added[j].last));
            uint8_t memory[200];
            struct rt_writer w = rt_writer_over(memory, sizeof(memory));
            trace_ranges_write(&w, &ranges);
            struct rt_reader r = rt_reader_over(RT_BYTES(memory, w.written));
            trace_ranges_read(&r, &copy);
            cr_assert(rt_reader_done(&r));
        }
    }
}
