#include "tests/sim/backup/stage.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "bookie/client/ledger_internal.h"
#include "broker/storage/log/origin.h"

enum { POLL_US = 500, IDLE_POLL_US = 20000, STEP_TIMEOUT_MS = 300, SESSION_MS = 3000 };

struct stage stage;
static const char *stranger;  // of broker_register, until a host has done it

struct host_process {
    struct host *host;
    struct rt_loop *loop;
    struct broker_storage storage;
    struct backup_host backups;
    struct backup_run *run;
    struct rt_task run_closed;
    struct rt_timer poll;
    struct meta_record_op registration, record;
    struct rt_arena arena;
    bool is_registering, is_registered, is_busy, is_replacing;
    unsigned step;
    struct ledger *ledger;
    struct ledger_open open;
    struct ledger_add add;
    struct ledger_op op;
    uint64_t paused_ns, polled_ns;
};

static char store_text[MANAGED_STORE_ID_SIZE];
static struct proto_ledger_custom store_id;  // empty until a host has read the root of topics

// THE RELAY

static void step_end(struct host_process *self, rt_err err) {
    stage.steps[self->step].is_done = !err;
    self->is_busy = false;
    if (stage.stepping == self->host && self->step + 1 == stage.step_count) stage.stepping = NULL;
}

static void on_recorded(struct meta_record_op *op, rt_err err) {
    step_end(rt_container_of(op, struct host_process, record), err);
}

static void on_added(struct ledger_add *add, rt_err err) {
    struct host_process *self = rt_container_of(add, struct host_process, add);
    if (err) ledger_free(self->ledger);
    if (err) self->ledger = NULL;
    step_end(self, err);
}

static void entry_add(struct host_process *self) {
    unsigned bytes[1024] = {self->step};
    struct rt_slice payload =
        rt_slice_copy(rt_loop_slabs(self->loop), NULL, RT_BYTES(bytes, stage.entry_size));
    stage.steps[self->step].ledger = ledger_id(self->ledger);
    stage.steps[self->step].entry = ledger_last_confirmed(self->ledger) + 1;
    rt_err err = ledger_append(self->ledger, &self->add, payload, on_added);
    rt_slice_drop(&payload);
    if (err) on_added(&self->add, err);
}

static void on_created(struct ledger_open *open, rt_err err) {
    struct host_process *self = rt_container_of(open, struct host_process, open);
    self->ledger = open->ledger;
    if (self->is_replacing) {
        self->is_replacing = self->is_busy = false;
        return;
    }
    if (err) return step_end(self, err);
    entry_add(self);
}

static void ledger_begin(struct host_process *self) {
    const struct ledger_recipe recipe = {
        .shape = {2, 2, 2}, .custom = &store_id, .custom_count = 1};
    managed_origin_create(self->storage.context.ledgers, &self->open, recipe, &store_id, 0,
                          (struct managed_origin){"/relay", 0}, on_created);
}

static void on_closed(struct ledger_op *op, rt_err err) {
    struct host_process *self = rt_container_of(op, struct host_process, op);
    (void)err;
    ledger_free(self->ledger);
    ledger_begin(self);
}

static void ledger_replace(struct host_process *self) {
    self->host->wants_ledger = false;
    self->is_replacing = self->is_busy = true;
    if (self->ledger) ledger_free(self->ledger);
    ledger_begin(self);
}

static void step_begin(struct host_process *self) {
    char path[32];
    self->is_busy = true;
    self->step = stage.step_count++;
    stage.steps[self->step].ledger = -1;
    stage.stepping = self->host;
    stage.stepped_ns = rt_sim_now(stage.world.sim);
    snprintf(path, sizeof(path), "/relay/%u", self->step);
    if (self->step % 4 == 3)
        return meta_record_create(self->storage.context.records, &self->record, rt_bytes_of(path),
                                  RT_BYTES_LITERAL(""), on_recorded);
    if (!self->ledger) return ledger_begin(self);
    if (ledger_last_confirmed(self->ledger) + 1 < stage.ledger_entries) return entry_add(self);
    ledger_close(self->ledger, &self->op, on_closed);
}

// A step whose host has failed is left behind. It has no successor, and may complete later.
static bool is_due(const struct host_process *self) {
    bool is_late = rt_sim_now(stage.world.sim) - stage.stepped_ns > STEP_TIMEOUT_MS * RT_NS_PER_MS;
    if (!self->is_registered || self->is_busy || stage.step_count >= stage.step_limit) return false;
    if (!is_late) return !stage.stepping && self->host == &stage.hosts[stage.step_count % HOSTS];
    if (stage.stepping) stage.steps[stage.step_count - 1].is_left = true;
    return true;
}

static void on_deleted(struct ledger_op *op, rt_err err) {
    (void)err;  // several steps have one ledger
    rt_free(op);
}

static void ledgers_delete(struct host_process *self) {
    self->host->wants_deletion = false;
    for (unsigned i = 0; i < stage.step_count; i++) {
        struct step *step = &stage.steps[i];
        if (step->ledger < 0 || step->is_deleted || step->ledger == stage.spared_ledger) continue;
        step->is_deleted = true;
        ledger_delete(self->storage.context.ledgers, RT_NEW(struct ledger_op), step->ledger,
                      on_deleted);
    }
}

// BACKUPS

static void on_run_closed(struct rt_task *task) {
    struct host_process *self = rt_container_of(task, struct host_process, run_closed);
    self->host->is_running = false;
}

static void on_pinned(struct backup_host *backups) {
    (void)backups;
}

static void on_ended(struct backup_host *backups, rt_err err, json_t *result) {
    struct host_process *self = rt_container_of(backups, struct host_process, backups);
    const char *text = json_string_value(json_object_get(result, err ? "error" : "warning"));
    self->host->err = rt_why_set(&self->host->why, err, "%s", text ? text : "");
    self->host->uploaded_bytes =
        (uint64_t)json_integer_value(json_object_get(result, "uploadedBytes"));
    rt_task_init(&self->run_closed, on_run_closed, "test.run_closed");
    backup_run_close(self->run, &self->run_closed);
    self->run = NULL;
}

static void backup_follow(struct host_process *self) {
    struct host *host = self->host;
    if (host->wants_backup && !host->is_running) {
        host->wants_backup = false;
        host->is_running = true;
        host->err = RT_EFAILED;
        if (backup_run_start(&self->backups, &stage.options, &self->run, &host->why))
            rt_sim_fail(stage.world.sim, "%s", host->why.text);
    }
    if (self->run && host->wants_cancel) backup_run_cancel(self->run, "the broker stops");
    host->wants_cancel = false;
    json_t *progress = self->run ? backup_run_describe(self->run) : NULL;
    host->is_uploading =
        progress && strcmp(json_string_value(json_object_get(progress, "phase")), "uploading") == 0;
    json_decref(progress);
}

// A host that was stopped has had no chance to go on.
static void pause_measure(struct host_process *self) {
    uint64_t now_ns = rt_loop_now(self->loop);
    bool is_paused = self->storage.context.ledgers->is_paused;
    if (!is_paused || now_ns - self->polled_ns > 2 * IDLE_POLL_US * RT_NS_PER_US)
        self->paused_ns = 0;
    self->polled_ns = now_ns;
    if (!is_paused) return;
    stage.pauses += !self->paused_ns;
    if (!self->paused_ns) self->paused_ns = now_ns;
    if (now_ns - self->paused_ns > stage.pause_max_ns)
        stage.pause_max_ns = now_ns - self->paused_ns;
}

// HOSTS

static void on_registered(struct meta_record_op *op, rt_err err) {
    struct host_process *self = rt_container_of(op, struct host_process, registration);
    self->is_registering = false;
    self->is_registered = !err;
}

static void on_session(struct ledger_access *access) {
    rt_container_of(access, struct host_process, storage.access)->is_registered = false;
}

static void registration_make(struct host_process *self, const char *id) {
    char path[64];
    snprintf(path, sizeof(path), "/loadbalance/brokers/%s", id);
    self->is_registering = true;
    meta_record_create_ephemeral(self->storage.context.records, &self->registration,
                                 rt_bytes_of(path), RT_BYTES_LITERAL("{}"), on_registered);
}

static void poll_fire(struct rt_timer *timer) {
    struct host_process *self = rt_container_of(timer, struct host_process, poll);
    bool is_idle = stage.step_count >= stage.step_limit || !self->is_registered;
    rt_timer_after(timer, (is_idle ? IDLE_POLL_US : POLL_US) * RT_NS_PER_US);
    if (!self->is_registered && !self->is_registering) registration_make(self, self->host->id);
    if (stranger && !self->is_registering) {
        registration_make(self, stranger);
        stranger = NULL;
    }
    if (is_due(self)) step_begin(self);
    if (self->host->wants_deletion) ledgers_delete(self);
    if (self->host->wants_ledger && !self->is_busy) ledger_replace(self);
    pause_measure(self);
    if (is_idle || rt_random_below(rt_loop_random(self->loop), 16) == 0) backup_follow(self);
}

static void on_root_read(struct meta_record_op *op, rt_err err) {
    struct host_process *self = rt_container_of(op, struct host_process, record);
    if (err) return rt_sim_fail(stage.world.sim, "the root of topics: %s", rt_err_name(err));
    managed_store_id_print(store_text, op->made_ms, op->made_zxid, false);
    store_id.value = rt_bytes_of(store_text);
    rt_timer_after(&self->poll, 0);
}

static void on_root_created(struct meta_record_op *op, rt_err err) {
    struct host_process *self = rt_container_of(op, struct host_process, record);
    (void)err;  // another host may have created it
    meta_record_read(self->storage.context.records, op, RT_BYTES_LITERAL(BROKER_TOPICS_ROOT),
                     &self->arena, NULL, on_root_read);
}

static void host_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct host *host = rt_container_of(program, struct host, program);
    struct host_process *self = host->process = RT_NEW(struct host_process);
    const struct ledger_access_options options = {.servers = world_servers(&stage.world),
                                                  .root = "/ledgers",
                                                  .session_timeout_ms = SESSION_MS};
    self->host = host;
    self->loop = rt_machine_loop(machine, 0);
    if (broker_storage_open(&self->storage, self->loop, &options, &host->why))
        rt_sim_fail(stage.world.sim, "%s", host->why.text);
    self->storage.access.session = on_session;
    self->backups = (struct backup_host){.storage = &self->storage,
                                         .store_id = &store_id.value,
                                         .broker = host->id,
                                         .cluster = "test",
                                         .release = "test",
                                         .pinned = on_pinned,
                                         .ended = on_ended};
    backup_member_open(&self->storage.access, host->id, 0, 1);
    rt_timer_init(&self->poll, self->loop, poll_fire, "test.poll");
    if (store_id.value.size) return rt_timer_after(&self->poll, 0);
    meta_record_create(self->storage.context.records, &self->record,
                       RT_BYTES_LITERAL(BROKER_TOPICS_ROOT), RT_BYTES("", 0), on_root_created);
}

static void host_crashed(struct rt_sim_program *program) {
    struct host *host = rt_container_of(program, struct host, program);
    host->process = NULL;
    host->is_running = host->is_uploading = false;
}

void host_restart(struct host *host) {
    if (rt_sim_is_running(host->node)) rt_sim_crash(host->node, RT_SIM_KILL);
    rt_sim_start(host->node);
}

// WHAT TESTS DO

void stage_pass_ms(uint64_t ms) {
    rt_sim_run_for(stage.world.sim, ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(stage.world.sim), "seed %llu: %s",
              (unsigned long long)stage.world.options.seed, rt_sim_failure(stage.world.sim));
}

void stage_steps_take(unsigned count) {
    stage.step_limit = stage.step_count + count;
    for (unsigned i = 0; stage.step_count < stage.step_limit || stage.stepping; i++) {
        cr_assert_lt(i, 6000, "seed %llu: the relay stands",
                     (unsigned long long)stage.world.options.seed);
        stage_pass_ms(10);
    }
}

static uint64_t below(uint64_t bound) {
    return rt_random_below(rt_sim_random(stage.world.sim), bound);
}

void stage_fault_strike(void) {
    struct rt_sim *sim = stage.world.sim;
    struct host *host = &stage.hosts[below(HOSTS)];
    struct rt_sim_node *bookie = stage.world.sim_nodes[below(BOOKIES)];
    switch (below(7)) {
    case 0: return host_restart(host);
    case 1:
        rt_sim_pause(host->node);
        stage_pass_ms(below(2) ? 300 : 2 * SESSION_MS);
        return rt_sim_resume(host->node);
    case 2:  // it goes on writing without a session
        rt_sim_cut(sim, host->node, stage.world.service.sim_node);
        stage_pass_ms(2 * SESSION_MS);
        return;
    case 3:
        rt_sim_crash(bookie, RT_SIM_KILL);
        stage_pass_ms(below(500));
        return rt_sim_start(bookie);
    case 4: return rt_sim_reset_connections(sim, host->node, stage.world.service.sim_node);
    case 5: host->wants_cancel = true; return;
    default: return;
    }
}

void backup_await(struct host *host) {
    for (unsigned i = 0; host->wants_backup || host->is_running; i++) {
        cr_assert_lt(i, 30000, "seed %llu: the backup does not end",
                     (unsigned long long)stage.world.options.seed);
        stage_pass_ms(10);
    }
}

rt_err backup_take(struct host *host) {
    host->wants_backup = true;
    backup_await(host);
    return host->err;
}

void backup_expect(struct host *host) {
    unsigned steps = stage.step_count - (stage.stepping != NULL);
    cr_assert_eq(backup_take(host), RT_OK, "seed %llu: %s",
                 (unsigned long long)stage.world.options.seed, host->why.text);
    cr_assert_str_empty(host->why.text);
    cr_assert_eq(bucket_check(steps), 0, "seed %llu: objects are left",
                 (unsigned long long)stage.world.options.seed);
}

void broker_register(const char *id) {
    stranger = id;
    stage_pass_ms(100);
}

void stage_begin(uint64_t seed) {
    const struct rt_sim_options sim = {
        .seed = seed, .log_to_stderr = getenv("GEMINGA_TEST_LOG"), .skips_file_hashes = true};
    struct world *world = &stage.world;
    memset(&stage, 0, sizeof(stage));
    store_id.value.size = 0;
    stage.entry_size = 100;
    stage.ledger_entries = 20;
    stage.spared_ledger = -1;
    stage.options = (struct backup_run_options){.url = "s3://bucket?endpoint=http://store:9000",
                                                .key_id = "id",
                                                .key_secret = "secret",
                                                .keeping = {.newest = 2}};
    world->options.seed = seed;
    world->options.syncs_at_once = true;
    world->sim = rt_sim_new(&sim);
    bucket_begin();
    world_service_init(world);
    cr_assert(world_found(world));
    for (unsigned i = 0; i < BOOKIES; i++) {
        world_bookie_init(world, i);
        rt_sim_start(world->sim_nodes[i]);
    }
    stage_pass_ms(1000);
    for (unsigned i = 0; i < HOSTS; i++) {
        struct host *host = &stage.hosts[i];
        snprintf(host->id, sizeof(host->id), "h%u", i);
        host->program = (struct rt_sim_program){host_boot, host_crashed};
        host->node = rt_sim_node_add(world->sim, host->id, 1, &host->program);
        rt_sim_start(host->node);
    }
    stage_pass_ms(200);
}

void stage_end(void) {
    rt_sim_free(stage.world.sim);
    bucket_end();
}
