#include "broker/features/offsets/segments.h"

#include <assert.h>
#include <inttypes.h>
#include <stdckdint.h>

#include "runtime/mem.h"

void broker_segments_fini(struct broker_segments *segments) {
    rt_free(segments->items);
    *segments = (struct broker_segments){0};
}

struct broker_offset_point broker_segments_begin(const struct broker_segments *segments) {
    return segments->count ? segments->items[0].begin : segments->end;
}

static void capacity_reserve(struct broker_segments *segments, size_t more) {
    if (segments->items && segments->count + more <= segments->capacity) return;
    segments->capacity = 2 * segments->count + more;
    segments->items = rt_realloc(segments->items, segments->capacity * sizeof(*segments->items));
}

void broker_segments_extend(struct broker_segments *segments, struct broker_segment more,
                            bool stands_alone) {
    struct broker_segment *last = segments->count ? &segments->items[segments->count - 1] : NULL;
    assert(more.end.ordinal > segments->end.ordinal);
    if (more.end.offset < segments->end.offset) more.end.offset = segments->end.offset;
    more.begin = segments->end;
    segments->end = more.end;
    if (!last || stands_alone || last->ledger != more.ledger ||
        last->is_counted != more.is_counted) {
        capacity_reserve(segments, 1);
        segments->items[segments->count++] = more;
        return;
    }
    last->end = more.end;
    if (more.timestamp_bound > last->timestamp_bound) last->timestamp_bound = more.timestamp_bound;
}

void broker_segments_end_at(struct broker_segments *segments, int64_t offset) {
    segments->end.offset = offset;
    for (size_t i = segments->count; i--;) {
        struct broker_segment *segment = &segments->items[i];
        segment->end.offset = offset;
        if (segment->begin.offset <= offset) return;
        segment->begin.offset = offset;
    }
}

void broker_segments_shift(struct broker_segments *segments, int64_t distance) {
    segments->end.offset += distance;
    for (size_t i = 0; i < segments->count; i++) {
        segments->items[i].begin.offset += distance;
        segments->items[i].end.offset += distance;
    }
}

void broker_segments_prepend(struct broker_segments *segments, struct broker_segments *earlier) {
    struct broker_offset_point begin = broker_segments_begin(segments);
    assert(earlier->count);
    assert(earlier->end.ordinal == begin.ordinal && earlier->end.offset == begin.offset);
    capacity_reserve(segments, earlier->count);
    struct broker_segment *items = segments->items;
    memmove(items + earlier->count, items, segments->count * sizeof(*items));
    memcpy(items, earlier->items, earlier->count * sizeof(*items));
    segments->count += earlier->count;
    broker_segments_fini(earlier);
}

void broker_segments_replace(struct broker_segments *segments, size_t index,
                             const struct broker_segments *finer) {
    assert(index < segments->count && finer->count);
    capacity_reserve(segments, finer->count);
    struct broker_segment *at = segments->items + index;
    memmove(at + finer->count, at + 1, (segments->count - index - 1) * sizeof(*at));
    memcpy(at, finer->items, finer->count * sizeof(*at));
    segments->count += finer->count - 1;
}

void broker_segments_trim(struct broker_segments *segments, uint64_t ordinal) {
    size_t gone = 0;
    while (gone < segments->count && segments->items[gone].end.ordinal <= ordinal) gone++;
    if (!gone) return;
    segments->count -= gone;
    memmove(segments->items, segments->items + gone, segments->count * sizeof(*segments->items));
}

size_t broker_segments_find(const struct broker_segments *segments,
                            struct broker_offset_point point) {
    size_t low = 0, high = segments->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct broker_offset_point end = segments->items[middle].end;
        if (end.ordinal > point.ordinal && end.offset > point.offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

uint64_t broker_segments_last_below(const struct broker_segments *segments, int64_t offset) {
    const size_t count =
        offset ? broker_segments_find(segments, (struct broker_offset_point){0, offset}) : 0;
    return count ? segments->items[count - 1].end.ordinal : 0;
}

// THE TOPIC'S RECORD

// Reads a decimal number within these limits, and the delimiter after it.
static int64_t number_read(struct rt_reader *r, int64_t min, int64_t max, uint8_t delimiter) {
    int64_t value = 0;
    size_t digits = 0;
    uint8_t c = rt_read_u8(r);
    bool is_negative = c == '-';
    for (c = is_negative ? rt_read_u8(r) : c; c >= '0' && c <= '9'; c = rt_read_u8(r), digits++) {
        if (ckd_mul(&value, value, 10) || ckd_add(&value, value, is_negative ? '0' - c : c - '0'))
            rt_reader_fail(r);
    }
    if (!digits || c != delimiter || value < min || value > max) rt_reader_fail(r);
    return rt_reader_failed(r) ? 0 : value;
}

#define OFFSET_MAX (INT64_MAX / 2)

void broker_segments_encode(const struct broker_segments *segments,
                            const struct broker_ledger_span *span, struct rt_buf *text) {
    size_t i = broker_segments_find(segments, (struct broker_offset_point){span->before, -1});
    for (; i < segments->count && segments->items[i].ledger == span->ledger; i++) {
        const struct broker_segment *item = &segments->items[i];
        rt_buf_print(text, "%" PRIu64 ",%" PRIu64 ",%" PRId64 ",%" PRId64 ",%" PRId64 ",%d;",
                     item->begin.ordinal - span->before, item->end.ordinal - span->before,
                     item->begin.offset, item->end.offset, item->timestamp_bound, item->is_counted);
    }
}

bool broker_segments_decode(struct broker_segments *segments, const struct broker_ledger_span *span,
                            struct rt_bytes text) {
    struct rt_reader r = rt_reader_over(text);
    int64_t entries = (int64_t)span->entries;
    while (rt_reader_left(&r)) {
        struct broker_segment item = {.ledger = span->ledger};
        int64_t first = number_read(&r, 0, entries - 1, ',');
        item.begin.ordinal = span->before + (uint64_t)first;
        item.end.ordinal = span->before + (uint64_t)number_read(&r, first + 1, entries, ',');
        item.begin.offset = number_read(&r, 0, OFFSET_MAX, ',');
        item.end.offset = number_read(&r, item.begin.offset, OFFSET_MAX, ',');
        item.timestamp_bound = number_read(&r, -1, INT64_MAX, ',');
        item.is_counted = number_read(&r, 0, 1, ';');
        if (rt_reader_failed(&r)) return false;
        if (item.begin.ordinal != segments->end.ordinal ||
            item.begin.offset != segments->end.offset)
            segments->count = 0;
        segments->end = item.begin;
        broker_segments_extend(segments, item, true);
    }
    return true;
}

void broker_offset_frontier_encode(const struct broker_offset_frontier *frontier,
                                   struct rt_buf *text) {
    rt_buf_print(text, "%" PRId64 ":%" PRId64 ",%" PRId64 ",%" PRId64 ",%d;",
                 frontier->position.ledger, frontier->position.entry, frontier->offset,
                 frontier->deleted_below, frontier->may_be_trimmed);
}

bool broker_offset_frontier_decode(struct rt_bytes text, struct broker_offset_frontier *frontier) {
    struct rt_reader r = rt_reader_over(text);
    frontier->position.ledger = number_read(&r, -1, INT64_MAX, ':');
    frontier->position.entry = number_read(&r, -1, INT64_MAX, ',');
    frontier->offset = number_read(&r, 0, OFFSET_MAX, ',');
    frontier->deleted_below = number_read(&r, 0, frontier->offset, ',');
    frontier->may_be_trimmed = number_read(&r, 0, 1, ';');
    return !rt_reader_failed(&r);
}
