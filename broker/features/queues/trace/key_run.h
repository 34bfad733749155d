// A run of the key index: the hashes of the keys of consecutive entries of one ledger. It is stored
// in pieces, and the hash of a key selects the only piece that a search has to read. README.md has
// the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_RUN_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_RUN_H

#include "broker/features/queues/trace/chapter.h"

enum {
    // A run is full at this many keys. Its last entry may add as many again; an entry with more
    // keys counts as opaque.
    TRACE_RUN_KEYS = 1 << 17,
    TRACE_RUN_ENTRIES = 1 << 20,
    TRACE_PIECE_KEYS = 1024,  // on average
    TRACE_PIECES_MAX = 2 * TRACE_RUN_KEYS / TRACE_PIECE_KEYS + 1
};

struct trace_key_run {
    struct proto_ml_position first;  // valid if it has entries
    uint32_t entry_count, opaque_count;
    uint64_t entry_bytes;
    struct rt_buf items;  // as in a piece, in the order of the entries
};

void trace_key_run_clear(struct trace_key_run *run);  // also frees its memory
struct trace_range trace_key_run_range(const struct trace_key_run *run);
size_t trace_key_run_keys(const struct trace_key_run *run);
// Adds a key of the entry that is counted next in `entry_count`.
void trace_key_run_add(struct trace_key_run *run, uint64_t hash);
// Removes the keys that were added after the first `count`.
void trace_key_run_truncate(struct trace_key_run *run, size_t count);

// Appends the items to the buffers of their pieces, and returns the number of pieces.
uint32_t trace_key_run_divide(const struct trace_key_run *run,
                              struct rt_buf pieces[TRACE_PIECES_MAX]);
uint32_t trace_piece_of(uint64_t hash, uint32_t piece_count);

// Removes items from the front of `items` up to the next one with this hash, and returns the number
// of its entry within the run. -1: there is none. An entry may be returned several times in a row.
int64_t trace_items_next(struct rt_bytes *items, uint64_t hash);

#endif
