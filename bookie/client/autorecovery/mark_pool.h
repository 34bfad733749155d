// Marks many ledgers at the same time, because a single mark takes several steps of the metadata
// service.
//
// Loop: that of the records.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_MARK_POOL_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_MARK_POOL_H

#include "bookie/client/access.h"
#include "bookie/client/autorecovery/marks.h"

enum { MARK_POOL_SIZE = 32 };

struct mark_pool;
typedef void mark_pool_fn(struct mark_pool *pool);

struct mark_pool {
    uint64_t failures;  // marks that could not be written, since the owner set it to 0

    struct rt_loop *loop;  // private, as are all below
    struct mark_pool_slot {
        struct mark_pool *pool;
        struct mark_op op;
        int64_t ledger;
        struct rt_buf bookie;
        bool is_busy;
    } slots[MARK_POOL_SIZE];
    unsigned busy;
    mark_pool_fn *next;          // the owner's next step; NULL: it does not wait for the pool
    bool waits_for_all, is_due;  // is_due: the task has been posted
    struct rt_task task;
};

void mark_pool_open(struct mark_pool *pool, struct ledger_access *access);
void mark_pool_fini(struct mark_pool *pool);  // no mark is being written

// Begins to mark the ledger as under-replicated, like mark_add. If `bookie` is empty, an existing
// mark is left unchanged, because a change would make its replicator start over. `next` is called
// in a later turn, when another ledger can be added.
void mark_pool_add(struct mark_pool *pool, int64_t ledger, struct rt_bytes bookie,
                   mark_pool_fn *next);
// Calls `next` in a later turn, when all marks have been written or have failed.
void mark_pool_flush(struct mark_pool *pool, mark_pool_fn *next);

#endif
