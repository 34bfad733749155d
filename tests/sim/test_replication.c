// Two or three clusters that replicate a topic to each other, while processes of all of them are
// killed and the network between them fails.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/regions/founding.h"

// Run 500 seeds by hand: GEMINGA_SEED=1 GEMINGA_SEEDS=500 build/tests/sim/sim_replication
enum { SEEDS = 12, TROUBLE_MS = 8000, SLICE_MS = 250, TIMEOUT_S = 900, AFTER_S = 90 };

static void regions_build(uint64_t seed, unsigned planted_bugs) {
    regions_build_of(seed, planted_bugs, 0);
}

// TROUBLE

static void trouble(void) {
    struct rt_sim_node *nodes[4 * REGIONS_MAX + 1];
    struct rt_random *random = rt_sim_random(regions.sim);
    unsigned count = 0;
    for (unsigned i = 0; i < regions.count; i++) {
        nodes[count++] = regions.items[i].base.service.sim_node;
        nodes[count++] = regions.items[i].base.sim_nodes[0];
        nodes[count++] = regions.items[i].broker.sim_node;
        nodes[count++] = regions.items[i].writer.sim_node;
    }
    nodes[count++] = regions.traveller.sim_node;
    const struct rt_sim_chaos chaos = {.nodes = nodes,
                                       .node_count = count,
                                       .mean_interval_ns = 300 * RT_NS_PER_MS,
                                       .crashed_max = regions.count,
                                       .crashes = true,
                                       .power_losses = true,
                                       .pauses = true,
                                       .partitions = true,
                                       .one_way_cuts = true,
                                       .slow_links = true,
                                       .resets = true,
                                       .half_opens = true};
    rt_sim_chaos_start(regions.sim, &chaos);
    for (unsigned i = 0; i < TROUBLE_MS / SLICE_MS; i++) {
        struct region *region = &regions.items[rt_random_below(random, regions.count)];
        uint64_t draw = rt_random_below(random, 24);
        rt_sim_run_for(regions.sim, SLICE_MS * RT_NS_PER_MS);
        if (draw < 2) region_cut_off(region);
        if (draw == 2 || draw == 3) rt_sim_heal_all(regions.sim);
        if (draw == 4) region_broker_stop(&region->broker);
        if (draw != 5 || !rt_sim_is_running(region->broker.sim_node)) continue;
        rt_sim_crash(region->broker.sim_node, RT_SIM_KILL);
        rt_sim_start(region->broker.sim_node);
    }
    rt_sim_chaos_stop(regions.sim);
    rt_sim_heal_all(regions.sim);
}

// THE END of a run

static bool has_all(const unsigned *seen) {
    for (unsigned i = 0; i < regions.count; i++) {
        if (seen[i] != regions.items[i].writer.written) return false;
    }
    return true;
}

static bool is_complete(struct rt_sim_condition *condition) {
    unsigned got[REGIONS_MAX] = {0};
    (void)condition;
    for (unsigned i = 0; i < regions.count; i++) {
        const struct region *region = &regions.items[i];
        if (region->writer.confirmed != region->writer.written) return false;
        if (!has_all(region->auditor.seen)) return false;
    }
    for (unsigned i = 0; i < regions.count; i++) {
        for (unsigned k = 0; k < MESSAGES_MAX; k++) got[i] += regions.traveller.got[i][k];
    }
    return has_all(got);
}

static void stands_still(void) {
    struct rt_buf why = {0};
    for (unsigned i = 0; i < regions.count; i++) {
        const struct region *region = &regions.items[i];
        unsigned missing = 0;
        while (missing < region->writer.written && regions.traveller.got[i][missing]) missing++;
        rt_buf_print(&why, "\n  %s: %u of %u messages are confirmed; the clusters have",
                     region->name, region->writer.confirmed, region->writer.written);
        for (unsigned k = 0; k < regions.count; k++)
            rt_buf_print(&why, " %u", regions.items[k].auditor.seen[i]);
        if (missing < region->writer.written)
            rt_buf_print(&why, ", the replicated subscription misses message %u", missing);
    }
    rt_sim_fail(regions.sim, "no progress:%.*s", (int)why.size, (const char *)why.data);
    rt_buf_fini(&why);
}

static void regions_end(void) {
    struct rt_sim_condition complete = {is_complete};
    regions.is_ending = true;
    if (regions.held_step && rt_sim_is_running(regions.traveller.sim_node)) {
        rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);  // or it would keep what it holds
        rt_sim_start(regions.traveller.sim_node);
    }
    for (unsigned i = 0; i < regions.count; i++) rt_sim_start(regions.items[i].auditor.sim_node);
    bool is_over = rt_sim_run_until(regions.sim, &complete, TIMEOUT_S * RT_NS_PER_S);
    if (!is_over && !rt_sim_failed(regions.sim)) stands_still();
}

static void regions_run(uint64_t seed, unsigned planted_bugs) {
    regions_build(seed, planted_bugs);
    rt_sim_run_for(regions.sim, 500 * RT_NS_PER_MS);
    if (regions.is_calm)
        rt_sim_run_for(regions.sim, TROUBLE_MS * RT_NS_PER_MS);
    else
        trouble();
    regions_end();
    if (rt_sim_failed(regions.sim)) return;
    rt_sim_run_for(regions.sim, AFTER_S * RT_NS_PER_S);  // an auditor fails if copies arrive late
}

Test(sim_replication, each_message_arrives_once_and_in_order_in_each_cluster, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    unsigned messages = 0, moves = 0, again = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        regions_run(seed, 0);
        cr_assert(!rt_sim_failed(regions.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(regions.sim));
        for (unsigned i = 0; i < regions.count; i++) messages += regions.items[i].writer.written;
        moves += regions.traveller.moves;
        again += regions.traveller.again;
        rt_sim_free(regions.sim);
    }
    fprintf(stderr, "%u messages, %u moves of the consumer, which got %u messages again\n",
            messages, moves, again);
}

// POSITIONS

// The consumer takes all that east gets, and goes on in west. Returns how many messages came again.
static unsigned move_once(uint64_t seed, unsigned count) {
    struct rt_sim_node *traveller;
    regions_build_of(seed, 0, count);
    // A report acknowledges no message of a third cluster that it has overtaken.
    regions_links_steady();
    traveller = regions.traveller.sim_node;
    regions.traveller.stays = true;
    regions.no_batching = true;
    regions.messages = 30;
    rt_sim_run_for(regions.sim, 15 * RT_NS_PER_S);
    if (count == REGIONS_MAX) {
        // From now on the messages of north reach only west.
        rt_sim_cut(regions.sim, regions.items[0].broker.sim_node, regions.items[2].broker.sim_node);
        rt_sim_cut(regions.sim, regions.items[2].broker.sim_node, regions.items[0].broker.sim_node);
    }
    regions.messages = 100;
    rt_sim_run_for(regions.sim, 40 * RT_NS_PER_S);
    cr_assert(regions.traveller.got[1][regions.messages - 1]);
    cr_assert(count < REGIONS_MAX || !regions.traveller.got[2][regions.messages - 1]);
    unsigned again = regions.traveller.again;
    rt_sim_crash(traveller, RT_SIM_KILL);
    rt_sim_start(traveller);
    rt_sim_run_for(regions.sim, 15 * RT_NS_PER_S);
    again = regions.traveller.again - again;
    cr_assert(regions.traveller.got[count - 1][regions.messages - 1]);
    rt_sim_heal_all(regions.sim);
    regions_end();
    cr_assert(!rt_sim_failed(regions.sim), "%s", rt_sim_failure(regions.sim));
    rt_sim_free(regions.sim);
    return again;
}

Test(sim_replication, unacknowledged_messages_do_not_stop_the_position) {
    cr_expect_eq(move_once(3, 2), 0);
}

Test(sim_replication, position_travels_while_a_third_region_is_away_and_spares_its_messages) {
    cr_expect_eq(move_once(1, REGIONS_MAX), 0);
}

static bool is_stopped(struct rt_sim_condition *condition) {
    (void)condition;
    return regions.items[0].broker.is_over;
}

Test(sim_replication, broker_that_stops_does_not_wait_for_a_cluster_that_hangs) {
    struct rt_sim_condition stopped = {is_stopped};
    struct region *east = &regions.items[0];
    regions_build(1, 0);
    rt_sim_run_for(regions.sim, 4 * RT_NS_PER_S);
    region_cut_off(&regions.items[1]);
    region_broker_stop(&east->broker);
    cr_expect(rt_sim_run_until(regions.sim, &stopped, 5 * RT_NS_PER_S));
    rt_sim_free(regions.sim);
}

// THROUGHPUT

static struct region_flood flood;
static unsigned flood_end;

static bool is_published(struct rt_sim_condition *condition) {
    (void)condition;
    return regions.items[0].writer.confirmed >= flood_end;
}

static bool is_replicated(struct rt_sim_condition *condition) {
    (void)condition;
    return regions.items[1].auditor.seen[0] >= flood_end;
}

// Returns the time of the last three quarters of the messages.
static uint64_t flood_time(bool (*done)(struct rt_sim_condition *condition)) {
    struct rt_sim_condition condition = {done};
    flood_end = FLOOD_MESSAGES / 4;
    cr_assert(rt_sim_run_until(regions.sim, &condition, 600 * RT_NS_PER_S));
    uint64_t began_ns = rt_sim_now(regions.sim);
    flood_end = FLOOD_MESSAGES;
    cr_assert(rt_sim_run_until(regions.sim, &condition, 600 * RT_NS_PER_S));
    cr_assert(!rt_sim_failed(regions.sim));
    return rt_sim_now(regions.sim) - began_ns;
}

static uint64_t flood_run(bool no_batching, bool (*done)(struct rt_sim_condition *condition)) {
    const struct rt_sim_link link = {.latency_min_ns = 50 * RT_NS_PER_MS,
                                     .latency_max_ns = 50 * RT_NS_PER_MS};
    struct rt_sim_node *east, *west;
    regions_build(1, 0);
    regions.messages = 0;  // the other writers are silent
    rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
    east = regions.items[0].broker.sim_node;
    west = regions.items[1].broker.sim_node;
    rt_sim_link_set(regions.sim, east, west, &link);
    rt_sim_link_set(regions.sim, west, east, &link);
    rt_sim_start(regions.items[1].auditor.sim_node);
    rt_sim_run_for(regions.sim, 5 * RT_NS_PER_S);
    memset(&flood, 0, sizeof(flood));
    flood.no_batching = no_batching;
    region_flood_start(&flood, &regions.items[0]);
    uint64_t time_ns = flood_time(done);
    rt_sim_free(regions.sim);
    return time_ns;
}

Test(sim_replication, link_of_100_ms_carries_80_percent_of_what_a_local_producer_sends) {
    for (unsigned no_batching = 0; no_batching < 2; no_batching++) {
        uint64_t local_ns = flood_run(no_batching, is_published);
        uint64_t remote_ns = flood_run(no_batching, is_replicated);
        cr_expect_geq(local_ns * 100 / remote_ns, 80, "%s: %llu %%",
                      no_batching ? "single messages" : "batches",
                      (unsigned long long)(local_ns * 100 / remote_ns));
    }
}
