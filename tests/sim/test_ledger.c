// Ledgers on five bookies. Two writers add entries and two auditors recover the ledgers, while
// processes crash, lose power, are paused and lose connections. Acknowledged entries must stay
// readable and unchanged, and all clients must see each ledger end at the same entry.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/recovery.h"
#include "bookie/client/writer.h"
#include "tests/lib/seeds.h"
#include "tests/sim/ledger/world.h"

enum { SEEDS = 500, SEEDS_PLANTED = 1000 };
enum { TROUBLE_S = 8, TIMEOUT_S = 200, CLIENTS = WORLD_WRITERS + WORLD_AUDITORS };

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_ledger_cluster";
static struct world world;

static unsigned writers_busy(void) {
    unsigned busy = 0;
    for (unsigned i = 0; i < WORLD_WRITERS; i++) busy += world.writers[i].ledger != NULL;
    return busy;
}

static bool is_over(struct rt_sim_condition *condition) {
    (void)condition;
    return world.checked_count == world.ledger_count && !writers_busy();
}

static bool are_bookies_whole(struct rt_sim_condition *condition) {
    (void)condition;
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        if (!world_bookie_is_whole(&world.bookies[i])) return false;
    }
    return true;
}

// A RUN

static void start(struct rt_sim_node *const *nodes, unsigned count) {
    for (unsigned i = 0; i < count; i++) rt_sim_start(nodes[i]);
}

static void trouble(struct rt_sim_node *const *clients) {
    struct rt_sim_node *nodes[CLIENTS + WORLD_BOOKIES + 1] = {world.service.sim_node};
    memcpy(nodes + 1, clients, CLIENTS * sizeof(nodes[0]));
    memcpy(nodes + 1 + CLIENTS, world.sim_nodes, sizeof(world.sim_nodes));
    const struct rt_sim_chaos chaos = {.nodes = nodes,
                                       .node_count = sizeof(nodes) / sizeof(nodes[0]),
                                       .mean_interval_ns = 250 * RT_NS_PER_MS,
                                       .crashed_max = 2,
                                       .crashes = true,
                                       .power_losses = true,
                                       .pauses = true,
                                       .partitions = true,
                                       .one_way_cuts = true,
                                       .slow_links = true,
                                       .resets = true,
                                       .half_opens = true,
                                       .disk_errors = true};
    if (!world.options.is_calm) rt_sim_chaos_start(world.sim, &chaos);
    rt_sim_run_for(world.sim, TROUBLE_S * RT_NS_PER_S);
    rt_sim_chaos_stop(world.sim);
    rt_sim_link_set_all(world.sim, &(struct rt_sim_link){0});
}

// Draws the latency of each link between a client and a bookie, separately for both directions, so
// that requests sent at the same time arrive at very different times. Some links often reset their
// connections, so that a request is lost while a later one arrives.
static void lines_draw(struct rt_sim_node *const *clients) {
    struct rt_random *random = rt_sim_random(world.sim);
    const uint64_t near_ns = 200 * RT_NS_PER_US;
    if (world.options.is_calm || rt_random_below(random, 4) == 0) return;
    for (unsigned i = 0; i < CLIENTS * WORLD_BOOKIES; i++) {
        struct rt_sim_node *client = clients[i / WORLD_BOOKIES];
        struct rt_sim_node *bookie = world.sim_nodes[i % WORLD_BOOKIES];
        bool writes = i / WORLD_BOOKIES < WORLD_WRITERS;
        struct rt_sim_link there = {.latency_max_ns = near_ns
                                                      << rt_random_below(random, writes ? 10 : 7)};
        struct rt_sim_link back = {.latency_max_ns = near_ns << rt_random_below(random, 7)};
        if (rt_random_below(random, 3) == 0) there.reset_per_million = writes ? 10000 : 200000;
        rt_sim_link_set(world.sim, client, bookie, &there);
        rt_sim_link_set(world.sim, bookie, client, &back);
    }
}

static void world_run(const struct world_options *options) {
    struct rt_sim_condition over = {is_over}, whole = {are_bookies_whole};
    struct rt_sim_node *clients[CLIENTS];
    memset(&world, 0, sizeof(world));
    world.options = *options;
    world.options.is_calm = options->seed % 50 == 0;
    world.options.disks_fail = true;
    world.sim =
        rt_sim_new(&(struct rt_sim_options){.seed = options->seed,
                                            .replay = replay,
                                            .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world.options.audit_ms = 100U << rt_random_below(rt_sim_random(world.sim), 5);
    world_service_init(&world);
    cr_assert(world_found(&world), "%s", rt_sim_failure(world.sim));
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) world_bookie_init(&world, i);
    start(world.sim_nodes, WORLD_BOOKIES);
    for (unsigned i = 0; i < WORLD_WRITERS; i++) {
        world_writer_init(&world, i);
        clients[i] = rt_sim_node_add(world.sim, i ? "w2" : "w1", 1, &world.writers[i].program);
    }
    for (unsigned i = 0; i < WORLD_AUDITORS; i++) {
        world_auditor_init(&world, i);
        clients[WORLD_WRITERS + i] =
            rt_sim_node_add(world.sim, i ? "a2" : "a1", 1, &world.auditors[i].program);
    }
    lines_draw(clients);
    start(clients, CLIENTS);
    trouble(clients);
    // A bookie with a torn write needs the other replicas to end its doubt.
    if (!rt_sim_run_until(world.sim, &whole, TIMEOUT_S * RT_NS_PER_S) && !rt_sim_failed(world.sim))
        rt_sim_fail(world.sim, "a bookie stays in doubt although all others run");
    // Acknowledged entries are on at least two bookies, so they survive the loss of any one.
    rt_sim_crash(world.sim_nodes[options->seed % WORLD_BOOKIES], RT_SIM_POWER_LOSS);
    world.is_ending = true;
    if (!rt_sim_run_until(world.sim, &over, TIMEOUT_S * RT_NS_PER_S) && !rt_sim_failed(world.sim))
        rt_sim_fail(world.sim, "%u of %u ledgers could be checked, %u writers have not finished",
                    world.checked_count, world.ledger_count, writers_busy());
}

Test(ledger_cluster, acknowledged_entries_stay_and_all_clients_agree_on_the_last_entry,
     .timeout = 100000, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t acked = 0, read = 0, changes = 0, shut_out = 0, count = seeds.count;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        world_run(&(struct world_options){.seed = seed, .has_shards = seed % 3 == 0});
        cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.sim));
        acked += world.acked_count;
        read += world.read_count;
        changes += world.change_count;
        shut_out += world.shut_out_count;
        rt_sim_free(world.sim);
    }
    fprintf(stderr, "%llu seeds: %llu entries, %llu read, %llu changes, %llu writers shut out\n",
            (unsigned long long)count, (unsigned long long)acked, (unsigned long long)read,
            (unsigned long long)changes, (unsigned long long)shut_out);
    cr_assert(acked > 100 * count && read > 100 * count, "too few entries were written or read");
    cr_assert(count < 20 || (changes > count && shut_out > count),
              "too few ensemble changes or fenced writers");
}

static void assert_detected(struct world_options options) {
    bool is_found = false;
    for (uint64_t seed = 1; seed <= SEEDS_PLANTED && !is_found; seed++) {
        options.seed = seed;
        world_run(&options);
        is_found = rt_sim_failed(world.sim);
        rt_sim_free(world.sim);
    }
    cr_assert(is_found);
}

Test(ledger_cluster, completing_an_add_too_early_is_detected, .timeout = 600) {
    assert_detected((struct world_options){.writer_bugs = LEDGER_BUG_ACK_EARLY});
}

Test(ledger_cluster, a_recovery_that_ends_a_ledger_because_one_bookie_lacks_an_entry_is_detected,
     .timeout = 600) {
    assert_detected((struct world_options){.recovery_bugs = LEDGER_BUG_STOP_AT_MISSING});
}

// Few seeds find this bug, because a fencing request has to be lost while a later read arrives.
Test(ledger_cluster, recovery_reads_that_do_not_fence_are_detected, .timeout = 600) {
    assert_detected((struct world_options){.recovery_bugs = LEDGER_BUG_READ_UNFENCED});
}

Test(ledger_cluster, an_ensemble_change_that_forgets_pending_adds_is_detected, .timeout = 600) {
    assert_detected((struct world_options){.writer_bugs = LEDGER_BUG_FORGET_IN_FLIGHT});
}

Test(ledger_cluster, a_recovery_that_overwrites_the_result_of_another_is_detected, .timeout = 600) {
    assert_detected((struct world_options){.recovery_bugs = LEDGER_BUG_CLOSE_BLINDLY});
}
