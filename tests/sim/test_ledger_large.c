// Entries that are larger than the caches of a bookie and than a record of its journal.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/ledger/recoverer.h"

enum { LARGE = 7 << 20, ABOVE_JOURNAL = 17 << 20, SMALL_FRAME = 64 << 10, ADDS_MAX = 4 };

static struct {
    size_t size;  // of the next entry
    struct ledger_add adds[ADDS_MAX];
    unsigned begun, stored;
    ledger_add_done_fn *done;  // NULL: adds must succeed
    rt_err err;
} large;

static void on_added(struct ledger_add *add, rt_err err) {
    (void)add;
    cr_assert_eq(err, RT_OK, "%s", rt_err_name(err));
    large.stored++;
}

// The bytes of an entry are its size modulo 251.
static void begin_act(struct tester *self) {
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(self->access.loop), large.size, NULL);
    struct rt_slice payload = {slab, slab->data, large.size};
    memset(slab->data, (int)(large.size % 251), large.size);
    tester_end(ledger_append(self->ledger, &large.adds[large.begun++], payload,
                             large.done ? large.done : on_added));
    rt_slice_drop(&payload);
}

static void add_begin(size_t size) {
    large.size = size;
    cr_assert_eq(tester_act(begin_act), RT_OK);
}

static bool are_stored(struct rt_sim_condition *condition) {
    (void)condition;
    return large.stored == large.begun;
}

static void adds_await(void) {
    cr_assert(
        rt_sim_run_until(world.sim, &(struct rt_sim_condition){are_stored}, 60 * RT_NS_PER_S));
}

static void on_read(struct ledger_read *read, rt_err err) {
    const struct rt_slice payload = err ? (struct rt_slice){0} : read->entries[0].payload;
    if (!err && (payload.size != large.size || payload.data[payload.size - 1] != large.size % 251))
        err = RT_ECORRUPT;
    ledger_read_fini(read);
    tester_end(err);
}

static void read_act(struct tester *self) {
    self->range = (struct ledger_read){.first = self->entry, .count_max = ADDS_MAX};
    ledger_read(self->ledger, &self->range, on_read);
}

static void recover_act(struct tester *self) {
    if (self->ledger) ledger_free(self->ledger);
    self->open.ledger = NULL;
    ledger_open(self->access.ledgers, &self->open, self->id, (struct rt_bytes){0}, LEDGER_RECOVER,
                tester_opened);
}

static void bookies_restart(int64_t frame_size) {
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        rt_sim_crash(world.sim_nodes[i], RT_SIM_POWER_LOSS);
        world.bookies[i].frame_size = frame_size;
        rt_sim_start(world.sim_nodes[i]);
    }
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
}

// The first entry is stored by a flush, later ones directly.
Test(large_entries, survive_a_power_loss_and_are_recovered_and_copied_under_a_lower_limit) {
    static const size_t sizes[][ADDS_MAX] = {{ABOVE_JOURNAL}, {100, LARGE, 200, LARGE + 1}};
    for (unsigned run = 0; run < 2; run++) {
        memset(&large, 0, sizeof(large));
        recoverer_world_start_seeded(run + 1);
        int64_t id = tester_ledger_make(0, false);
        for (unsigned i = 0; i < ADDS_MAX && sizes[run][i]; i++) {
            add_begin(sizes[run][i]);
            adds_await();
        }
        bookies_restart(1 << 20);
        tester.id = id;
        cr_assert_eq(tester_act(recover_act), RT_OK, "%s", tester.open.why.text);
        cr_assert_eq(ledger_last_confirmed(tester.ledger), (int64_t)large.stored - 1);
        for (tester.entry = 0; tester.entry < large.stored; tester.entry++) {
            large.size = sizes[run][tester.entry];
            cr_assert_eq(tester_act(read_act), RT_OK);
        }
        tester_copies_lose(id, 0);
        rt_sim_start(recoverer.node);
        for (unsigned s = 0; s < 60 && tester_is_marked(id); s++)
            rt_sim_run_for(world.sim, RT_NS_PER_S);
        cr_assert_not(tester_is_marked(id));
        cr_assert_eq(tester_copies_missing(id), 0);
        recoverer_world_end();
    }
}

// No other bookie could take the place of one that fails.
Test(large_entries, are_recovered_although_their_own_connections_are_dead) {
    recoverer_world_start();
    tester.shape = (struct ledger_shape){WORLD_BOOKIES, 2, 2};
    tester.id = tester_ledger_make(0, false);
    add_begin(BOOKIES_BULK_BYTES);
    adds_await();
    bookies_restart(0);
    cr_assert_eq(tester_act(recover_act), RT_OK, "%s", tester.open.why.text);
    cr_expect_eq(ledger_last_confirmed(tester.ledger), 0);
    recoverer_world_end();
}

static void on_ended(struct ledger_add *add, rt_err err) {
    (void)add;
    large.err = err;
    large.stored++;
}

// The ledger begins on any two bookies, but only `able` of the five take the entry.
static rt_err add_among_small_bookies(uint64_t seed, unsigned able) {
    memset(&large, 0, sizeof(large));
    large.done = on_ended;
    recoverer_world_start_seeded(seed);
    for (unsigned i = able; i < WORLD_BOOKIES; i++) {
        rt_sim_crash(world.sim_nodes[i], RT_SIM_POWER_LOSS);
        world.bookies[i].frame_size = SMALL_FRAME;
        rt_sim_start(world.sim_nodes[i]);
    }
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
    tester.id = tester_ledger_make(1, false);
    add_begin(2 * SMALL_FRAME);
    adds_await();
    cr_assert_eq(tester_act(recover_act), RT_OK);
    cr_assert(large.err || ledger_last_confirmed(tester.ledger) == 1);
    recoverer_world_end();
    return large.err;
}

Test(large_entries, move_to_bookies_that_take_them_or_fail_and_leave_a_ledger_that_recovers) {
    for (uint64_t seed = 1; seed <= 3; seed++) {
        cr_assert_eq(add_among_small_bookies(seed, 2), RT_OK);
        cr_assert_eq(add_among_small_bookies(seed, 1), RT_EUNREACHABLE);
    }
}

// Both ledgers are on all bookies. A large entry takes 700 ms on each link.
Test(large_entries, do_not_delay_the_entries_of_another_ledger) {
    recoverer_world_start();
    tester.shape = (struct ledger_shape){WORLD_BOOKIES, 2, 2};
    (void)tester_ledger_make(WORLD_BOOKIES, false);
    struct ledger *small = tester.ledger;
    (void)tester_ledger_make(0, false);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        struct rt_sim_link link = rt_sim_link_get(tester.node, world.sim_nodes[i]);
        link.bytes_per_s = 10 << 20;
        rt_sim_link_set(world.sim, tester.node, world.sim_nodes[i], &link);
    }
    add_begin(LARGE);
    add_begin(LARGE);
    tester.ledger = small;
    while (large.stored < large.begun) {
        uint64_t began_ns = rt_sim_now(world.sim);
        cr_assert_eq(tester_act(tester_add_act), RT_OK);
        cr_assert_lt(rt_sim_now(world.sim) - began_ns, 200 * RT_NS_PER_MS);
    }
    recoverer_world_end();
}
