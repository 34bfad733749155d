// Two of five bookies are lost for good, one after the other. Auto-recovery has to restore the
// replicas of all ledgers before the second bookie is lost. Otherwise entries with replicas on only
// these two bookies are lost.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/autorecovery/autorecovery.h"
#include "tests/lib/seeds.h"
#include "tests/sim/ledger/world.h"

enum { WORK_S = 3, MEND_S = 90, TIMEOUT_S = 600, LOST_S = 10, RECOVERERS = 2, KILLS = 4 };

enum { SEEDS = 200 };

static struct world world;

// TWO AUTO-RECOVERY PROCESSES

static struct recoverer {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct autorecovery autorecovery;
    struct rt_task close, closed;
    bool is_closed;
} recoverers[RECOVERERS];

static uint64_t lost_delays_ms[RECOVERERS] = {1000, 1000};

static void recoverer_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct recoverer *self = rt_container_of(program, struct recoverer, program);
    const struct autorecovery_options options = {
        .access = {.servers = "m:2181", .root = "/ledgers", .session_timeout_ms = 6000},
        .lost_delay_ms = lost_delays_ms[self - recoverers],
        .auditor = {.id = "r", .interval_ms = 60000},
        .replicator = {
            .id = "r", .idle_ms = 500, .failed_ms = 2000, .open_grace_ms = 3000, .bytes_per_s = 0}};
    struct rt_why why = {{0}};
    if (autorecovery_open(&self->autorecovery, rt_machine_loop(machine, 0), &options, &why))
        rt_sim_fail(world.sim, "%s", why.text);
}

static void recoverer_closed(struct rt_task *task) {
    rt_container_of(task, struct recoverer, closed)->is_closed = true;
}

static void recoverer_close(struct rt_task *task) {
    struct recoverer *self = rt_container_of(task, struct recoverer, close);
    rt_task_init(&self->closed, recoverer_closed, "test closed");
    autorecovery_close(&self->autorecovery, &self->closed);
}

static void recoverers_start(void) {
    memset(recoverers, 0, sizeof(recoverers));
    for (unsigned i = 0; i < RECOVERERS; i++) {
        recoverers[i].program.boot = recoverer_boot;
        recoverers[i].node = rt_sim_node_add(world.sim, i ? "r2" : "r1", 1, &recoverers[i].program);
        rt_sim_start(recoverers[i].node);
    }
}

static void recoverers_end(void) {
    for (unsigned i = 0; i < RECOVERERS; i++) {
        rt_task_init(&recoverers[i].close, recoverer_close, "test close");
        rt_post(recoverers[i].autorecovery.access.loop, &recoverers[i].close);
    }
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
    for (unsigned i = 0; i < RECOVERERS; i++) cr_expect(recoverers[i].is_closed);
}

// A RUN

static bool is_checked(struct rt_sim_condition *condition) {
    (void)condition;
    return world.checked_count == world.ledger_count;
}

static void world_start(uint64_t seed) {
    struct rt_sim_node *writers[WORLD_WRITERS];
    memset(&world, 0, sizeof(world));
    world.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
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
    rt_sim_run_for(world.sim, WORK_S * RT_NS_PER_S);
    // The second writer crashes and leaves an open ledger.
    rt_sim_crash(writers[1], RT_SIM_KILL);
    world.is_ending = true;
    rt_sim_run_for(world.sim, RT_NS_PER_S);
}

// Gives auto-recovery time for the repair, and kills and restarts its processes several times.
static void mend(bool recovers) {
    struct rt_random *random = rt_sim_random(world.sim);
    for (unsigned i = 0; i < KILLS && recovers; i++) {
        rt_sim_run_for(world.sim, rt_random_below(random, 8 * RT_NS_PER_S));
        struct rt_sim_node *victim = recoverers[rt_random_below(random, RECOVERERS)].node;
        rt_sim_crash(victim, RT_SIM_KILL);
        rt_sim_start(victim);
    }
    rt_sim_run_for(world.sim, MEND_S * RT_NS_PER_S);
}

static void run(uint64_t seed, bool recovers) {
    struct rt_sim_condition checked = {is_checked};
    world_start(seed);
    if (recovers) recoverers_start();
    rt_sim_run_for(world.sim, 5 * RT_NS_PER_S);
    rt_sim_crash(world.sim_nodes[seed % WORLD_BOOKIES], RT_SIM_POWER_LOSS);
    mend(recovers);
    if (recovers) recoverers_end();
    rt_sim_crash(world.sim_nodes[(seed + 1) % WORLD_BOOKIES], RT_SIM_POWER_LOSS);
    world_auditor_init(&world, 0);
    rt_sim_start(rt_sim_node_add(world.sim, "a", 1, &world.auditors[0].program));
    uint64_t timeout_s = recovers ? TIMEOUT_S : LOST_S;
    if (!rt_sim_run_until(world.sim, &checked, timeout_s * RT_NS_PER_S) &&
        !rt_sim_failed(world.sim))
        rt_sim_fail(world.sim, "%u of %u ledgers could be checked", world.checked_count,
                    world.ledger_count);
}

Test(autorecovery, ledgers_survive_two_bookies_lost_one_after_the_other, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {1245};  // auto-recovery was closed before a scheduled read
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, sizeof(known) / sizeof(known[0]));
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        uint64_t audits = 0;
        run(seed, true);
        for (unsigned i = 0; i < RECOVERERS; i++)
            audits += recoverers[i].autorecovery.auditor.stats.audits;
        cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.sim));
        cr_expect_gt(audits, 0);
        rt_sim_free(world.sim);
    }
}

// Proves that the test above can fail.
Test(autorecovery, without_auto_recovery_entries_are_lost, .timeout = 600) {
    enum { TRIES = 20 };  // not every seed has a ledger on both lost bookies
    bool is_lost = false;
    for (uint64_t seed = 1; seed <= TRIES && !is_lost; seed++) {
        run(seed, false);
        is_lost = rt_sim_failed(world.sim);
        rt_sim_free(world.sim);
    }
    cr_assert(is_lost);
}

Test(autorecovery, auto_recovery_waits_until_the_cluster_is_initialized) {
    memset(&world, 0, sizeof(world));
    world.sim = rt_sim_new(
        &(struct rt_sim_options){.seed = 1, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&world);
    rt_sim_start(world.service.sim_node);
    recoverers_start();
    rt_sim_run_for(world.sim, 20 * RT_NS_PER_S);
    cr_assert(world_found(&world), "%s", rt_sim_failure(world.sim));
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    uint64_t audits = 0;
    for (unsigned i = 0; i < RECOVERERS; i++)
        audits += recoverers[i].autorecovery.auditor.stats.audits;
    cr_expect_gt(audits, 0);
    rt_sim_free(world.sim);
}

static uint64_t marks_count(void) {
    uint64_t marks = 0;
    for (unsigned i = 0; i < RECOVERERS; i++)
        marks += recoverers[i].autorecovery.auditor.stats.marks;
    return marks;
}

// A bookie that restarts takes the auditor of its process with it.
Test(autorecovery, a_new_auditor_waits_for_a_bookie_that_restarts_but_finds_a_lost_one) {
    for (unsigned i = 0; i < RECOVERERS; i++) lost_delays_ms[i] = RECOVERY_DELAY_DEFAULT_MS;
    world_start(1);
    rt_sim_run_for(world.sim, 5 * RT_NS_PER_S);
    rt_sim_crash(world.sim_nodes[0], RT_SIM_KILL);
    rt_sim_run_for(world.sim, 15 * RT_NS_PER_S);
    recoverers_start();
    rt_sim_run_for(world.sim, 25 * RT_NS_PER_S);
    cr_expect_eq(marks_count(), 0);
    rt_sim_run_for(world.sim, 15 * RT_NS_PER_S);
    cr_expect_gt(marks_count(), 0);
    rt_sim_free(world.sim);
}

Test(autorecovery, a_configured_delay_replaces_the_default_that_another_process_has_stored) {
    for (unsigned i = 0; i < RECOVERERS; i++) lost_delays_ms[i] = RECOVERY_DELAY_DEFAULT_MS;
    world_start(1);
    recoverers_start();
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    rt_sim_crash(recoverers[1].node, RT_SIM_KILL);
    lost_delays_ms[1] = 300000;
    rt_sim_start(recoverers[1].node);
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    for (unsigned i = 0; i < RECOVERERS; i++)
        cr_expect_eq(recoverers[i].autorecovery.settings.lost_delay_ms, 300000);
    rt_sim_free(world.sim);
}
