// A report to a hold that can be read makes a round trip, and names valid subscriptions.
#include <assert.h>

#include "broker/service/holds/holds.h"
#include "tests/fuzz/fuzz.h"

static void report_check(const struct broker_hold_report *report, struct rt_arena *arena) {
    struct broker_hold_report again;
    struct rt_buf bytes = {0};
    broker_hold_report_encode(report, &bytes);
    bool is_valid = broker_hold_report_decode(rt_buf_bytes(&bytes), arena, &again);
    assert(is_valid && rt_bytes_equal(again.name, report->name) && again.holder == report->holder);
    assert(again.dependent_count == report->dependent_count);
    assert(again.position.entry == report->position.entry &&
           again.is_leaving == report->is_leaving);
    for (size_t i = 0; i < report->dependent_count; i++) {
        rt_buf_clear(&bytes);
        broker_dependent_name(report->name, &report->dependents[i], &bytes);
        assert(broker_subscription_is_valid(rt_buf_bytes(&bytes)));
        assert(!broker_label_is_hold(rt_buf_bytes(&bytes)));
    }
    rt_buf_fini(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct broker_hold_report report;
    struct broker_hold_answer answer;
    struct rt_arena arena = {0};
    if (broker_hold_report_decode(RT_BYTES(data, size), &arena, &report))
        report_check(&report, &arena);
    if (broker_hold_answer_decode(RT_BYTES(data, size), &answer))
        assert(answer.position.entry >= -1);
    rt_arena_fini(&arena);
    return 0;
}
