// Splits of bundles in an ownership table, with a fault at each moment of a split. Afterwards the
// table and the metadata agree: each bundle of the namespace has one owner, and nothing else has.
#include <stdio.h>
#include <string.h>

#include "tests/sim/owners/shared_table.h"

enum { BROKERS = 3, BUNDLES = 32, STEP_US = 1500, SPLIT_MS = 45, QUIET_MS = 15000 };

static struct shared_table_split asked;
static bool is_answered;
static rt_err answer;

static void on_split(struct broker_split *split, rt_err err) {
    (void)split;
    is_answered = true;
    answer = err;
}

// The owner of the bundle splits it in halves. Returns the owner.
static unsigned split_begin(unsigned bundle) {
    uint32_t width = UINT32_MAX / bundle_count + 1, low = width * bundle;
    unsigned owner = owner_of(hash_in(bundle), 0);
    is_answered = false;
    asked = (struct shared_table_split){.range = {low, low + width ? low + width : UINT32_MAX},
                                        .split.done = on_split};
    shared_table_split(owner, &asked);
    return owner;
}

static bool is_split(void) {
    json_t *bundles = shared_table_bundles();
    struct broker_range found = {0, 0};
    cr_assert(broker_bundle_of(bundles, asked.range.low, &found));
    json_decref(bundles);
    return found.high != asked.range.high;
}

static void table_open(uint64_t seed) {
    bundle_count = BUNDLES;
    shared_table_use();
    stage_open(seed, BROKERS);
    for (unsigned i = 0; i < bundle_count; i++) (void)owner_of(hash_in(i), i % BROKERS);
}

// THE TESTS

Test(owners_split, topics_stay_open_and_the_parts_have_the_same_owner) {
    table_open(1);
    unsigned owner = split_begin(5);
    run(SPLIT_MS);
    cr_assert(is_answered);
    cr_expect_eq(answer, RT_OK);
    cr_expect(is_split());
    cr_expect_eq(owner_of(asked.range.low, 0), owner);
    cr_expect_eq(owner_of(asked.middle, 0), owner);
    cr_expect_eq(brokers[owner].evictions, 0);
    shared_table_expect(BROKERS, 0);
    world_close(&world);
}

// Every other time the rows that the broker wrote last get lost.
Test(owners_split, a_broker_can_be_killed_at_each_step) {
    unsigned count = 0;
    table_open(2);
    for (unsigned step = 0; step < BUNDLES; step++) {
        unsigned owner = split_begin(step);
        rt_sim_run_for(world.sim, (uint64_t)step * STEP_US * 1000);
        if (step % 2) shared_table_lose(owner);
        rt_sim_crash(brokers[owner].node, RT_SIM_KILL);
        run(QUIET_MS);
        rt_sim_start(brokers[owner].node);
        run(1000);
        shared_table_expect(BROKERS, step);
        count += is_split();
    }
    cr_expect_gt(count, 0);
    cr_expect_lt(count, BUNDLES);
    world_close(&world);
}

Test(owners_split, the_metadata_can_be_away_at_each_step) {
    struct rt_sim_node *meta;
    table_open(3);
    meta = world.nodes[0].sim_node;
    for (unsigned step = 0; step < BUNDLES; step++) {
        split_begin(step);
        rt_sim_run_for(world.sim, (uint64_t)step * STEP_US * 1000);
        rt_sim_crash(meta, RT_SIM_KILL);
        run(step % 2 ? 1000 : 6000);  // sessions of 4 s go on, or end
        if (!rt_sim_is_running(meta)) rt_sim_start(meta);
        run(QUIET_MS);
        cr_expect(is_answered);
        cr_expect_eq(answer, RT_OK, "%s", rt_err_name(answer));
        cr_expect(is_split());
        shared_table_expect(BROKERS, step);
    }
    world_close(&world);
}

// A RECORD WITHOUT ROOM for another boundary

// Fills the record up, nearly to the largest request that the metadata servers take.
static void record_fill(void) {
    enum { SIZE = PROTO_ZK_FRAME_SIZE_MAX - 50 };  // the request has 47 other bytes
    static char padding[SIZE];
    json_t *bundles = shared_table_bundles(),
           *record = json_pack("{s:O, s:s}", "bundles", bundles, "x", "");
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    memset(padding, 'x', SIZE - text.size);
    json_object_set_new(record, "x", json_string(padding));
    rt_buf_clear(&text);
    rt_json_print(record, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    record_write("/admin/local-policies/t/n", (const char *)text.data);
    rt_buf_fini(&text);
    json_decref(record);
    json_decref(bundles);
}

Test(owners_split, a_bundle_stays_whole_if_the_boundaries_cannot_be_stored) {
    stage_request_size = PROTO_ZK_FRAME_SIZE_MAX;
    table_open(4);
    record_fill();
    unsigned owner = split_begin(3);
    run(QUIET_MS);
    cr_assert(is_answered);
    cr_expect_eq(answer, RT_ETOOBIG, "%s", rt_err_name(answer));
    cr_expect(!is_split());
    cr_expect_eq(owner_of(asked.range.low, 0), owner);
    cr_expect_eq(brokers[owner].evictions, 0);
    shared_table_expect(BROKERS, 0);
    world_close(&world);
}

// Also rows without an owner, which shared_table_expect leaves out.
static void rows_expect(unsigned step) {
    json_t *bundles = shared_table_bundles();
    for (const struct broker_unit_row *row = shared_table_of(0)->rows; row; row = row->hh.next) {
        struct broker_range range = {0, 0};
        cr_assert(broker_range_parse(strrchr(row->name, '/') + 1, &range));
        cr_expect(broker_bundles_have(bundles, &range), "step %u: %s has a row", step, row->name);
    }
    json_decref(bundles);
}

Test(owners_split, a_failed_split_leaves_no_row_of_a_part_although_removals_get_lost) {
    stage_request_size = PROTO_ZK_FRAME_SIZE_MAX;
    table_open(4);
    record_fill();
    for (unsigned lost = 1; lost <= 4; lost++) {
        shared_table_lose_removals(lost);
        unsigned owner = split_begin(lost);
        run(8 * QUIET_MS);
        cr_expect_eq(answer, RT_ETOOBIG, "%s", rt_err_name(answer));
        cr_expect_eq(owner_of(asked.range.low, 0), owner);
        rows_expect(lost);
        shared_table_expect(BROKERS, lost);
    }
    world_close(&world);
}

Test(owners_split, a_failed_split_leaves_no_row_of_a_part_although_its_broker_is_killed) {
    stage_request_size = PROTO_ZK_FRAME_SIZE_MAX;
    table_open(7);
    record_fill();
    for (unsigned step = 0; step < BUNDLES; step += 2) {
        unsigned owner = split_begin(step);
        rt_sim_run_for(world.sim, (uint64_t)step * STEP_US * 1000);
        if (step % 4) shared_table_lose(owner);
        rt_sim_crash(brokers[owner].node, RT_SIM_KILL);
        run(QUIET_MS);
        rt_sim_start(brokers[owner].node);
        run(1000);
        cr_expect(!is_split());
        rows_expect(step);
        shared_table_expect(BROKERS, step);
    }
    world_close(&world);
}

Test(owners_split, the_bundles_of_a_deleted_namespace_have_no_owner) {
    table_open(5);
    split_begin(3);
    record_write("/admin/policies/t/n", "{\"deleted\":true}");
    run(QUIET_MS);
    const struct broker_unit_row *row = shared_table_of(0)->rows;
    for (; row; row = row->hh.next)
        cr_expect_eq(row->unit.state, BROKER_UNIT_FREE, "%s", row->name);
    world_close(&world);
}

// TWO LOAD MANAGERS

static void (*use_table)(struct process *broker);

static void made_mixed(struct process *broker) {
    if (broker == &brokers[1]) use_table(broker);
}

// Each of them reads the registrations only after it has registered itself.
Test(owners_split, of_two_brokers_with_different_load_managers_one_has_to_end) {
    shared_table_use();
    use_table = broker_made;
    broker_made = made_mixed;
    stage_open(6, 2);
    cr_expect_neq(brokers[0].conflicts > 0, brokers[1].conflicts > 0);
    world_close(&world);
}

// It reads the records of several others in one turn.
Test(owners_split, a_broker_that_has_to_end_is_told_once) {
    shared_table_use();
    use_table = broker_made;
    broker_made = made_mixed;
    stage_open(8, 5);
    cr_expect_eq(brokers[1].conflicts, 1);
    world_close(&world);
}
