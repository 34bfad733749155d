#include "tests/sim/owners/stage.h"

#include <stdio.h>
#include <string.h>

enum { HOPS_MAX = 20, STEP_MS = 5, TIMEOUT_MS = 120000 };

struct world world;
struct process brokers[STAGE_BROKERS];
struct act act;
unsigned bundle_count = 8, stage_meta_nodes = 1;
struct rt_bytes stage_space = {(const uint8_t *)"t/n", 3};
void (*broker_made)(struct process *broker);
void (*broker_booted)(struct process *broker);
bool stage_adopts;
uint64_t stage_session_ms = 4000, stage_request_size;
int64_t stage_tick_ms;

void run(uint64_t ms) {
    rt_sim_run_for(world.sim, ms * RT_NS_PER_MS);
}

// STAGE_BROKERS

static void on_evicted(struct rt_task *task) {
    struct process *self = rt_container_of(task, struct process, evicted);
    unsigned count = self->evicting_count;
    self->evicting_count = 0;
    for (unsigned i = 0; i < count; i++) self->evicting[i]->done(self->evicting[i]);
}

static void evict(struct broker_owners *owners, struct broker_eviction *eviction) {
    struct process *self = rt_container_of(broker_owners_owner(owners), struct process, owner);
    if (self->hangs && !self->hanging) {
        self->hanging = eviction;
        return;
    }
    cr_assert_lt(self->evicting_count, 2 * STAGE_BUNDLES);
    self->evicting[self->evicting_count++] = eviction;
    self->evictions++;
    if (self->evicting_count > 1) return;
    rt_task_init(&self->evicted, on_evicted, "test.evicted");
    rt_defer(self->loop, &self->evicted);
}

static void gained(struct broker_owners *owners, struct rt_bytes space,
                   const struct broker_range *range) {
    (void)space;
    (void)range;
    rt_container_of(broker_owners_owner(owners), struct process, owner)->gained++;
}

static void conflicts(struct broker_owners *owners, const char *id, const char *manager) {
    (void)id;
    (void)manager;
    rt_container_of(broker_owners_owner(owners), struct process, owner)->conflicts++;
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    (void)listener;
    (void)loop;
    rt_incoming_refuse(incoming);
}

static void on_door_closed(struct rt_listener *listener) {
    (void)listener;
}

static const struct rt_listener_events door_events = {
    .name = "door", .on_incoming = on_incoming, .on_closed = on_door_closed};

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct process *self = rt_container_of(program, struct process, program);
    const struct ledger_access_options access = {
        .servers = self->meta_server,
        .root = "/ledgers",
        .session_timeout_ms = stage_session_ms,
        .ledgers.speculative_ms = 3600000};  // there are no ledgers that need its timer
    const struct broker_owners_options options = {.access = &self->access,
                                                  .bundles_default = 4,
                                                  .version = "simulated",
                                                  .cluster = "c",
                                                  .uses_domains = true,
                                                  .evict = evict,
                                                  .gained = stage_adopts ? gained : NULL,
                                                  .conflicts = conflicts,
                                                  .owner = &self->owner};
    struct rt_why why = {{0}};
    self->loop = rt_machine_loop(machine, 0);
    self->evicting_count = 0;
    self->access = (struct ledger_access){0};
    cr_assert(!ledger_access_open(&self->access, self->loop, &access, &why), "%s", why.text);
    cr_assert(
        !rt_listener_open(&self->door, self->loop, "tcp://*:6650", &door_events, false, NULL, &why),
        "%s", why.text);
    self->owners = broker_owners_new(self->loop, &options);
    if (broker_made) broker_made(self);
    const struct broker_registration registration = {
        .id = self->id, .urls = {self->url, "", self->web, ""}, .listeners = {"", ""}};
    broker_owners_start(self->owners, &registration);
    if (broker_booted) broker_booted(self);
}

static void broker_init(unsigned index) {
    struct process *self = &brokers[index];
    char name[8];
    *self = (struct process){.program.boot = boot, .owner.name = "test"};
    snprintf(name, sizeof(name), "b%u", index + 1);
    snprintf(self->id, sizeof(self->id), "%s:8080", name);
    snprintf(self->url, sizeof(self->url), "pulsar://%s:6650", name);
    snprintf(self->web, sizeof(self->web), "http://%s:8080", name);
    snprintf(self->meta_server, sizeof(self->meta_server), "m%u", index % stage_meta_nodes + 1);
    self->node = rt_sim_node_add(world.sim, name, 1, &self->program);
}

// ACTING in a turn of a broker

static void act_run(struct rt_task *task) {
    act.run(rt_container_of(task, struct process, act));
}

void act_do(unsigned broker, void (*run_there)(struct process *broker)) {
    struct process *self = &brokers[broker];
    run(STEP_MS);  // it may have been started just now
    act.run = run_there;
    act.is_done = false;
    rt_task_init(&self->act, act_run, "test.act");
    rt_post(self->loop, &self->act);
    for (unsigned i = 0; !act.is_done && i < TIMEOUT_MS / STEP_MS; i++) run(STEP_MS);
    cr_assert(act.is_done, "no answer from b%u", broker + 1);
}

static void on_put(struct meta_record_op *op, rt_err err) {
    (void)op;
    act.err = err;
    act.is_done = true;
}

static void put_act(struct process *broker) {
    meta_record_create(broker->access.records, &act.op, rt_bytes_of(act.path),
                       rt_bytes_of(act.text), on_put);
}

static void write_act(struct process *broker) {
    meta_record_write(broker->access.records, &act.op, rt_bytes_of(act.path), rt_bytes_of(act.text),
                      -1, on_put);
}

static void record(void (*how)(struct process *broker), const char *path, const char *text) {
    act.path = path;
    act.text = text;
    act_do(0, how);
    cr_assert(!act.err, "%s", rt_err_name(act.err));
}

void record_put(const char *path, const char *text) {
    record(put_act, path, text);
}

void record_write(const char *path, const char *text) {
    record(write_act, path, text);
}

static void get_act(struct process *broker) {
    static struct rt_arena arena;
    arena = (struct rt_arena){0};  // its memory is the broker's, which may have been killed since
    meta_record_read(broker->access.records, &act.op, rt_bytes_of(act.path), &arena, NULL, on_put);
}

rt_err record_get(const char *path) {
    act.path = path;
    act_do(0, get_act);
    return act.err;
}

void on_answer(struct broker_ask *ask, rt_err err) {
    const char *url = !err && ask->owner != BROKER_OWNER_SELF ? ask->urls.service : "";
    snprintf(act.url, sizeof(act.url), "%s", url);
    rt_arena_fini(&ask->arena);
    act.err = err;
    act.is_done = true;
}

void ask_act(struct process *broker) {
    broker_owners_ask(broker->owners, broker->loop, &act.ask);
}

unsigned broker_named(const char *url) {
    for (unsigned i = 0; i < STAGE_BROKERS; i++) {
        if (strcmp(brokers[i].url, url) == 0) return i;
    }
    cr_assert(false, "nobody is at '%s'", url);
    return STAGE_BROKERS;
}

// The broker that owns the topic after all redirects, beginning with the answer of this one.
unsigned owner_of(uint32_t hash, unsigned asked) {
    bool is_authoritative = false;
    for (unsigned hops = 0; hops < HOPS_MAX; hops++) {
        act.ask = (struct broker_ask){.space = stage_space,
                                      .hash = hash,
                                      .is_authoritative = is_authoritative,
                                      .done = on_answer};
        act_do(asked, ask_act);
        cr_assert(!act.err, "%s", rt_err_name(act.err));
        enum broker_owner owner = act.ask.owner;
        unsigned next = owner == BROKER_OWNER_SELF ? asked : broker_named(act.url);
        is_authoritative = act.ask.is_assigned;
        if (owner != BROKER_OWNER_CHOSEN) return next;
        asked = next;
    }
    cr_assert(false, "sent in circles");
    return STAGE_BROKERS;
}

uint32_t hash_in(unsigned bundle) {
    return (uint32_t)bundle * (UINT32_MAX / bundle_count + 1) + 7;
}

void stage_open(uint64_t seed, unsigned count) {
    char policies[64];
    world_open(&world, &(struct world_options){.seed = seed,
                                               .nodes = stage_meta_nodes,
                                               .snapshot_entries = 10000,
                                               .request_size = stage_request_size,
                                               .tick_ms = stage_tick_ms});
    run(3000);
    for (unsigned i = 0; i < STAGE_BROKERS; i++) broker_init(i);
    for (unsigned i = 0; i < count; i++) rt_sim_start(brokers[i].node);
    // Without these records each broker looks for them again and again.
    record_put("/ledgers/available/readonly", "");
    record_put("/bookies", "{}");
    snprintf(policies, sizeof(policies), "{\"bundles\":{\"numBundles\":%u}}", bundle_count);
    record_put("/admin/policies/t/n", policies);
    run(3000);
}

static void on_released(struct broker_release *release) {
    (void)release;
    act.is_done = true;
}

void release_act(struct process *broker) {
    act.release.done = on_released;
    broker_owners_release(broker->owners, SPACE, &act.range, &act.release);
}
