// The input as a report of positions, whose items have to survive another encoding, and as the
// description of a replicator's log.
#include <assert.h>
#include <string.h>

#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/report.h"
#include "tests/fuzz/fuzz.h"

static void item_check(const struct report_item *item) {
    struct report_writer writer = {0};
    struct report_reader reader;
    struct report_item again = {.kind = REPORT_SUBSCRIPTION};
    report_add(&writer, item);
    rt_err err = report_open(&reader, rt_buf_bytes(&writer.bytes));
    if (!err) err = report_next(&reader, &again);
    assert(!err && again.kind == item->kind && rt_bytes_equal(again.bytes, item->bytes));
    assert(!entry_origin_compare_ledgers(&again.origin, &item->origin));
    assert(again.origin.position.entry == item->origin.position.entry);
    assert(memcmp(again.numbers, item->numbers, sizeof(again.numbers)) == 0);
    report_writer_fini(&writer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct report_reader reader;
    struct report_item item;
    rt_err err = report_open(&reader, RT_BYTES(data, size));
    while (!err && !(err = report_next(&reader, &item))) item_check(&item);
    (void)replication_log_has_position(RT_BYTES(data, size), (struct proto_ml_position){9, 3}, 100,
                                       500);
    (void)replication_log_may_omit(RT_BYTES(data, size), 9, 500);
    return 0;
}
