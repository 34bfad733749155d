// The proxy under faults, slow peers and stops.
#include <criterion/criterion.h>
#include <inttypes.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/proxy/world.h"

// Five tunnels, with a full output and one receive in each direction, and one upload.
enum { MEMORY_MAX = 12 << 20 };

static struct world world;
static uint64_t seed_now;

static void proxy_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const flags[] = {
        "--brokerServiceURL=pulsar://broker0,gone", "--brokerWebServiceURL=http://broker0:8080",
        "--httpInputMaxReplayBufferSize=300K", "--maxConcurrentInboundConnectionsPerIp=1000"};
    const struct rt_config_source source = {.argc = 4, .argv = flags};
    struct world_proxy *self = rt_container_of(program, struct world_proxy, program);
    struct rt_config_report report = {0};
    struct rt_why why = {{0}};
    self->config = (struct proxy_config){0};
    self->machine = machine;
    if (proxy_config_load(&self->config, &source, &report) ||
        proxy_config_finalize(&self->config, &why) ||
        proxy_open(machine, &self->config, "test", &self->proxy, &why) ||
        proxy_listen(self->proxy, &why))
        rt_sim_fail(world.sim, "a proxy does not start: %s", why.text);
}

static void proxy_crashed(struct rt_sim_program *program) {
    rt_container_of(program, struct world_proxy, program)->machine = NULL;
}

static void memory_check(struct rt_sim_check *check, struct rt_sim *sim) {
    (void)check;
    for (unsigned i = 0; i < PROXIES; i++) {
        const struct rt_machine *machine = world.proxies[i].machine;
        if (machine && rt_budget_used(&machine->budget) > MEMORY_MAX)
            rt_sim_fail(sim, "proxy %u holds %zu bytes", i, rt_budget_used(&machine->budget));
    }
}

static void world_open(uint64_t seed) {
    static const char *const names[PROXIES] = {"proxy0", "proxy1"};
    static struct rt_sim_check memory;
    seed_now = seed;
    world = (struct world){.sim = rt_sim_new(&(struct rt_sim_options){.seed = seed}),
                           .allows_discovery = seed % 2,
                           .brokers_read = true,
                           .clients_read = true,
                           .owner = 1,
                           .window = 1 + seed % 20};
    world_brokers_add(&world);
    for (unsigned i = 0; i < PROXIES; i++) {
        struct world_proxy *proxy = &world.proxies[i];
        proxy->program = (struct rt_sim_program){proxy_boot, proxy_crashed};
        proxy->node =
            rt_sim_node_add(world.sim, names[i], 1 + (unsigned)(seed + i) % 3, &proxy->program);
        rt_sim_start(proxy->node);
    }
    world_clients_add(&world);
    memory = (struct rt_sim_check){.check = memory_check};
    rt_sim_add_check(world.sim, &memory);
}

static void expect_reached(bool (*done)(struct rt_sim_condition *), uint64_t limit_s,
                           const char *what) {
    bool is_reached =
        rt_sim_run_until(world.sim, &(struct rt_sim_condition){done}, limit_s * RT_NS_PER_S);
    cr_assert(!rt_sim_failed(world.sim), "seed %" PRIu64 ": %s", seed_now,
              rt_sim_failure(world.sim));
    cr_assert(is_reached, "seed %" PRIu64 ": %s", seed_now, what);
}

static bool all_are_served(struct rt_sim_condition *condition) {
    (void)condition;
    for (unsigned i = 0; i < STREAMS; i++) {
        if (world.echoes[i] < 10) return false;
    }
    return world.uploads >= 2 && world.refusals >= 1;
}

static void expect_service(void) {
    memset(world.echoes, 0, sizeof(world.echoes));
    world.uploads = world.refusals = 0;
    expect_reached(all_are_served, 120, "a client is not served");
}

// STOPPING

static void on_proxy_closed(struct rt_task *task) {
    rt_container_of(task, struct world_proxy, closed)->is_closed = true;
}

static void proxy_stop(struct rt_task *task) {
    struct world_proxy *self = rt_container_of(task, struct world_proxy, stop);
    rt_task_init(&self->closed, on_proxy_closed, "closed");
    proxy_close(self->proxy, &self->closed);
}

static bool all_are_closed(struct rt_sim_condition *condition) {
    (void)condition;
    return world.proxies[0].is_closed && world.proxies[1].is_closed;
}

// The limit is geminga.shutdownTimeoutMs and a second.
static void world_close(void) {
    for (unsigned i = 0; i < PROXIES; i++) {
        rt_task_init(&world.proxies[i].stop, proxy_stop, "stop");
        rt_post(world.proxies[i].machine->loops[0], &world.proxies[i].stop);
    }
    expect_reached(all_are_closed, 21, "a proxy does not stop");
    for (unsigned i = 0; i < PROXIES; i++)
        cr_assert_eq(rt_budget_used(&world.proxies[i].machine->budget), 0,
                     "seed %" PRIu64 ": a stopped proxy holds memory", seed_now);
    rt_sim_free(world.sim);
}

// TESTS

static void chaos_run(bool crashes_proxies) {
    struct rt_sim_node *nodes[] = {world.brokers[0].node, world.brokers[1].node,
                                   world.proxies[0].node, world.proxies[1].node};
    rt_sim_chaos_start(world.sim, &(struct rt_sim_chaos){.nodes = nodes,
                                                         .node_count = crashes_proxies ? 4 : 2,
                                                         .crashed_max = 2,
                                                         .crashes = true,
                                                         .power_losses = true,
                                                         .pauses = true,
                                                         .partitions = true,
                                                         .one_way_cuts = true,
                                                         .slow_links = true,
                                                         .resets = true,
                                                         .half_opens = true});
    for (unsigned i = 0; i < 8; i++) {
        world.owner = (unsigned)rt_random_below(rt_sim_random(world.sim), BROKERS);
        rt_sim_run_for(world.sim, rt_random_below(rt_sim_random(world.sim), 3 * RT_NS_PER_S));
    }
}

Test(proxy, faults_damage_nothing_and_service_resumes, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(25, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_open(seed);
        chaos_run(true);
        rt_sim_chaos_stop(world.sim);
        expect_service();
        world_close();
    }
}

Test(proxy, a_stop_amid_faults_ends_in_time_and_frees_all, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(25, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_open(seed);
        chaos_run(false);
        world_close();
    }
}

// The clients send 50 MB, of which the proxies may hold only a part.
Test(proxy, a_side_that_does_not_read_holds_up_the_other, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_open(seed);
        expect_service();
        bool *reads = seed % 2 ? &world.brokers_read : &world.clients_read;
        *reads = false;
        world.window = 420;
        rt_sim_run_for(world.sim, 15 * RT_NS_PER_S);
        *reads = true;
        world.window = 5;
        expect_service();
        world_close();
    }
}
