// The formats of records with pages, of pages and of tables.
#include <criterion/criterion.h>

#include "broker/storage/log/pages/pages.h"
#include "broker/storage/log/pages/table.h"

enum { ROWS = 300 };

static struct rt_arena arena;
static struct rt_buf stored;
static struct proto_ml_ledger rows[ROWS];
static struct proto_ml_property segments[ROWS];
static const struct broker_record_codec plain = {.compression = PROTO_ML_NONE};

static void fini(void) {
    rt_arena_fini(&arena);
    rt_buf_fini(&stored);
}

TestSuite(pages, .fini = fini);

static struct proto_ml_info settled(size_t count) {
    for (size_t i = 0; i < count; i++) {
        rows[i] =
            (struct proto_ml_ledger){.ledger = 3 * (int64_t)i + 1,
                                     .entries = 10,
                                     .size = 100,
                                     .closed_ms = 5 + (int64_t)i,
                                     .offload = {.complete = true, .bookkeeper_deleted = true}};
        rows[i].has_entries = rows[i].has_size = rows[i].has_closed_ms = rows[i].has_offload = true;
        rows[i].offload.has_complete = rows[i].offload.has_bookkeeper_deleted = true;
    }
    return (struct proto_ml_info){.ledgers = rows, .ledger_count = count};
}

static void segments_set(size_t i, const char *text) {
    segments[i] = (struct proto_ml_property){rt_bytes_of(BROKER_OFFSETS_KEY), rt_bytes_of(text)};
    rows[i].properties = &segments[i];
    rows[i].property_count = 1;
}

static const char golden[] =
    "GP\x01\x01"                                // magic, version, pages
    "\x0d"                                      // flags
    "\0\0\0\x07\0\0\0\x01\0\0\0\x07\0\0\0\x02"  // page, table
    "\x01\x04\x02\x14\x64\x32"                  // ledgers, their number, entries, bytes, offloaded
    "\x0a\x0c\x01"                              // closed, no gap
    "\x03\x17\x12"                              // offsets
    "\x04\x06"                                  // times
    "\x01x"                                     // places
    "\x04\x0a\x02\x08\x09";                     // Pulsar's record

Test(pages, a_record_has_these_bytes_and_older_readers_refuse_it) {
    const struct broker_page page = {broker_page_id(7, 1),
                                     broker_page_id(7, 2),
                                     1,
                                     4,
                                     2,
                                     20,
                                     100,
                                     50,
                                     5,
                                     6,
                                     -1,
                                     {true, false, 3, 23, 9},
                                     {true, 4, 6},
                                     RT_BYTES_LITERAL("x")};
    const struct proto_ml_ledger row = {.ledger = 9};
    struct broker_log_record record = {{.ledgers = &row, .ledger_count = 1},
                                       .directory = {&page, 1}};
    const struct rt_bytes bytes = RT_BYTES(golden, sizeof(golden) - 1);
    for (unsigned round = 0; round < 2; round++) {
        broker_record_encode(&record, &plain, &stored);
        cr_expect(rt_bytes_equal(rt_buf_bytes(&stored), bytes));
        cr_assert_eq(broker_record_decode(bytes, &arena, &record), RT_OK);
    }
    for (size_t size = 1; size < bytes.size; size++)
        cr_expect_eq(broker_record_decode(RT_BYTES(golden, size), &arena, &record), RT_ECORRUPT);
    struct proto_ml_envelope envelope;
    cr_expect_not(proto_ml_envelope_decode(bytes, &envelope));
    cr_expect_neq(proto_pb_decode(&proto_ml_info_message, bytes, &arena, &record.info), RT_OK);
}

Test(pages, a_record_without_pages_is_pulsars) {
    const struct proto_ml_ledger row = {.ledger = 9};
    broker_record_encode(&(struct broker_log_record){.info = {.ledgers = &row, .ledger_count = 1}},
                         &plain, &stored);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&stored), RT_BYTES_LITERAL("\x0a\x02\x08\x09")));
}

Test(pages, a_table_has_these_bytes_and_notices_any_damage) {
    static const char body[] = "\x01\x04\x02\x14\x05\x02\x14\x07\x00\x0e";
    const struct proto_ml_property date = {rt_bytes_of("geminga.created"), rt_bytes_of("7")};
    struct broker_table_line lines[2];
    (void)settled(2);
    rows[1].properties = &date;
    rows[1].property_count = 1;
    struct broker_table_block block = broker_block_build(rows, 2, &arena);
    const struct rt_bytes table = broker_page_table_encode(&block, 1, &arena);
    cr_assert(
        rt_bytes_equal(RT_BYTES(table.data, table.size - 4), RT_BYTES(body, sizeof(body) - 1)));
    struct rt_reader r = broker_page_table_open(table);
    cr_assert(broker_page_table_next(&r, &block) && rt_reader_done(&r));
    cr_assert_eq(broker_block_decode(&block, 2, lines, 2), 1);
    cr_expect(lines[0].ledger == 4 && lines[0].entries == 10 && lines[0].date_ms == 7);
    cr_expect(broker_block_matches(&block, 1, 2, 20) && broker_block_matches(&block, 4, 1, 10));
    cr_expect_not(broker_block_matches(&block, 1, 2, 21) || broker_block_matches(&block, 1, 1, 10));
    for (size_t at = 0; at < table.size; at++) {
        r = broker_page_table_open(RT_BYTES(table.data, at));
        cr_expect(rt_reader_failed(&r));
        ((uint8_t *)table.data)[at] ^= 1;
        r = broker_page_table_open(table);
        cr_expect(rt_reader_failed(&r));
        ((uint8_t *)table.data)[at] ^= 1;
    }
}

Test(pages, a_page_has_to_match_its_summary) {
    struct proto_ml_info found;
    (void)settled(4);
    broker_page_encode(rows, 4, &stored);
    struct broker_page page = broker_page_summarize(rows + 1, 3, &arena);
    cr_assert_eq(broker_page_decode(rt_buf_bytes(&stored), &page, &arena, &found), RT_OK);
    cr_expect(found.ledger_count == 3 && found.ledgers[0].ledger == 4);
    for (size_t size = 0; size < stored.size; size++)
        cr_expect_eq(broker_page_decode(RT_BYTES(stored.data, size), &page, &arena, &found),
                     RT_ECORRUPT);
    page.entries++;
    cr_expect_eq(broker_page_decode(rt_buf_bytes(&stored), &page, &arena, &found), RT_ECORRUPT);
}

Test(pages, only_ledgers_whose_rows_are_final_are_due) {
    struct broker_log_record record = {.info = settled(4)};
    cr_expect_eq(broker_page_due(&record, 2, false), 0);
    record.info = settled(5);
    cr_expect_eq(broker_page_due(&record, 2, false), 2);
    cr_expect_eq(broker_page_due(&record, 0, true), 0);
    segments_set(0, "0,10,0,12,7,0;");
    segments_set(1, "0,4,12,20,9,1;4,10,20,30,8,0;");
    record.info.properties = segments;
    record.info.property_count = 1;
    cr_expect_eq(broker_page_due(&record, 2, false), 0);
    segments_set(2, "0,1,30,31,9,0;");
    cr_expect_eq(broker_page_due(&record, 2, false), 2);
    const struct broker_page_offsets offsets = broker_page_summarize(rows, 2, &arena).offsets;
    cr_expect(offsets.has_counted && offsets.end == 30 && offsets.timestamp_bound == 9);
    segments_set(1, "0,10,13,30,8,0;");
    cr_expect_eq(broker_page_due(&record, 2, false), 0);
    record.info = settled(5);
    rows[1].offload.bookkeeper_deleted = false;
    cr_expect_eq(broker_page_due(&record, 2, false), 0);
    cr_expect_eq(broker_page_due(&record, 2, true), 2);
}

Test(pages, a_built_record_names_all_ledgers_once) {
    const struct proto_ml_info all = settled(ROWS);
    struct broker_built_record built;
    size_t pages = 0, next = 0;
    broker_record_build(&all, 2, 10 << 20, 100, &arena, &built);
    for (const struct broker_built_page *made = built.pages; made < built.pages + built.count;
         made++) {
        struct proto_ml_info found;
        cr_expect(broker_directory_has_id(&built.record.directory, made->id));
        if (made->kind == BROKER_PAGE_TABLE) continue;
        const struct broker_page *page = &built.record.directory.pages[pages++];
        cr_assert_eq(broker_page_decode(made->stored, page, &arena, &found), RT_OK);
        for (size_t i = 0; i < found.ledger_count; i++, next++) {
            cr_expect_eq(found.ledgers[i].ledger, rows[next].ledger);
            cr_expect_eq(broker_directory_find(&built.record.directory, rows[next].ledger), page);
        }
    }
    cr_expect(pages == 149 && built.count == pages + 3);
    cr_expect(built.record.info.ledgers == rows + next && built.record.info.ledger_count == 2);
}

Test(pages, names_are_parsed_back) {
    enum broker_page_kind kind;
    uint64_t id;
    broker_page_path(RT_BYTES_LITERAL("t/n/persistent/a%2Cb"), BROKER_PAGE_TABLE,
                     broker_page_id(3, 255), &stored);
    cr_assert(
        rt_bytes_equal(rt_buf_bytes(&stored),
                       RT_BYTES_LITERAL("/ledger-pages/t,n,persistent,a%2Cb/t00000003000000ff")));
    cr_assert(broker_page_name_parse(RT_BYTES_LITERAL("t00000003000000ff"), &kind, &id));
    cr_expect(kind == BROKER_PAGE_TABLE && broker_page_id_version(id) == 3);
    cr_expect_not(broker_page_name_parse(RT_BYTES_LITERAL("p3"), &kind, &id));
    rt_buf_clear(&stored);
    broker_pages_folder_parse(RT_BYTES_LITERAL("t,n,persistent,a%2Cb"), &stored);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&stored), RT_BYTES_LITERAL("t/n/persistent/a%2Cb")));
}
