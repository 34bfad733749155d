#include "broker/features/queues/trace/key_run.h"

#include <assert.h>

// An item's high bits are those of the hash, and its other bits are the number of its entry.
enum { ITEM_SIZE = 8 };
#define ENTRY_MASK ((uint64_t)TRACE_RUN_ENTRIES - 1)

void trace_key_run_clear(struct trace_key_run *run) {
    rt_buf_fini(&run->items);
    *run = (struct trace_key_run){0};
}

struct trace_range trace_key_run_range(const struct trace_key_run *run) {
    assert(run->entry_count);
    return (struct trace_range){run->first,
                                {run->first.ledger, run->first.entry + run->entry_count - 1}};
}

size_t trace_key_run_keys(const struct trace_key_run *run) {
    return run->items.size / ITEM_SIZE;
}

void trace_key_run_add(struct trace_key_run *run, uint64_t hash) {
    struct rt_writer w = rt_writer_into(&run->items);
    assert(run->entry_count < TRACE_RUN_ENTRIES);
    rt_write_be64(&w, (hash & ~ENTRY_MASK) | run->entry_count);
}

void trace_key_run_truncate(struct trace_key_run *run, size_t count) {
    assert(count <= trace_key_run_keys(run));
    run->items.size = count * ITEM_SIZE;
}

uint32_t trace_piece_of(uint64_t hash, uint32_t piece_count) {
    return (uint32_t)((hash >> 32) * piece_count >> 32);
}

uint32_t trace_key_run_divide(const struct trace_key_run *run,
                              struct rt_buf pieces[TRACE_PIECES_MAX]) {
    uint32_t count = (uint32_t)(trace_key_run_keys(run) / TRACE_PIECE_KEYS + 1);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&run->items));
    assert(count <= TRACE_PIECES_MAX);
    while (rt_reader_left(&r)) {
        uint64_t item = rt_read_be64(&r);
        struct rt_writer w = rt_writer_into(&pieces[trace_piece_of(item, count)]);
        rt_write_be64(&w, item);
    }
    return count;
}

int64_t trace_items_next(struct rt_bytes *items, uint64_t hash) {
    struct rt_reader r = rt_reader_over(*items);
    while (rt_reader_left(&r) >= ITEM_SIZE) {
        uint64_t item = rt_read_be64(&r);
        if ((item ^ hash) & ~ENTRY_MASK) continue;
        *items = rt_read_rest(&r);
        return (int64_t)(item & ENTRY_MASK);
    }
    items->size = 0;
    return -1;
}
