#include "tests/sim/bookie/world.h"

#include <stdlib.h>

enum { LINK_RESETS = 300, LINK_SLOW = 2000, AWAIT_S = 120 };

struct goal {
    struct rt_sim_condition condition;
    const struct world *world;
    bool (*done)(const struct world *world);
};

static bool is_reached(struct rt_sim_condition *condition) {
    const struct goal *goal = rt_container_of(condition, struct goal, condition);
    return goal->done(goal->world);
}

void world_await(struct world *world, bool (*done)(const struct world *world), const char *what) {
    struct goal goal = {.condition = {is_reached}, .world = world, .done = done};
    uint64_t timeout_s = world->options.timeout_s ? world->options.timeout_s : AWAIT_S;
    if (!rt_sim_run_until(world->sim, &goal.condition, timeout_s * RT_NS_PER_S))
        rt_sim_fail(world->sim, "%s", what);
}

void world_open(struct world *world, const struct world_options *options) {
    const struct rt_sim_options sim = {.seed = options->seed,
                                       .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL,
                                       .replay = options->replay};
    *world = (struct world){.options = *options, .sim = rt_sim_new(&sim)};
    rt_random_split(&world->random, options->seed, "workload");
    world_nodes_init(world);
    if (options->failing_call)
        rt_sim_disk_fail_call(world->bookie_node, options->failing_call, options->failing_err);
    world_await(world, world_is_made, "the layout is never made");
    rt_sim_start(world->bookie_node);
    for (unsigned i = 0; i < WORLD_CLIENTS; i++) world_client_init(world, i);
    const struct rt_sim_link link = {.reset_per_million = LINK_RESETS,
                                     .slow_per_million = LINK_SLOW};
    if (options->bad_links) rt_sim_link_set_all(world->sim, &link);
}

void world_close(struct world *world) {
    rt_sim_free(world->sim);
}
