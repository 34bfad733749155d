#include "broker/storage/log/pages/table.h"

#include "broker/storage/log/ledger_dates.h"
#include "runtime/digest/crc32c.h"
#include "runtime/mem.h"

enum { VERSION = 1, CRC_BYTES = 4 };

struct broker_table_block broker_block_build(const struct proto_ml_ledger *rows, size_t count,
                                             struct rt_arena *arena) {
    struct rt_buf lines = {0};
    struct rt_writer w = rt_writer_into(&lines);
    struct broker_table_line last = {0};
    uint64_t entries = 0;
    for (const struct proto_ml_ledger *row = rows; row < rows + count; row++) {
        uint64_t date_ms = managed_ledger_date(row);
        rt_write_varint(&w, (uint64_t)(row->ledger - last.ledger) << 1 | (date_ms != 0));
        rt_write_signed_varint(&w, (int64_t)((uint64_t)row->entries - last.entries));
        if (date_ms) rt_write_signed_varint(&w, (int64_t)(date_ms - last.date_ms));
        entries += (uint64_t)row->entries;
        last = (struct broker_table_line){row->ledger, (uint64_t)row->entries,
                                          date_ms ? date_ms : last.date_ms};
    }
    const struct broker_table_block block = {last.ledger, count, entries,
                                             rt_arena_copy(arena, rt_buf_bytes(&lines))};
    rt_buf_fini(&lines);
    return block;
}

size_t broker_block_decode(const struct broker_table_block *block, int64_t first_ledger,
                           struct broker_table_line *lines, size_t count_max) {
    struct rt_reader r = rt_reader_over(block->lines);
    uint64_t ledger = 0, entries = 0, date_ms = 0;
    size_t count = 0;
    while (rt_reader_left(&r) && count < count_max) {
        uint64_t head = rt_read_varint(&r);
        ledger += head >> 1;
        entries += (uint64_t)rt_read_signed_varint(&r);
        if (head & 1) date_ms += (uint64_t)rt_read_signed_varint(&r);
        if (!rt_reader_failed(&r) && (int64_t)ledger >= first_ledger)
            lines[count++] =
                (struct broker_table_line){(int64_t)ledger, entries, head & 1 ? date_ms : 0};
    }
    return count;
}

// Only the block of a page that is partly trimmed has to be decoded for this.
bool broker_block_matches(const struct broker_table_block *block, int64_t first_ledger,
                          uint64_t count, uint64_t entries) {
    if (block->count <= count) return block->count == count && block->entries == entries;
    struct broker_table_line *lines = rt_alloc_zero(count + 1, sizeof(*lines));
    bool matches = broker_block_decode(block, first_ledger, lines, count + 1) == count;
    for (size_t i = 0; i < count; i++) entries -= lines[i].entries;
    rt_free(lines);
    return matches && !entries;
}

struct rt_bytes broker_page_table_encode(const struct broker_table_block *blocks, size_t count,
                                         struct rt_arena *arena) {
    struct rt_buf table = {0};
    struct rt_writer w = rt_writer_into(&table);
    rt_write_u8(&w, VERSION);
    for (size_t i = 0; i < count; i++) {
        rt_write_varint(&w, (uint64_t)blocks[i].last_ledger);
        rt_write_varint(&w, blocks[i].count);
        rt_write_varint(&w, blocks[i].entries);
        rt_write_varint(&w, blocks[i].lines.size);
        rt_write_bytes(&w, blocks[i].lines);
    }
    rt_write_be32(&w, rt_crc32c(0, rt_buf_bytes(&table)));
    const struct rt_bytes stored = rt_arena_copy(arena, rt_buf_bytes(&table));
    rt_buf_fini(&table);
    return stored;
}

struct rt_reader broker_page_table_open(struct rt_bytes stored) {
    struct rt_reader all = rt_reader_over(stored);
    const struct rt_bytes body =
        rt_read_bytes(&all, stored.size > CRC_BYTES ? stored.size - CRC_BYTES : 0);
    struct rt_reader r = rt_reader_over(body);
    if (rt_read_u8(&r) != VERSION || rt_read_be32(&all) != rt_crc32c(0, body)) rt_reader_fail(&r);
    return r;
}

bool broker_page_table_next(struct rt_reader *r, struct broker_table_block *block) {
    if (!rt_reader_left(r)) return false;
    block->last_ledger = (int64_t)rt_read_varint(r);
    block->count = rt_read_varint(r);
    block->entries = rt_read_varint(r);
    block->lines = rt_read_bytes(r, rt_read_varint(r));
    return !rt_reader_failed(r);
}
