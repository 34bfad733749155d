#include "tests/unit/bookie_node/cluster.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/node/layout.h"

enum { TIMEOUT_S = 3600 };

void cluster_run(struct cluster *cluster, uint64_t ms) {
    rt_sim_run_for(cluster->sim, ms * RT_NS_PER_MS);
}

void cluster_wait(struct cluster *cluster, const bool *is_so) {
    uint64_t end = rt_sim_now(cluster->sim) + TIMEOUT_S * RT_NS_PER_S;
    while (!*is_so) {
        cr_assert(rt_sim_step(cluster->sim), "%s", rt_sim_failure(cluster->sim));
        cr_assert_lt(rt_sim_now(cluster->sim), end, "it never happened");
    }
}

// Runs a function on a node's loop and waits for it.
struct act {
    struct rt_task task;
    struct cluster *cluster;
    struct cluster_bookie *bookie;
    void (*run)(struct act *act);
    uint64_t value;
    bool is_done;
};

static void act_run(struct rt_task *task) {
    struct act *act = rt_container_of(task, struct act, task);
    act->run(act);
}

static void act_on(struct cluster *cluster, struct rt_loop *loop, struct act *act) {
    act->cluster = cluster;
    rt_task_init(&act->task, act_run, "test.act");
    rt_post(loop, &act->task);
    cluster_wait(cluster, &act->is_done);
}

// THE METADATA SERVICE

static void service_failed(struct meta_node *node, rt_err err, const char *what) {
    (void)node;
    cr_assert_fail("the metadata service failed: %s: %s", what, rt_err_name(err));
}

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

static void service_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct cluster_service *self = rt_container_of(program, struct cluster_service, program);
    struct rt_why why = {{0}};
    self->config = (struct meta_zoo_config){.node_id = 1};
    rt_config_defaults(&meta_zoo_options, &self->config.values);
    text_set(&self->config.values.data_dir, "data");
    self->config.values.client_port = 2181;
    self->config.values.tick_ms = 500;
    self->config.effective = rt_strdup("");
    const struct meta_node_options options = {.config = &self->config,
                                              .version = "simulated",
                                              .no_admin = true,
                                              .failed = service_failed,
                                              .owner = &self->owner};
    rt_err err = meta_node_open_now(machine, &options, &self->node, &why);
    cr_assert_not(err, "%s", why.text);
}

static void service_crashed(struct rt_sim_program *program) {
    rt_container_of(program, struct cluster_service, program)->node = NULL;
}

// BOOKIES

static void bookie_failed(struct bookie_node *node, rt_err err, const char *what) {
    struct cluster_bookie *self =
        rt_container_of(bookie_node_owner(node), struct cluster_bookie, owner);
    snprintf(self->failure, sizeof(self->failure), "%s: %s", what, rt_err_text(err));
    self->has_failed = true;
}

static void bookie_serving(struct bookie_node *node) {
    rt_container_of(bookie_node_owner(node), struct cluster_bookie, owner)->is_serving = true;
}

static void config_load(struct cluster_bookie *self) {
    struct rt_config_report report = {0};
    const struct rt_config_source source = {.argc = (int)self->flag_count, .argv = self->flags};
    rt_err err = bookie_config_load(&source, &self->config, &report);
    cr_assert_not(err, "%.*s", (int)report.text.size, (const char *)report.text.data);
    rt_config_report_fini(&report);
}

static void bookie_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct cluster_bookie *self = rt_container_of(program, struct cluster_bookie, program);
    struct rt_why why = {{0}};
    self->machine = machine;
    self->is_serving = self->has_failed = self->is_closed = false;
    self->failure[0] = '\0';
    config_load(self);
    if (self->prepare) self->prepare(machine);
    self->prepare = NULL;
    const struct bookie_node_options options = {.config = &self->config,
                                                .version = "simulated",
                                                .host = rt_sim_node_name(self->sim_node),
                                                .failed = bookie_failed,
                                                .serving = bookie_serving,
                                                .owner = &self->owner};
    if (!bookie_node_open_now(machine, &options, &self->node, &why)) return;
    snprintf(self->failure, sizeof(self->failure), "%s", why.text);
    self->has_failed = true;
}

static void bookie_crashed(struct rt_sim_program *program) {
    struct cluster_bookie *self = rt_container_of(program, struct cluster_bookie, program);
    self->node = NULL;
    self->machine = NULL;
}

void bookie_flag(struct cluster_bookie *bookie, const char *flag) {
    cr_assert_lt(bookie->flag_count, CLUSTER_FLAGS_MAX);
    bookie->flags[bookie->flag_count++] = flag;
}

static void bookie_add_node(struct cluster *cluster, unsigned index) {
    struct cluster_bookie *self = &cluster->bookies[index];
    static const char *const flags[] = {
        "--zkServers=m:2181",         "--zkTimeout=6000",
        "--journalDirectories=j",     "--ledgerDirectories=d0,d1",
        "--flushInterval=1000",       "--geminga.journalSegmentMB=1",
        "--journalMaxMemorySizeMb=1", "--dbStorage_writeCacheMaxSizeMb=1",
        "--diskCheckInterval=1000",   "--geminga.reserve=0"};
    char name[8];
    snprintf(name, sizeof(name), "b%u", index + 1);
    snprintf(self->id, sizeof(self->id), "%s:3181", name);
    self->cluster = cluster;
    self->owner.name = "test";
    self->program = (struct rt_sim_program){bookie_boot, bookie_crashed};
    self->sim_node = rt_sim_node_add(cluster->sim, name, 1, &self->program);
    for (unsigned i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) bookie_flag(self, flags[i]);
}

bool bookie_try_start(struct cluster_bookie *bookie) {
    bookie->is_serving = bookie->has_failed = false;
    rt_sim_start(bookie->sim_node);
    while (!bookie->is_serving && !bookie->has_failed)
        cr_assert(rt_sim_step(bookie->cluster->sim), "%s", rt_sim_failure(bookie->cluster->sim));
    return !bookie->has_failed;
}

void bookie_start(struct cluster_bookie *bookie) {
    cr_assert(bookie_try_start(bookie), "%s", bookie->failure);
}

void bookie_start_refused(struct cluster_bookie *bookie, const char *first, ...) {
    va_list texts;
    bookie->has_failed = false;
    rt_sim_start(bookie->sim_node);
    cluster_wait(bookie->cluster, &bookie->has_failed);
    cr_assert_not(bookie->is_serving);
    va_start(texts, first);
    for (const char *text = first; text; text = va_arg(texts, const char *))
        cr_expect(strstr(bookie->failure, text), "no '%s' in: %s", text, bookie->failure);
    va_end(texts);
    bookie_kill(bookie, RT_SIM_KILL);
}

static void bookie_closed(struct rt_task *task) {
    rt_container_of(task, struct cluster_bookie, closed)->is_closed = true;
}

static void bookie_close_act(struct act *act) {
    rt_task_init(&act->bookie->closed, bookie_closed, "test.closed");
    bookie_node_close(act->bookie->node, &act->bookie->closed);
    act->is_done = true;
}

void bookie_stop(struct cluster_bookie *bookie) {
    struct act act = {.run = bookie_close_act, .bookie = bookie};
    act_on(bookie->cluster, rt_machine_loop(bookie->machine, 0), &act);
    cluster_wait(bookie->cluster, &bookie->is_closed);
    bookie_kill(bookie, RT_SIM_KILL);
}

void bookie_kill(struct cluster_bookie *bookie, enum rt_sim_crash_kind kind) {
    rt_sim_crash(bookie->sim_node, kind);
}

static void space_act(struct act *act) {
    struct rt_disk_space space;
    cr_assert_not(rt_dir_space_now(act->bookie->machine, "d0", &space));
    act->value = space.total_bytes - space.free_bytes;
    act->is_done = true;
}

void bookie_disk_fill(struct cluster_bookie *bookie, unsigned thousandths_used) {
    struct act act = {.run = space_act, .bookie = bookie};
    struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
    act_on(bookie->cluster, rt_machine_loop(bookie->machine, 0), &act);
    bookie->used_bytes = act.value;
    disk.capacity_bytes = act.value * 1000 / thousandths_used;
    rt_sim_disk_set(bookie->sim_node, &disk);
}

void bookie_disk_leave(struct cluster_bookie *bookie, uint64_t free_bytes) {
    struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
    disk.capacity_bytes = bookie->used_bytes + free_bytes;
    rt_sim_disk_set(bookie->sim_node, &disk);
}

// LIFE

static void client_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct cluster_client *self = rt_container_of(program, struct cluster_client, program);
    struct rt_why why = {{0}};
    const struct meta_client_options options = {
        .servers = "m:2181", .session_timeout_ms = 6000, .owner = &self->owner};
    self->machine = machine;
    self->loop = rt_machine_loop(machine, 0);
    cr_assert_not(meta_client_open(self->loop, &options, &self->meta, &why), "%s", why.text);
    self->is_done = true;
}

static void layout_done(struct bookie_layout *layout, rt_err err, const char *why) {
    (void)layout;
    cr_assert_not(err, "%s", why);
}

static void layout_act(struct act *act) {
    static struct bookie_layout layout;
    layout = (struct bookie_layout){
        .client = act->cluster->client.meta, .root = "/ledgers", .done = layout_done};
    bookie_layout_make(&layout, act->cluster->client.machine);
    act->is_done = true;
}

void cluster_layout_make(struct cluster *cluster) {
    struct act act = {.run = layout_act};
    act_on(cluster, cluster->client.loop, &act);
    while (cluster_get(cluster, "/ledgers/INSTANCEID")) cluster_run(cluster, 100);
}

void cluster_layout_remove(struct cluster *cluster, bool with_root) {
    static const char *const paths[] = {"/ledgers/LAYOUT", "/ledgers/INSTANCEID",
                                        "/ledgers/available/readonly", "/ledgers/available",
                                        "/ledgers"};
    for (unsigned i = 0; i < (with_root ? 5 : 4); i++)
        cr_assert_not(cluster_delete(cluster, paths[i]));
}

struct cluster *cluster_new(uint64_t seed) {
    struct cluster *cluster = calloc(1, sizeof(*cluster));
    cr_assert_not_null(cluster);
    cluster->sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    cluster->service.program = (struct rt_sim_program){service_boot, service_crashed};
    cluster->service.owner.name = cluster->client.owner.name = "test";
    cluster->client.program.boot = client_boot;
    cluster->service.sim_node = rt_sim_node_add(cluster->sim, "m", 1, &cluster->service.program);
    for (unsigned i = 0; i < CLUSTER_BOOKIES_MAX; i++) bookie_add_node(cluster, i);
    rt_sim_start(cluster->service.sim_node);
    rt_sim_start(rt_sim_node_add(cluster->sim, "c", 1, &cluster->client.program));
    cluster_wait(cluster, &cluster->client.is_done);
    cluster_layout_make(cluster);
    return cluster;
}

void cluster_free(struct cluster *cluster) {
    cr_assert_not(rt_sim_failed(cluster->sim));
    rt_sim_free(cluster->sim);
    free(cluster);
}
