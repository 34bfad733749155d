// Brokers that are killed, paused, cut off and stopped while bundles are unloaded and looked up.
// After the faults have ended, each bundle has one owner, and all brokers name it.
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/owners/shared_table.h"

enum { BROKERS = 5, STEPS = 40, SEEDS = 10, QUIET_MS = 30000 };

static struct rt_random *random_of(void) {
    return rt_sim_random(world.sim);
}

static unsigned any(unsigned count) {
    return (unsigned)rt_random_below(random_of(), count);
}

// LOOKUPS that nobody waits for. A broker that is killed never answers them.

struct request {
    struct rt_task task;
    struct process *broker;
    struct broker_ask ask;
    bool is_answered;
};

static struct request requests[BROKERS];

static void on_request(struct broker_ask *ask, rt_err err) {
    (void)err;  // while a broker stops or is cut off
    rt_arena_fini(&ask->arena);
    rt_container_of(ask, struct request, ask)->is_answered = true;
}

static void request_run(struct rt_task *task) {
    struct request *request = rt_container_of(task, struct request, task);
    broker_owners_ask(request->broker->owners, request->broker->loop, &request->ask);
}

static void request_ask(unsigned broker) {
    struct request *request = &requests[broker];
    if (!request->is_answered) return;
    *request = (struct request){.broker = &brokers[broker]};
    request->ask = (struct broker_ask){.space = SPACE,
                                       .hash = hash_in(any(bundle_count)),
                                       .is_authoritative = any(2) != 0,
                                       .done = on_request};
    rt_task_init(&request->task, request_run, "test.question");
    rt_post(brokers[broker].loop, &request->task);
}

// SPLITS, with an ownership table

static bool has_table;
static struct shared_table_split splits[BROKERS];

static void on_split(struct broker_split *split, rt_err err) {
    (void)err;
    rt_container_of(split, struct shared_table_split, split)->split.done = NULL;
}

static void split(unsigned broker) {
    struct shared_table_split *asked = &splits[broker];
    const struct broker_unit_row *row = shared_table_of(broker)->rows;
    for (unsigned skipped = any(bundle_count); row && skipped; skipped--) row = row->hh.next;
    bool is_its = row && row->unit.to && strcmp(row->unit.to, brokers[broker].id) == 0;
    if ((asked->split.done && !asked->is_refused) || !is_its) return;
    *asked = (struct shared_table_split){.split.done = on_split};
    cr_assert(broker_range_parse(strrchr(row->name, '/') + 1, &asked->range));
    if (asked->range.high - asked->range.low > 1000) shared_table_split(broker, asked);
}

// FAULTS

static struct { bool is_paused, is_stopping; } states[BROKERS];

static void start(unsigned broker) {
    states[broker].is_paused = states[broker].is_stopping = false;
    requests[broker].is_answered = true;
    splits[broker].split.done = NULL;
    rt_sim_start(brokers[broker].node);
    run(1);  // boots it
}

static void stop_run(struct rt_task *task) {
    broker_owners_stop(rt_container_of(task, struct process, act)->owners);
}

static void stop(unsigned broker) {
    states[broker].is_stopping = true;
    rt_task_init(&brokers[broker].act, stop_run, "test.stop");
    rt_post(brokers[broker].loop, &brokers[broker].act);
}

static void unload(unsigned broker) {
    uint32_t width = UINT32_MAX / bundle_count + 1, low = width * any(bundle_count);
    act.range = (struct broker_range){low, low + width ? low + width : UINT32_MAX};
    act_do(broker, release_act);
}

static void fault(unsigned broker) {
    struct rt_sim_node *node = brokers[broker].node, *meta = world.nodes[0].sim_node;
    if (!rt_sim_is_running(node)) return start(broker);
    if (states[broker].is_paused) {
        states[broker].is_paused = false;
        return rt_sim_resume(node);
    }
    switch (any(6)) {
    case 0:
    case 1:
        if (has_table && any(2)) shared_table_lose(broker);
        return rt_sim_crash(node, RT_SIM_KILL);
    case 2: states[broker].is_paused = true; return rt_sim_pause(node);
    case 3: rt_sim_cut(world.sim, node, meta); return rt_sim_cut(world.sim, meta, node);
    case 4: return rt_sim_heal_all(world.sim);
    default:
        if (!states[broker].is_stopping) stop(broker);
    }
}

static void step(void) {
    unsigned broker = any(BROKERS);
    if (any(3) == 0) fault(broker);
    for (unsigned i = 0; i < BROKERS; i++) {
        if (!rt_sim_is_running(brokers[i].node) || states[i].is_paused) continue;
        request_ask(i);
        if (has_table && any(3) == 0) split(i);
    }
    run(any(1500));
}

static void quiet(void) {
    rt_sim_heal_all(world.sim);
    for (unsigned i = 0; i < BROKERS; i++) {
        if (states[i].is_paused) rt_sim_resume(brokers[i].node);
        if (states[i].is_stopping && rt_sim_is_running(brokers[i].node))
            rt_sim_crash(brokers[i].node, RT_SIM_KILL);
        if (!rt_sim_is_running(brokers[i].node)) start(i);
    }
    run(QUIET_MS);
}

// THE END

static unsigned owners_count[STAGE_BUNDLES];

static void held_act(struct process *broker) {
    struct rt_arena arena = {0};
    size_t count = 0;
    const char **names = broker_owners_list_held_bundles(broker->owners, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        struct broker_range range = {0, 0};
        cr_assert(broker_range_parse(strrchr(names[i], '/') + 1, &range));
        owners_count[range.low / (UINT32_MAX / bundle_count + 1)]++;
    }
    rt_arena_fini(&arena);
    act.is_done = true;
}

static void owners_expect(uint64_t seed) {
    memset(owners_count, 0, sizeof(owners_count));
    for (unsigned bundle = 0; bundle < bundle_count; bundle++) {
        unsigned owner = owner_of(hash_in(bundle), 0);
        for (unsigned i = 1; i < BROKERS; i++) {
            unsigned other = owner_of(hash_in(bundle), i);
            cr_assert_eq(other, owner, "seed %llu: bundle %u is at b%u, says b%u, and not at b%u",
                         (unsigned long long)seed, bundle, other + 1, i + 1, owner + 1);
        }
    }
    for (unsigned i = 0; i < BROKERS; i++) act_do(i, held_act);
    for (unsigned bundle = 0; bundle < bundle_count; bundle++)
        cr_assert_eq(owners_count[bundle], 1, "seed %llu: %u brokers have bundle %u",
                     (unsigned long long)seed, owners_count[bundle], bundle);
}

// 449, 498: a paused broker goes on with the bundles that it knew before a split.
static void drill(void) {
    static const uint64_t known[] = {449, 485, 498};
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, has_table ? 3 : 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        if (has_table) shared_table_use();
        memset(states, 0, sizeof(states));
        for (unsigned i = 0; i < BROKERS; i++) requests[i].is_answered = true;
        stage_open(seed, BROKERS);
        for (unsigned i = 0; i < STEPS; i++) step();
        quiet();
        for (unsigned i = 0; i < 3; i++) unload(any(BROKERS));
        if (has_table)
            shared_table_expect(BROKERS, seed);
        else
            owners_expect(seed);
        cr_assert(!rt_sim_failed(world.sim), "seed %llu: %s", (unsigned long long)seed,
                  rt_sim_failure(world.sim));
        world_close(&world);
    }
}

Test(owners_drill, each_bundle_has_one_owner_after_faults, .description = TEST_SEEDED) {
    drill();
}

Test(owners_drill, each_bundle_in_a_table_has_one_owner_after_faults, .description = TEST_SEEDED) {
    has_table = true;
    drill();
}
