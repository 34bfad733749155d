// Two brokers take a managed ledger from each other while bookies crash, lose power and are
// disconnected. Confirmed entries stay at their positions.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/managed/world.h"

enum { TROUBLE_S = 10, TIMEOUT_S = 600, SEEDS = 130 };

static struct topic_world world;

static bool is_read(struct rt_sim_condition *condition) {
    (void)condition;
    return world.is_read;
}

static void trouble(bool is_calm) {
    const struct rt_sim_chaos chaos = {.nodes = world.base.sim_nodes,
                                       .node_count = WORLD_BOOKIES,
                                       .mean_interval_ns = 700 * RT_NS_PER_MS,
                                       .crashes = true,
                                       .power_losses = true,
                                       .pauses = true,
                                       .partitions = true,
                                       .slow_links = true,
                                       .resets = true};
    struct rt_random *random = rt_sim_random(world.base.sim);
    if (!is_calm) rt_sim_chaos_start(world.base.sim, &chaos);
    for (unsigned i = 0; i < TROUBLE_S && !rt_sim_failed(world.base.sim); i++) {
        rt_sim_run_for(world.base.sim, RT_NS_PER_S);
        if (is_calm || rt_random_below(random, 6)) continue;
        struct rt_sim_node *victim = world.nodes[rt_random_below(random, TOPIC_BROKERS)];
        rt_sim_crash(victim, RT_SIM_KILL);
        rt_sim_start(victim);
    }
    if (!is_calm) rt_sim_chaos_stop(world.base.sim);
}

static void world_start(uint64_t seed, bool trims) {
    memset(&world, 0, sizeof(world));
    world.trims = trims;
    world.base.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&world.base);
    cr_assert(world_found(&world.base), "%s", rt_sim_failure(world.base.sim));
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        world_bookie_init(&world.base, i);
        rt_sim_start(world.base.sim_nodes[i]);
    }
    for (unsigned i = 0; i < TOPIC_BROKERS; i++) {
        topic_broker_init(&world, i);
        rt_sim_start(world.nodes[i]);
    }
}

// Restarts the first broker. It has to find all confirmed entries.
static void world_end(void) {
    struct rt_sim_condition read = {is_read};
    world.is_ending = true;
    rt_sim_crash(world.nodes[0], RT_SIM_KILL);
    rt_sim_start(world.nodes[0]);
    bool is_over = rt_sim_run_until(world.base.sim, &read, TIMEOUT_S * RT_NS_PER_S);
    if (!is_over && !rt_sim_failed(world.base.sim))
        rt_sim_fail(world.base.sim, "the topic could not be read to its end");
    for (uint32_t i = 0; i < world.numbers && is_over && !rt_sim_failed(world.base.sim); i++) {
        const struct topic_entry *entry = &world.entries[i];
        bool may_go = world.trims && entry->is_consumed;
        if (entry->is_there && entry->pass != world.brokers[0].pass && !may_go)
            rt_sim_fail(world.base.sim, "entry %u at %lld:%lld is gone", i,
                        (long long)entry->position.ledger, (long long)entry->position.entry);
    }
}

static void world_run(uint64_t seed, bool is_calm, bool trims) {
    world_start(seed, trims);
    trouble(is_calm);
    world_end();
}

// One of a hundred seeds runs without faults.
static void run_all(uint64_t standard, bool trims) {
    struct test_seeds seeds = test_seeds_begin(standard, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_run(seed, seed % 100 == 1, trims);
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        cr_assert(world.acked > 100 && world.read > 100, "seed %llu: %llu acknowledged, %llu read",
                  (unsigned long long)seed, (unsigned long long)world.acked,
                  (unsigned long long)world.read);
        if (getenv("GEMINGA_TEST_LOG"))
            fprintf(stderr, "seed %llu: %llu acked %llu read %llu losses %llu noted %llu trimmed\n",
                    (unsigned long long)seed, (unsigned long long)world.acked,
                    (unsigned long long)world.read, (unsigned long long)world.losses,
                    (unsigned long long)world.noted, (unsigned long long)world.trimmed);
        rt_sim_free(world.base.sim);
    }
}

Test(managed_ledger, acknowledged_entries_survive_changes_of_the_owner, .timeout = 100000,
     .description = TEST_SEEDED) {
    run_all(SEEDS, false);
}

Test(managed_ledger, only_consumed_entries_are_trimmed, .timeout = 100000,
     .description = TEST_SEEDED) {
    run_all(SEEDS, true);
}

// Ledgers are full after half a second, and trims are always due. Neither may delay appends while
// the metadata service is down, or when it returns.
Test(managed_ledger, publishing_goes_on_without_the_metadata_service, .timeout = 600) {
    enum { OUTAGES = 4, OUTAGE_S = 15, STEP_MS = 500 };
    for (uint64_t seed = 1; seed <= OUTAGES; seed++) {
        world_start(seed, true);
        world.stays = true;
        rt_sim_run_for(world.base.sim, 5 * RT_NS_PER_S);
        for (unsigned i = 0; i < 3 * OUTAGE_S * 1000 / STEP_MS; i++) {
            uint64_t acked = world.acked;
            if (i == OUTAGE_S * 1000 / STEP_MS) rt_sim_pause(world.base.service.sim_node);
            if (i == 2 * OUTAGE_S * 1000 / STEP_MS) rt_sim_resume(world.base.service.sim_node);
            rt_sim_run_for(world.base.sim, STEP_MS * RT_NS_PER_MS);
            cr_assert_gt(world.acked, acked, "seed %llu: nothing was acknowledged in step %u",
                         (unsigned long long)seed, i);
        }
        cr_expect_gt(world.trimmed, 0);
        cr_expect_eq(world.losses, 0);
        world_end();
        cr_assert(!rt_sim_failed(world.base.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.base.sim));
        rt_sim_free(world.base.sim);
    }
}
