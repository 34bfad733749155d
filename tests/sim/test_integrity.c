// One of five bookies at a time loses acknowledged entries, by a crash without a journal or by bit
// rot. The bookie must not answer "no such entry" for them, because a recovery would then close the
// ledger too early. It copies the entries back from other bookies before the next bookie loses any.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/node/node_internal.h"
#include "tests/lib/seeds.h"
#include "tests/sim/ledger/world.h"

enum { TIMEOUT_S = 600, ROT = 12 };

// A sanitizer makes the simulator many times slower.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { SEEDS = 1, SEEDS_PLANTED = 0, CRASHES = 3 };
#else
enum { SEEDS = 5, SEEDS_PLANTED = 40, CRASHES = 8 };
#endif

static struct world world;
static struct rt_sim_node *writers[WORLD_WRITERS];

static void world_start(const struct world_options *options) {
    memset(&world, 0, sizeof(world));
    world.options = *options;
    world.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = options->seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&world);
    cr_assert(world_found(&world), "%s", rt_sim_failure(world.sim));
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        world_bookie_init(&world, i);
        rt_sim_start(world.sim_nodes[i]);
    }
    for (unsigned i = 0; i < WORLD_WRITERS; i++) {
        world_writer_init(&world, i);
        writers[i] = rt_sim_node_add(world.sim, i ? "w2" : "w1", 1, &world.writers[i].program);
        rt_sim_start(writers[i]);
    }
}

static void auditor_start(void) {
    world_auditor_init(&world, 0);
    rt_sim_start(rt_sim_node_add(world.sim, "a", 1, &world.auditors[0].program));
}

static bool is_checked(struct rt_sim_condition *condition) {
    (void)condition;
    return world.checked_count == world.ledger_count;
}

static void everything_check(void) {
    struct rt_sim_condition checked = {is_checked};
    world.is_ending = true;
    if (!rt_sim_run_until(world.sim, &checked, TIMEOUT_S * RT_NS_PER_S) &&
        !rt_sim_failed(world.sim))
        rt_sim_fail(world.sim, "%u of %u ledgers could be checked", world.checked_count,
                    world.ledger_count);
}

// What the tests need of the status, over all shards.
static struct bookie_upkeep_status status_of(const struct bookie_node *node) {
    struct bookie_upkeep_status all = {.scrubs = UINT64_MAX};
    for (unsigned i = 0; i < node->shard_count; i++) {
        struct bookie_upkeep_status one = bookie_upkeep_status(node->shards[i]->upkeep);
        all.is_in_doubt |= one.is_in_doubt;
        all.fetched_entries += one.fetched_entries;
        all.lost_ranges += one.lost_ranges;
        all.mended_ranges += one.mended_ranges;
        if (one.scrubs < all.scrubs) all.scrubs = one.scrubs;
    }
    return all;
}

struct act {
    struct rt_task task;
    struct bookie_visit visit;
};

static void act_run(struct rt_task *task) {
    struct bookie_visit *visit = &rt_container_of(task, struct act, task)->visit;
    bookie_node_visit(visit->node, visit);
}

static void act_start(struct act *act, struct bookie_node *node,
                      void (*at_shard)(struct bookie_visit *visit, struct bookie_shard *shard)) {
    act->visit = (struct bookie_visit){.at_shard = at_shard, .node = node};
    rt_task_init(&act->task, act_run, "test.act");
    rt_post(node->loop, &act->task);
}

// WITHOUT A JOURNAL

struct recovery {
    struct rt_sim_condition condition;
    const struct world_bookie *bookie;
};

static bool is_whole(struct rt_sim_condition *condition) {
    return world_bookie_is_whole(rt_container_of(condition, struct recovery, condition)->bookie);
}

// Crashes the writers and one bookie, and waits until the bookie has repaired its loss. A running
// writer would replace the bookie at once. Without a writer, the end of the ledger depends on the
// restarted bookie's answers about the last entries. Returns how many entries the bookie fetched.
static uint64_t crash(unsigned victim) {
    struct recovery recovery = {{is_whole}, &world.bookies[victim]};
    for (unsigned i = 0; i < WORLD_WRITERS; i++) {
        rt_sim_crash(writers[i], RT_SIM_KILL);
        rt_sim_start(writers[i]);
    }
    rt_sim_crash(world.sim_nodes[victim], RT_SIM_POWER_LOSS);
    rt_sim_start(world.sim_nodes[victim]);
    if (!rt_sim_run_until(world.sim, &recovery.condition, TIMEOUT_S * RT_NS_PER_S)) {
        if (!rt_sim_failed(world.sim))
            rt_sim_fail(world.sim, "the bookie's check for lost entries does not end");
        return 0;
    }
    return status_of(recovery.bookie->node).fetched_entries;
}

static uint64_t run_without_journal(uint64_t seed, unsigned bugs) {
    uint64_t fetched = 0;
    world_start(&(struct world_options){
        .seed = seed, .no_journal = true, .has_shards = seed % 2, .bookie_bugs = bugs});
    auditor_start();
    rt_sim_run_for(world.sim, 2 * RT_NS_PER_S);
    for (unsigned i = 0; i < CRASHES && !rt_sim_failed(world.sim); i++) {
        rt_sim_run_for(world.sim, rt_random_below(rt_sim_random(world.sim), 2 * RT_NS_PER_S));
        fetched += crash((unsigned)rt_random_below(rt_sim_random(world.sim), WORLD_BOOKIES));
    }
    everything_check();
    return fetched;
}

Test(integrity, a_bookie_restores_entries_lost_in_a_crash_without_journal_from_other_bookies,
     .timeout = 100000, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t fetched = 0, acked = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        fetched += run_without_journal(seed, 0);
        acked += world.acked_count;
        cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.sim));
        rt_sim_free(world.sim);
    }
    cr_assert(acked > 100 && fetched > 0, "%llu acknowledged, %llu fetched",
              (unsigned long long)acked, (unsigned long long)fetched);
}

Test(integrity, a_bookie_that_skips_the_loss_check_is_detected, .timeout = 600) {
    bool is_found = SEEDS_PLANTED == 0;
    for (uint64_t seed = 1; seed <= SEEDS_PLANTED && !is_found; seed++) {
        (void)run_without_journal(seed, BOOKIE_BUG_NO_DOUBT);
        is_found = rt_sim_failed(world.sim);
        rt_sim_free(world.sim);
    }
    cr_assert(is_found);
}

// TORN WRITES

// Returns how many bookies were in doubt after their start.
static unsigned power_loss_of_all(void) {
    unsigned doubts = 0;
    for (unsigned i = 0; i < WORLD_BOOKIES; i++)
        rt_sim_crash(world.sim_nodes[i], RT_SIM_POWER_LOSS);
    for (unsigned i = 0; i < WORLD_WRITERS; i++) {
        rt_sim_crash(writers[i], RT_SIM_KILL);
        rt_sim_start(writers[i]);
    }
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) rt_sim_start(world.sim_nodes[i]);
    rt_sim_run_for(world.sim, 300 * RT_NS_PER_MS);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        const struct bookie_node *node = world.bookies[i].node;
        doubts += node && node->served && status_of(node).is_in_doubt;
    }
    return doubts;
}

Test(integrity, bookies_that_all_have_torn_writes_end_their_doubt_without_an_operator,
     .timeout = 100000, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        unsigned doubts = 0;
        world_start(&(struct world_options){.seed = seed, .has_shards = seed % 2});
        auditor_start();
        for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
            struct rt_sim_disk disk = rt_sim_disk_get(world.sim_nodes[i]);
            disk.lost_per_million = 100000;
            disk.torn_per_million = 900000;
            rt_sim_disk_set(world.sim_nodes[i], &disk);
        }
        for (unsigned round = 0; round < 3; round++) {
            rt_sim_run_for(world.sim, 3 * RT_NS_PER_S);
            doubts += power_loss_of_all();
            for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
                struct recovery recovery = {{is_whole}, &world.bookies[i]};
                cr_assert(rt_sim_run_until(world.sim, &recovery.condition, 30 * RT_NS_PER_S),
                          "seed %llu: %s", (unsigned long long)seed, rt_sim_failure(world.sim));
                cr_assert_eq(rt_damage_log_version(world.bookies[i].node->damage), 0);
            }
        }
        everything_check();
        cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.sim));
        cr_assert_gt(doubts, 0);
        rt_sim_free(world.sim);
    }
}

// AN ACCEPTED LOSS

static void loss_accept(struct bookie_visit *visit, struct bookie_shard *shard) {
    (void)visit;
    cr_assert(bookie_upkeep_accept_loss(shard->upkeep));
}

static bool is_in_doubt(void) {
    const struct bookie_node *node = world.bookies[0].node;
    return node && node->served && status_of(node).is_in_doubt;
}

static bool has_open_end_report(void) {
    struct rt_buf reports = {0};
    (void)rt_damage_log_print(world.bookies[0].node->damage, &reports);
    rt_buf_append(&reports, RT_BYTES("", 1));
    const bool has_report = strstr((const char *)reports.data, "later entries, if there were any");
    rt_buf_fini(&reports);
    return has_report;
}

// Bookie b1 restarts after a crash without a journal, b2 keeps running, and three are lost for
// good. Returns whether b1 reports that the end of an open ledger may be lost.
static bool loss_accept_run(uint64_t seed) {
    struct recovery recovery = {{is_whole}, &world.bookies[0]};
    struct act accept;
    world_start(&(struct world_options){.seed = seed, .no_journal = true, .is_calm = true});
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    for (unsigned i = 0; i < WORLD_WRITERS; i++) rt_sim_crash(writers[i], RT_SIM_KILL);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++)
        if (i != 1) rt_sim_crash(world.sim_nodes[i], RT_SIM_POWER_LOSS);
    rt_sim_start(world.sim_nodes[0]);
    rt_sim_run_for(world.sim, TIMEOUT_S * RT_NS_PER_S);
    cr_assert(is_in_doubt(), "%s", rt_sim_failure(world.sim));
    act_start(&accept, world.bookies[0].node, loss_accept);
    cr_assert(rt_sim_run_until(world.sim, &recovery.condition, TIMEOUT_S * RT_NS_PER_S));
    struct bookie_upkeep_status status = status_of(world.bookies[0].node);
    cr_assert(status.lost_ranges > 0 && status.fetched_entries > 0);
    const bool has_report = has_open_end_report();
    rt_sim_free(world.sim);
    return has_report;
}

// Only some seeds leave b1 with an open ledger whose end the two bookies cannot confirm.
Test(integrity, accepting_a_loss_ends_the_loss_check_although_other_bookies_are_gone,
     .timeout = 600) {
    unsigned reports = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) reports += loss_accept_run(seed);
    cr_assert_gt(reports, 0);
}

// BIT ROT

struct scrubbing {
    struct rt_sim_condition condition;
    struct act act;
    const struct bookie_node *node;
    uint64_t scrubs;
};

static void scrub_start(struct bookie_visit *visit, struct bookie_shard *shard) {
    (void)visit;
    bookie_upkeep_scrub(shard->upkeep);
}

// Returns true if no ledger has damaged entries. Damage that belongs to no known ledger is ignored.
static bool is_clean(const struct bookie_node *node) {
    for (unsigned shard = 0; shard < node->shard_count; shard++) {
        size_t count;
        const struct bookie_damage *damages =
            bookie_upkeep_damages(node->shards[shard]->upkeep, &count);
        for (size_t i = 0; i < count; i++) {
            if (damages[i].ledger >= 0) return false;
        }
    }
    return true;
}

static bool is_scrubbed(struct rt_sim_condition *condition) {
    const struct scrubbing *scrubbing = rt_container_of(condition, struct scrubbing, condition);
    return status_of(scrubbing->node).scrubs > scrubbing->scrubs && is_clean(scrubbing->node);
}

static struct bookie_upkeep_status scrub(const struct world_bookie *bookie) {
    struct scrubbing scrubbing = {.condition = {is_scrubbed}, .node = bookie->node};
    scrubbing.scrubs = status_of(bookie->node).scrubs;
    act_start(&scrubbing.act, bookie->node, scrub_start);
    if (!rt_sim_run_until(world.sim, &scrubbing.condition, TIMEOUT_S * RT_NS_PER_S))
        cr_assert_fail("damaged entries were not repaired: %s", rt_sim_failure(world.sim));
    return status_of(bookie->node);
}

static void rot_is_repaired(bool has_shards, const char *files) {
    world_start(&(struct world_options){.seed = 1, .has_shards = has_shards});
    rt_sim_run_for(world.sim, 6 * RT_NS_PER_S);
    world.is_ending = true;
    rt_sim_run_for(world.sim, 3 * RT_NS_PER_S);
    for (unsigned i = 0; i < 2; i++) {
        for (unsigned j = 0; j < ROT; j++) (void)rt_sim_bit_rot(world.sim_nodes[i], files);
        struct bookie_upkeep_status status = scrub(&world.bookies[i]);
        cr_assert_gt(status.mended_ranges, 0);
        cr_assert_eq(status.lost_ranges, 0);
        cr_assert_gt(status.fetched_entries, 0);
        status = scrub(&world.bookies[i]);
        cr_assert_geq(status.scrubs, 2);
    }
    auditor_start();
    everything_check();
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
    rt_sim_free(world.sim);
}

Test(integrity, a_bookie_restores_entries_damaged_by_bit_rot_from_other_bookies, .timeout = 600) {
    rot_is_repaired(false, "d/current/0");
}

Test(integrity, a_shard_on_another_loop_restores_damaged_entries_too, .timeout = 600) {
    rot_is_repaired(true, "d/shard-2/current/0");
}
