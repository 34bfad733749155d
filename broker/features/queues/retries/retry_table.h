// The entries of a subscription that have failed or are suspects, and the order in which they
// become due. Pure.
//
// An item takes 16 bytes in a hash table that is at least three eighths full while it grows, and 16
// bytes in a heap while it waits.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_TABLE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_TABLE_H

#include "broker/topic/ordinal_set.h"

// Why an entry has failed last. These numbers are stored.
enum retry_cause { RETRY_REFUSED, RETRY_TIMED_OUT, RETRY_ABORTED, RETRY_CRASHED };

enum { RETRY_FAILURES_MAX = UINT16_MAX };
#define RETRY_DUE_MAX_MS ((UINT64_C(1) << 43) - 1)
#define RETRY_ORDINAL_MAX ((UINT64_C(1) << 48) - 1)

struct retry_item {
    __extension__ uint64_t ordinal : 48;  // 0: a free place of the table
    __extension__ uint64_t slot : 16;     // Key_Shared: of its key; 0: not known
    __extension__ uint64_t due_ms : 43;   // wall clock
    __extension__ uint64_t failures : 16;
    __extension__ uint64_t cause : 2;        // enum retry_cause
    __extension__ uint64_t is_suspect : 1;   // it may have killed a consumer
    __extension__ uint64_t is_dead : 1;      // it has used up its retries
    __extension__ uint64_t is_unstored : 1;  // it is kept back until its record is stored
};

struct retry_due {
    uint64_t at_ms, ordinal;
};

struct retry_table {  // zero: empty
    struct retry_item *items;
    size_t capacity;                  // 0 or a power of two
    struct broker_ordinal_set known;  // the ordinals of all items
    struct broker_ordinal_set kept;   // of the items that consumers may not get now
    struct retry_due *heap;           // may have outdated members
    size_t heap_count, heap_capacity;
};

void retry_table_clear(struct retry_table *table);  // also frees its memory

// A pointer to an item is valid until an item is added or removed.
struct retry_item *retry_table_find(const struct retry_table *table, uint64_t ordinal);
struct retry_item *retry_table_get_or_add(struct retry_table *table,
                                          uint64_t ordinal);           // adds a new one
void retry_table_remove(struct retry_table *table, uint64_t ordinal);  // if there is such an item

// Keeps the entry back until it is due.
void retry_table_schedule(struct retry_table *table, const struct retry_item *item);
// Returns an entry that is due, and keeps it back no longer. 0: there is none.
uint64_t retry_table_pop_due(struct retry_table *table, uint64_t now_ms);
uint64_t retry_table_next_ms(struct retry_table *table);  // UINT64_MAX: nothing is scheduled

size_t retry_table_bytes(const struct retry_table *table);  // memory

#endif
