// The set of taken messages, with a bit for each. Pure.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_TAKEN_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_TAKEN_H

#include "broker/topic/ordinal_set.h"
#include "runtime/hash.h"

// Identifies a message at this owner of the topic. `index` is 0 unless it is in a batch.
struct backlog_key {
    uint64_t ordinal;
    uint32_t index, batch_size;
};

struct backlog_taken_batch {
    uint64_t ordinal;
    UT_hash_handle hh;
    uint32_t size, count;
    uint64_t words[];
};

// A zeroed struct is empty.
struct backlog_taken {
    struct broker_ordinal_set entries;  // that have a taken message
    struct backlog_taken_batch *batches;
    uint64_t count;        // of messages
    uint64_t withdrawals;  // rises whenever messages are withdrawn
};

static inline size_t backlog_word_count(uint32_t batch_size) {
    return (batch_size + 63) / 64;
}

bool backlog_taken_has(const struct backlog_taken *taken, struct backlog_key key);
// Both return false if they change nothing.
bool backlog_taken_add(struct backlog_taken *taken, struct backlog_key key);
bool backlog_taken_remove(struct backlog_taken *taken, struct backlog_key key);
struct backlog_taken_batch *backlog_taken_batch(const struct backlog_taken *taken,
                                                uint64_t ordinal);  // or NULL
uint64_t backlog_taken_last(const struct backlog_taken *taken);     // the highest ordinal, or 0
// Removes the taken messages of an entry, if any, although the backlog's user has not acknowledged
// them.
void backlog_taken_withdraw(struct backlog_taken *taken, uint64_t ordinal);
// Withdraws the messages of a batch that have no bit in `words`. It may free the batch.
void backlog_taken_keep_only(struct backlog_taken *taken, struct backlog_taken_batch *batch,
                             const uint64_t *words, size_t word_count);
void backlog_taken_remove_upto(struct backlog_taken *taken, uint64_t ordinal);
void backlog_taken_fini(struct backlog_taken *taken);

#endif
