// Tables: what positions, ordinals and dates need to know of the ledgers in pages. Pure.
//
// A table has a BLOCK for each of its pages, and a block a LINE for each ledger (README.md).
#ifndef GEMINGA_BROKER_STORAGE_LOG_PAGES_TABLE_H
#define GEMINGA_BROKER_STORAGE_LOG_PAGES_TABLE_H

#include "proto/pulsar/managed_ledger.h"

struct broker_table_line {
    int64_t ledger;
    uint64_t entries;
    uint64_t date_ms;  // ledger_dates.h; 0: none
};

struct broker_table_block {
    int64_t last_ledger;      // identifies the page
    uint64_t count, entries;  // of all its lines
    struct rt_bytes lines;
};

struct broker_table_block broker_block_build(const struct proto_ml_ledger *rows, size_t count,
                                             struct rt_arena *arena);
// Whether the block has `count` ledgers and `entries` entries from `first_ledger` on.
bool broker_block_matches(const struct broker_table_block *block, int64_t first_ledger,
                          uint64_t count, uint64_t entries);
// Decodes the lines from `first_ledger` on, and returns their number, which is at most count_max.
size_t broker_block_decode(const struct broker_table_block *block, int64_t first_ledger,
                           struct broker_table_line *lines, size_t count_max);

struct rt_bytes broker_page_table_encode(const struct broker_table_block *blocks, size_t count,
                                         struct rt_arena *arena);
// Returns a reader for broker_page_table_next, which has failed if the table is damaged.
struct rt_reader broker_page_table_open(struct rt_bytes stored);
// Returns false at the end.
bool broker_page_table_next(struct rt_reader *r, struct broker_table_block *block);

#endif
