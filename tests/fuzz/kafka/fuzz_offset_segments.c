// Offsets in a topic's record and in broker entry metadata. Accepted segments are in order, and
// survive a round trip.
#include <assert.h>

#include "broker/forms/offset_stamp.h"
#include "broker/parts/offsets/segments.h"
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct proto_pulsar_entry entry = {.broker_metadata = RT_BYTES(data, size)};
    struct broker_offset_frontier frontier;
    struct broker_offset_stamp stamp;
    check_segments(RT_BYTES(data, size));
    if (broker_offset_frontier_decode(RT_BYTES(data, size), &frontier))
        assert(frontier.deleted_below >= 0 && frontier.deleted_below <= frontier.offset);
    if (broker_offset_stamp_read(&entry, &stamp)) assert(stamp.offset >= 0);
    return 0;
}
