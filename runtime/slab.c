// The loop that owns a pool uses the pool's free lists without atomics. Other threads push slabs
// onto a lock-free stack, which the owner takes as a whole when a free list is empty. A pool that
// was freed exists until its last slab has been returned: `held_bytes` counts these slabs, plus
// OWNER_BYTES for the owner.
#include "runtime/slab.h"

#include <assert.h>
#include <string.h>

#include "runtime/exact_slab.h"
#include "runtime/huge_memory.h"
#include "runtime/loop_internal.h"
#include "runtime/mem.h"
#include "runtime/poison.h"
#include "runtime/span_slab.h"

enum { CLASS_COUNT = 5, OWNER_BYTES = 1 };
// Classes that no pool keeps. So the mark of a verified slab never passes to other contents.
enum { RT_SLAB_LARGE = CLASS_COUNT, RT_SLAB_HUGE, RT_SLAB_SPAN, RT_SLAB_VERIFIED };

static const size_t class_sizes[CLASS_COUNT] = {RT_SLAB_1K, RT_SLAB_4K, RT_SLAB_16K, RT_SLAB_64K,
                                                RT_SLAB_256K};

struct rt_slab_pool {
    struct rt_slab *free[CLASS_COUNT];
    size_t free_bytes_max;
    // Written by the owner only, so a load and a store change them.
    atomic_size_t free_bytes;  // in the lists above
    atomic_uint_fast64_t taken, recycled;

    // Slabs returned by other threads, newest first.
    _Alignas(64) _Atomic(struct rt_slab *) returned;
    atomic_size_t returned_bytes;
    atomic_uint_fast64_t foreign_returns;
    atomic_size_t held_bytes;
};

static _Thread_local struct rt_slab_pool *pool_current;

struct rt_slab_pool *rt_slab_pool_enter(struct rt_slab_pool *pool) {
    struct rt_slab_pool *previous = pool_current;
    pool_current = pool;
    return previous;
}

static void slab_free(struct rt_slab *slab) {
    RT_UNPOISON(slab->data, slab->capacity);
    if (slab->class_index == RT_SLAB_HUGE)
        rt_huge_unmap(slab, sizeof(*slab) + slab->capacity);
    else
        rt_free(slab);
}

static unsigned class_of(size_t size) {
    unsigned class_index = 0;
    while (class_index < CLASS_COUNT && class_sizes[class_index] < size) class_index++;
    return class_index;
}

static size_t slab_footprint(const struct rt_slab *slab) {
    return sizeof(struct rt_slab) + slab->capacity;
}

struct rt_slab_pool *rt_slab_pool_new(size_t free_bytes_max) {
    struct rt_slab_pool *pool = rt_alloc_aligned(64, sizeof(*pool));
    memset(pool, 0, sizeof(*pool));
    pool->free_bytes_max = free_bytes_max;
    atomic_store(&pool->held_bytes, OWNER_BYTES);
    return pool;
}

static void free_chain(struct rt_slab *slab) {
    while (slab) {
        struct rt_slab *next = slab->next_free;
        slab_free(slab);
        slab = next;
    }
}

static void pool_unuse(struct rt_slab_pool *pool, size_t bytes) {
    if (atomic_fetch_sub_explicit(&pool->held_bytes, bytes, memory_order_acq_rel) > bytes) return;
    free_chain(atomic_load_explicit(&pool->returned, memory_order_relaxed));
    rt_free(pool);
}

void rt_slab_pool_free(struct rt_slab_pool *pool) {
    if (!pool) return;
    rt_slab_pool_trim(pool);
    if (pool_current == pool) pool_current = NULL;
    pool_unuse(pool, OWNER_BYTES);
}

// Called by the owner only. Keeps the slab in a free list, unless the pool already has enough free
// memory.
static void pool_keep(struct rt_slab_pool *pool, struct rt_slab *slab) {
    size_t free_bytes = atomic_load_explicit(&pool->free_bytes, memory_order_relaxed);
    size_t kept_bytes = free_bytes + slab_footprint(slab);
    if (slab->class_index >= RT_SLAB_LARGE || kept_bytes > pool->free_bytes_max) {
        slab_free(slab);
        return;
    }
    RT_POISON(slab->data, slab->capacity);
    slab->next_free = pool->free[slab->class_index];
    pool->free[slab->class_index] = slab;
    atomic_store_explicit(&pool->free_bytes, kept_bytes, memory_order_relaxed);
}

static void pool_collect(struct rt_slab_pool *pool) {
    if (!atomic_load_explicit(&pool->returned, memory_order_relaxed)) return;
    struct rt_slab *slab = atomic_exchange_explicit(&pool->returned, NULL, memory_order_acquire);
    size_t bytes = 0;
    while (slab) {
        struct rt_slab *next = slab->next_free;
        bytes += slab_footprint(slab);
        pool_keep(pool, slab);
        slab = next;
    }
    atomic_fetch_sub_explicit(&pool->returned_bytes, bytes, memory_order_relaxed);
}

void rt_slab_pool_trim(struct rt_slab_pool *pool) {
    pool_collect(pool);
    for (unsigned i = 0; i < CLASS_COUNT; i++) {
        free_chain(pool->free[i]);
        pool->free[i] = NULL;
    }
    atomic_store_explicit(&pool->free_bytes, 0, memory_order_relaxed);
}

static void owner_count(atomic_uint_fast64_t *counter) {
    uint64_t count = atomic_load_explicit(counter, memory_order_relaxed);
    atomic_store_explicit(counter, count + 1, memory_order_relaxed);
}

static struct rt_slab *pool_take(struct rt_slab_pool *pool, unsigned class_index) {
    if (class_index == RT_SLAB_LARGE) return NULL;
    if (!pool->free[class_index]) pool_collect(pool);
    struct rt_slab *slab = pool->free[class_index];
    if (!slab) return NULL;
    RT_UNPOISON(slab->data, slab->capacity);
    pool->free[class_index] = slab->next_free;
    size_t free_bytes = atomic_load_explicit(&pool->free_bytes, memory_order_relaxed);
    atomic_store_explicit(&pool->free_bytes, free_bytes - slab_footprint(slab),
                          memory_order_relaxed);
    owner_count(&pool->recycled);
    return slab;
}

static struct rt_slab *slab_begin(struct rt_slab *slab, struct rt_budget *budget) {
    struct rt_slab_pool *pool = slab->pool;
    atomic_store_explicit(&slab->refs, 1, memory_order_relaxed);
    atomic_store_explicit(&slab->budget, budget, memory_order_relaxed);
    slab->next_free = NULL;
    if (budget) rt_budget_charge(budget, slab_footprint(slab));
    atomic_fetch_add_explicit(&pool->held_bytes, slab_footprint(slab), memory_order_relaxed);
    owner_count(&pool->taken);
    return slab;
}

static struct rt_slab *slab_init(struct rt_slab *slab, struct rt_slab_pool *pool,
                                 unsigned class_index, size_t capacity) {
    slab->class_index = class_index;
    slab->capacity = capacity;
    slab->pool = pool;
    return slab;
}

static struct rt_slab *slab_get(struct rt_slab_pool *pool, unsigned class_index, size_t size,
                                struct rt_budget *budget) {
    struct rt_slab *slab = pool_take(pool, class_index);
    if (!slab) {
        if (size > SIZE_MAX - sizeof(*slab)) rt_panic("slab of %zu bytes asked for", size);
        size_t capacity = class_index == RT_SLAB_LARGE ? size : class_sizes[class_index];
        slab = slab_init(rt_alloc(sizeof(*slab) + capacity), pool, class_index, capacity);
    }
    return slab_begin(slab, budget);
}

struct rt_slab *rt_slab_get_huge(struct rt_slab_pool *pool, size_t size, struct rt_budget *budget) {
    struct rt_slab *slab = size < SIZE_MAX / 2 ? rt_huge_map(sizeof(*slab) + size) : NULL;
    if (!slab) return rt_slab_get(pool, size, budget);
    return slab_begin(slab_init(slab, pool, RT_SLAB_HUGE, size), budget);
}

// The time at which the mark expires lies behind the data, so other slabs need no field for it.
struct rt_slab *rt_slab_get_span(struct rt_slab_pool *pool, size_t size) {
    assert(size < SIZE_MAX / 2);
    struct rt_slab *slab = rt_huge_alloc(sizeof(*slab) + size + sizeof(uint64_t));
    return slab_begin(slab_init(slab, pool, RT_SLAB_SPAN, size), NULL);
}

void rt_slab_mark_verified(struct rt_slab *slab, uint64_t verified_ns) {
    assert(slab->class_index == RT_SLAB_SPAN);
    const uint64_t expiry_ns = verified_ns + RT_SLAB_VERIFIED_MS * RT_NS_PER_MS;
    memcpy(slab->data + slab->capacity, &expiry_ns, sizeof(expiry_ns));
    slab->class_index = RT_SLAB_VERIFIED;
}

bool rt_slice_is_verified(struct rt_slice slice, uint64_t now_ns) {
    if (!slice.slab || slice.slab->class_index != RT_SLAB_VERIFIED) return false;
    uint64_t expiry_ns;
    memcpy(&expiry_ns, slice.slab->data + slice.slab->capacity, sizeof(expiry_ns));
    return now_ns < expiry_ns;
}

struct rt_slab *rt_slab_get(struct rt_slab_pool *pool, size_t size, struct rt_budget *budget) {
    return slab_get(pool, class_of(size), size, budget);
}

struct rt_slab *rt_slab_get_exact(struct rt_slab_pool *pool, size_t size) {
    return slab_get(pool, RT_SLAB_LARGE, size, NULL);
}

size_t rt_slab_charge_size(size_t size) {
    unsigned class_index = class_of(size);
    size_t capacity = class_index == RT_SLAB_LARGE ? size : class_sizes[class_index];
    return sizeof(struct rt_slab) + capacity;
}

void rt_slab_recharge(struct rt_slab *slab, struct rt_budget *from, struct rt_budget *to) {
    if (from == to || slab->budget != from) return;
    rt_budget_charge(to, slab_footprint(slab));
    // Another loop may have moved it meanwhile.
    if (!atomic_compare_exchange_strong(&slab->budget, &from, to)) from = to;
    if (from) rt_budget_release(from, slab_footprint(slab));
}

struct rt_slab *rt_slab_hold(struct rt_slab *slab) {
    unsigned refs = atomic_fetch_add_explicit(&slab->refs, 1, memory_order_relaxed);
    assert(refs > 0 && refs < UINT32_MAX / 2);
    return slab;
}

// Called outside the turns of the pool's loop. The owner may be idle and not collect returned
// slabs, so the size of the stack is limited like that of the free lists.
static void return_foreign(struct rt_slab_pool *pool, struct rt_slab *slab) {
    size_t size = slab_footprint(slab);
    size_t waiting = atomic_fetch_add_explicit(&pool->returned_bytes, size, memory_order_relaxed);
    atomic_fetch_add_explicit(&pool->foreign_returns, 1, memory_order_relaxed);
    if (slab->class_index >= RT_SLAB_LARGE || waiting + size > pool->free_bytes_max) {
        atomic_fetch_sub_explicit(&pool->returned_bytes, size, memory_order_relaxed);
        slab_free(slab);
        return;
    }
    RT_POISON(slab->data, slab->capacity);
    struct rt_slab *top = atomic_load_explicit(&pool->returned, memory_order_relaxed);
    do {
        slab->next_free = top;
    } while (!atomic_compare_exchange_weak_explicit(&pool->returned, &top, slab,
                                                    memory_order_release, memory_order_relaxed));
}

static void slab_retire(struct rt_slab *slab) {
    struct rt_slab_pool *pool = slab->pool;
    size_t size = slab_footprint(slab);
    struct rt_budget *budget = slab->budget;
    if (pool_current == pool) {
        pool_keep(pool, slab);
    } else {
        return_foreign(pool, slab);
    }
    pool_unuse(pool, size);
    if (budget) rt_budget_release(budget, size);
}

void rt_slab_drop(struct rt_slab *slab) {
    unsigned refs = atomic_fetch_sub_explicit(&slab->refs, 1, memory_order_acq_rel);
    assert(refs > 0);
    if (refs == 1) slab_retire(slab);
}

bool rt_slab_is_shared(const struct rt_slab *slab) {
    return atomic_load_explicit(&slab->refs, memory_order_acquire) > 1;
}

// SLICES

struct rt_slice rt_slice_of_slab(struct rt_slab *slab, size_t offset, size_t size) {
    assert(offset <= slab->capacity && size <= slab->capacity - offset);
    return (struct rt_slice){rt_slab_hold(slab), slab->data + offset, size};
}

struct rt_slice rt_slice_static(struct rt_bytes bytes) {
    return (struct rt_slice){NULL, bytes.data, bytes.size};
}

struct rt_slice rt_slice_sub(struct rt_slice slice, size_t offset, size_t size) {
    assert(offset <= slice.size && size <= slice.size - offset);
    rt_slice_hold(slice);
    const uint8_t *data = slice.data ? slice.data + offset : NULL;
    return (struct rt_slice){slice.slab, data, size};
}

struct rt_slice rt_slice_copy(struct rt_slab_pool *pool, struct rt_budget *budget,
                              struct rt_bytes bytes) {
    if (bytes.size == 0) return (struct rt_slice){0};
    struct rt_slab *slab = rt_slab_get(pool, bytes.size, budget);
    memcpy(slab->data, bytes.data, bytes.size);
    return (struct rt_slice){slab, slab->data, bytes.size};
}

void rt_slice_drop(struct rt_slice *slice) {
    struct rt_slab *slab = slice->slab;
    *slice = (struct rt_slice){0};
    if (slab) rt_slab_drop(slab);
}

struct rt_slab_stats rt_slab_pool_stats(const struct rt_slab_pool *pool) {
    return (struct rt_slab_stats){
        .in_use_bytes = atomic_load_explicit(&pool->held_bytes, memory_order_relaxed) - OWNER_BYTES,
        .free_bytes = atomic_load_explicit(&pool->free_bytes, memory_order_relaxed) +
                      atomic_load_explicit(&pool->returned_bytes, memory_order_relaxed),
        .taken = atomic_load_explicit(&pool->taken, memory_order_relaxed),
        .recycled = atomic_load_explicit(&pool->recycled, memory_order_relaxed),
        .foreign_returns = atomic_load_explicit(&pool->foreign_returns, memory_order_relaxed),
    };
}
