// Reports of positions, and the description of a replicator's log.
#include <criterion/criterion.h>

#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/report.h"

static const uint8_t golden[] = {
    2,                                                  // version
    1,    1,  's', 1,  9,   1,  33, 4,  3,              // subscription
    0x82, 1,  'w', 1,  0,   1,                          // position
    0x83, 1,  'e', 14, 100, 6,  2,                      // acknowledged
    4,    10, 8,   0,  0,   0,  0,  0,  0,  0,  6,  3,  // partial
    5,    12, 2,   1,  77,                              // retry
    6,    7,  55,  44, 8,   42, 9,  43, 10, 16, 45, 11, 1,  'g', 2,
    9,    0,  0,   0,  0,   12, 18, 5,  13, 18, 5,  30, 14, 20,  // count, counted, keeps
    15,   8,  45,  16, 21,  17, 70, 18, 70,                      // floor, purged, roll call, roll
    19,   22, 1};                                                // offset

static const uint8_t words[] = {0, 0, 0, 0, 0, 0, 0, 6};

static size_t items_make(struct report_item *items) {
    const struct rt_bytes east = RT_BYTES_LITERAL("e");
    const struct report_item all[] = {
        {REPORT_SUBSCRIPTION, .bytes = RT_BYTES_LITERAL("s"),
         .numbers = {REPORT_OF_MIRROR, 9, 1, 33, 4, 3}},
        {REPORT_POSITION, .origin = {RT_BYTES_LITERAL("w"), {-1, -1}, 0}},
        {REPORT_ACKED, {east, {7, 3}, 100}, .count = 2},
        {REPORT_PARTIAL, {east, {7, 5}, 100}, RT_BYTES(words, sizeof(words)), .count = 3},
        {REPORT_RETRY, {east, {7, 6}, 100}, .retry = {2, 1, 77}},
        {.kind = REPORT_COMPLETE},
        {REPORT_DELETED, .deletion = {55, 44}},
        // The kinds that only release 0.4 sends.
        {(enum report_kind)8, .numbers = {42}},
        {(enum report_kind)9, .numbers = {43}},
        {REPORT_START, {east, {7, 8}, 100}, .numbers = {45}},
        {(enum report_kind)11, .bytes = RT_BYTES_LITERAL("g"),
         .subscription = {.class = REPORT_OF_SHARE_GROUP, .epoch = 9}},
        {(enum report_kind)12, {east, {7, 9}, 100}, .numbers = {5}},
        {(enum report_kind)13, {east, {7, 9}, 100}, .numbers = {5, 30}},
        {(enum report_kind)14, .numbers = {20}},
        {(enum report_kind)15, {east, {7, 4}, 100}, .numbers = {45}},
        {(enum report_kind)16, .numbers = {21}},
        {(enum report_kind)17, .numbers = {70}},
        {(enum report_kind)18, .numbers = {70}},
        {(enum report_kind)19, .numbers = {22, 1}}};
    memcpy(items, all, sizeof(all));
    return sizeof(all) / sizeof(all[0]);
}

// Returns the number of items that were read, which have to be the first ones of items_make.
static size_t report_check(struct rt_bytes report, rt_err *err) {
    struct report_item expected[REPORT_KIND_END], item;
    struct report_reader reader;
    size_t count = 0, all = items_make(expected);
    *err = report_open(&reader, report);
    for (; !*err && !(*err = report_next(&reader, &item)); count++) {
        cr_assert_lt(count, all);
        const struct report_item *same = &expected[count];
        cr_assert_eq(item.kind, same->kind);
        cr_assert(!entry_origin_compare_ledgers(&item.origin, &same->origin));
        cr_assert_eq(item.origin.position.entry, same->origin.position.entry);
        cr_assert(rt_bytes_equal(item.bytes, same->bytes));
        for (unsigned i = 0; i < 6; i++) cr_assert_eq(item.numbers[i], same->numbers[i]);
    }
    return count;
}

Test(broker_reports, golden_bytes_are_written_and_read) {
    struct report_item items[REPORT_KIND_END];
    struct report_writer writer = {0};
    size_t count = items_make(items);
    rt_err err;
    for (size_t i = 0; i < count; i++) report_add(&writer, &items[i]);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&writer.bytes), RT_BYTES(golden, sizeof(golden))));
    cr_assert_eq(report_check(RT_BYTES(golden, sizeof(golden)), &err), count);
    cr_assert_eq(err, RT_ENOTFOUND);
    report_writer_fini(&writer);
}

Test(broker_reports, truncated_report_has_only_whole_items) {
    struct report_item items[REPORT_KIND_END];
    rt_err err;
    for (size_t size = 0; size < sizeof(golden); size++)
        cr_assert_lt(report_check(RT_BYTES(golden, size), &err), items_make(items));
}

Test(broker_reports, items_that_make_no_sense_are_refused) {
    const struct rt_bytes wrong[] = {RT_BYTES_LITERAL("\2\24"),              // of no kind
                                     RT_BYTES_LITERAL("\2\3\2\1"),           // without a cluster
                                     RT_BYTES_LITERAL("\2\x83\1e\2\0\2\0"),  // no entries
                                     RT_BYTES_LITERAL("\2\x83\1e\2\0\1\1"),  // entry -1
                                     RT_BYTES_LITERAL("\2\x84\1e\2\0\2\1\1\3")};  // no whole word
    struct report_reader reader;
    struct report_item item;
    cr_expect_eq(report_open(&reader, RT_BYTES_LITERAL("\1")), RT_EUNSUPPORTED);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        cr_assert(!report_open(&reader, wrong[i]));
        cr_expect_eq(report_next(&reader, &item), RT_EPROTO, "%zu", i);
    }
}

static bool has(const char *log, int64_t ledger, int64_t entry) {
    return replication_log_has_position(rt_bytes_of(log), (struct proto_ml_position){ledger, entry},
                                        0, 500);
}

Test(broker_reports, restored_log_lacks_what_it_has_sent_since) {
    const char *log = "7 3 7 100 10 9 500 4 12 900 50 ";
    cr_expect(has(log, 2, 99), "it is confirmed and trimmed");
    cr_expect(has(log, 7, 9) && has(log, 9, 3));
    cr_expect_not(has(log, 7, 10), "the ledger ends with the backup");
    cr_expect_not(has(log, 8, 0));
    cr_expect_not(has(log, 12, 0), "the id is used again");
    cr_expect_not(has("-1 -1 ", 0, 0), "it is installed anew");
    cr_expect(has("", 7, 10), "an older broker describes nothing");
}

Test(broker_reports, log_of_a_newer_backup_lacks_what_an_older_one_has_sent_since) {
    const struct proto_ml_position last = {7, 2};
    cr_expect(replication_log_has_position(rt_bytes_of("7 9 7 300 10 9 400 1 "), last, 300, 300));
    cr_expect(replication_log_has_position(rt_bytes_of("9 0 9 400 1 "), last, 300, 300));
    cr_expect_not(replication_log_has_position(rt_bytes_of("4 0 7 200 10 "), last, 300, 300));
    cr_expect_not(replication_log_has_position(rt_bytes_of("7 9 7 200 10 "), last, 300, 300));
    cr_expect_not(replication_log_has_position(rt_bytes_of("9 0 9 200 1 "), last, 300, 300));
}

Test(broker_reports, release_0_4_describes_a_dropped_ledger_without_its_date) {
    const struct proto_ml_position last = {7, 2};
    cr_expect(replication_log_has_position(rt_bytes_of("7 2 -1 300 0 7 0 3 "), last, 300, 300));
    cr_expect_not(replication_log_has_position(rt_bytes_of("7 2 7 0 3 "), last, 300, 300));
}
