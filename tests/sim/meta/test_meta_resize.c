// A cluster grows from three servers to five, shrinks to three and grows again, while clients write
// and a server is killed after every step. The operator's program asks any running server, forgets
// everything between two requests, and repeats them until the change is done.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

enum {
    SEEDS = 25,
    FOUNDERS = 3,
    NODES = 5,
    PERIOD_MS = 100,
    TIMEOUT_MS = 4000,
    REQUESTS_MAX = 4096
};

static const struct goal {
    enum meta_member_kind kind;
    unsigned id;  // 0: the leader
} plan[] = {{META_MEMBER_ADD, 4},    {META_MEMBER_ADD, 5}, {META_MEMBER_REMOVE, 0},
            {META_MEMBER_REMOVE, 0}, {META_MEMBER_ADD, 0}, {META_MEMBER_ADD, 0}};
enum { PLAN_COUNT = sizeof(plan) / sizeof(plan[0]) };

// A request belongs to the test, because its server may be killed before it answers.
struct request {
    struct meta_member_request request;
    struct operator* operator;
    struct rt_task start;
    struct meta_replica *replica;
    bool is_current;
};

struct operator{
    struct world world;
    struct rt_sim_event period, repair;
    struct rt_random random;
    struct request *current, *requests[REQUESTS_MAX];
    unsigned request_count, at;  // `at`: position in the plan
    unsigned id;                 // the server that the current change is about; 0: not chosen yet
    uint64_t asked_ns, kills;
    bool is_done;  // the current change
    struct world_node *down;
    bool is_member[NODES];
    struct rt_sim_condition done;
};

static struct operator op;

static struct world_node *node_of(unsigned id) {
    return &op.world.nodes[id - 1];
}

static bool serves(const struct world_node *node) {
    return node->node && !node->failed && rt_sim_is_running(node->sim_node);
}

static unsigned leader_find(void) {
    for (unsigned id = 1; id <= NODES; id++) {
        if (!serves(node_of(id)) || !op.is_member[id - 1]) continue;
        const struct meta_replica *replica = meta_node_replica(node_of(id)->node);
        if (meta_replica_raft_status(replica)->role == RAFT_LEADER) return id;
    }
    return 0;
}

static unsigned outsider_find(void) {
    for (unsigned id = 1; id <= NODES; id++) {
        if (!op.is_member[id - 1]) return id;
    }
    return 0;
}

// FAULTS

static void repaired(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    (void)sim;
    if (!rt_sim_is_running(op.down->sim_node)) rt_sim_start(op.down->sim_node);
    op.down = NULL;
}

// One server at a time, so a majority always runs.
static void kill_one(void) {
    struct world_node *node = node_of((unsigned)rt_random_between(&op.random, 1, NODES));
    if (rt_random_chance(&op.random, 400000) && leader_find()) node = node_of(leader_find());
    if (op.down || !op.is_member[node->id - 1] || !serves(node)) return;
    rt_sim_crash(node->sim_node,
                 rt_random_chance(&op.random, 500000) ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
    op.down = node;
    op.kills++;
    rt_sim_schedule(op.world.sim, &op.repair,
                    rt_random_between(&op.random, 10, 1500) * RT_NS_PER_MS);
}

// THE OPERATOR'S PROGRAM

static void member_request_begin(const struct goal *goal) {
    bool adds = goal->kind == META_MEMBER_ADD;
    op.id = goal->id ? goal->id : adds ? outsider_find() : leader_find();
    if (!op.id || !adds) return;
    struct world_node *node = node_of(op.id);
    node->wipes = rt_random_chance(&op.random, 500000);
    if (!rt_sim_is_running(node->sim_node)) rt_sim_start(node->sim_node);
}

static void request_end(const struct goal *goal) {
    bool adds = goal->kind == META_MEMBER_ADD;
    op.is_member[op.id - 1] = adds;
    if (!adds && op.down != node_of(op.id)) rt_sim_crash(node_of(op.id)->sim_node, RT_SIM_KILL);
    op.at++;
    op.id = 0;
    op.is_done = false;
}

static void answered(struct meta_member_request *answer) {
    struct request *request = rt_container_of(answer, struct request, request);
    if (!request->is_current) return;
    request->is_current = false;
    op.current = NULL;
    op.is_done = answer->answer.state == META_MEMBER_DONE;
}

static void ask(struct rt_task *task) {
    struct request *request = rt_container_of(task, struct request, start);
    meta_replica_member_request(request->replica, &request->request);
}

static void request_begin(const struct goal *goal, struct world_node *node) {
    struct request *request = calloc(1, sizeof(*request));
    cr_assert_lt(op.request_count, REQUESTS_MAX);
    op.requests[op.request_count++] = op.current = request;
    request->is_current = true;
    request->replica = meta_node_replica(node->node);
    request->request.goal = (struct meta_member_change){.kind = goal->kind, .id = op.id};
    if (goal->kind == META_MEMBER_ADD)
        snprintf(request->request.goal.address, RAFT_ADDRESS_SIZE,
                 "m%u:2888:3888:participant;m%u:2181", op.id, op.id);
    request->request.done = answered;
    rt_task_init(&request->start, ask, "test.ask");
    op.asked_ns = rt_sim_now(op.world.sim);
    rt_post(node->loop, &request->start);
}

static void period(struct rt_sim_event *event, struct rt_sim *sim) {
    rt_sim_schedule(sim, event, PERIOD_MS * RT_NS_PER_MS);
    bool is_late = rt_sim_now(sim) - op.asked_ns > TIMEOUT_MS * RT_NS_PER_MS;
    if (op.current && !is_late) return;
    if (op.current) op.current->is_current = false;
    op.current = NULL;
    if (op.is_done) request_end(&plan[op.at]);
    if (op.at == PLAN_COUNT) return;
    if (rt_random_chance(&op.random, 300000)) kill_one();
    if (!op.id) member_request_begin(&plan[op.at]);
    struct world_node *node = node_of((unsigned)rt_random_between(&op.random, 1, NODES));
    if (op.id && op.is_member[node->id - 1] && serves(node)) request_begin(&plan[op.at], node);
}

static bool plan_done(struct rt_sim_condition *condition) {
    (void)condition;
    return op.at == PLAN_COUNT;
}

static void resize(uint64_t seed, char *failure, size_t size) {
    char text[512] = "";
    const struct world_options options = {.seed = seed,
                                          .nodes = NODES,
                                          .founders = FOUNDERS,
                                          .clients = 2,
                                          .snapshot_entries = seed % 2 ? 50 : 2000,
                                          .log_entries_kept = seed % 2 ? 20 : 0,
                                          .replay = "GEMINGA_SEED=%llu ./test sim/meta"};
    op = (struct operator){.period = {.run = period, .name = "operator"},
                           .repair = {.run = repaired, .name = "repair"},
                           .is_member = {true, true, true},
                           .done.done = plan_done};
    world_open(&op.world, &options);
    rt_random_split(&op.random, seed, "operator");
    rt_sim_run_for(op.world.sim, 2 * RT_NS_PER_S);
    rt_sim_schedule(op.world.sim, &op.period, 0);
    if (!rt_sim_run_until(op.world.sim, &op.done, 300 * RT_NS_PER_S))
        rt_sim_fail(op.world.sim, "step %u of the plan is not done: %s", op.at,
                    op.requests[op.request_count - 1]->request.answer.text);
    rt_sim_run_for(op.world.sim, 2 * RT_NS_PER_S);  // the last killed server starts again
    world_settle(&op.world);
    if (!rt_sim_failed(op.world.sim) && !history_check(&op.world.history, text, sizeof(text)))
        rt_sim_fail(op.world.sim, "history: %s", text);
    if (rt_sim_failed(op.world.sim)) snprintf(failure, size, "%s", rt_sim_failure(op.world.sim));
    world_close(&op.world);
    for (unsigned i = 0; i < op.request_count; i++) free(op.requests[i]);
}

Test(sim_meta_resize, members_join_and_leave_while_servers_are_killed_after_every_step,
     .timeout = 1000, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    uint64_t kills = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        char failure[640] = "";
        resize(seed, failure, sizeof(failure));
        cr_assert(!failure[0], "seed %llu: %s", (unsigned long long)seed, failure);
        kills += op.kills;
    }
    cr_assert_gt(kills, seeds.count, "hardly any server was killed");
}
