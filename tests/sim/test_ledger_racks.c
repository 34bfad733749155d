// Placement of replicas in racks and isolation groups, and how auto-recovery moves replicas of
// ledgers that are in too few racks.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/ledger/recoverer.h"

enum { ENTRIES = 3 };

static void on_record(struct meta_record_op *op, rt_err err) {
    (void)op;
    tester_end(err);
}

static void racks_act(struct tester *self) {
    meta_record_create(self->access.records, &self->record, RT_BYTES_LITERAL("/bookies"),
                       self->racks, on_record);
}

static void racks_write_act(struct tester *self) {
    meta_record_write(self->access.records, &self->record, RT_BYTES_LITERAL("/bookies"),
                      self->racks, -1, on_record);
}

static void spread_act(struct tester *self) {
    ledger_client_spread(self->access.ledgers, &self->spread);
    tester_end(RT_OK);
}

static bool is_in(struct rt_bytes bookie, const char *digits) {
    return strchr(digits, bookie.data[1]) != NULL;
}

// Creates 20 ledgers with two replicas. Counts those that have exactly one replica on the bookies
// whose numbers are in `digits`.
static unsigned spread_count(const char *digits) {
    unsigned count = 0;
    for (unsigned i = 0; i < 20; i++) {
        const struct rt_bytes *bookies =
            tester_metadata(tester_ledger_make(0, true))->segments[0].bookies;
        count += is_in(bookies[0], digits) != is_in(bookies[1], digits);
    }
    return count;
}

#define AT(bookie, rack) "\"b" bookie ":3181\":{\"rack\":\"" rack "\"}"

Test(ledger_racks, new_ledgers_have_replicas_in_two_racks_also_after_racks_were_reassigned) {
    recoverer_world_start();
    tester.racks = RT_BYTES_LITERAL("{\"default\":{" AT("1", "/r1") "," AT("2", "/r1") "," AT(
        "3", "/r1") "," AT("4", "/r2") "," AT("5", "/r2") "}}");
    cr_assert_eq(tester_act(racks_act), RT_OK);
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    cr_expect_eq(spread_count("123"), 20);
    tester.racks = RT_BYTES_LITERAL("{\"default\":{" AT("1", "/r1") "," AT("2", "/r2") "," AT(
        "3", "/r2") "," AT("4", "/r2") "," AT("5", "/r2") "}}");
    cr_assert_eq(tester_act(racks_write_act), RT_OK);
    rt_sim_run_for(world.sim, RT_NS_PER_S);
    cr_expect_eq(spread_count("1"), 20);
    recoverer_world_end();
}

Test(ledger_racks, with_one_rack_ledgers_are_created_unless_racks_are_enforced) {
    recoverer_world_start();
    tester.racks = RT_BYTES_LITERAL("{\"default\":{" AT("1", "/r1") "," AT("2", "/r1") "," AT(
        "3", "/r1") "," AT("4", "/r1") "},\"iso\":{" AT("5", "/r2") "," AT("1", "/r1") "}}");
    cr_assert_eq(tester_act(racks_act), RT_OK);
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    tester.spread = (struct ledger_spread){.isolation_groups = "other, iso"};
    cr_assert_eq(tester_act(spread_act), RT_OK);
    cr_expect_eq(spread_count("1"), 20, "isolation group iso has only b1 and b5");
    cr_expect_eq(spread_count("5"), 20);
    rt_sim_crash(world.sim_nodes[4], RT_SIM_POWER_LOSS);
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
    tester.spread = (struct ledger_spread){.racks_min = 2};
    cr_assert_eq(tester_act(spread_act), RT_OK);
    cr_expect_eq(spread_count("5"), 0);
    tester.spread.enforces_racks = true;
    cr_assert_eq(tester_act(spread_act), RT_OK);
    cr_expect_eq(tester_act(tester_create_act), RT_EUNREACHABLE);
    recoverer_world_end();
}

// Bookies b1, b2 and b3 are in rack /r1, b4 and b5 in /r2.
static const char two_racks[] = "{\"default\":{" AT("1", "/r1") "," AT("2", "/r1") "," AT(
    "3", "/r1") "," AT("4", "/r2") "," AT("5", "/r2") "}}";

enum { OLD = 20 };

// Counts the ledgers whose replicas are both in the same rack.
static unsigned in_one_rack(const int64_t old[OLD]) {
    unsigned count = 0;
    for (unsigned i = 0; i < OLD; i++) {
        const struct rt_bytes *bookies = tester_metadata(old[i])->segments[0].bookies;
        count += is_in(bookies[0], "123") == is_in(bookies[1], "123");
    }
    return count;
}

// Creates ledgers and assigns racks afterwards. Returns how many ledgers are in one rack only.
static unsigned racks_set_late(int64_t old[OLD]) {
    recoverer_world_start();
    for (unsigned i = 0; i < OLD; i++) old[i] = tester_ledger_make(ENTRIES, true);
    tester.racks = rt_bytes_of(two_racks);
    cr_assert_eq(tester_act(racks_act), RT_OK);
    unsigned count = in_one_rack(old);
    cr_assert(count > 0 && count < OLD);
    return count;
}

Test(ledger_racks, the_placement_check_counts_ledgers_in_one_rack_and_moves_nothing_by_default) {
    int64_t old[OLD];
    unsigned count = racks_set_late(old);
    recoverer.placement.interval_ms = 3600000;
    rt_sim_start(recoverer.node);
    rt_sim_run_for(world.sim, 60 * RT_NS_PER_S);
    cr_expect_eq(recoverer.autorecovery.placement.stats.checks, 1);
    cr_expect_eq(recoverer.autorecovery.placement.stats.ledgers, count);
    cr_expect_eq(in_one_rack(old), count, "no replica was moved");
    recoverer_world_end();
}

static void on_node(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    (void)op, (void)reply;
    tester_end(err);
}

// Creates the metadata of a ledger that nobody may read.
static void unreadable_act(struct tester *self) {
    static struct meta_client_op op;
    const struct proto_zk_acl acl = {
        .perms = PROTO_ZK_PERM_ADMIN,
        .id = {.scheme = RT_BYTES_LITERAL("world"), .id = RT_BYTES_LITERAL("anyone")}};
    meta_client_create(self->access.meta, &op, RT_BYTES_LITERAL("/ledgers/00/0000/L0050"),
                       (struct rt_bytes){0}, 0, &(struct proto_zk_acls){.items = &acl, .count = 1},
                       on_node);
}

Test(ledger_racks, the_placement_check_skips_a_ledger_whose_metadata_it_may_not_read) {
    int64_t old[OLD];
    unsigned count = racks_set_late(old);
    cr_assert_eq(tester_act(unreadable_act), RT_OK);
    recoverer.placement.interval_ms = 3600000;
    rt_sim_start(recoverer.node);
    rt_sim_run_for(world.sim, 60 * RT_NS_PER_S);
    cr_expect_eq(recoverer.autorecovery.placement.stats.checks, 1);
    cr_expect_eq(recoverer.autorecovery.placement.stats.ledgers, count);
    recoverer_world_end();
}

Test(ledger_racks, the_placement_check_spreads_ledgers_from_one_rack_over_two_if_it_may_repair) {
    int64_t old[OLD];
    unsigned count = racks_set_late(old);
    recoverer.placement = (struct placement_check_options){.interval_ms = 60000, .repairs = true};
    rt_sim_start(recoverer.node);
    rt_sim_run_for(world.sim, 180 * RT_NS_PER_S);
    cr_expect_eq(in_one_rack(old), 0);
    for (unsigned i = 0; i < OLD; i++) {
        cr_expect_eq(tester_copies_missing(old[i]), 0);
        cr_expect(!tester_is_marked(old[i]));
    }
    cr_expect_eq(recoverer.autorecovery.replicator.stats.copied.spread, count);
    cr_expect_eq(recoverer.autorecovery.placement.stats.ledgers, 0,
                 "the last check found no ledger in one rack");
    recoverer_world_end();
}

Test(ledger_racks, secondary_isolation_groups_are_used_while_primary_groups_lack_bookies) {
    recoverer_world_start();
    tester.racks =
        RT_BYTES_LITERAL("{\"other\":{" AT("2", "/r1") "," AT("3", "/r1") "},\"own\":{" AT(
            "1", "/r1") "," AT("5", "/r2") "},\"second\":{" AT("4", "/r1") "}}");
    cr_assert_eq(tester_act(racks_act), RT_OK);
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    tester.spread =
        (struct ledger_spread){.isolation_groups = "own", .secondary_isolation_groups = "second"};
    cr_assert_eq(tester_act(spread_act), RT_OK);
    cr_expect_eq(spread_count("1"), 20);
    cr_expect_eq(spread_count("5"), 20);
    rt_sim_crash(world.sim_nodes[4], RT_SIM_POWER_LOSS);
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
    cr_expect_eq(spread_count("1"), 20);
    cr_expect_eq(spread_count("4"), 20);
    recoverer_world_end();
}

// Pulsar's brokers store the bookie affinity group of a namespace with its ledgers.
Test(ledger_racks, auto_recovery_places_replicas_in_the_isolation_groups_of_the_ledger) {
    recoverer_world_start();
    tester.racks = RT_BYTES_LITERAL("{\"own\":{" AT("1", "/r") "," AT("2", "/r") "," AT(
        "3", "/r") "},\"other\":{" AT("4", "/r") "," AT("5", "/r") "}}");
    cr_assert_eq(tester_act(racks_act), RT_OK);
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    tester.custom = (struct proto_ledger_custom){
        RT_BYTES_LITERAL("EnsemblePlacementPolicyConfig"),
        RT_BYTES_LITERAL(
            "{\"policyClass\":\"IsolatedBookieEnsemblePlacementPolicy\",\"properties\":{"
            "\"secondaryIsolationBookieGroups\":null,"
            "\"isolationBookieGroups\":\"own\"}}")};
    int64_t old[OLD];
    for (unsigned i = 0; i < OLD; i++) old[i] = tester_ledger_make(ENTRIES, true);
    rt_sim_start(recoverer.node);
    rt_sim_crash(world.sim_nodes[0], RT_SIM_POWER_LOSS);
    rt_sim_run_for(world.sim, 60 * RT_NS_PER_S);
    for (unsigned i = 0; i < OLD; i++) {
        const struct rt_bytes *bookies = tester_metadata(old[i])->segments[0].bookies;
        cr_expect(is_in(bookies[0], "23") && is_in(bookies[1], "23"), "ledger %u", i);
        cr_expect_eq(tester_copies_missing(old[i]), 0);
    }
    recoverer_world_end();
}
