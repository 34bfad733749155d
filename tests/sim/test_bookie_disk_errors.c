// Every single call of a bookie to its files and to its index fails once, with each error that it
// can give, while the bookie starts for the first time, serves, flushes, collects garbage,
// compacts, stops, and starts again after a stop, a kill and a power loss.
//
// No error may make an acknowledged entry absent or wrong, or a fence forgotten (promises.c). The
// bookie goes on with all of its work, or ends with a reason, and its next start opens everything.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "bookie/server/node/node_internal.h"
#include "tests/lib/seeds.h"
#include "tests/sim/bookie/world.h"

enum { SEEDS = 200, WORK_MS = 60, SPREAD = 7919 };

#define REPLAY "GEMINGA_SEED=%llu ./test sim/bookie_disk_errors"

// What a working bookie does again and again. The counters begin anew with each start.
struct progress {
    uint64_t starts, adds, flushes, collections, compactions;
};
static struct progress mark;

static struct progress progress_of(const struct world *world) {
    const struct bookie_node *node = world->bookie;
    struct progress now = {.starts = world->starts, .adds = world->adds};
    const struct bookie_shard *shard = node ? node->shards[0] : NULL;
    if (!shard || !shard->store || node->closed) return now;
    now.flushes = bookie_store_stats(shard->store).flushes;
    if (!shard->upkeep) return now;
    struct bookie_upkeep_status status = bookie_upkeep_status(shard->upkeep);
    now.collections = status.collections;
    now.compactions = status.majors;
    return now;
}

static bool has_worked(const struct world *world) {
    struct progress now = progress_of(world);
    if (now.starts != mark.starts) mark = now;  // the error has ended the process
    return now.adds > mark.adds && now.flushes > mark.flushes &&
           now.collections > mark.collections && now.compactions > mark.compactions;
}

static void work(struct world *world) {
    rt_sim_run_for(world->sim, WORK_MS * RT_NS_PER_MS);
    mark = progress_of(world);
    world_await(world, has_worked, "the bookie does not go on with its work");
}

static void live(struct world *world) {
    work(world);
    world_bookie_stop(world);
    rt_sim_start(world->bookie_node);
    work(world);
    rt_sim_crash(world->bookie_node, RT_SIM_KILL);
    rt_sim_start(world->bookie_node);
    work(world);
    rt_sim_crash(world->bookie_node, RT_SIM_POWER_LOSS);
    rt_sim_start(world->bookie_node);
    work(world);
}

struct outcome {
    uint64_t calls, space_calls;  // made before the last start
    uint64_t adds, fences, collected, freed_bytes;
    bool has_ended;
};

static struct outcome run(uint64_t seed, uint64_t call, rt_err err, uint64_t workload) {
    static struct world world;
    const struct world_options options = {.seed = workload,
                                          .deletes = true,
                                          .shards = workload % 2 ? 0 : 1,
                                          .failing_call = call,
                                          .failing_err = err ? err : RT_EIO,
                                          .timeout_s = 8,
                                          .replay = REPLAY};
    world_open(&world, &options);
    live(&world);
    struct outcome outcome = {.calls = rt_sim_disk_calls(world.bookie_node, RT_EIO),
                              .space_calls = rt_sim_disk_calls(world.bookie_node, RT_ENOSPACE),
                              .has_ended = world.reason[0]};
    const char *what = rt_sim_disk_failed_call(world.bookie_node);
    if (!what) what = "never made";
    rt_sim_disk_fail_call(world.bookie_node, 0, RT_EIO);
    rt_sim_crash(world.bookie_node, RT_SIM_POWER_LOSS);
    rt_sim_start(world.bookie_node);
    world_check_begin(&world);
    world_await(&world, world_check_is_over, "what was promised cannot be read");
    cr_assert(!rt_sim_failed(world.sim), "seed %llu: call %llu (%s) fails with %s, %s: %s",
              (unsigned long long)seed, (unsigned long long)call, what, rt_err_name(err),
              world.reason[0] ? world.reason : "the bookie goes on", rt_sim_failure(world.sim));
    outcome.adds = world.adds;
    outcome.fences = world.fences;
    outcome.collected = world.collected;
    outcome.freed_bytes = world.freed_bytes;
    world_close(&world);
    return outcome;
}

// Each seed stands for one call and one error, and a few seeds in a row are spread over the whole
// run. As many seeds as there are errors cover each of them once; more repeat them with another
// workload.
Test(bookie_disk_errors, no_error_loses_an_entry_or_a_fence_or_stops_the_work, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    struct outcome whole = run(0, 0, RT_OK, 1);
    uint64_t errors = whole.calls + whole.space_calls, ended = 0;
    cr_assert(whole.adds && whole.fences && whole.collected && whole.freed_bytes);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        uint64_t at = seed * SPREAD % errors;
        bool is_space = at >= whole.calls;
        ended += run(seed, is_space ? at - whole.calls + 1 : at + 1,
                     is_space ? RT_ENOSPACE : RT_EIO, 1 + seed / errors)
                     .has_ended;
    }
    fprintf(stderr,
            "%llu of %llu errors (%llu calls, %llu of them need space): %llu ended a bookie\n",
            (unsigned long long)seeds.count, (unsigned long long)errors,
            (unsigned long long)whole.calls, (unsigned long long)whole.space_calls,
            (unsigned long long)ended);
}
