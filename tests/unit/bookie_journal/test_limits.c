// Limits of the queue, batches, large and tiny records, reuse of segments, and invalid calls.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/digest/crc32c.h"
#include "tests/sim/machine/disk_world.h"
#include "tests/unit/bookie_journal/fixture.h"

struct limits {
    struct disk_world world;
    struct fixture *fixture;
    struct rt_task closed;
    rt_err err;
    unsigned records;
    enum fixture_kind kind;
    bool is_closed;
};

static void open_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    limits->err = fixture_open(limits->fixture, world->machine, rt_machine_loop(world->machine, 0));
}

static void append_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    (void)world;
    limits->err = RT_OK;
    for (unsigned i = 0; i < limits->records && !limits->err; i++)
        limits->err = fixture_append(limits->fixture, limits->kind);
}

static void force_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    (void)world;
    limits->err = fixture_force(limits->fixture);
    cr_assert_eq(limits->fixture->forces_answered, 0, "done before the call returned");
}

static void checkpoint_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    (void)world;
    fixture_checkpoint(limits->fixture);
}

static void on_closed(struct rt_task *task) {
    rt_container_of(task, struct limits, closed)->is_closed = true;
}

static void close_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    (void)world;
    rt_task_init(&limits->closed, on_closed, "test.closed");
    bookie_journal_close(limits->fixture->journal, &limits->closed);
}

static void run(struct limits *limits, void (*piece)(struct disk_world *, void *)) {
    disk_world_run(&limits->world, piece, limits);
}

static void append(struct limits *limits, unsigned records) {
    limits->records = records;
    run(limits, append_piece);
}

static void settle(struct limits *limits) {
    while (limits->fixture->answered < limits->fixture->next)
        cr_assert(rt_sim_step(limits->world.sim));
}

static void open_journal(struct limits *limits) {
    run(limits, open_piece);
    cr_assert_eq(limits->err, RT_OK, "%s", limits->fixture->why.text);
}

static size_t size_tiny(uint64_t number) {
    return number % 5;
}

static struct limits *limits_new(void) {
    struct limits *limits = calloc(1, sizeof(*limits));
    disk_world_open(&limits->world, 1);
    limits->fixture = fixture_new("data/journal");
    limits->fixture->options.segment_bytes = 1 << 20;
    limits->fixture->size_of = size_tiny;
    return limits;
}

static void end(struct limits *limits) {
    cr_assert_null(limits->fixture->wrong, "%s", limits->fixture->wrong);
    disk_world_close(&limits->world);
    free(limits->fixture);
    free(limits);
}

static struct bookie_journal_stats stats_of(const struct limits *limits) {
    return bookie_journal_stats(limits->fixture->journal);
}

static void power_loss(struct limits *limits) {
    disk_world_losses(&limits->world, 1000000, 0);
    disk_world_crash(&limits->world, RT_SIM_POWER_LOSS);
    open_journal(limits);
}

Test(bookie_journal_limits, appends_of_one_turn_become_one_write) {
    struct limits *limits = limits_new();
    open_journal(limits);
    append(limits, 500);
    cr_assert_eq(stats_of(limits).batches, 0);
    settle(limits);
    cr_assert_eq(stats_of(limits).batches, 1);
    cr_assert_eq(stats_of(limits).appends, 500);
    cr_assert_eq(stats_of(limits).queued_bytes, 0);
    end(limits);
}

Test(bookie_journal_limits, appends_during_a_write_become_one_write) {
    struct limits *limits = limits_new();
    open_journal(limits);
    append(limits, 1);
    for (unsigned i = 0; i < 5; i++) append(limits, 3);
    cr_assert_eq(limits->fixture->answered, 1, "a test that takes no virtual time");
    settle(limits);
    cr_assert_leq(stats_of(limits).batches, 3);
    end(limits);
}

Test(bookie_journal_limits, thousands_of_tiny_records_are_replayed) {
    struct limits *limits = limits_new();
    open_journal(limits);
    append(limits, 50000);
    settle(limits);
    power_loss(limits);
    cr_assert_eq(limits->fixture->count, 50000);
    end(limits);
}

static size_t size_huge(uint64_t number) {
    return number % 2 ? (16 << 20) - 12 : (5 << 20) + 77;
}

Test(bookie_journal_limits, records_of_sixteen_megabytes_are_replayed) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_huge;
    open_journal(limits);
    for (unsigned i = 0; i < 4; i++) {
        append(limits, 1);
        settle(limits);
    }
    cr_assert_eq(stats_of(limits).batches, 4);
    power_loss(limits);
    cr_assert_eq(limits->fixture->count, 4);
    power_loss(limits);
    cr_assert_eq(limits->fixture->count, 4);
    end(limits);
}

static size_t size_thousand(uint64_t number) {
    (void)number;
    return 1000 - 16;
}

Test(bookie_journal_limits, a_full_queue_refuses_appends_until_it_has_drained) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_thousand;
    limits->fixture->options.queue_bytes_max = 100 * 1000;
    open_journal(limits);
    append(limits, 1000);
    cr_assert_eq(limits->err, RT_EBUSY);
    cr_assert_eq(limits->fixture->next, 101);
    cr_assert_eq(stats_of(limits).queued_bytes, 100 * 1000);
    cr_assert_eq(limits->fixture->drains, 0);
    settle(limits);
    cr_assert_eq(limits->fixture->drains, 1);
    append(limits, 100);
    cr_assert_eq(limits->err, RT_OK);
    settle(limits);
    cr_assert_eq(limits->fixture->drains, 1, "nobody was refused");
    end(limits);
}

Test(bookie_journal_limits, a_record_larger_than_the_queue_is_accepted_alone) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_huge;
    limits->fixture->options.queue_bytes_max = 1000;
    open_journal(limits);
    append(limits, 2);
    cr_assert_eq(limits->err, RT_EBUSY);
    cr_assert_eq(limits->fixture->next, 2);
    settle(limits);
    cr_assert_eq(limits->fixture->drains, 1);
    append(limits, 1);
    cr_assert_eq(limits->err, RT_OK);
    settle(limits);
    end(limits);
}

// DEFERRED, FORCED, NOT SYNCED

static void check_deferred(struct limits *limits, bool is_forced, uint64_t wait_ns) {
    uint64_t kept = limits->fixture->next;
    limits->kind = FIXTURE_DEFERRED;
    append(limits, 10);
    settle(limits);
    cr_assert_eq(limits->fixture->durable, kept, "a deferred record waited for its sync");
    if (is_forced) {
        run(limits, force_piece);
        while (!limits->fixture->forces_answered) cr_assert(rt_sim_step(limits->world.sim));
    }
    rt_sim_run_for(limits->world.sim, wait_ns);
    power_loss(limits);
    bool survives = is_forced || wait_ns;
    cr_assert_eq(limits->fixture->next, survives ? kept + 10 : kept);
}

Test(bookie_journal_limits, deferred_records_are_durable_after_a_force_or_a_second) {
    struct limits *limits = limits_new();
    open_journal(limits);
    check_deferred(limits, false, 0);
    check_deferred(limits, true, 0);
    check_deferred(limits, false, 2 * RT_NS_PER_S);
    end(limits);
}

Test(bookie_journal_limits, without_syncs_records_are_durable_after_a_force_or_a_second) {
    struct limits *limits = limits_new();
    limits->fixture->options.sync = false;
    limits->fixture->acks_lie = true;
    open_journal(limits);
    check_deferred(limits, false, 0);
    check_deferred(limits, true, 0);
    check_deferred(limits, false, 2 * RT_NS_PER_S);
    end(limits);
}

Test(bookie_journal_limits, a_force_of_an_idle_journal_completes) {
    struct limits *limits = limits_new();
    open_journal(limits);
    run(limits, force_piece);
    while (!limits->fixture->forces_answered) cr_assert(rt_sim_step(limits->world.sim));
    cr_assert_eq(stats_of(limits).batches, 0);
    end(limits);
}

// CLOSING

Test(bookie_journal_limits, closing_writes_and_syncs_all_appended_records) {
    struct limits *limits = limits_new();
    open_journal(limits);
    limits->kind = FIXTURE_DEFERRED;
    append(limits, 700);
    run(limits, close_piece);
    while (!limits->is_closed) cr_assert(rt_sim_step(limits->world.sim));
    cr_assert_eq(limits->fixture->acked, 701);
    power_loss(limits);
    cr_assert_eq(limits->fixture->count, 700);
    end(limits);
}

static void append_after_close_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    close_piece(world, argument);
    limits->err = fixture_append(limits->fixture, FIXTURE_PLAIN);
}

Test(bookie_journal_limits, a_closing_journal_refuses_appends) {
    struct limits *limits = limits_new();
    open_journal(limits);
    run(limits, append_after_close_piece);
    cr_assert_eq(limits->err, RT_ECLOSED);
    while (!limits->is_closed) cr_assert(rt_sim_step(limits->world.sim));
    end(limits);
}

static void second_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    struct bookie_journal *second = NULL;
    limits->err = bookie_journal_open_now(world->machine, rt_machine_loop(world->machine, 0),
                                          &limits->fixture->options, (struct bookie_mark){0, 0},
                                          &second, &limits->fixture->why);
}

Test(bookie_journal_limits, a_journal_cannot_be_opened_twice) {
    struct limits *limits = limits_new();
    open_journal(limits);
    run(limits, second_piece);
    cr_assert_eq(limits->err, RT_ELOCKED);
    end(limits);
}

// REPLAY AND REUSE

Test(bookie_journal_limits, an_error_of_the_callback_ends_the_replay) {
    struct limits *limits = limits_new();
    open_journal(limits);
    append(limits, 20);
    settle(limits);
    disk_world_crash(&limits->world, RT_SIM_KILL);
    limits->fixture->stop_at = 11;
    limits->fixture->replay_stop = RT_EBUSY;
    run(limits, open_piece);
    cr_assert_eq(limits->err, RT_EBUSY);
    cr_assert_eq(limits->fixture->count, 10);
    cr_assert_not_null(strstr(limits->fixture->why.text, "record 11"));
    struct bookie_mark reached = bookie_journal_end(limits->fixture->journal);
    cr_assert_eq(bookie_mark_compare(reached, limits->fixture->at_last), 0);
    end(limits);
}

Test(bookie_journal_limits, repeated_starts_without_records_use_no_more_space) {
    struct limits *limits = limits_new();
    open_journal(limits);
    append(limits, 20);
    settle(limits);
    uint64_t segments = 0;
    for (unsigned i = 0; i < 12; i++) {
        rt_sim_run_for(limits->world.sim, RT_NS_PER_S);
        power_loss(limits);
        cr_assert_eq(limits->fixture->count, 20);
        if (i == 2) segments = stats_of(limits).segments + stats_of(limits).spare_segments;
    }
    cr_assert_leq(stats_of(limits).segments + stats_of(limits).spare_segments, segments);
    end(limits);
}

static size_t size_large(uint64_t number) {
    return 100000 + number % 1000;
}

Test(bookie_journal_limits, a_limited_number_of_released_segments_is_kept_for_reuse) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_large;
    limits->fixture->options.spare_max = 2;
    open_journal(limits);
    for (unsigned i = 0; i < 100; i++) {
        append(limits, 1);
        settle(limits);
    }
    cr_assert_gt(stats_of(limits).segments, 8);
    cr_assert_gt(stats_of(limits).bytes_since_release, 100 * 100000);
    run(limits, checkpoint_piece);
    rt_sim_run_for(limits->world.sim, RT_NS_PER_S);
    cr_assert_eq(stats_of(limits).segments, 1);
    // The next burst would need the surplus again, so it is removed only after a while.
    cr_assert_gt(stats_of(limits).spare_segments, 7);
    rt_sim_run_for(limits->world.sim, 100 * RT_NS_PER_S);
    cr_assert_eq(stats_of(limits).spare_segments, 2);
    cr_assert_eq(stats_of(limits).bytes_since_release, 0);
    // Old content of reused segments is never replayed.
    for (unsigned i = 0; i < 25; i++) {
        append(limits, 1);
        settle(limits);
    }
    power_loss(limits);
    cr_assert_eq(limits->fixture->first, 101);
    cr_assert_eq(limits->fixture->count, 25);
    end(limits);
}

Test(bookie_journal_limits, a_limit_of_zero_keeps_no_released_segment) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_large;
    limits->fixture->options.spare_max = 0;
    open_journal(limits);
    for (unsigned round = 0; round < 2; round++) {
        while (stats_of(limits).segments < 5) {
            append(limits, 1);
            settle(limits);
        }
        run(limits, checkpoint_piece);
        rt_sim_run_for(limits->world.sim, 100 * RT_NS_PER_S);
        cr_assert_eq(stats_of(limits).spare_segments, 0);
    }
    end(limits);
}

static uint64_t directory_bytes;

static void directory_measure(struct disk_world *world, void *argument) {
    struct rt_dir_listing listing;
    (void)argument;
    cr_assert_eq(rt_dir_list_now(world->machine, "data/journal", &listing, NULL), RT_OK);
    directory_bytes = 0;
    for (size_t i = 0; i < listing.count; i++) directory_bytes += listing.entries[i].size;
    rt_dir_listing_fini(&listing);
}

Test(bookie_journal_limits, surplus_segments_are_freed_in_small_steps) {
    enum { SEGMENT = 8 << 20, STEP = 2 << 20 };
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_large;
    limits->fixture->options.segment_bytes = SEGMENT;
    limits->fixture->options.spare_max = 1;
    open_journal(limits);
    while (stats_of(limits).segments < 5) {
        append(limits, 5);
        settle(limits);
    }
    run(limits, checkpoint_piece);
    rt_sim_run_for(limits->world.sim, 29 * RT_NS_PER_S);
    cr_assert_eq(stats_of(limits).spare_segments, 3);
    run(limits, directory_measure);
    uint64_t with_surplus = directory_bytes;
    for (unsigned i = 0; i < 500; i++) {
        uint64_t before = directory_bytes;
        rt_sim_run_for(limits->world.sim, 10 * RT_NS_PER_MS);
        run(limits, directory_measure);
        cr_assert_leq(before - directory_bytes, STEP);
    }
    cr_assert_eq(with_surplus - directory_bytes, 2 * SEGMENT);
    end(limits);
}

// RECORDS THAT THE CALLER KEEPS

enum { KEPT_MAX = 2000, KEPT_SIZE = 30000, KEPT_MEMORY = 12 << 20 };  // the memory: three areas

static struct {
    struct rt_slice slice;
    uint32_t crc;
} kept[KEPT_MAX];
static unsigned kept_count;

static size_t size_kept(uint64_t number) {
    return KEPT_SIZE + number % 7;
}

static void keep_piece(struct disk_world *world, void *argument) {
    struct limits *limits = argument;
    (void)world;
    for (unsigned i = 0; i < limits->records; i++) {
        cr_assert_eq(fixture_append(limits->fixture, FIXTURE_PLAIN), RT_OK);
        struct rt_slice record = bookie_journal_last_record(limits->fixture->journal);
        if (!record.slab) continue;
        kept[kept_count].slice = rt_slice_hold(record);
        kept[kept_count++].crc = rt_crc32c(0, rt_slice_bytes(record));
    }
}

static void drop_piece(struct disk_world *world, void *argument) {
    (void)world;
    (void)argument;
    while (kept_count > 0) {
        kept_count--;
        cr_assert_eq(rt_crc32c(0, rt_slice_bytes(kept[kept_count].slice)), kept[kept_count].crc);
        rt_slice_drop(&kept[kept_count].slice);
    }
}

// Batches of changing size, some of which outgrow the rest of their area.
static void keep_many(struct limits *limits) {
    for (unsigned i = 0; i < 40; i++) {
        limits->records = i % 3 ? 2 : 33;
        run(limits, keep_piece);
        settle(limits);
    }
}

static struct rt_slab_stats slabs_of(const struct limits *limits) {
    return rt_slab_pool_stats(rt_loop_slabs(rt_machine_loop(limits->world.machine, 0)));
}

Test(bookie_journal_limits, kept_records_stay_intact_and_their_memory_is_limited) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_kept;
    open_journal(limits);
    keep_many(limits);
    cr_assert(kept_count > KEPT_MEMORY / KEPT_SIZE * 3 / 4, "%u", kept_count);
    cr_assert_leq(slabs_of(limits).in_use_bytes, KEPT_MEMORY);
    run(limits, drop_piece);
    uint64_t acked = limits->fixture->acked;
    power_loss(limits);
    cr_assert_null(fixture_check(limits->fixture, acked));
    end(limits);
}

Test(bookie_journal_limits, memory_of_dropped_records_is_used_again_and_freed_when_idle) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_kept;
    open_journal(limits);
    keep_many(limits);
    run(limits, drop_piece);
    uint64_t taken = slabs_of(limits).taken;
    keep_many(limits);
    cr_assert(kept_count > KEPT_MEMORY / KEPT_SIZE * 3 / 4, "%u", kept_count);
    cr_assert_eq(slabs_of(limits).taken, taken);
    run(limits, drop_piece);
    rt_sim_run_for(limits->world.sim, 20 * RT_NS_PER_S);
    cr_assert_eq(slabs_of(limits).in_use_bytes, 0);
    end(limits);
}

Test(bookie_journal_limits, memory_that_is_filled_again_over_seconds_is_kept_meanwhile) {
    struct limits *limits = limits_new();
    limits->fixture->size_of = size_kept;
    open_journal(limits);
    keep_many(limits);
    run(limits, drop_piece);
    uint64_t taken = slabs_of(limits).taken;
    limits->records = 33;
    for (unsigned i = 0; i < 30; i++) {  // 4.3 MB/s, and a flush after each 10 MB
        run(limits, keep_piece);
        settle(limits);
        rt_sim_run_for(limits->world.sim, 230 * RT_NS_PER_MS);
        if (i % 10 == 9) run(limits, drop_piece);
    }
    cr_assert_eq(slabs_of(limits).taken, taken);
    end(limits);
}
