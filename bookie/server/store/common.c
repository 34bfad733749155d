// What the parts of the store share: the index lock, failures, requests for a flush, the
// budget of the disk, and slices of cached entries.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

enum { COPY_BELOW = 4096 };

static size_t cache_half_bytes(const struct bookie_cache_half *half) {
    return half->used_bytes + bookie_cache_spare_bytes(half);
}

// Returns whether slices outside the caches hold more than a quarter of the budget. `budget` is
// NULL for a journal's memory, which the journal limits itself.
static bool is_budget_tight(const struct bookie_store *store, const struct rt_budget *budget) {
    if (!budget) return false;
    size_t used = rt_budget_used(budget);
    size_t own = budget == &store->read_budget
                     ? store->read_cache.bytes + store->reading.load_bytes
                     : cache_half_bytes(&store->halves[0]) + cache_half_bytes(&store->halves[1]);
    return used > own && used - own > budget->limit_bytes / 4;
}

// Returns a slice with `body`. Small bodies are copied, because a reference would keep a whole
// segment or extent in memory. Large ones are copied too if memory is tight.
struct rt_slice bookie_store_slice(struct bookie_store *store, struct rt_slab *slab,
                                   struct rt_bytes body) {
    if (body.size < COPY_BELOW || body.size < slab->capacity / 64 ||
        is_budget_tight(store, slab->budget))
        return rt_slice_copy(rt_loop_slabs(store->loop), &store->machine->budget, body);
    return rt_slice_of_slab(slab, (size_t)(body.data - slab->data), body.size);
}

// THE INDEX LOCK

void bookie_index_lock(struct bookie_store *store, struct bookie_index_waiter *waiter) {
    if (store->index_locked) {
        rt_list_push_back(&store->index_waiters, &waiter->link);
        return;
    }
    store->index_locked = true;
    waiter->run(waiter);
}

void bookie_index_unlock(struct bookie_store *store) {
    assert(store->index_locked);
    store->index_locked = false;
    struct rt_list *link = rt_list_pop_front(&store->index_waiters);
    if (!link) return;
    store->index_locked = true;
    struct bookie_index_waiter *waiter = rt_container_of(link, struct bookie_index_waiter, link);
    waiter->run(waiter);
}

// FLUSHES

void bookie_flush_soon(struct bookie_store *store) {
    if (store->flush_asked) return;
    store->flush_asked = true;
    rt_defer(store->loop, &store->flush_task);
}

void bookie_flush_retry(struct bookie_store *store) {
    struct bookie_flush *flush = &store->flush;
    if (!bookie_flush_waits_for_space(store)) return;
    rt_timer_after(&flush->pause, 0);
}

// THE BUDGET OF THE DISK

#define COPY_DELAY_MAX_NS (250 * RT_NS_PER_MS)
enum { COPY_DELAY_FACTOR = 3 };

uint64_t bookie_store_pace_background_work(struct bookie_store *store, uint64_t begun_ns) {
    uint64_t now_ns = rt_loop_clock(store->loop);
    bookie_pace_spend(&store->pace, begun_ns, now_ns);
    return store->closed ? 0 : bookie_pace_wait_ns(&store->pace, now_ns);
}

uint64_t bookie_store_record_add_latency(struct bookie_store *store, uint64_t took_ns,
                                         bool is_copy) {
    uint64_t now_ns = rt_loop_now(store->loop);
    if (!is_copy) bookie_pace_record_add(&store->pace, now_ns, took_ns);
    if (!is_copy || !bookie_pace_is_slow(&store->pace, now_ns)) return 0;
    uint64_t delay_ns = bookie_pace_wait_ns(&store->pace, now_ns) + COPY_DELAY_FACTOR * took_ns;
    return delay_ns < COPY_DELAY_MAX_NS ? delay_ns : COPY_DELAY_MAX_NS;
}

// FAILURES

static void ops_fail(struct rt_list *ops, rt_err err) {
    struct rt_list failed;
    rt_list_init(&failed);
    rt_list_splice(&failed, ops);
    for (struct rt_list *link; (link = rt_list_pop_front(&failed));) {
        struct bookie_flush_op *op = rt_container_of(link, struct bookie_flush_op, link);
        op->done(op, err);
    }
}

void bookie_store_fail(struct bookie_store *store, rt_err err, const char *what) {
    if (store->failure) return;
    store->failure = err;
    rt_log_error("store", "ledger storage failed, nothing is written any more at=\"%s\" err=%s",
                 what, rt_err_name(err));
    rt_timer_cancel(&store->flush_timer);
    ops_fail(&store->flush_ops, err);
    if (!store->flush.is_now) store->events->failed(store->events, err, what);
    bookie_store_maybe_close(store);
}
