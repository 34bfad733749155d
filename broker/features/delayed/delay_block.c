// Format of a block: u8 version, varint count, then three varints for each entry: milliseconds
// since the entry before, and the differences of ledger id and entry id to the entry before
// (zigzag). The values before the first entry are 0. A block that is truncated, has too many
// entries or another version is refused as a whole.
#include "broker/features/delayed/delay_block.h"

#include <assert.h>

enum { VERSION = 1 };

// Adds without signed overflow, which is undefined in C.
static int64_t sum(int64_t a, int64_t b) {
    return (int64_t)((uint64_t)a + (uint64_t)b);
}

void broker_delay_block_encode(const struct broker_delay *delays, size_t count,
                               const struct broker_ledger_list *spans, struct rt_writer *w) {
    struct proto_ml_position last = {0};
    uint64_t last_ms = 0;
    assert(count <= BROKER_DELAY_BLOCK_MAX);
    rt_write_u8(w, VERSION);
    rt_write_varint(w, count);
    for (size_t i = 0; i < count; i++) {
        struct proto_ml_position position = broker_position_of(spans, delays[i].ordinal);
        assert(delays[i].at_ms >= last_ms);
        rt_write_varint(w, delays[i].at_ms - last_ms);
        rt_write_signed_varint(w, position.ledger - last.ledger);
        rt_write_signed_varint(w, position.entry - last.entry);
        last = position;
        last_ms = delays[i].at_ms;
    }
}

rt_err broker_delay_block_decode(struct rt_bytes bytes, const struct broker_ledger_list *spans,
                                 struct broker_delay *delays, size_t *count) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_ml_position position = {0};
    uint64_t at_ms = 0;
    uint8_t version = rt_read_u8(&r);
    uint64_t left = rt_read_varint(&r);
    *count = 0;
    if (rt_reader_failed(&r) || version != VERSION || left > BROKER_DELAY_BLOCK_MAX)
        return RT_ECORRUPT;
    for (; left && !rt_reader_failed(&r); left--) {
        at_ms += rt_read_varint(&r);
        position.ledger = sum(position.ledger, rt_read_signed_varint(&r));
        position.entry = sum(position.entry, rt_read_signed_varint(&r));
        uint64_t ordinal = broker_ordinal_of(spans, position);
        if (ordinal) delays[(*count)++] = (struct broker_delay){at_ms, ordinal};
    }
    return rt_reader_failed(&r) ? RT_ECORRUPT : RT_OK;
}
