// The budget of the disk for background work.
#include <criterion/criterion.h>

#include "bookie/server/store/pace.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/loop.h"
#include "tests/unit/bookie_store/fixture.h"

#define MS RT_NS_PER_MS

// One add in each millisecond. Returns the time after the last.
static uint64_t adds_note(struct bookie_pace *pace, uint64_t now_ns, unsigned count,
                          uint64_t took_ns) {
    while (count--) bookie_pace_record_add(pace, now_ns += MS, took_ns);
    return now_ns;
}

Test(bookie_store_pace, work_does_not_wait_while_there_are_no_adds) {
    struct bookie_pace pace = {.sharers = 1};
    uint64_t now_ns = adds_note(&pace, 0, 100, MS) + 2 * RT_NS_PER_S;
    bookie_pace_spend(&pace, now_ns - 10 * MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), 0);
    cr_assert_eq(bookie_pace_write_bytes(&pace, now_ns), SIZE_MAX);
}

Test(bookie_store_pace, all_kinds_of_work_together_get_a_quarter_of_the_time) {
    struct bookie_pace pace = {.sharers = 1};
    uint64_t now_ns = adds_note(&pace, 0, 100, MS);
    bookie_pace_spend(&pace, now_ns - 2 * MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), 6 * MS);
    bookie_pace_spend(&pace, now_ns - MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), 9 * MS);
}

Test(bookie_store_pace, stores_on_one_disk_divide_the_budget) {
    struct bookie_pace pace = {.sharers = 4};
    uint64_t now_ns = adds_note(&pace, 0, 100, MS);
    bookie_pace_spend(&pace, now_ns - MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), 15 * MS);
}

Test(bookie_store_pace, work_gives_way_to_slow_adds_but_never_stops) {
    struct bookie_pace pace = {.sharers = 1};
    uint64_t now_ns = adds_note(&pace, adds_note(&pace, 0, 1000, MS), 20, 5 * MS);
    bookie_pace_spend(&pace, now_ns - 2 * MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), 30 * MS);
    bookie_pace_spend(&pace, now_ns - 900 * MS, now_ns);
    cr_assert_eq(bookie_pace_wait_ns(&pace, now_ns), RT_NS_PER_S);
}

Test(bookie_store_pace, adds_that_stay_slow_become_usual) {
    struct bookie_pace pace = {.sharers = 1};
    uint64_t now_ns = adds_note(&pace, adds_note(&pace, 0, 1000, MS), 5000, 5 * MS);
    cr_assert(bookie_pace_is_slow(&pace, now_ns));
    cr_assert_not(bookie_pace_is_slow(&pace, adds_note(&pace, now_ns, 30000, 5 * MS)));
}

// A FLUSH BESIDE STEADY ADDS

static struct fixture fixture;
static struct rt_timer next_add;

static void on_next_add(struct rt_timer *timer) {
    (void)timer;
    fixture_done(&fixture, RT_OK);
}

static void add_ended(struct fixture *self) {
    (void)bookie_store_record_add_latency(self->store, MS / 2, false);
    rt_timer_init(&next_add, self->store->loop, on_next_add, "test.add");
    rt_timer_after(&next_add, MS);
}

Test(bookie_store_pace, a_flush_that_keeps_up_with_the_adds_writes_in_small_steps) {
    size_t largest = 0;
    fixture_init_sim(&fixture, 1);
    fixture.options.write_cache_bytes = 32 << 20;
    fixture.options.file_bytes_max = 1 << 30;
    fixture.options.flush_ms = 10000;
    fixture.options.compress = false;
    fixture.body_size = 8 << 10;
    fixture_open(&fixture);
    for (int64_t entry = 0; !fixture.flushed; entry++) {
        cr_assert_eq(fixture_put(&fixture, 1, entry, 0), RT_OK);
        for (fixture_start(&fixture, add_ended); !fixture.is_done;) {
            cr_assert(rt_sim_step(fixture.world.sim));
            if (fixture.store->flush.part.size > largest) largest = fixture.store->flush.part.size;
        }
    }
    fixture_fini(&fixture);
    cr_assert_eq(largest, 256 << 10, "%zu", largest);
}
