// Ranges and summaries of fetches between brokers. What is accepted must survive a round trip.
#include <assert.h>

#include "broker/service/fetch/wire.h"
#include "tests/fuzz/fuzz.h"

static void check_range(struct rt_bytes text) {
    struct broker_fetch_range range, twice;
    struct rt_buf again = {0};
    if (broker_fetch_range_decode(text, &range)) return;
    broker_fetch_range_encode(&range, &again);
    rt_err err = broker_fetch_range_decode(rt_buf_bytes(&again), &twice);
    assert(!err && twice.start == range.start && twice.wait_ms == range.wait_ms);
    assert(range.start <= BROKER_FETCH_AFTER);
    rt_buf_fini(&again);
}

static void check_summary(struct rt_bytes bytes) {
    struct broker_fetch_summary summary, twice;
    struct rt_buf again = {0};
    if (broker_fetch_summary_decode(bytes, &summary)) return;
    broker_fetch_summary_encode(&summary, &again);
    rt_err err = broker_fetch_summary_decode(rt_buf_bytes(&again), &twice);
    assert(!err && twice.count == summary.count && twice.is_refused == summary.is_refused);
    assert(rt_bytes_equal(rt_bytes_of(twice.why), rt_bytes_of(summary.why)));
    rt_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    check_range(RT_BYTES(data, size));
    check_summary(RT_BYTES(data, size));
    return 0;
}
