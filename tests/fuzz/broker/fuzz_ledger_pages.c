// A topic's record with pages, a page, and the blocks of a table. An accepted record survives a
// round trip, and a block has the ledgers that it was made from.
#include <assert.h>

#include "broker/storage/log/pages/pages.h"
#include "broker/storage/log/pages/table.h"
#include "tests/fuzz/fuzz.h"

enum { LINES_MAX = 64 };

static void record_check(struct rt_bytes bytes, struct rt_arena *arena) {
    struct broker_log_record record, twice;
    struct rt_buf again = {0};
    if (broker_record_decode(bytes, arena, &record)) return;
    broker_record_encode(&record, &(struct broker_record_codec){.compression = PROTO_ML_NONE},
                         &again);
    rt_err err = broker_record_decode(rt_buf_bytes(&again), arena, &twice);
    assert(!err && twice.directory.count == record.directory.count);
    for (size_t i = 0; i < twice.directory.count; i++) {
        const struct broker_page *page = &record.directory.pages[i];
        assert(broker_directory_find(&twice.directory, page->first_ledger)->id == page->id);
    }
    rt_buf_fini(&again);
}

static void page_check(struct rt_bytes bytes, struct rt_arena *arena) {
    struct proto_ml_info rows;
    struct broker_table_line lines[LINES_MAX];
    if (broker_page_decode(bytes, NULL, arena, &rows) || rows.ledger_count > LINES_MAX ||
        rows.ledgers[0].ledger < 0)
        return;
    const struct broker_page page = broker_page_summarize(rows.ledgers, rows.ledger_count, arena);
    const struct broker_table_block block = broker_block_build(rows.ledgers, page.count, arena);
    size_t count = broker_block_decode(&block, page.first_ledger, lines, LINES_MAX);
    assert(count == page.count && lines[count - 1].ledger == page.last_ledger);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_arena arena = {0};
    struct rt_reader blocks = rt_reader_over(RT_BYTES(data, size));  // behind the checksum's test
    struct broker_table_block block;
    record_check(RT_BYTES(data, size), &arena);
    page_check(RT_BYTES(data, size), &arena);
    (void)broker_page_table_open(RT_BYTES(data, size));
    while (broker_page_table_next(&blocks, &block))
        (void)broker_block_matches(&block, 0, LINES_MAX, 0);
    rt_arena_fini(&arena);
    return 0;
}
