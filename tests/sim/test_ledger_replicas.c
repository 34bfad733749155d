// Replicas that look sound but are not: they lack entries without knowing it, are slow, or silent.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/ledger/recoverer.h"

enum { ENTRIES = 12, NOWHERE = -1 };

static struct rt_sim_node *member(int64_t ledger, unsigned slot) {
    const struct proto_ledger_metadata *metadata = tester_metadata(ledger);
    struct rt_bytes id = metadata->segments[metadata->segment_count - 1].bookies[slot];
    return world.sim_nodes[id.data[1] - '1'];
}

static void delay(struct rt_sim_node *bookie, uint64_t ms) {
    const struct rt_sim_link link = {.latency_min_ns = ms * RT_NS_PER_MS,
                                     .latency_max_ns = ms * RT_NS_PER_MS};
    rt_sim_link_set(world.sim, bookie, tester.node, &link);
}

static void free_act(struct tester *self) {
    ledger_free(self->ledger);
    tester_end(RT_OK);
}

// LOST ENTRIES

static void on_written(struct bookies_op *op, enum bookies_result result,
                       const struct bookies_answer *answer) {
    (void)op;
    (void)answer;
    tester_end(result ? RT_EIO : RT_OK);
}

static void on_read(struct bookies_op *op, enum bookies_result result,
                    const struct bookies_answer *answer) {
    const struct proto_ledger_metadata *metadata = tester.store.metadata;
    struct proto_ledger_keys keys;
    if (result) return tester_end(RT_ENOTFOUND);
    proto_ledger_keys_make(&keys, metadata->digest, metadata->password);
    const struct bookies_request add = {.kind = PROTO_BK_ADD,
                                        .ledger = tester.id,
                                        .entry = tester.entry,
                                        .key = keys.master,
                                        .parts = &answer->body,
                                        .part_count = 1};
    bookies_send(tester.access.bookies, op, tester.to, &add, on_written);
}

static void copy_act(struct tester *self) {
    const struct bookies_request read = {
        .kind = PROTO_BK_READ, .ledger = self->id, .entry = self->entry};
    bookies_send(self->access.bookies, &self->read, self->from, &read, on_read);
}

// Leaves the bookie in this slot without the entries from `first` to `last`. Returns how many of
// them it had.
static unsigned entries_lose(int64_t ledger, unsigned slot, int64_t first, int64_t last) {
    unsigned lost = 0;
    char from[16];
    struct rt_bytes id = tester_metadata(ledger)->segments[0].bookies[slot];
    snprintf(from, sizeof(from), "%.*s", (int)id.size, (const char *)id.data);
    tester_copies_lose(ledger, slot);
    tester_metadata(ledger);  // for the password
    tester.from = rt_bytes_of(from);
    for (tester.entry = 0; tester.entry < ENTRIES; tester.entry++) {
        if (!(ledger_write_set(&tester.shape, tester.entry) & ledger_slot_bit(slot))) continue;
        if (tester.entry >= first && tester.entry <= last)
            lost++;
        else
            cr_assert_eq(tester_act(copy_act), RT_OK);
    }
    return lost;
}

static void recover_act(struct tester *self) {
    ledger_open(self->access.ledgers, &self->open, self->id, self->store.metadata->password,
                LEDGER_RECOVER, tester_opened);
}

static int64_t open_ledger_make(struct ledger_shape shape) {
    recoverer_world_start();
    tester.shape = shape;
    int64_t ledger = tester_ledger_make(ENTRIES, false);
    cr_assert_eq(tester_act(free_act), RT_OK);
    return ledger;
}

static void recovered_expect(int64_t ledger) {
    cr_assert_eq(tester_act(recover_act), RT_OK, "%s", tester.open.why.text);
    cr_assert_eq(tester_act(free_act), RT_OK);
    cr_expect_eq(tester_metadata(ledger)->last_entry, ENTRIES - 1);
    recoverer_world_end();
}

Test(replicas, a_bookie_that_has_lost_its_last_entries_does_not_end_the_ledger) {
    static const struct ledger_shape shapes[] = {{2, 2, 2}, {3, 2, 2}, {3, 3, 3}};
    for (unsigned i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
        for (int64_t first = 0; first < ENTRIES; first++) {
            int64_t ledger = open_ledger_make(shapes[i]);
            entries_lose(ledger, 0, first, ENTRIES);
            delay(member(ledger, 1), 1500);
            recovered_expect(ledger);
        }
    }
}

Test(replicas, a_ledger_is_recovered_while_one_of_its_two_bookies_is_silent) {
    for (unsigned slot = 0; slot < 2; slot++) {
        int64_t ledger = open_ledger_make((struct ledger_shape){2, 2, 2});
        rt_sim_crash(member(ledger, slot), RT_SIM_POWER_LOSS);
        recovered_expect(ledger);
    }
}

// A bookie that loses power closes no connection.
static void power_cycle(struct rt_sim_node *bookie) {
    rt_sim_crash(bookie, RT_SIM_POWER_LOSS);
    rt_sim_start(bookie);
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
}

Test(replicas, a_ledger_is_recovered_although_the_connections_to_its_bookies_are_dead) {
    for (unsigned size = 1; size <= 2; size++) {
        int64_t ledger = open_ledger_make((struct ledger_shape){size, size, size});
        for (unsigned slot = 0; slot < size; slot++) power_cycle(member(ledger, slot));
        recovered_expect(ledger);
    }
}

// The second slot lacks an entry, too, unless `second` is NOWHERE.
static void holes_run(struct ledger_shape shape, bool closes, int64_t first, int64_t second) {
    recoverer_world_start();
    tester.shape = shape;
    int64_t ledger = tester_ledger_make(ENTRIES, closes);
    if (!closes) cr_assert_eq(tester_act(free_act), RT_OK);
    unsigned elsewhere = (shape.ensemble_size - shape.write_quorum) * ENTRIES;
    struct rt_sim_node *former = member(ledger, 0);
    unsigned lost = entries_lose(ledger, 0, first, first);
    if (second != NOWHERE) {
        rt_sim_crash(former, RT_SIM_KILL);  // it has all entries, so it must not get the other slot
        rt_sim_run_for(world.sim, 30 * RT_NS_PER_S);
        lost += entries_lose(ledger, 1, second, second);
    }
    if (closes) cr_assert_eq(tester_copies_missing(ledger), elsewhere + lost);
    rt_sim_start(recoverer.node);
    for (unsigned i = 0; i < 120 && tester_is_marked(ledger); i++)
        rt_sim_run_for(world.sim, RT_NS_PER_S);
    cr_expect(!tester_is_marked(ledger));
    cr_expect_eq(tester_metadata(ledger)->last_entry, ENTRIES - 1);
    cr_expect_eq(tester_copies_missing(ledger), elsewhere, "entry %d", (int)first);
    recoverer_world_end();
}

Test(replicas, the_check_finds_any_missing_entry) {
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        holes_run((struct ledger_shape){2, 2, 2}, true, entry, NOWHERE);
        holes_run((struct ledger_shape){3, 2, 2}, true, entry, NOWHERE);
    }
    holes_run((struct ledger_shape){2, 2, 2}, false, 5, NOWHERE);
}

Test(replicas, two_replicas_that_lack_different_entries_repair_each_other) {
    holes_run((struct ledger_shape){2, 2, 2}, true, 3, 7);
}

static void on_record(struct meta_record_op *op, rt_err err) {
    (void)op;
    tester_end(err);
}

static void reports_act(struct tester *self) {
    struct rt_bytes path = RT_BYTES_LITERAL("/ledgers" META_DAMAGE_PATH);
    meta_record_read(self->access.records, &self->record, path, &self->arena, NULL, on_record);
}

Test(replicas, an_entry_that_no_replica_has_is_reported_as_lost) {
    char expected[64];
    recoverer_world_start();
    tester.shape = (struct ledger_shape){1, 1, 1};
    int64_t ledger = tester_ledger_make(ENTRIES, true);
    entries_lose(ledger, 0, 5, 5);
    rt_sim_start(recoverer.node);
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    cr_expect(tester_is_marked(ledger));
    cr_assert_eq(tester_act(reports_act), RT_OK);
    snprintf(expected, sizeof(expected), " lost %lld 5 5\t", (long long)ledger);
    cr_expect(memmem(tester.record.data.data, tester.record.data.size, expected, strlen(expected)));
    recoverer_world_end();
}

// SLOW BOOKIES

static void add_for(unsigned seconds) {
    for (unsigned i = 0; i < 2 * seconds; i++) {
        cr_assert_eq(tester_act(tester_add_act), RT_OK);
        rt_sim_run_for(world.sim, 10 * RT_NS_PER_MS);
    }
}

static void ledger_end(int64_t ledger, size_t segments) {
    cr_expect_eq(tester_metadata(ledger)->segment_count, segments);
    cr_assert_eq(tester_act(free_act), RT_OK);
    recoverer_world_end();
}

Test(replicas, a_slow_bookie_is_replaced_and_gets_no_new_ledgers) {
    recoverer_world_start();
    int64_t ledger = tester_ledger_make(1, false);
    struct rt_sim_node *slow = member(ledger, 1);
    delay(slow, 500);
    add_for(20);
    cr_expect_neq(member(ledger, 1), slow);
    cr_expect_eq(tester_metadata(ledger)->segment_count, 2);
    for (unsigned i = 0; i < 10; i++) {
        cr_assert_eq(tester_act(free_act), RT_OK);
        ledger = tester_ledger_make(1, false);
        cr_expect(member(ledger, 0) != slow && member(ledger, 1) != slow);
    }
    ledger_end(ledger, 1);
}

Test(replicas, bookies_stay_if_all_are_slow) {
    recoverer_world_start();
    int64_t ledger = tester_ledger_make(1, false);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) delay(world.sim_nodes[i], 500);
    add_for(60);
    ledger_end(ledger, 1);
}

Test(replicas, a_slow_bookie_stays_if_there_is_no_other) {
    recoverer_world_start();
    tester.shape = (struct ledger_shape){WORLD_BOOKIES, WORLD_BOOKIES, WORLD_BOOKIES};
    int64_t ledger = tester_ledger_make(1, false);
    delay(member(ledger, 1), 500);
    add_for(60);
    ledger_end(ledger, 1);
}

Test(replicas, a_slow_bookie_stays_while_the_metadata_are_away) {
    recoverer_world_start();
    int64_t ledger = tester_ledger_make(1, false);
    delay(member(ledger, 1), 500);
    rt_sim_crash(world.service.sim_node, RT_SIM_KILL);
    add_for(60);
    rt_sim_start(world.service.sim_node);
    ledger_end(ledger, 1);
}

// SILENT BOOKIES. All times are simulated.

enum { LEDGERS = 20, SPECULATIVE_MS = 2000 };

static bool names(int64_t ledger, const struct rt_sim_node *bookie) {
    return member(ledger, 0) == bookie || member(ledger, 1) == bookie;
}

// Cuts the client off from a bookie, which stays registered, and lets one request time out.
static struct rt_sim_node *silence(int64_t ledger, unsigned slot) {
    struct rt_sim_node *bookie = member(ledger, slot);
    rt_sim_cut(world.sim, tester.node, bookie);
    tester.from = tester_metadata(ledger)->segments[0].bookies[slot];
    cr_assert_neq(tester_act(copy_act), RT_OK);
    return bookie;
}

static unsigned new_ledgers_on(const struct rt_sim_node *bookie) {
    unsigned count = 0;
    for (unsigned i = 0; i < LEDGERS; i++) count += names(tester_ledger_make(0, true), bookie);
    return count;
}

static uint64_t act_ms(void (*act)(struct tester *self)) {
    uint64_t begin_ns = rt_sim_now(world.sim);
    cr_assert_eq(tester_act(act), RT_OK);
    return (rt_sim_now(world.sim) - begin_ns) / RT_NS_PER_MS;
}

Test(replicas, a_silent_bookie_gets_no_new_ledgers_until_it_answers) {
    recoverer_world_start();
    struct rt_sim_node *silent = silence(tester_ledger_make(1, true), 0);
    cr_expect_eq(new_ledgers_on(silent), 0);
    rt_sim_run_for(world.sim, 600 * RT_NS_PER_S);
    cr_expect_eq(new_ledgers_on(silent), 0);
    rt_sim_heal_all(world.sim);
    rt_sim_run_for(world.sim, 15 * RT_NS_PER_S);
    cr_expect_gt(new_ledgers_on(silent), 0);
    recoverer_world_end();
}

Test(replicas, a_silent_bookie_is_used_if_there_is_no_other) {
    recoverer_world_start();
    silence(tester_ledger_make(1, true), 0);
    tester.shape = (struct ledger_shape){WORLD_BOOKIES, 3, 2};
    int64_t ledger = tester_ledger_make(ENTRIES, false);
    add_for(600);
    ledger_end(ledger, 1);
}

Test(replicas, an_idle_ledger_replaces_a_silent_bookie_without_a_timeout_of_its_own) {
    recoverer_world_start();
    int64_t ledger = tester_ledger_make(1, false);
    silence(ledger, 0);
    cr_expect_lt(act_ms(tester_add_act), BOOKIES_CALL_TIMEOUT_MS);
    ledger_end(ledger, 2);
}

static void on_range(struct ledger_read *range, rt_err err) {
    ledger_read_fini(range);
    tester_end(err);
}

static void range_act(struct tester *self) {
    self->range = (struct ledger_read){.count_max = 1};
    ledger_read(self->ledger, &self->range, on_range);
}

Test(replicas, a_read_asks_a_silent_bookie_last) {
    for (unsigned slot = 0; slot < 2; slot++) {
        recoverer_world_start();
        int64_t ledger = tester_ledger_make(1, false);
        silence(ledger, slot);
        cr_expect_lt(act_ms(range_act), SPECULATIVE_MS);
        rt_sim_crash(member(ledger, !slot), RT_SIM_KILL);
        rt_sim_heal_all(world.sim);
        cr_expect_eq(tester_act(range_act), RT_OK);
        ledger_end(ledger, 1);
    }
}

Test(replicas, a_recovery_waits_once_for_a_silent_bookie) {
    int64_t ledger = open_ledger_make((struct ledger_shape){2, 2, 2});
    silence(ledger, 0);
    rt_sim_run_for(world.sim, 30 * RT_NS_PER_S);
    uint64_t ms = act_ms(recover_act);
    cr_expect_geq(ms, BOOKIES_CALL_TIMEOUT_MS, "it may have entries that the other has lost");
    cr_expect_lt(ms, 2 * BOOKIES_CALL_TIMEOUT_MS);
    cr_expect_eq(tester_metadata(ledger)->last_entry, ENTRIES - 1);
    rt_sim_heal_all(world.sim);
    rt_sim_run_for(world.sim, 15 * RT_NS_PER_S);
    cr_expect_eq(tester_copies_missing(ledger), 0);
    ledger_end(ledger, 2);
}
