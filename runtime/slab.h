// Slabs, slices and budgets: reference-counted payload memory, so that data read from a socket is
// passed on without copies.
//
// A slab is one block of memory with a reference count; a slice is a counted reference to a part of
// it. Slices may cross loops: the count is the only atomic that tier code uses, indirectly. A pool
// belongs to one loop; a slab released on another thread returns to its pool through a lock-free
// list. A budget is a limit in bytes that several loops share. A slab is charged to it with its
// whole size from its allocation until its last slice is dropped.
//
// A share is the part of a budget that one account holds (account.h). It has no limit of its own:
// its room is what the other shares leave, and it is full at seven eighths of that. So a party that
// is alone may take nearly all, several heavy ones end up with equal parts, and the rest stays free
// for light ones. A share has room for a sixteenth of the budget even if the others have taken all,
// until the budget is exceeded by half.
//
// Data that is kept for long should be copied out (rt_slice_copy), so that a small slice does not
// keep a large slab in memory.
#ifndef GEMINGA_RUNTIME_SLAB_H
#define GEMINGA_RUNTIME_SLAB_H

#include <pthread.h>
#include <stdatomic.h>

#include "runtime/bytes.h"
#include "runtime/list.h"

struct rt_slab_pool;
struct rt_account;
struct rt_conn;

// Tasks that wait for free memory (rt_budget_wait, backend.h) are in a separate list, off the fast
// path.
struct rt_budget {
    const char *name;
    size_t limit_bytes;
    atomic_size_t used_bytes;
    atomic_size_t peak_bytes;
    atomic_uint_fast64_t refusals;
    struct rt_budget *whole;     // of which this is a share; NULL: it is no share
    struct rt_account *account;  // that has the share
    // A task is waiting: the release that frees enough memory must look at the waiters.
    atomic_bool starved;
    pthread_mutex_t waiters_lock;
    struct rt_list waiters;  // oldest first
    struct rt_overdraft {    // stream_budget.c, under the same lock
        struct rt_conn *holder, *first, *last;
    } overdraft;
};

void rt_budget_init(struct rt_budget *budget, const char *name, size_t limit_bytes);
bool rt_budget_try_charge(struct rt_budget *budget, size_t size);  // false: over the limit
void rt_budget_charge(struct rt_budget *budget, size_t size);      // may exceed the limit
void rt_budget_release(struct rt_budget *budget, size_t size);
size_t rt_budget_used(const struct rt_budget *budget);
// The limit, or for a share what the others leave of it. It includes what is used.
size_t rt_budget_room(const struct rt_budget *budget);
// Whether rt_budget_try_charge would succeed.
bool rt_budget_admits(const struct rt_budget *budget, size_t size);
void rt_budget_count_refusal(struct rt_budget *budget);  // rt_budget_try_charge counts its own
// More than half of the room is used: reads become small, and caches give memory back.
bool rt_budget_is_scarce(const struct rt_budget *budget);
// More than three quarters are used: nothing is read ahead. Below that, one piece of any size may
// be charged, so that a piece that is larger than the room does not wait for ever.
bool rt_budget_is_tight(const struct rt_budget *budget);
// The same for a caller that is to pass on `own` charged bytes, which would else wait for
// themselves.
bool rt_budget_is_tight_without(const struct rt_budget *budget, size_t own);
// The rule of shares for a pool that has counters of its own: whether a party that holds `own` of
// the `used` bytes may take `more`. It never exceeds the limit.
bool rt_share_admits(size_t limit, size_t used, size_t own, size_t more);

struct rt_slab {
    atomic_uint refs;
    uint32_t class_index;                // of its pool, or RT_SLAB_LARGE
    size_t capacity;                     // of data
    struct rt_slab_pool *pool;           // held: the pool outlives its last slab
    _Atomic(struct rt_budget *) budget;  // may be NULL
    struct rt_slab *next_free;
    _Alignas(16) uint8_t data[];
};

// A counted piece of a slab. slab == NULL: static or otherwise immortal bytes (or none).
struct rt_slice {
    struct rt_slab *slab;
    const uint8_t *data;
    size_t size;
};

// Pools keep free slabs of these sizes; larger ones come from the heap each time.
enum {
    RT_SLAB_1K = 1 << 10,
    RT_SLAB_4K = 1 << 12,
    RT_SLAB_16K = 1 << 14,
    RT_SLAB_64K = 1 << 16,
    RT_SLAB_256K = 1 << 18
};

struct rt_slab_pool *rt_slab_pool_new(size_t free_bytes_max);  // limit of unused slabs
void rt_slab_pool_free(struct rt_slab_pool *pool);             // slabs still in use stay valid

// A slab with room for `size` bytes and one reference, charged (never refused) to budget (may be
// NULL).
struct rt_slab *rt_slab_get(struct rt_slab_pool *pool, size_t size, struct rt_budget *budget);
struct rt_slab *rt_slab_hold(struct rt_slab *slab);
void rt_slab_drop(struct rt_slab *slab);
bool rt_slab_is_shared(const struct rt_slab *slab);  // there is more than one reference
// Moves the slab's charge if it is charged to `from`. The caller has a reference.
void rt_slab_recharge(struct rt_slab *slab, struct rt_budget *from, struct rt_budget *to);
size_t rt_slab_charge_size(size_t size);  // charge of rt_slab_get for `size`

struct rt_slice rt_slice_of_slab(struct rt_slab *slab, size_t offset,
                                 size_t size);           // adds a reference
struct rt_slice rt_slice_static(struct rt_bytes bytes);  // the bytes are never freed
struct rt_slice rt_slice_sub(struct rt_slice slice, size_t offset, size_t size);  // new reference
struct rt_slice rt_slice_copy(struct rt_slab_pool *pool, struct rt_budget *budget, struct rt_bytes);
void rt_slice_drop(struct rt_slice *slice);  // also empties the slice

// Inline, since a call copies the slice through the stack.
static inline struct rt_slice rt_slice_hold(struct rt_slice slice) {  // one more reference
    if (slice.slab) rt_slab_hold(slice.slab);
    return slice;
}

static inline struct rt_bytes rt_slice_bytes(struct rt_slice slice) {  // borrowed
    return RT_BYTES(slice.data, slice.size);
}

struct rt_slab_stats {
    size_t in_use_bytes, free_bytes;
    uint64_t taken, recycled, foreign_returns;
};
struct rt_slab_stats rt_slab_pool_stats(const struct rt_slab_pool *pool);

#endif
