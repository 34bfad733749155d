// Offsets in a topic's record and in broker entry metadata. Accepted segments are in order, and
// survive a round trip.
#include <assert.h>

#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/segments.h"
#include "broker/features/offsets/state.h"
#include "tests/fuzz/fuzz.h"

static void check_segments(struct rt_bytes text) {
    const struct broker_ledger_span span = {7, 10, 1000};
    struct broker_segments segments = {0}, twice = {0};
    struct rt_buf again = {0};
    (void)broker_segments_decode(&segments, &span, text);  // a valid beginning is kept
    for (size_t i = 0; i < segments.count; i++) {
        const struct broker_segment *item = &segments.items[i];
        assert(item->begin.ordinal < item->end.ordinal && item->begin.offset <= item->end.offset);
        assert(item->end.ordinal <= span.before + span.entries);
    }
    broker_segments_encode(&segments, &span, &again);
    bool is_valid = broker_segments_decode(&twice, &span, rt_buf_bytes(&again));
    assert(is_valid && twice.count == segments.count && twice.end.offset == segments.end.offset);
    broker_segments_fini(&segments);
    broker_segments_fini(&twice);
    rt_buf_fini(&again);
}

// The ties need only the ledgers of their topic and the time, which the linker takes from here.
static struct broker_ledger_list spans;
__typeof__(managed_ledger_spans) __wrap_managed_ledger_spans;
__typeof__(broker_stats_now_ms) __wrap_broker_stats_now_ms;

const struct broker_ledger_list *__wrap_managed_ledger_spans(const struct managed_ledger *log) {
    (void)log;
    return &spans;
}

uint64_t __wrap_broker_stats_now_ms(const struct broker_topics *topics) {
    (void)topics;
    return 1000;
}

// Ties that are written and read again keep the same ledgers, or more.
static void check_ties(struct rt_bytes text) {
    enum { LEDGERS = 4, ENTRIES = 10 };
    struct broker_topic topic = {0};
    struct broker_offsets once = {.feature.topic = &topic}, twice = once;
    struct rt_buf again = {0};
    spans = (struct broker_ledger_list){0};
    for (int64_t i = 1; i <= LEDGERS; i++) broker_ledger_list_append(&spans, 2 * i, ENTRIES);
    broker_chunk_ranges_read(&once, text);
    rt_buf_append(&again, RT_BYTES_LITERAL(";"));
    broker_chunk_ranges_write(&once, &again);
    broker_chunk_ranges_read(&twice, rt_buf_bytes(&again));
    for (uint64_t passed = 0; passed <= broker_ledger_list_last(&spans); passed++) {
        const uint64_t limit = broker_chunk_ranges_limit(&once, passed);
        assert(limit <= passed && broker_chunk_ranges_limit(&twice, passed) <= limit);
    }
    rt_free(once.ranges);
    rt_free(twice.ranges);
    rt_buf_fini(&again);
    broker_ledger_list_fini(&spans);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct proto_pulsar_entry entry = {.broker_metadata = RT_BYTES(data, size)};
    struct broker_offset_frontier frontier;
    struct broker_offset_stamp stamp;
    check_segments(RT_BYTES(data, size));
    check_ties(RT_BYTES(data, size));
    if (broker_offset_frontier_decode(RT_BYTES(data, size), &frontier))
        assert(frontier.deleted_below >= 0 && frontier.deleted_below <= frontier.offset);
    if (broker_offset_stamp_read(&entry, &stamp)) assert(stamp.offset >= 0);
    return 0;
}
