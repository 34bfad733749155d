// The index of delayed entries of a topic, for all its subscriptions. See
// docs/protocols/pulsar-broker.md, 7.8.
//
// The first subscription that reads a delayed entry adds it to the index. From then on its ordinal
// is in the set `later`, and all subscriptions skip the entry without reading it. When it is due,
// it is delivered to the subscriptions that skipped it.
//
// New delayed entries are in a heap, by delivery time. When the heap is full, it becomes a run: a
// sorted list, encoded in pieces of about a thousand entries with a few bytes for each. A run can
// be stored in a ledger (delay_store.c); then only one piece of it is in memory. So ten million
// delayed entries take a few megabytes: a bit for each, the heap, and a piece for each run.
//
// Only the set `later` decides whether an entry is delayed. So an entry that is in two runs, one of
// this broker and one of the former owner, is delivered once.
//
// Pure, except for `events`.
#ifndef GEMINGA_BROKER_FEATURES_DELAYED_DELAYS_H
#define GEMINGA_BROKER_FEATURES_DELAYED_DELAYS_H

#include "broker/features/delayed/delay_block.h"
#include "broker/topic/ordinal_set.h"
#include "runtime/list.h"

struct broker_delays;

struct broker_delay_piece {  // a block of a run (delay_block.h)
    uint64_t first_ms;
    size_t offset, size;  // in the run's `bytes`, unless the run is in a ledger
};

struct broker_delay_run {
    struct rt_list link;
    struct broker_delays *delays;
    struct broker_delay_piece *pieces;
    size_t piece_count, next_piece;
    struct rt_buf bytes;         // all pieces; empty: they are in a ledger
    struct broker_delay *items;  // the decoded current piece; `at` is the next entry
    size_t count, at;
    uint64_t last_ms;
    bool is_near;                    // made by broker_delays_pick_for_prefetch: it has only `items`
    struct broker_delay_file *file;  // the ledger that stores the run; NULL: none
};

struct broker_delay_events {
    // Called when a new run was made from the heap.
    void (*made)(struct broker_delay_run *run);
    // Called when the next piece has to be read from the ledger. The receiver then calls
    // broker_delay_run_decode_piece.
    void (*wanted)(struct broker_delay_run *run);
    // The run has no entries left; the receiver frees it.
    void (*finished)(struct broker_delay_run *run);
};

struct broker_delays {
    const struct broker_ledger_list *spans;
    const struct broker_delay_events *events;
    size_t run_entries;
    // The ordinals of all delayed entries.
    struct broker_ordinal_set later;
    struct broker_delay *heap;
    size_t count, capacity;
    struct rt_list runs;
    size_t run_count;
};

void broker_delays_init(struct broker_delays *delays, const struct broker_ledger_list *spans,
                        const struct broker_delay_events *events, size_t run_entries);
void broker_delays_fini(struct broker_delays *delays);  // also calls `finished` for all runs

void broker_delays_add(struct broker_delays *delays, uint64_t ordinal, uint64_t at_ms);
// Removes up to `max` entries that are due, and returns their ordinals. If it returns fewer, no
// more are due, or they have to be read from a ledger first.
size_t broker_delays_take(struct broker_delays *delays, uint64_t now_ms, uint64_t *ordinals,
                          size_t max);
// Removes the entry that is due first, or of several the lowest one, and returns its ordinal.
// Returns 0 if none is due, or a piece has to be read from a ledger first.
uint64_t broker_delays_pop(struct broker_delays *delays, uint64_t now_ms);
// Adds to `ordinals` up to `max` entries that are due next, by `until_ms` at the latest, and that
// no earlier call has returned. They stay in the index. Returns false if there may be more of them
// after a piece has been read from a ledger.
bool broker_delays_pick_for_prefetch(struct broker_delays *delays, uint64_t until_ms, size_t max,
                                     struct broker_ordinal_set *ordinals);
// The number of entries that broker_delays_pick_for_prefetch has returned and that are still in the
// index.
size_t broker_delays_prefetch_count(const struct broker_delays *delays);
// Counts the foreseen entries that are not adjacent in the log to the entry due before them.
size_t broker_delays_prefetch_jump_count(const struct broker_delays *delays);
size_t broker_delays_bytes(const struct broker_delays *delays);  // memory, approximately
// The next delivery time; UINT64_MAX: none.
uint64_t broker_delays_next_ms(const struct broker_delays *delays);

// RUNS

struct broker_delay_run *broker_delay_run_new(struct broker_delays *delays);
void broker_delay_run_free(struct broker_delay_run *run);
// Adds the piece that `wanted` asked for. Fails with RT_ECORRUPT, and skips the piece, if it cannot
// be decoded.
rt_err broker_delay_run_decode_piece(struct broker_delay_run *run, struct rt_bytes piece);
// Adds the next piece of a run that the former owner of the topic stored. Entries that are due by
// now are not delayed any more.
rt_err broker_delay_run_restore_piece(struct broker_delay_run *run, struct rt_bytes piece,
                                      uint64_t now_ms);

#endif
