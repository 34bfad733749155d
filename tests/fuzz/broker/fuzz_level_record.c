// A record of the side log of priorities. It labels only entries that the topic has.
#include <assert.h>

#include "broker/features/queues/priorities/level_record.h"
#include "tests/fuzz/fuzz.h"

enum { FLOOR = 3, LAST = 5010, WIDE_VERSION = 2 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct broker_ledger_list spans = {0};
    struct priority_levels levels = {.is_wide = size && data[0] == WIDE_VERSION};
    broker_ledger_list_append(&spans, 7, 10);
    broker_ledger_list_append(&spans, 9, LAST - 10);
    uint64_t last = priority_record_apply(&levels, &spans, FLOOR, RT_BYTES(data, size));
    assert(last <= LAST && levels.span <= 2);
    assert(priority_levels_get(&levels, FLOOR) == PRIORITY_UNKNOWN);
    assert(priority_levels_get(&levels, LAST + 1) == PRIORITY_UNKNOWN);
    priority_levels_clear(&levels);
    broker_ledger_list_fini(&spans);
    return 0;
}
