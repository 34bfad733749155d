#include "broker/features/queues/priorities/level_record.h"

enum { HAS_LENGTH = 0x80, RECORD_BYTES = 256 << 10 };
// A message may have another label on a wide scale, so each scale reads only its own version.
enum { VERSION = 1, WIDE_VERSION = 2 };

static uint8_t version_of(const struct priority_levels *levels) {
    return levels->is_wide ? WIDE_VERSION : VERSION;
}

// ENCODING

static void label_runs_write(const struct priority_levels *levels, uint64_t first, uint64_t last,
                             struct rt_writer *w) {
    while (first <= last) {
        unsigned label = priority_levels_get(levels, first);
        uint64_t length = 1;
        while (first + length <= last && priority_levels_get(levels, first + length) == label)
            length++;
        if (levels->is_wide)
            rt_write_varint(w, 2 * label + (length > 1));
        else
            rt_write_u8(w, (uint8_t)(length > 1 ? label | HAS_LENGTH : label));
        if (length > 1) rt_write_varint(w, length);
        first += length;
    }
}

static void block_write(const struct priority_levels *levels, uint64_t number,
                        const struct broker_ledger_list *spans, struct rt_writer *w) {
    uint64_t first = number * PRIORITY_BLOCK_ENTRIES, last = first + PRIORITY_BLOCK_ENTRIES - 1;
    if (first <= broker_ledger_list_first(spans)) first = broker_ledger_list_first(spans) + 1;
    if (last > broker_ledger_list_last(spans)) last = broker_ledger_list_last(spans);
    while (first <= last) {
        struct proto_ml_position position = broker_position_of(spans, first);
        const struct broker_ledger_span *span = broker_ledger_list_find(spans, position.ledger);
        uint64_t end = span->before + span->entries < last ? span->before + span->entries : last;
        rt_write_varint(w, (uint64_t)position.ledger);
        rt_write_varint(w, (uint64_t)position.entry);
        rt_write_varint(w, end - first + 1);
        label_runs_write(levels, first, end, w);
        first = end + 1;
    }
}

bool priority_record_encode(struct priority_levels *levels, const struct broker_ledger_list *spans,
                            struct rt_buf *record) {
    struct rt_writer w = rt_writer_into(record);
    rt_buf_clear(record);
    rt_write_u8(&w, version_of(levels));
    for (size_t i = 0; i < levels->span && record->size < RECORD_BYTES; i++) {
        if (!levels->blocks[i] || !levels->blocks[i]->is_unsaved) continue;
        levels->blocks[i]->is_unsaved = false;
        block_write(levels, levels->first + i, spans, &w);
    }
    return record->size > 1;
}

// DECODING

// Returns the label.
static unsigned run_read(const struct priority_levels *levels, struct rt_reader *r,
                         uint64_t *length) {
    uint64_t head = levels->is_wide ? rt_read_varint(r) : rt_read_u8(r);
    uint64_t label = levels->is_wide ? head / 2 : head % HAS_LENGTH;
    bool has_length = levels->is_wide ? head % 2 : head >= HAS_LENGTH;
    *length = has_length ? rt_read_varint(r) : 1;
    if (label >= priority_levels_width(levels)) rt_reader_fail(r);
    return (unsigned)label;
}

// Returns the ordinal of the segment's last entry, or 0 if the topic does not have all its entries.
static uint64_t segment_apply(struct priority_levels *levels,
                              const struct broker_ledger_list *spans, uint64_t floor,
                              struct rt_reader *r) {
    const struct broker_ledger_span *span =
        broker_ledger_list_find(spans, (int64_t)rt_read_varint(r));
    uint64_t entry = rt_read_varint(r);
    uint64_t left = rt_read_varint(r);
    bool exists = span && entry < span->entries && left <= span->entries - entry;
    uint64_t done = exists ? span->before + entry : 0;
    while (left) {
        uint64_t length = 0;
        unsigned label = run_read(levels, r, &length);
        if (!length || length > left) rt_reader_fail(r);
        if (rt_reader_failed(r)) return 0;
        left -= length;
        if (!exists) continue;
        if (label != PRIORITY_UNKNOWN)
            priority_levels_restore(levels, (done > floor ? done : floor) + 1, done + length,
                                    label);
        done += length;
    }
    return done;
}

uint64_t priority_record_apply(struct priority_levels *levels,
                               const struct broker_ledger_list *spans, uint64_t floor,
                               struct rt_bytes record) {
    struct rt_reader r = rt_reader_over(record);
    uint64_t last = 0;
    if (rt_read_u8(&r) != version_of(levels)) return 0;
    while (rt_reader_left(&r)) {
        uint64_t end = segment_apply(levels, spans, floor, &r);
        if (end > last) last = end;
    }
    return last;
}
