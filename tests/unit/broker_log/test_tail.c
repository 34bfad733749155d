// The cache of the newest entries refers to received memory or copies from it.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/log/managed_internal.h"

enum { ENTRY = 16 << 10 };

static struct rt_slab_pool *pool;
static struct managed_tail tail;
static uint64_t last_ordinal;

// Puts `count` entries of a new slab into the cache. Returns whether the last one was copied.
static bool slab_put(unsigned count) {
    struct rt_slab *slab = rt_slab_get(pool, RT_SLAB_256K, NULL);
    for (unsigned i = 0; i < count; i++) {
        struct rt_slice payload = rt_slice_of_slab(slab, (size_t)i * ENTRY, ENTRY);
        managed_tail_put(
            &tail, &(struct managed_entry){.ordinal = ++last_ordinal, .payload = payload}, pool);
        rt_slice_drop(&payload);
    }
    bool is_copied = managed_tail_find(&tail, last_ordinal)->payload.slab != slab;
    rt_slab_drop(slab);
    return is_copied;
}

Test(managed_tail, entries_are_copied_unless_they_fill_whole_slabs) {
    pool = rt_slab_pool_new(0);
    tail.bytes_max = 1 << 20;
    cr_expect(slab_put(12), "nothing is known yet");
    cr_expect_not(slab_put(12));
    cr_expect_not(slab_put(1), "the slab before was full");
    cr_expect(slab_put(1), "one entry would keep a whole slab");
    cr_expect(slab_put(12));
    cr_expect_not(slab_put(12));
    managed_tail_fini(&tail);
    rt_slab_pool_free(pool);
}

Test(managed_tail, an_entry_in_the_smallest_slab_is_not_copied) {
    pool = rt_slab_pool_new(0);
    tail.bytes_max = 1 << 20;
    struct rt_slice payload = rt_slice_copy(pool, NULL, RT_BYTES_LITERAL("small"));
    managed_tail_put(&tail, &(struct managed_entry){.ordinal = 1, .payload = payload}, pool);
    cr_expect_eq(managed_tail_find(&tail, 1)->payload.slab, payload.slab);
    rt_slice_drop(&payload);
    managed_tail_fini(&tail);
    rt_slab_pool_free(pool);
}

Test(managed_tail, entries_that_share_a_slab_count_it_once) {
    static struct managed_tails all = {.bytes_max = 1 << 20};
    pool = rt_slab_pool_new(0);
    tail.bytes_max = 1 << 20;
    tail.all = &all;
    for (unsigned i = 0; i < 3; i++) (void)slab_put(12);
    cr_expect(managed_tail_find(&tail, 1), "the first entry had to go");
    cr_expect_eq(all.bytes, 12 * ENTRY + 2 * RT_SLAB_256K);
    for (unsigned i = 0; i < 9; i++) (void)slab_put(12);
    cr_expect_leq(all.bytes, all.bytes_max);
    cr_expect(managed_tail_find(&tail, last_ordinal - 40));
    managed_tail_fini(&tail);
    cr_expect_eq(all.bytes, 0);
    rt_slab_pool_free(pool);
}

Test(managed_tail, a_topic_keeps_few_entries_until_it_is_read) {
    pool = rt_slab_pool_new(0);
    tail.bytes_max = 1 << 20;
    tail.is_unread = true;
    for (unsigned i = 0; i < 4; i++) (void)slab_put(12);
    cr_expect_eq(tail.count, 16);
    tail.is_unread = false;
    (void)slab_put(12);
    cr_expect_eq(tail.count, 28);
    managed_tail_fini(&tail);
    rt_slab_pool_free(pool);
}

Test(managed_tail, large_entries_that_nobody_reads_leave_the_memory_to_others) {
    static struct managed_tails all = {.bytes_max = 1 << 20};
    pool = rt_slab_pool_new(0);
    tail = (struct managed_tail){.all = &all, .bytes_max = 1 << 20, .is_unread = true};
    (void)slab_put(12);
    cr_expect_eq(all.bytes, all.bytes_max / 16);
    managed_tail_fini(&tail);
    rt_slab_pool_free(pool);
}

Test(managed_tail, copies_of_a_busy_topic_share_slabs_and_stay_intact) {
    enum { SIZE = 1100, COUNT = 3000 };
    static struct managed_tails all = {.bytes_max = 64 << 20};
    pool = rt_slab_pool_new(0);
    tail = (struct managed_tail){.all = &all, .bytes_max = 1 << 20};
    for (uint64_t ordinal = 1; ordinal <= COUNT; ordinal++) {
        // Now and then an entry is empty, or fills its own slab and so is not copied.
        size_t size = ordinal % 500 == 1 ? 0 : SIZE;
        struct rt_slab *slab = rt_slab_get(pool, ordinal % 500 == 9 ? SIZE : RT_SLAB_64K, NULL);
        memset(slab->data, (uint8_t)ordinal, size);
        const struct managed_entry entry = {.ordinal = ordinal,
                                            .payload = {slab, slab->data, size}};
        managed_tail_put(&tail, &entry, pool);
        rt_slab_drop(slab);
    }
    cr_expect_gt(tail.count, 900);
    cr_expect_lt(all.bytes, tail.bytes + tail.bytes / 4);
    for (uint64_t ordinal = COUNT; managed_tail_find(&tail, ordinal); ordinal--) {
        const struct rt_slice payload = managed_tail_find(&tail, ordinal)->payload;
        cr_assert_eq(payload.size, ordinal % 500 == 1 ? 0 : SIZE);
        size_t same = 0;
        while (same < payload.size && payload.data[same] == (uint8_t)ordinal) same++;
        cr_assert_eq(same, payload.size);
    }
    managed_tail_fini(&tail);
    cr_expect_eq(all.bytes, 0);
    rt_slab_pool_free(pool);
}

Test(managed_tail, the_ring_buffer_shrinks_with_the_cache) {
    static const uint8_t body[64];
    struct managed_entry entry = {.payload = rt_slice_static(RT_BYTES(body, sizeof(body)))};
    tail = (struct managed_tail){.bytes_max = 100 * sizeof(body)};
    for (entry.ordinal = 1; entry.ordinal <= 3000; entry.ordinal++) {
        managed_tail_put(&tail, &entry, NULL);
        managed_tail_grow(&tail, 1);
    }
    cr_assert_eq(tail.count, 1600);
    while (managed_tail_shrink(&tail)) continue;
    cr_assert_eq(tail.count, 100);
    cr_expect_lt(tail.capacity, 4 * tail.count);
    for (uint64_t ordinal = 2901; ordinal <= 3000; ordinal++)
        cr_assert_eq(managed_tail_find(&tail, ordinal)->ordinal, ordinal);
    managed_tail_fini(&tail);
}
