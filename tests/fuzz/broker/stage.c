#include "tests/fuzz/broker/stage.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/node/listener_table.h"
#include "broker/node/node.h"
#include "runtime/backend.h"
#include "runtime/json/json.h"
#include "runtime/mem.h"
#include "runtime/metrics/metrics.h"
#include "tests/sim/ledger/world.h"

enum { METRICS_MAX = 200 };
enum { BOOKIES = 2, LOOPS = 2, FLAGS_MAX = 32, TIMEOUT_MS = 120000, SETTLING_MS = 30 };

static struct {
    struct world world;
    struct rt_sim_program broker, client;
    struct rt_sim_node *sim_node;
    struct rt_machine *machine;
    struct rt_loop *client_loop;
    const char *const *flags;
    struct broker_config config;
    struct broker_node *node;
    struct broker_admin *admin;
    struct rt_task task;
    void (*body)(void);
    size_t held_bytes;
    bool is_done;
} stage;

static size_t idle_bytes;  // the memory that outlasts a broker without clients

// TIME

struct flag_condition {
    struct rt_sim_condition condition;
    const bool *flag;
};

static bool is_flag_set(struct rt_sim_condition *condition) {
    return *rt_container_of(condition, struct flag_condition, condition)->flag;
}

void stage_wait(const bool *is_done, uint64_t limit_ms) {
    struct flag_condition flag = {{is_flag_set}, is_done};
    rt_sim_run_until(stage.world.sim, &flag.condition, limit_ms * RT_NS_PER_MS);
    assert(!rt_sim_failed(stage.world.sim));
}

void stage_await(const bool *is_done) {
    stage_wait(is_done, TIMEOUT_MS);
    if (!*is_done) rt_panic("a step does not end");
}

// Returns when `run`, or what it has started, sets `is_done`.
static void task_await(struct rt_loop *loop, void (*run)(struct rt_task *task)) {
    stage.is_done = false;
    rt_task_init(&stage.task, run, "fuzz.step");
    rt_post(loop, &stage.task);
    stage_await(&stage.is_done);
}

static void on_done(struct rt_task *task) {
    (void)task;
    stage.is_done = true;
}

// THE BROKER

static void on_serving(struct broker_node *node) {
    (void)node;
    stage.is_done = true;
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)node;
    rt_panic("the broker fails: %s: %s", what, rt_err_name(err));
}

static void config_load(void) {
    const char *flags[FLAGS_MAX] = {"--clusterName=c", "--metadataStoreUrl=m:2181",
                                    "--numIOThreads=2"};
    struct rt_config_source source = {.argv = flags};
    struct rt_config_report report = {0};
    while (flags[source.argc]) source.argc++;
    for (const char *const *flag = stage.flags; *flag; flag++) flags[source.argc++] = *flag;
    stage.config = (struct broker_config){0};
    rt_err err = broker_node_config_load(&stage.config, &source, &report);
    assert(!err);
    rt_config_report_fini(&report);
}

static void broker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static struct broker_node_owner owner = {"fuzz"};
    const struct broker_admin_options admin = {
        .listen = "tcp://0.0.0.0:8080", .host = "x", .version = "simulated"};
    (void)program;
    stage.machine = machine;
    config_load();
    rt_err err = broker_admin_open(machine->loops[0], &admin, &stage.admin, NULL);
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = "x",
                                                .version = "simulated",
                                                .config = &stage.config,
                                                .is_alone = true,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &owner,
                                                .admin = stage.admin};
    if (!err) err = broker_node_open(machine, &options, &stage.node, NULL);
    assert(!err);
}

static void broker_start(void) {
    stage.is_done = false;
    rt_sim_start(stage.sim_node);
    stage_await(&stage.is_done);
}

static void admin_close(struct rt_task *task) {
    rt_task_init(task, on_done, "fuzz.admin_closed");
    broker_admin_close(stage.admin, task);
}

static void node_close(struct rt_task *task) {
    rt_task_init(task, admin_close, "fuzz.node_closed");
    broker_node_close(stage.node, task);
}

// The machine's table of metrics never shrinks, so each measurement brings it to the same size.
static void metrics_grow(void) {
    static struct rt_gauge gauges[METRICS_MAX];
    static char names[METRICS_MAX][sizeof("fuzz_4294967295")];
    for (unsigned i = 0; i < METRICS_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "fuzz_%u", i);
        rt_gauge_register(&gauges[i], stage.machine->metrics, names[i], "Filler", "");
    }
    for (unsigned i = 0; i < METRICS_MAX; i++) rt_metric_unregister(&gauges[i].metric);
}

static void memory_measure(struct rt_task *task) {
    broker_node_config_fini(&stage.config);
    metrics_grow();
    struct rt_heap *heap = rt_heap_enter(NULL);
    rt_heap_enter(heap);
    stage.held_bytes = rt_heap_bytes(heap);
    for (unsigned i = 0; i < LOOPS; i++)
        stage.held_bytes -= rt_slab_pool_stats(rt_loop_slabs(stage.machine->loops[i])).free_bytes;
    on_done(task);
}

static void broker_stop(void) {
    task_await(stage.machine->loops[0], node_close);
    rt_sim_run_for(stage.world.sim, SETTLING_MS * RT_NS_PER_MS);
    task_await(stage.machine->loops[0], memory_measure);
    if (!idle_bytes) idle_bytes = stage.held_bytes;
    if (stage.held_bytes > idle_bytes)
        rt_panic("the broker leaks %zu bytes", stage.held_bytes - idle_bytes);
}

void stage_restart(bool kills) {
    if (!kills) broker_stop();
    rt_sim_crash(stage.sim_node, RT_SIM_KILL);
    broker_start();
}

// THE OTHER NODES

static void client_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    stage.client_loop = machine->loops[0];
}

static void client_run(struct rt_task *task) {
    stage.body();
    on_done(task);
}

void stage_run_client(void (*body)(void)) {
    stage.body = body;
    task_await(stage.client_loop, client_run);
}

static void storage_start(struct world *world) {
    world->options = (struct world_options){.seed = 1, .is_calm = true};
    world->sim = rt_sim_new(&(struct rt_sim_options){
        .seed = 1, .skips_file_hashes = true, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(world);
    bool is_founded = world_found(world);
    assert(is_founded);
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(world, i);
        rt_sim_start(world->sim_nodes[i]);
    }
    rt_sim_run_for(world->sim, RT_NS_PER_S);
}

static void nodes_start(const char *const *flags) {
    memset(&stage, 0, sizeof(stage));
    stage.flags = flags;
    stage.broker.boot = broker_boot;
    stage.client.boot = client_boot;
    storage_start(&stage.world);
    rt_sim_start(rt_sim_node_add(stage.world.sim, "user", 1, &stage.client));
    stage.sim_node = rt_sim_node_add(stage.world.sim, "x", LOOPS, &stage.broker);
    broker_start();
}

void stage_close(void) {
    broker_stop();
    rt_sim_free(stage.world.sim);
}

void stage_open(const char *const *flags) {
    if (!idle_bytes) {
        json_set_alloc_funcs(rt_alloc, rt_free);  // so that JSON belongs to the heap of its node
        nodes_start(flags);
        stage_close();
    }
    nodes_start(flags);
}
