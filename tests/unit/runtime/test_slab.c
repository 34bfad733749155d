#include <criterion/criterion.h>
#include <pthread.h>
#include <string.h>

#include "runtime/huge_memory.h"
#include "runtime/loop_internal.h"
#include "tests/lib/hand_machine.h"

Test(runtime_slab, a_slab_has_the_requested_capacity_and_is_charged_with_its_header) {
    static const size_t sizes[] = {0, 1, 1024, 1025, 4096, 65536, 65537, 262144, 262145, 5 << 20};
    struct rt_slab_pool *pool = rt_slab_pool_new(1 << 20);
    struct rt_budget budget;
    rt_budget_init(&budget, "test", 1 << 20);
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct rt_slab *slab = rt_slab_get(pool, sizes[i], &budget);
        cr_assert_geq(slab->capacity, sizes[i]);
        memset(slab->data, 1, slab->capacity);
        cr_assert_eq(rt_budget_used(&budget), rt_slab_charge_size(sizes[i]));
        cr_assert_gt(rt_slab_charge_size(sizes[i]), slab->capacity,
                     "the charge includes the slab's header");
        cr_assert_eq(rt_slab_pool_stats(pool).in_use_bytes, rt_slab_charge_size(sizes[i]));
        rt_slab_drop(slab);
        cr_assert_eq(rt_budget_used(&budget), 0);
    }
    rt_slab_pool_free(pool);
}

Test(runtime_slab, a_trim_frees_all_unused_slabs) {
    struct rt_slab_pool *pool = rt_slab_pool_new(1 << 20);
    struct rt_slab *own = rt_slab_get(pool, 1000, NULL), *foreign = rt_slab_get(pool, 1000, NULL);
    rt_slab_drop(foreign);
    rt_slab_pool_enter(pool);
    rt_slab_drop(own);
    cr_assert_gt(rt_slab_pool_stats(pool).free_bytes, 0);
    rt_slab_pool_trim(pool);
    cr_assert_eq(rt_slab_pool_stats(pool).free_bytes, 0);
    rt_slab_drop(rt_slab_get(pool, 1000, NULL));
    cr_assert_eq(rt_slab_pool_stats(pool).recycled, 0);
    rt_slab_pool_free(pool);
}

Test(runtime_slab, a_slab_is_released_when_its_last_slice_is_dropped) {
    struct rt_slab_pool *pool = rt_slab_pool_new(1 << 20);
    struct rt_budget budget;
    rt_budget_init(&budget, "test", 1 << 20);
    struct rt_slab *slab = rt_slab_get(pool, 1000, &budget);
    memcpy(slab->data, "0123456789", 10);
    struct rt_slice whole = rt_slice_of_slab(slab, 0, 10);
    rt_slab_drop(slab);
    struct rt_slice part = rt_slice_sub(whole, 3, 4);
    struct rt_slice again = rt_slice_hold(part);
    rt_slice_drop(&whole);
    cr_assert_null(whole.slab);
    cr_assert(rt_bytes_equal(rt_slice_bytes(part), RT_BYTES_LITERAL("3456")));
    rt_slice_drop(&part);
    cr_assert_gt(rt_budget_used(&budget), 0);
    cr_assert(rt_bytes_equal(rt_slice_bytes(again), RT_BYTES_LITERAL("3456")));
    rt_slice_drop(&again);
    rt_slice_drop(&again);  // dropping an empty slice is harmless
    cr_assert_eq(rt_budget_used(&budget), 0);
    cr_assert_geq(budget.peak_bytes, 1000);
    rt_slab_pool_free(pool);
}

Test(runtime_slab, static_and_empty_slices_need_no_slab) {
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct rt_slice text = rt_slice_static(RT_BYTES_LITERAL("static"));
    struct rt_slice sub = rt_slice_sub(text, 2, 4);
    cr_assert(rt_bytes_equal(rt_slice_bytes(sub), RT_BYTES_LITERAL("atic")));
    struct rt_slice none = rt_slice_copy(pool, NULL, RT_BYTES(NULL, 0));
    cr_assert_null(none.slab);
    struct rt_slice none_sub = rt_slice_sub(none, 0, 0);
    cr_assert_eq(none_sub.size, 0);
    rt_slice_drop(&text);
    rt_slice_drop(&sub);
    rt_slice_drop(&none);
    rt_slab_pool_free(pool);
}

Test(runtime_slab, a_copied_slice_does_not_keep_the_original_slab) {
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct rt_budget large, small;
    rt_budget_init(&large, "large", 1 << 20);
    rt_budget_init(&small, "small", 1 << 20);
    struct rt_slab *slab = rt_slab_get(pool, RT_SLAB_256K, &large);
    memcpy(slab->data, "keep", 4);
    struct rt_slice copy = rt_slice_copy(pool, &small, RT_BYTES(slab->data, 4));
    rt_slab_drop(slab);
    cr_assert_eq(rt_budget_used(&large), 0);
    cr_assert_eq(rt_budget_used(&small), rt_slab_charge_size(4));
    cr_assert(rt_bytes_equal(rt_slice_bytes(copy), RT_BYTES_LITERAL("keep")));
    rt_slice_drop(&copy);
    rt_slab_pool_free(pool);
}

Test(runtime_slab, a_freed_pool_exists_until_its_last_slab_is_dropped) {
    struct rt_slab_pool *pool = rt_slab_pool_new(1 << 20);
    struct rt_slab *first = rt_slab_get(pool, 100, NULL), *last = rt_slab_get(pool, 100000, NULL);
    rt_slab_drop(rt_slab_get(pool, 100, NULL));
    rt_slab_pool_free(pool);
    rt_slab_drop(first);
    memset(last->data, 1, last->capacity);
    rt_slab_drop(last);  // the address sanitizer reports a pool that is freed too early or never
}

static struct hand_machine hand;

enum { TAKEN = 40 };
static struct rt_slab *taken[TAKEN];

static void take_run(struct rt_task *task) {
    (void)task;
    struct rt_loop *loop = rt_loop_current();
    for (unsigned i = 0; i < TAKEN; i++) taken[i] = rt_slab_get(rt_loop_slabs(loop), 4000, NULL);
}

static void drop_run(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < TAKEN; i++) rt_slab_drop(taken[i]);
}

Test(runtime_slab, slabs_dropped_on_the_pools_loop_are_reused) {
    hand_machine_init(&hand, 1);
    struct rt_task task;
    for (unsigned round = 0; round < 10; round++) {
        hand_in_turn(&hand, take_run, &task);
        hand_in_turn(&hand, drop_run, &task);
    }
    struct rt_slab_stats stats = rt_slab_pool_stats(rt_loop_slabs(hand_loop(&hand, 0)));
    cr_assert_eq(stats.taken, 10 * TAKEN);
    cr_assert_eq(stats.recycled, 9 * TAKEN);
    cr_assert_eq(stats.foreign_returns, 0);
    cr_assert_eq(stats.in_use_bytes, 0);
    cr_assert_eq(stats.free_bytes, TAKEN * rt_slab_charge_size(4000));
    hand_machine_fini(&hand);
}

Test(runtime_slab, slabs_dropped_on_another_loop_return_to_their_pool) {
    hand_machine_init(&hand, 2);
    struct rt_task task;
    for (unsigned round = 0; round < 10; round++) {
        hand_in_turn(&hand, take_run, &task);
        rt_task_init(&task, drop_run, "drop");
        rt_post(hand_loop(&hand, 1), &task);
        hand_turn(&hand, 1);
    }
    struct rt_slab_stats stats = rt_slab_pool_stats(rt_loop_slabs(hand_loop(&hand, 0)));
    cr_assert_eq(stats.recycled, 9 * TAKEN);
    cr_assert_eq(stats.foreign_returns, 10 * TAKEN);
    cr_assert_eq(rt_slab_pool_stats(rt_loop_slabs(hand_loop(&hand, 1))).taken, 0);
    hand_machine_fini(&hand);
}

Test(runtime_slab, a_pool_keeps_free_slabs_only_up_to_its_limit) {
    enum { FREE_MAX = 20000, COUNT = 50 };
    struct rt_slab_pool *pool = rt_slab_pool_new(FREE_MAX);
    struct rt_slab *slabs[COUNT];
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < COUNT; i++) slabs[i] = rt_slab_get(pool, 1000, NULL);
        for (unsigned i = 0; i < COUNT; i++) rt_slab_drop(slabs[i]);
        cr_assert_leq(rt_slab_pool_stats(pool).free_bytes, FREE_MAX);
    }
    rt_slab_pool_free(pool);
}

// One thread takes slabs from a pool, writes to them and hands them on. Other threads check and
// drop them at the same time.
enum { EXCHANGE_SLOTS = 64, EXCHANGES = 30000, DROPPERS = 3 };

struct exchange {
    _Atomic(struct rt_slab *) slots[EXCHANGE_SLOTS];
    atomic_bool ended;
    atomic_uint wrong;
};

static void exchange_check_and_drop(struct exchange *x, struct rt_slab *slab) {
    for (size_t i = 1; i < 100; i++) {
        if (slab->data[i] != slab->data[0]) atomic_fetch_add(&x->wrong, 1);
    }
    rt_slab_drop(slab);
}

static void *exchange_drop(void *argument) {
    struct exchange *x = argument;
    for (unsigned i = 0; !atomic_load(&x->ended); i++) {
        struct rt_slab *slab = atomic_exchange(&x->slots[i % EXCHANGE_SLOTS], NULL);
        if (slab) exchange_check_and_drop(x, slab);
    }
    return NULL;
}

Test(runtime_slab, slabs_passed_between_threads_are_never_handed_out_twice) {
    static struct exchange x;
    struct rt_slab_pool *pool = rt_slab_pool_new(1 << 20);
    struct rt_budget budget;
    rt_budget_init(&budget, "test", 1 << 20);
    pthread_t threads[DROPPERS];
    for (unsigned i = 0; i < DROPPERS; i++) pthread_create(&threads[i], NULL, exchange_drop, &x);
    for (unsigned i = 0; i < EXCHANGES; i++) {
        struct rt_slab *slab = rt_slab_get(pool, i % 3 ? 1000 : 5000, &budget);
        memset(slab->data, (int)(i % 251), 100);
        struct rt_slab *old = atomic_exchange(&x.slots[i % EXCHANGE_SLOTS], slab);
        if (old) exchange_check_and_drop(&x, old);
    }
    rt_slab_pool_free(pool);
    atomic_store(&x.ended, true);
    for (unsigned i = 0; i < DROPPERS; i++) pthread_join(threads[i], NULL);
    for (unsigned i = 0; i < EXCHANGE_SLOTS; i++) {
        if (x.slots[i]) exchange_check_and_drop(&x, x.slots[i]);
    }
    cr_assert_eq(atomic_load(&x.wrong), 0);
    cr_assert_eq(rt_budget_used(&budget), 0);
}

// BUDGETS

Test(runtime_slab, a_budget_refuses_or_counts_charges_beyond_its_limit) {
    struct rt_budget budget;
    rt_budget_init(&budget, "test", 100);
    cr_assert(rt_budget_try_charge(&budget, 100));
    cr_assert_not(rt_budget_try_charge(&budget, 1));
    rt_budget_charge(&budget, 50);
    cr_assert_not(rt_budget_try_charge(&budget, 0), "the budget is exceeded");
    rt_budget_release(&budget, 50);
    cr_assert(rt_budget_try_charge(&budget, 0));
    cr_assert_not(rt_budget_try_charge(&budget, SIZE_MAX));
    rt_budget_release(&budget, 100);
    cr_assert_eq(rt_budget_used(&budget), 0);
    cr_assert_eq(budget.peak_bytes, 150);
}

static unsigned woken;

static void wake_run(struct rt_task *task) {
    (void)task;
    woken++;
}

static void start(struct rt_budget *budget, unsigned loop_count) {
    hand_machine_init(&hand, loop_count);
    rt_budget_init(budget, "test", 100);
    woken = 0;
}

Test(runtime_slab, tasks_that_wait_for_a_budget_run_once_when_a_quarter_of_it_is_free) {
    struct rt_budget budget;
    start(&budget, HAND_LOOPS_MAX);
    struct rt_task wakes[HAND_LOOPS_MAX];
    rt_budget_charge(&budget, 100);
    for (unsigned i = 0; i < HAND_LOOPS_MAX; i++) {
        rt_task_init(&wakes[i], wake_run, "wake");
        rt_budget_wait(&budget, hand_loop(&hand, i), &wakes[i]);
    }
    rt_budget_release(&budget, 24);
    hand_settle(&hand);
    cr_assert_eq(woken, 0, "76 of 100 are still used");
    rt_budget_release(&budget, 1);
    hand_settle(&hand);
    cr_assert_eq(woken, HAND_LOOPS_MAX);
    rt_budget_release(&budget, 75);
    hand_settle(&hand);
    cr_assert_eq(woken, HAND_LOOPS_MAX);
    hand_machine_fini(&hand);
}

Test(runtime_slab, a_task_that_waits_for_a_budget_with_room_runs_in_the_next_turn) {
    struct rt_budget budget;
    start(&budget, 1);
    struct rt_task wake;
    rt_task_init(&wake, wake_run, "wake");
    rt_budget_charge(&budget, 75);
    rt_budget_wait(&budget, hand_loop(&hand, 0), &wake);
    cr_assert_eq(woken, 0, "the task never runs inside rt_budget_wait");
    hand_settle(&hand);
    cr_assert_eq(woken, 1);
    hand_machine_fini(&hand);
}

Test(runtime_slab, a_cancelled_wait_does_not_run_its_task) {
    struct rt_budget budget;
    start(&budget, 1);
    struct rt_loop *loop = hand_loop(&hand, 0);
    struct rt_task wakes[3];
    rt_budget_charge(&budget, 100);
    for (unsigned i = 0; i < 3; i++) {
        rt_task_init(&wakes[i], wake_run, "wake");
        cr_assert_not(rt_budget_forget(&budget, loop, &wakes[i]), "the task does not wait yet");
        rt_budget_wait(&budget, loop, &wakes[i]);
    }
    cr_assert(rt_budget_forget(&budget, loop, &wakes[1]));
    cr_assert_not(rt_budget_forget(&budget, loop, &wakes[1]));
    rt_budget_release(&budget, 100);
    cr_assert_not(rt_budget_forget(&budget, loop, &wakes[0]), "the task is already posted");
    cr_assert_not(rt_budget_forget(&budget, loop, &wakes[2]), "the task is already posted");
    hand_settle(&hand);
    cr_assert_eq(woken, 2);
    cr_assert_not(rt_budget_forget(&budget, loop, &wakes[0]), "it ran");
    hand_machine_fini(&hand);
}

Test(runtime_slab, a_task_can_wait_for_a_budget_repeatedly) {
    struct rt_budget budget;
    start(&budget, 1);
    struct rt_task wake;
    rt_task_init(&wake, wake_run, "wake");
    for (unsigned round = 1; round <= 3; round++) {
        rt_budget_charge(&budget, 100);
        rt_budget_wait(&budget, hand_loop(&hand, 0), &wake);
        rt_budget_release(&budget, 100);
        hand_settle(&hand);
        cr_assert_eq(woken, round);
    }
    hand_machine_fini(&hand);
}

// Whether the slabs are mapped or come from the heap depends on the kernel's settings.
Test(runtime_slab, a_slab_for_huge_pages_is_charged_and_freed_like_any_other) {
    static const size_t sizes[] = {1000, 1 << 20, RT_HUGE_PAGE - sizeof(struct rt_slab),
                                   2 * (size_t)RT_HUGE_PAGE + 1};
    struct rt_slab_pool *pool = rt_slab_pool_new(0);
    struct rt_budget budget;
    rt_budget_init(&budget, "test", 1 << 20);
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct rt_slab *slab = rt_slab_get_huge(pool, sizes[i], &budget);
        cr_assert_geq(slab->capacity, sizes[i]);
        memset(slab->data, 1, slab->capacity);
        cr_assert_eq(rt_budget_used(&budget), rt_slab_charge_size(sizes[i]));
        if (rt_huge_mapped_bytes()) cr_assert_eq((uintptr_t)slab % RT_HUGE_PAGE, 0);
        rt_slab_drop(slab);
        cr_assert_eq(rt_budget_used(&budget), 0);
        cr_assert_eq(rt_huge_mapped_bytes(), 0);
    }
    cr_assert_eq(rt_slab_pool_stats(pool).free_bytes, 0);
    rt_slab_pool_free(pool);
}
