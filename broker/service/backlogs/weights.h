// A weight is what one entry adds to a message counter, and what the counter needs to count it
// again without reading it. Entries beyond a memory budget are only listed.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_WEIGHTS_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_WEIGHTS_H

#include "broker/topic/chunks.h"
#include "broker/topic/ordinal_set.h"
#include "runtime/slab.h"

struct backlog_weight {
    uint64_t ordinal;
    UT_hash_handle hh;
    int64_t surplus, bytes;  // its share in those of the message counter
    struct broker_chunk chunk;
    bool is_chunk;  // `chunk` is valid
    bool is_damaged, is_provisional;
    uint32_t batch_size;  // 0: it is no batch
    uint32_t size_count;  // 0 for a delayed entry, whose bytes do not count
    uint32_t sizes[];     // of its readable messages; a chunk has that of its whole message
};

// Empty if all members but `budget` are zero. An entry is either in `weighed` or in `unweighed`.
struct backlog_weights {
    struct backlog_weight *items;  // uthash by ordinal
    struct broker_ordinal_set weighed, unweighed;
    struct broker_ordinal_set unsettled;  // weighed entries to count again at each change
    struct rt_budget *budget;             // the tenant's for state, to which `memory` is charged
    size_t memory;
};

// Reads the sizes of the entry's messages. `facts` is NULL for an entry that cannot be parsed. The
// caller frees the result with rt_free, or adds it.
struct backlog_weight *backlog_weight_new(struct rt_loop *loop, const struct managed_entry *entry,
                                          const struct broker_entry_facts *facts);

// Like backlog_weight_new, for a message that the backlog has appended.
struct backlog_weight *backlog_weight_of_appended(uint64_t ordinal, size_t size, bool is_delayed);

// Takes over the weight. An unsettled one, which may still change, is kept even beyond the budget;
// others are kept in the order of the log.
void backlog_weights_add(struct backlog_weights *self, struct backlog_weight *weight,
                         bool is_unsettled);
// Returns NULL if the entry is not weighed.
struct backlog_weight *backlog_weights_find(const struct backlog_weights *self, uint64_t ordinal);
void backlog_weights_remove(struct backlog_weights *self, uint64_t ordinal);
// Returns the first unweighed entry if there is free memory for many weights, otherwise 0.
uint64_t backlog_weights_next_to_read(const struct backlog_weights *self);
void backlog_weights_clear(struct backlog_weights *self);

#endif
