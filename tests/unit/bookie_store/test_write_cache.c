// Memory of one half of the write cache.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/server/store/extent.h"
#include "bookie/server/store/write_cache.h"
#include "runtime/mem.h"

enum { LIMIT = 1 << 20, BODY = 8000, ENTRIES = 50 };

struct half {
    struct rt_slab_pool *pool;
    struct rt_budget budget;
    struct bookie_cache_half cache;
};

static void half_begin(struct half *half) {
    half->pool = rt_slab_pool_new(0);
    rt_budget_init(&half->budget, "write cache", LIMIT);
    bookie_cache_init(&half->cache, half->pool, &half->budget, LIMIT);
}

static void half_end(struct half *half) {
    bookie_cache_clear(&half->cache);
    cr_assert_eq(rt_budget_used(&half->budget), 0);
    rt_slab_pool_free(half->pool);
}

static void half_fill(struct half *half, int byte) {
    uint8_t body[BODY];
    memset(body, byte, sizeof(body));
    for (int64_t entry = 0; entry < ENTRIES; entry++)
        cr_assert(bookie_cache_put(&half->cache, 1, entry, &RT_BYTES(body, sizeof(body)), 1));
}

static struct rt_slice slice_of(struct half *half, int64_t entry) {
    const struct bookie_cached_ledger *ledger = bookie_cache_ledger(&half->cache, 1);
    const struct bookie_cached_entry *found = bookie_cache_find(ledger, entry);
    return rt_slice_of_slab(half->cache.segments[found->segment], found->offset, found->size);
}

Test(write_cache, memory_segments_are_reused_after_a_flush) {
    struct half half;
    half_begin(&half);
    half_fill(&half, 'a');
    uint64_t taken = rt_slab_pool_stats(half.pool).taken;
    size_t charged = rt_budget_used(&half.budget);
    bookie_cache_clear_keeping(&half.cache);
    cr_assert(bookie_cache_is_empty(&half.cache));
    cr_assert_eq(bookie_cache_spare_bytes(&half.cache), charged);
    half_fill(&half, 'b');
    cr_assert_eq(rt_slab_pool_stats(half.pool).taken, taken);
    cr_assert_eq(rt_budget_used(&half.budget), charged);
    half_end(&half);
}

Test(write_cache, a_segment_held_by_a_reader_is_not_reused) {
    struct half half;
    half_begin(&half);
    half_fill(&half, 'a');
    struct rt_slice held = slice_of(&half, ENTRIES / 2);
    bookie_cache_clear_keeping(&half.cache);
    half_fill(&half, 'b');
    for (size_t i = 0; i < held.size; i++) cr_assert_eq(held.data[i], 'a');
    rt_slice_drop(&held);
    half_end(&half);
}

Test(write_cache, unused_spare_segments_are_freed) {
    struct half half;
    half_begin(&half);
    half_fill(&half, 'a');
    bookie_cache_clear_keeping(&half.cache);
    cr_assert(bookie_cache_put(&half.cache, 1, 0, &RT_BYTES("b", 1), 1));
    bookie_cache_clear_keeping(&half.cache);
    cr_assert_eq(half.cache.spare_count, 1);
    half_end(&half);
}

Test(write_cache, shared_bodies_are_referenced_and_their_memory_is_never_written) {
    struct half half;
    half_begin(&half);
    struct rt_slab *shared = rt_slab_get(half.pool, LIMIT, NULL);
    memset(shared->data, 's', LIMIT);
    bookie_cache_put_shared(&half.cache, 1, ENTRIES, (struct rt_slice){shared, shared->data, BODY});
    half_fill(&half, 'a');
    struct rt_slice body = slice_of(&half, ENTRIES);
    cr_assert(body.data == shared->data && body.size == BODY);
    rt_slice_drop(&body);
    bookie_cache_clear_keeping(&half.cache);
    cr_assert(!rt_slab_is_shared(shared));
    half_fill(&half, 'b');
    for (size_t i = 0; i < LIMIT; i += BODY / 2) cr_assert_eq(shared->data[i], 's');
    rt_slab_drop(shared);
    half_end(&half);
}

Test(write_cache, shared_bodies_count_towards_the_limit) {
    struct half half;
    int64_t count = 0;
    half_begin(&half);
    struct rt_slab *shared = rt_slab_get(half.pool, BODY, NULL);
    const struct rt_slice body = {shared, shared->data, BODY};
    while (count < LIMIT && bookie_cache_has_room(&half.cache, 1, BODY))
        bookie_cache_put_shared(&half.cache, 1, count++, body);
    cr_assert(count * BODY <= LIMIT && count * BODY > LIMIT * 3 / 4, "%lld", (long long)count);
    rt_slab_drop(shared);
    half_end(&half);
}

Test(write_cache, bulky_entries_leave_room_for_small_ones) {
    enum { BULKY = BOOKIE_BULK_BYTES + 1 };
    uint8_t *body = rt_alloc_zero(1, BULKY);
    for (size_t limit = LIMIT; limit <= 16 * LIMIT; limit *= 4) {
        struct half half;
        int64_t bulky = 0, small = 0;
        half_begin(&half);
        bookie_cache_init(&half.cache, half.pool, &half.budget, limit);
        while (bookie_cache_put(&half.cache, 1, bulky, &RT_BYTES(body, BULKY), 1)) bulky++;
        while (bookie_cache_put(&half.cache, 2, small, &RT_BYTES(body, BODY), 1)) small++;
        cr_assert(bulky > 0 && (size_t)small * BODY > limit / 8, "%lld", (long long)small);
        half_end(&half);
    }
    rt_free(body);
}
