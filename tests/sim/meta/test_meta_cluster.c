// A metadata cluster of five or three servers under every kind of fault. The invariants of Raft are
// checked after every event, and the history of all clients at the end.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

enum { SEEDS = 500 };

#define REPLAY "GEMINGA_SEED=%llu ./test sim/meta"

// The server gets the copy back at its next start. Its peers have seen it go on since, and have had
// the time to sync that.
static void restore_prepare(struct world *world, struct world_node *node) {
    rt_sim_crash(node->sim_node, RT_SIM_KILL);
    node->saves = true;
    rt_sim_start(node->sim_node);
    rt_sim_run_for(world->sim, 5 * RT_NS_PER_S);
    node->restores = true;
}

static void world_live(struct world *world) {
    struct rt_sim_chaos chaos = {.nodes = world->sim_nodes,
                                 .node_count = world->options.nodes,
                                 .mean_interval_ns = 300 * RT_NS_PER_MS,
                                 .crashed_max = (world->options.nodes - 1) / 2,
                                 .crashes = true,
                                 .power_losses = true,
                                 .pauses = true,
                                 .partitions = true,
                                 .one_way_cuts = true,
                                 .slow_links = true,
                                 .resets = true,
                                 .half_opens = true,
                                 .clock_jumps = true,
                                 .bit_rot = world->options.bit_rot,
                                 .disk_errors = world->options.disk_errors,
                                 .disk_full = world->options.disk_errors};
    rt_sim_run_for(world->sim, 3 * RT_NS_PER_S);
    // With three servers, one forgetful vote is enough for a majority.
    if (world->options.nodes == 3) restore_prepare(world, &world->nodes[world->options.seed % 3]);
    rt_sim_chaos_start(world->sim, &chaos);
    rt_sim_run_for(world->sim, 8 * RT_NS_PER_S);
    rt_sim_chaos_stop(world->sim);
    world_settle(world);
}

struct outcome {
    bool failed;
    char failure[640];
    uint64_t hash, events, acked, operations;
};

static struct outcome world_run(const struct world_options *options) {
    static struct world world;
    struct outcome outcome = {0};
    char text[512] = "";
    world_open(&world, options);
    world_live(&world);
    if (!rt_sim_failed(world.sim) && !history_check(&world.history, text, sizeof(text)))
        rt_sim_fail(world.sim, "history: %s", text);
    outcome.failed = rt_sim_failed(world.sim);
    if (outcome.failed)
        snprintf(outcome.failure, sizeof(outcome.failure), "%s", rt_sim_failure(world.sim));
    outcome.hash = rt_sim_trace_hash(world.sim);
    outcome.events = rt_sim_events(world.sim);
    outcome.acked = world_acked(&world);
    outcome.operations = world.history.count;
    world_close(&world);
    return outcome;
}

static struct world_options options_of(uint64_t seed) {
    return (struct world_options){.seed = seed,
                                  .nodes = seed % 10 == 3 ? 3 : 5,
                                  .clients = 3,
                                  .snapshot_entries = seed % 3 == 0 ? 50 : 2000,
                                  .disk_errors = seed % 4 == 0,
                                  .bit_rot = seed % 5 == 0,
                                  .replay = REPLAY};
}

Test(sim_meta_cluster, clients_see_one_history_under_random_faults, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {684, 1735, 10082};
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, sizeof(known) / sizeof(known[0]));
    uint64_t acked = 0, operations = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct world_options options = options_of(seed);
        struct outcome outcome = world_run(&options);
        cr_assert(!outcome.failed, "seed %llu: %s", (unsigned long long)seed, outcome.failure);
        acked += outcome.acked;
        operations += outcome.operations;
    }
    cr_assert(acked > seeds.count * 20, "hardly any write was acknowledged");
    fprintf(stderr, "%llu seeds: %llu operations, %llu writes acknowledged\n",
            (unsigned long long)seeds.count, (unsigned long long)operations,
            (unsigned long long)acked);
}

// The invariants compare the digests of all trees, which include /zookeeper/config.
Test(sim_meta_cluster, all_servers_have_the_same_tree_after_a_cluster_grows_to_three) {
    static struct world world;
    const struct world_options options = {
        .seed = 1, .nodes = 3, .clients = 1, .snapshot_entries = 2000, .starts_alone = true};
    world_open(&world, &options);
    rt_sim_run_for(world.sim, 3 * RT_NS_PER_S);
    uint64_t acked = world_acked(&world);
    cr_assert_gt(acked, 0);
    world_grow(&world);
    world_settle(&world);
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
    cr_assert_gt(world_acked(&world), acked);
    world_close(&world);
}

Test(sim_meta_cluster, same_seed_gives_the_same_trace) {
    struct world_options options = options_of(7), others = options_of(8);
    struct outcome once = world_run(&options), again = world_run(&options);
    struct outcome other = world_run(&others);
    cr_assert_eq(once.hash, again.hash);
    cr_assert_eq(once.events, again.events);
    cr_assert_neq(once.hash, other.hash);
}

Test(sim_meta_cluster, write_acknowledged_before_it_is_durable_is_detected, .timeout = 300) {
    uint64_t found = 0;
    for (uint64_t seed = 1; seed <= 200 && !found; seed++) {
        struct world_options options = options_of(seed);
        options.no_sync = true;
        if (world_run(&options).failed) found = seed;
    }
    cr_assert_neq(found, 0, "the simulator did not see a lost acknowledged write");
}
