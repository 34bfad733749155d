// A cluster and a snapshot of its disks, with the same addresses and one bucket: the snapshot never
// gets leave to delete while the original runs.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/offload/custody.h"
#include "tests/lib/seeds.h"
#include "tests/sim/backup/stage.h"

enum { SEEDS = 6, PERIOD_MS = 60000, WATCH_MS = 150000, ASK_MS = 20000 };

struct cluster {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct world *world;
    char record[1024];  // written at the next start if `is_put_back`; otherwise as last read
    bool is_put_back;
    unsigned deletions, refusals;  // answers since the start
    struct process *process;
};

struct process {
    struct cluster *cluster;
    struct broker_storage storage;
    struct rt_arena arena;
    struct backup_place place;
    struct meta_record_op op;
    struct offload_custody_ask ask;
    struct rt_timer timer;
};

static struct cluster original, copy;
static struct world elsewhere;
#define PATH RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH)

static void on_record(struct meta_record_op *op, rt_err err) {
    struct process *self = rt_container_of(op, struct process, op);
    struct cluster *cluster = self->cluster;
    if (!err)
        snprintf(cluster->record, sizeof(cluster->record), "%.*s", (int)op->data.size,
                 (const char *)op->data.data);
    rt_timer_after(&self->timer,
                   rt_random_below(rt_sim_random(stage.world.sim), ASK_MS) * RT_NS_PER_MS);
}

static void on_answer(struct offload_custody_ask *ask, rt_err err) {
    struct process *self = rt_container_of(ask, struct process, ask);
    self->cluster->deletions += !err;
    self->cluster->refusals += err != RT_OK;
    meta_record_read(self->storage.context.records, &self->op, PATH, &self->arena, NULL, on_record);
}

static void ask_fire(struct rt_timer *timer) {
    offload_custody_ask(&rt_container_of(timer, struct process, timer)->ask);
}

static void custody_begin(struct meta_record_op *op, rt_err err) {
    struct process *self = rt_container_of(op, struct process, op);
    if (err) rt_sim_fail(stage.world.sim, "the record was not written");
    self->cluster->is_put_back = false;
    offload_custody_open(self->storage.offload, "meta:2181", PERIOD_MS, false);
    rt_timer_after(&self->timer, 0);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct cluster *cluster = rt_container_of(program, struct cluster, program);
    struct process *self = cluster->process = RT_NEW(struct process);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    const struct ledger_access_options options = {
        .servers = world_servers(cluster->world), .root = "/ledgers", .session_timeout_ms = 30000};
    struct rt_why why;
    self->cluster = cluster;
    cluster->deletions = cluster->refusals = 0;
    rt_err err = broker_storage_open(&self->storage, loop, &options, &why);
    if (!err) err = backup_place_parse(stage.options.url, &self->arena, &self->place, &why);
    self->place.settings.key_id = self->place.settings.key_secret = "made-up";
    if (!err) err = object_store_open(loop, &self->place.settings, &self->place.store, &why);
    if (err) return rt_sim_fail(stage.world.sim, "%s", why.text);
    offload_storage_configure(self->storage.offload, &(struct offload_limits){"east", "test", 1, 0},
                              json_object());
    self->ask = (struct offload_custody_ask){.storage = self->storage.offload,
                                             .store = self->place.store,
                                             .deletes = true,
                                             .done = on_answer};
    rt_timer_init(&self->timer, loop, ask_fire, "test.ask");
    if (!cluster->is_put_back) return custody_begin(&self->op, RT_OK);
    meta_record_create(self->storage.context.records, &self->op, PATH, rt_bytes_of(cluster->record),
                       custody_begin);
}

static void crashed(struct rt_sim_program *program) {
    rt_container_of(program, struct cluster, program)->process = NULL;
}

static void cluster_add(struct cluster *cluster, struct world *world, const char *name) {
    *cluster = (struct cluster){.program = {boot, crashed},
                                .world = world,
                                .record = "{\"lineage\":\"east-1\"}",
                                .is_put_back = true};
    cluster->node = rt_sim_node_add(world->sim, name, 1, &cluster->program);
}

static void pass_up_to(uint64_t ms) {
    stage_pass_ms(rt_random_below(rt_sim_random(stage.world.sim), ms) + 1);
}

// The original has run for long, and the copy has its record of now.
static void snapshot_take(uint64_t seed) {
    stage_begin(seed);
    for (unsigned i = 0; i < HOSTS; i++) rt_sim_crash(stage.hosts[i].node, RT_SIM_KILL);
    for (unsigned i = 0; i < BOOKIES; i++) rt_sim_crash(stage.world.sim_nodes[i], RT_SIM_KILL);
    elsewhere = (struct world){.suffix = "-copy", .sim = stage.world.sim};
    world_service_init(&elsewhere);
    cr_assert(world_found(&elsewhere));
    cluster_add(&original, &stage.world, "original");
    cluster_add(&copy, &elsewhere, "copy");
    rt_sim_start(original.node);
    stage_pass_ms(WATCH_MS);
    cr_assert(original.refusals && !original.deletions);
    stage_pass_ms(ASK_MS + 1000);
    cr_assert_gt(original.deletions, 0);
    pass_up_to(PERIOD_MS);
    memcpy(copy.record, original.record, sizeof(copy.record));
    original.refusals = 0;
}

static enum offload_custody_state state_of(const struct cluster *cluster) {
    return offload_custody_state(cluster->process->storage.offload);
}

Test(copies, a_snapshot_that_starts_at_once_deletes_nothing_and_the_original_goes_on,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        snapshot_take(seed);
        pass_up_to(5000);
        rt_sim_start(copy.node);
        stage_pass_ms(2 * WATCH_MS);
        cr_assert(!copy.deletions && state_of(&copy) == OFFLOAD_CUSTODY_COPY, "seed %llu: %s",
                  (unsigned long long)seed, copy.record);
        cr_assert(!original.refusals, "seed %llu: %s", (unsigned long long)seed, original.record);
        rt_sim_crash(original.node, RT_SIM_KILL);
        rt_sim_start(original.node);
        stage_pass_ms(WATCH_MS + ASK_MS + 1000);
        cr_assert(original.deletions && !copy.deletions, "seed %llu: %s", (unsigned long long)seed,
                  original.record);
        stage_end();
    }
}

Test(copies, a_snapshot_that_starts_together_with_its_original_deletes_nothing,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        snapshot_take(seed);
        rt_sim_crash(original.node, RT_SIM_KILL);
        rt_sim_start(seed % 2 ? copy.node : original.node);
        pass_up_to(seed % 3 ? WATCH_MS - 1000 : 2);
        rt_sim_start(seed % 2 ? original.node : copy.node);
        stage_pass_ms(2 * WATCH_MS);
        cr_assert(!copy.deletions && state_of(&copy) == OFFLOAD_CUSTODY_COPY, "seed %llu: %s",
                  (unsigned long long)seed, copy.record);
        cr_assert_eq(original.deletions != 0, state_of(&original) == OFFLOAD_CUSTODY_HELD);
        stage_end();
    }
}

static void copy_watch(void) {
    rt_sim_crash(original.node, RT_SIM_KILL);
    rt_sim_start(copy.node);
    stage_pass_ms(2 * WATCH_MS);
}

Test(copies, a_snapshot_behind_the_last_claim_of_a_stopped_original_deletes_nothing) {
    snapshot_take(1);
    stage_pass_ms(PERIOD_MS);
    copy_watch();
    cr_assert(!copy.deletions && state_of(&copy) == OFFLOAD_CUSTODY_COPY, "%s", copy.record);
    stage_end();
}

// Nothing tells this snapshot from the original after a restart.
Test(copies, an_original_learns_at_its_start_that_a_snapshot_of_its_last_state_may_have_deleted) {
    snapshot_take(1);
    copy_watch();
    cr_assert_gt(copy.deletions, 0);
    rt_sim_crash(copy.node, RT_SIM_KILL);
    rt_sim_start(original.node);
    stage_pass_ms(1000);
    const char *reason = offload_custody_reason(original.process->storage.offload);
    cr_assert(strstr(reason, "may have deleted objects"), "%s", reason);
    stage_pass_ms(2 * WATCH_MS);
    cr_assert(!original.deletions, "%s", original.record);
    stage_end();
}
