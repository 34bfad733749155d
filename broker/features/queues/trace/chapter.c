#include "broker/features/queues/trace/chapter.h"

#include <assert.h>

#include "broker/topic/place.h"

enum { VERSION = 1 };
// Ranges in neighbouring ledgers count as this many entries apart.
#define LEDGER_DISTANCE 1e5
// Sums and differences of numbers below this bound cannot overflow.
#define NUMBER_END (UINT64_C(1) << 61)

// RANGES

bool trace_range_has(struct trace_range range, struct proto_ml_position position) {
    return broker_position_compare(range.first, position) <= 0 &&
           broker_position_compare(position, range.last) <= 0;
}

// Returns the distance to the next range; 1 or less if the two touch or overlap.
static double distance_to_next(const struct trace_ranges *ranges, unsigned index) {
    struct proto_ml_position from = ranges->items[index].last, to = ranges->items[index + 1].first;
    if (from.ledger == to.ledger) return (double)(to.entry - from.entry);
    return (double)(to.ledger - from.ledger) * LEDGER_DISTANCE;
}

static void join_with_next(struct trace_ranges *ranges, unsigned index) {
    struct trace_range *range = &ranges->items[index];
    if (broker_position_compare(range[1].last, range->last) > 0) range->last = range[1].last;
    ranges->count--;
    memmove(range + 1, range + 2, (ranges->count - index - 1) * sizeof(*range));
}

void trace_ranges_add(struct trace_ranges *ranges, struct trace_range range) {
    unsigned at = ranges->count++, closest = 0;
    for (; at && broker_position_compare(ranges->items[at - 1].first, range.first) > 0; at--)
        ranges->items[at] = ranges->items[at - 1];
    ranges->items[at] = range;
    for (unsigned i = at ? at - 1 : 0; i + 1 < ranges->count && i <= at;) {
        if (distance_to_next(ranges, i) <= 1)
            join_with_next(ranges, i);
        else
            i++;
    }
    if (ranges->count <= TRACE_RANGES_MAX) return;
    for (unsigned i = 1; i + 1 < ranges->count; i++) {
        if (distance_to_next(ranges, i) < distance_to_next(ranges, closest)) closest = i;
    }
    join_with_next(ranges, closest);
}

bool trace_ranges_have(const struct trace_ranges *ranges, struct proto_ml_position position) {
    for (unsigned i = 0; i < ranges->count; i++) {
        if (trace_range_has(ranges->items[i], position)) return true;
    }
    return false;
}

// FIELDS

static uint64_t bounded_varint_read(struct rt_reader *r, uint64_t end) {
    uint64_t number = rt_read_varint(r);
    if (number < end) return number;
    rt_reader_fail(r);
    return 0;
}

void trace_position_write(struct rt_writer *w, struct proto_ml_position position) {
    rt_write_varint(w, (uint64_t)position.ledger + 1);
    rt_write_varint(w, (uint64_t)position.entry + 1);
}

struct proto_ml_position trace_position_read(struct rt_reader *r) {
    int64_t ledger = (int64_t)bounded_varint_read(r, INT64_MAX) - 1;
    return (struct proto_ml_position){ledger, (int64_t)bounded_varint_read(r, NUMBER_END) - 1};
}

void trace_ranges_write(struct rt_writer *w, const struct trace_ranges *ranges) {
    rt_write_varint(w, ranges->count);
    for (unsigned i = 0; i < ranges->count; i++) {
        trace_position_write(w, ranges->items[i].first);
        trace_position_write(w, ranges->items[i].last);
    }
}

void trace_ranges_read(struct rt_reader *r, struct trace_ranges *ranges) {
    ranges->count = (unsigned)bounded_varint_read(r, TRACE_RANGES_MAX + 1);
    for (unsigned i = 0; i < ranges->count; i++) {
        struct trace_range *range = &ranges->items[i];
        range->first = trace_position_read(r);
        range->last = trace_position_read(r);
        if (broker_position_compare(range->first, range->last) > 0 ||
            (i && broker_position_compare(range[-1].last, range->first) >= 0))
            rt_reader_fail(r);
    }
}

// RECORDS

void trace_body_begin(struct proto_ml_position link, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w, TRACE_RECORD_BODY);
    trace_position_write(&w, link);
}

void trace_end_encode(const struct trace_chapter *chapters, size_t count, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    assert(count && count <= TRACE_LISTED_MAX);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w, TRACE_RECORD_END);
    rt_write_varint(&w, count);
    for (const struct trace_chapter *chapter = chapters; chapter < chapters + count; chapter++) {
        trace_position_write(&w, chapter->body);
        trace_position_write(&w, chapter->link);
        rt_write_varint(&w, chapter->body_count);
        rt_write_be32(&w, chapter->signature);
        rt_write_varint(&w, chapter->opaque_count);
        rt_write_varint(&w, chapter->end_ms);
        trace_ranges_write(&w, &chapter->entries);
    }
}

void trace_loss_encode(struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w, TRACE_RECORD_LOSS);
}

rt_err trace_record_decode(struct rt_bytes bytes, struct trace_record *record) {
    struct rt_reader r = rt_reader_over(bytes);
    uint8_t version = rt_read_u8(&r), kind = rt_read_u8(&r);
    if (version != VERSION || kind > TRACE_RECORD_LOSS) return RT_ECORRUPT;
    record->kind = (enum trace_record_kind)kind;
    record->link = kind == TRACE_RECORD_BODY ? trace_position_read(&r) : TRACE_NO_POSITION;
    record->content = rt_read_rest(&r);
    return rt_reader_failed(&r) ? RT_ECORRUPT : RT_OK;
}

rt_err trace_end_decode(struct rt_bytes content, struct trace_chapter chapters[TRACE_LISTED_MAX],
                        size_t *count) {
    struct rt_reader r = rt_reader_over(content);
    *count = (size_t)bounded_varint_read(&r, TRACE_LISTED_MAX + 1);
    for (struct trace_chapter *chapter = chapters; chapter < chapters + *count; chapter++) {
        chapter->body = trace_position_read(&r);
        chapter->link = trace_position_read(&r);
        chapter->body_count = (uint32_t)bounded_varint_read(&r, UINT32_MAX);
        chapter->signature = rt_read_be32(&r);
        chapter->opaque_count = (uint32_t)bounded_varint_read(&r, UINT32_MAX);
        chapter->end_ms = bounded_varint_read(&r, NUMBER_END);
        trace_ranges_read(&r, &chapter->entries);
        if (!chapter->body_count || !chapter->entries.count) rt_reader_fail(&r);
    }
    return rt_reader_done(&r) && *count ? RT_OK : RT_ECORRUPT;
}
