#include "broker/features/queues/retries/retry_record.h"

#include <assert.h>
#include <stdckdint.h>

enum { VERSION = 1 };
// Flags. The two lowest bits are the cause.
enum { IS_SUSPECT = 4, IS_DEAD = 8, FLAGS_END = 16 };

void retry_record_begin(struct retry_record_writer *writer) {
    *writer = (struct retry_record_writer){0};
    struct rt_writer w = rt_writer_into(&writer->bytes);
    rt_write_u8(&w, VERSION);
}

void retry_record_add(struct retry_record_writer *writer, const struct retry_state *state) {
    const struct retry_state *last = &writer->last;
    const struct retry_item *item = &state->item;
    struct rt_writer w = rt_writer_into(&writer->bytes);
    assert(state->position.ledger >= 0 && state->position.entry >= 0);
    rt_write_signed_varint(&w, state->position.ledger - last->position.ledger);
    rt_write_signed_varint(&w, state->position.entry - last->position.entry);
    rt_write_signed_varint(&w, (int64_t)item->due_ms - (int64_t)last->item.due_ms);
    rt_write_varint(&w, item->failures);
    rt_write_u8(&w, (uint8_t)(item->cause | (item->is_suspect ? IS_SUSPECT : 0) |
                              (item->is_dead ? IS_DEAD : 0)));
    writer->last = *state;
}

rt_err retry_record_open(struct retry_record_reader *reader, struct rt_bytes record) {
    *reader = (struct retry_record_reader){.reader = rt_reader_over(record)};
    return rt_read_u8(&reader->reader) == VERSION ? RT_OK : RT_EUNSUPPORTED;
}

// Reads a difference and adds it to `base`. Returns false if the result is negative or too large.
static bool difference_read(struct rt_reader *r, int64_t base, int64_t *result) {
    return !ckd_add(result, base, rt_read_signed_varint(r)) && *result >= 0;
}

rt_err retry_record_next(struct retry_record_reader *reader, struct retry_state *state) {
    struct rt_reader *r = &reader->reader;
    const struct retry_state *last = &reader->last;
    struct proto_ml_position position = {0};
    int64_t due_ms = 0;
    if (!rt_reader_left(r)) return RT_ENOTFOUND;
    if (!difference_read(r, last->position.ledger, &position.ledger) ||
        !difference_read(r, last->position.entry, &position.entry) ||
        !difference_read(r, (int64_t)last->item.due_ms, &due_ms))
        return RT_ECORRUPT;
    uint64_t failures = rt_read_varint(r);
    uint8_t flags = rt_read_u8(r);
    if (rt_reader_failed(r) || (uint64_t)due_ms > RETRY_DUE_MAX_MS ||
        failures > RETRY_FAILURES_MAX || flags >= FLAGS_END)
        return RT_ECORRUPT;
    *state = reader->last = (struct retry_state){position,
                                                 {.due_ms = (uint64_t)due_ms & RETRY_DUE_MAX_MS,
                                                  .failures = (uint16_t)failures,
                                                  .cause = flags & 3U,
                                                  .is_suspect = (flags & IS_SUSPECT) != 0,
                                                  .is_dead = (flags & IS_DEAD) != 0}};
    return RT_OK;
}
