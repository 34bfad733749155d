// The ordered list of a topic's ledgers, and conversions between positions and ordinals. Pure.
//
// A POSITION names an entry by ledger id and entry id. Ledger ids have gaps, and ledgers are
// created and deleted, so positions cannot be subtracted. An ORDINAL is the sequence number of an
// entry among all entries that the topic has had since it was opened; it may differ after the next
// open. The first entry has ordinal 1, and trimming ledgers changes no ordinal. Ordinal r also
// means "all entries up to r", and ordinal 0 "no entries". A SPAN is the range of ordinals in one
// ledger.
//
// Only the last ledger grows. The number of entries in the others was fixed when they were closed
// or recovered.
#ifndef GEMINGA_BROKER_STORAGE_LOG_LEDGER_LIST_H
#define GEMINGA_BROKER_STORAGE_LOG_LEDGER_LIST_H

#include "proto/pulsar/managed_ledger.h"

struct broker_ledger_span {
    int64_t ledger;
    uint64_t before;  // the ordinal of the last entry before this ledger
    uint64_t entries;
};

// Describes the first span of a group: consecutive spans that a filler computes together.
struct broker_span_group {
    size_t number;
    int64_t ledger;
    uint64_t before;
};

// Computes the oldest spans of a very long list lazily, when they are first accessed.
struct broker_span_filler {
    // Computes the spans around span number `index`, counted from 0 in the order of appending.
    // items[0] holds span number `moved`.
    void (*fill)(struct broker_span_filler *filler, size_t index, struct broker_ledger_span *items,
                 size_t moved);
    size_t count;  // number of spans that the filler provides; none is empty
    // In ascending order, followed by a sentinel that begins after the last span. A search computes
    // only one group.
    const struct broker_span_group *groups;
    size_t group_count;
};

struct broker_ledger_list {
    struct broker_ledger_span *items;  // the list begins at index `first`
    size_t first, count, capacity;
    uint64_t trimmed;  // ordinal of the last entry that was ever written, if all ledgers are gone
    struct broker_span_filler *filler;  // NULL: none
    size_t moved;                       // number of trimmed spans that were removed from `items`
};

void broker_ledger_list_fini(struct broker_ledger_list *ledger_list);

// Starts an empty list with the spans of `filler`, which the list borrows.
void broker_ledger_list_begin(struct broker_ledger_list *ledger_list,
                              struct broker_span_filler *filler);
// Adds a new last ledger. Ledger ids must ascend.
void broker_ledger_list_append(struct broker_ledger_list *ledger_list, int64_t ledger,
                               uint64_t entries);
// Adds entries to the last ledger.
void broker_ledger_list_grow(struct broker_ledger_list *ledger_list, uint64_t entries);
void broker_ledger_list_trim(struct broker_ledger_list *ledger_list,
                             size_t count);  // removes the first ledgers
// Removes the last ledger if it is empty.
void broker_ledger_list_drop_empty(struct broker_ledger_list *ledger_list);
const struct broker_ledger_span *broker_ledger_list_at(const struct broker_ledger_list *ledger_list,
                                                       size_t index);
// Returns NULL if the topic does not have this ledger (any more).
const struct broker_ledger_span *broker_ledger_list_find(
    const struct broker_ledger_list *ledger_list, int64_t ledger);

// Ordinal before the first existing entry.
uint64_t broker_ledger_list_first(const struct broker_ledger_list *ledger_list);
// Ordinal of the last entry.
uint64_t broker_ledger_list_last(const struct broker_ledger_list *ledger_list);

// Returns the ordinal of an existing entry, or 0 if it does not exist.
uint64_t broker_ordinal_of(const struct broker_ledger_list *ledger_list,
                           struct proto_ml_position position);
// Returns the ordinal of the last entry at or before a position. The position may lie in a trimmed
// ledger, after the end of a ledger, or after all entries.
uint64_t broker_ordinal_upto(const struct broker_ledger_list *ledger_list,
                             struct proto_ml_position position);
// Returns the position of an ordinal. For ordinals up to broker_ledger_list_first it is the
// position before the first entry (entry id -1), for ordinals after the last entry it is the last
// entry.
struct proto_ml_position broker_position_of(const struct broker_ledger_list *ledger_list,
                                            uint64_t ordinal);
// The position of broker_ledger_list_last.
struct proto_ml_position broker_ledger_list_end(const struct broker_ledger_list *ledger_list);

#endif
