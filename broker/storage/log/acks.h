// The acknowledged entries of a cursor, by ordinal (ledger_list.h). Pure.
//
// Everything up to `done` is acknowledged; this is the mark-delete position. After it a bitmap has
// a bit for each acknowledged entry, and `done` advances over acknowledged entries that follow it
// directly. The bitmap is split into blocks of 4096 entries. Blocks without acknowledgements and
// completely acknowledged blocks take no memory, so a million gaps cost at most one bit for each
// entry in their range, and a search for the next gap compares whole words. For partly acknowledged
// batches the remaining messages are stored separately.
#ifndef GEMINGA_BROKER_STORAGE_LOG_ACKS_H
#define GEMINGA_BROKER_STORAGE_LOG_ACKS_H

#include "runtime/bytes.h"
#include "runtime/hash.h"

struct broker_acks_block;

// A partly acknowledged batch. A set bit is a message that is not acknowledged yet.
struct broker_batch_acks {
    uint64_t ordinal;
    UT_hash_handle hh;
    size_t word_count;
    uint64_t words[];
};

struct broker_acks {
    uint64_t done;
    uint64_t behind;  // acknowledged entries after `done`
    // blocks[0] begins at ordinal first_block * 4096; NULL: nothing acknowledged.
    struct broker_acks_block **blocks;
    uint64_t first_block;
    size_t block_count, block_capacity;
    struct broker_batch_acks
        *batches;  // uthash by ordinal, in the order of their first acknowledgement
};

void broker_acks_init(struct broker_acks *acks, uint64_t done);
void broker_acks_fini(struct broker_acks *acks);
// For a seek: forgets all other acknowledgements.
void broker_acks_reset(struct broker_acks *acks, uint64_t done);

// Acknowledges one entry. Returns false if it was acknowledged before.
bool broker_acks_add(struct broker_acks *acks, uint64_t ordinal);
// Acknowledges the ordinals `first` to `last`. Returns how many of them were not acknowledged
// before.
uint64_t broker_acks_add_range(struct broker_acks *acks, uint64_t first, uint64_t last);
// Acknowledges everything up to `ordinal`. Returns false if that was acknowledged before.
bool broker_acks_add_upto(struct broker_acks *acks, uint64_t ordinal);
// Acknowledges messages of a batch: `words` has a set bit for each message that this call does not
// acknowledge. Returns true if no message is left, so that the whole entry is acknowledged now.
bool broker_acks_add_batch(struct broker_acks *acks, uint64_t ordinal, const uint64_t *words,
                           size_t word_count);

bool broker_acks_has(const struct broker_acks *acks, uint64_t ordinal);
// Returns the first ordinal at or after `from` that is not acknowledged.
uint64_t broker_acks_next_open(const struct broker_acks *acks, uint64_t from);
// Returns the first ordinal at or after `from` that is acknowledged; 0: none.
uint64_t broker_acks_next_acked(const struct broker_acks *acks, uint64_t from);
// Returns 64 bits: bit i is set if ordinal `from` + i is acknowledged. Ordinals up to `done` have
// 0.
uint64_t broker_acks_word(const struct broker_acks *acks, uint64_t from);
// Returns the remaining messages of a batch. NULL: none of its messages or all are acknowledged.
const struct broker_batch_acks *broker_acks_batch(const struct broker_acks *acks, uint64_t ordinal);
// Returns how many of the entry's messages are not acknowledged: all of them if `batch` is NULL.
uint32_t broker_batch_acks_left(const struct broker_batch_acks *batch, uint32_t messages);
// Returns the number of unacknowledged entries in a log whose last entry has the ordinal `last`.
uint64_t broker_acks_backlog(const struct broker_acks *acks, uint64_t last);

#endif
