// The example service (tests/example) under faults, with three servers and one client. Each entry
// whose append was confirmed must be readable, byte for byte, whatever crashed in between.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/sim/sim.h"
#include "tests/example/append_client.h"
#include "tests/example/append_server.h"
#include "tests/lib/seeds.h"

enum { NODES = 3, SLOTS = 8, BODY_MAX = 512, SEEDS = 100 };

struct server_program {
    struct rt_sim_program program;
    struct append_options options;
    struct rt_sim *sim;
};

struct slot {
    struct append_call call;
    struct rt_timer pace;
    struct client_program *client;
    uint64_t number;  // of the body that is being appended
};

struct acked {
    uint64_t id, number;
};

struct client_program {
    struct rt_sim_program program;
    struct rt_sim *sim;
    struct append_client client;
    struct slot slots[SLOTS];
    uint64_t next_number;
    struct acked *acked;
    size_t acked_count, acked_capacity, checked_count;
    struct append_call read;
    struct rt_buf content;
    struct rt_timer read_pace;
    bool stopping;
    struct rt_sim_condition verified, served;
    size_t served_before;
};

struct world {
    struct rt_sim *sim;
    struct rt_sim_node *nodes[NODES];
    struct server_program servers[NODES];
    struct client_program client;
};

static void server_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct server_program *self = rt_container_of(program, struct server_program, program);
    struct append_server *server = RT_NEW(struct append_server);
    struct rt_why why = {0};
    rt_err err = append_server_open_now(server, machine, &self->options, &why);
    if (err) rt_sim_fail(self->sim, "%s did not start: %s", machine->name, why.text);
}

// The number alone determines the bytes of a body, so the check needs no copy of it.
static struct rt_bytes body_make(uint8_t *memory, uint64_t number) {
    struct rt_random random;
    rt_random_seed(&random, number);
    size_t size = 8 + (size_t)rt_random_below(&random, BODY_MAX - 8);
    rt_random_fill(&random, memory, size);
    return RT_BYTES(memory, size);
}

static void slot_append(struct rt_timer *timer);

static void slot_appended(struct append_call *call, rt_err err) {
    struct slot *slot = rt_container_of(call, struct slot, call);
    struct client_program *self = slot->client;
    if (!err) {
        if (self->acked_count == self->acked_capacity) {
            self->acked_capacity = self->acked_capacity * 2 + 64;
            self->acked = realloc(self->acked, self->acked_capacity * sizeof(self->acked[0]));
        }
        self->acked[self->acked_count++] = (struct acked){call->id, slot->number};
    }
    if (!self->stopping) rt_timer_after(&slot->pace, err ? 20 * RT_NS_PER_MS : RT_NS_PER_MS);
}

static void slot_append(struct rt_timer *timer) {
    struct slot *slot = rt_container_of(timer, struct slot, pace);
    uint8_t memory[BODY_MAX];
    slot->number = ++slot->client->next_number;
    append_client_append(&slot->client->client, &slot->call, body_make(memory, slot->number),
                         slot_appended);
}

static void client_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct client_program *self = rt_container_of(program, struct client_program, program);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    append_client_start(&self->client, loop, "tcp://n1:7000");
    for (unsigned i = 0; i < SLOTS; i++) {
        self->slots[i].client = self;
        rt_timer_init(&self->slots[i].pace, loop, slot_append, "test.append");
        rt_timer_after(&self->slots[i].pace, RT_NS_PER_MS);
    }
}

// VERIFYING, inside the client's loop

static void verify_next(struct rt_timer *timer);

static void verify_done(struct append_call *call, rt_err err) {
    struct client_program *self = rt_container_of(call, struct client_program, read);
    struct acked *acked = &self->acked[self->checked_count];
    uint8_t memory[BODY_MAX];
    if (err == RT_ECLOSED || err == RT_ERESET) {
        rt_timer_after(&self->read_pace, 20 * RT_NS_PER_MS);
        return;
    }
    if (err) {
        rt_sim_fail(self->sim, "entry %llu was acknowledged and is lost: %s",
                    (unsigned long long)acked->id, rt_err_name(err));
    } else if (!rt_bytes_equal(rt_buf_bytes(&self->content), body_make(memory, acked->number))) {
        rt_sim_fail(self->sim, "entry %llu was acknowledged with another content",
                    (unsigned long long)acked->id);
    }
    self->checked_count++;
    rt_timer_after(&self->read_pace, 0);
}

static void verify_next(struct rt_timer *timer) {
    struct client_program *self = rt_container_of(timer, struct client_program, read_pace);
    if (self->checked_count == self->acked_count) return;
    rt_buf_clear(&self->content);
    append_client_read(&self->client, &self->read, self->acked[self->checked_count].id,
                       &self->content, verify_done);
}

struct verify_start {
    struct rt_sim_event event;
    struct rt_task task;
    struct client_program *client;
};

static void verify_begin(struct rt_task *task) {
    struct verify_start *start = rt_container_of(task, struct verify_start, task);
    struct client_program *self = start->client;
    rt_timer_init(&self->read_pace, self->client.loop, verify_next, "test.verify");
    rt_timer_after(&self->read_pace, 0);
}

static void verify_post(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)sim;
    struct verify_start *start = rt_container_of(event, struct verify_start, event);
    rt_task_init(&start->task, verify_begin, "test.verify");
    rt_post(start->client->client.loop, &start->task);
}

static bool all_verified(struct rt_sim_condition *condition) {
    struct client_program *self = rt_container_of(condition, struct client_program, verified);
    return self->checked_count == self->acked_count;
}

static bool serves_again(struct rt_sim_condition *condition) {
    struct client_program *self = rt_container_of(condition, struct client_program, served);
    return self->acked_count >= self->served_before + SLOTS;
}

// THE WORLD

static void world_open(struct world *world, uint64_t seed, bool ack_before_sync) {
    static const char *const names[NODES] = {"n1", "n2", "n3"};
    static const char *const addresses[NODES] = {"tcp://n1:7000", "tcp://n2:7000", "tcp://n3:7000"};
    struct rt_sim_options options = {.seed = seed, .replay = "GEMINGA_SEED=%llu ./test append"};
    if (ack_before_sync) options.replay = "GEMINGA_PLANTED_BUG=1 GEMINGA_SEED=%llu ./test append";
    *world = (struct world){.sim = rt_sim_new(&options)};
    for (unsigned i = 0; i < NODES; i++) {
        struct server_program *server = &world->servers[i];
        server->program.boot = server_boot;
        server->sim = world->sim;
        server->options = (struct append_options){.directory = "data",
                                                  .listen_address = addresses[i],
                                                  .ack_before_sync = ack_before_sync};
        world->nodes[i] = rt_sim_node_add(world->sim, names[i], 2, &server->program);
    }
    world->servers[0].options.followers[0] = addresses[1];
    world->servers[0].options.followers[1] = addresses[2];
    world->client.program.boot = client_boot;
    world->client.sim = world->sim;
    struct rt_sim_node *client = rt_sim_node_add(world->sim, "client", 1, &world->client.program);
    for (unsigned i = 0; i < NODES; i++) rt_sim_start(world->nodes[i]);
    rt_sim_start(client);
}

// Injects faults for some seconds. After them the service must accept appends again, and all
// acknowledged entries must be readable.
static void world_live(struct world *world) {
    struct client_program *client = &world->client;
    struct rt_sim_chaos chaos = {.nodes = world->nodes,
                                 .node_count = NODES,
                                 .mean_interval_ns = 200 * RT_NS_PER_MS,
                                 .crashed_max = 2,
                                 .crashes = true,
                                 .power_losses = true,
                                 .pauses = true,
                                 .partitions = true,
                                 .one_way_cuts = true,
                                 .slow_links = true,
                                 .resets = true,
                                 .half_opens = true,
                                 .clock_jumps = true};
    rt_sim_run_for(world->sim, 200 * RT_NS_PER_MS);
    rt_sim_chaos_start(world->sim, &chaos);
    rt_sim_run_for(world->sim, 4 * RT_NS_PER_S);
    rt_sim_chaos_stop(world->sim);
    client->served_before = client->acked_count;
    client->served.done = serves_again;
    if (!rt_sim_run_until(world->sim, &client->served, 300 * RT_NS_PER_S))
        rt_sim_fail(world->sim, "no append acknowledged after the faults ended");
    client->stopping = true;
    rt_sim_run_for(world->sim, 10 * RT_NS_PER_S);
    struct verify_start start = {.event = {.run = verify_post, .name = "verify"}, .client = client};
    rt_sim_schedule(world->sim, &start.event, 0);
    client->verified.done = all_verified;
    rt_sim_run_for(world->sim, RT_NS_PER_MS);
    if (!rt_sim_run_until(world->sim, &client->verified, 300 * RT_NS_PER_S))
        rt_sim_fail(world->sim, "reading back did not end");
}

struct outcome {
    bool failed;
    char failure[256];
    uint64_t hash, events, acked;
};

static struct outcome world_run(uint64_t seed, bool ack_before_sync) {
    struct world world;
    struct outcome outcome = {0};
    world_open(&world, seed, ack_before_sync);
    world_live(&world);
    outcome.failed = rt_sim_failed(world.sim);
    if (outcome.failed)
        snprintf(outcome.failure, sizeof(outcome.failure), "%s", rt_sim_failure(world.sim));
    outcome.hash = rt_sim_trace_hash(world.sim);
    outcome.events = rt_sim_events(world.sim);
    outcome.acked = world.client.acked_count;
    rt_sim_free(world.sim);
    free(world.client.acked);
    return outcome;
}

// If GEMINGA_PLANTED_BUG is set in the environment, the service acknowledges before the sync.
Test(sim_append_service, acknowledged_entries_survive_every_fault, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    bool planted = getenv("GEMINGA_PLANTED_BUG") != NULL;
    uint64_t acked = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct outcome outcome = world_run(seed, planted);
        cr_assert(!outcome.failed, "seed %llu: %s", (unsigned long long)seed, outcome.failure);
        acked += outcome.acked;
    }
    cr_assert(acked > seeds.count * SLOTS, "the workload did nothing");
}

Test(sim_append_service, same_seed_gives_the_same_trace) {
    struct outcome once = world_run(7, false), again = world_run(7, false);
    struct outcome other = world_run(8, false);
    cr_assert_eq(once.hash, again.hash);
    cr_assert_eq(once.events, again.events);
    cr_assert_neq(once.hash, other.hash);
}

Test(sim_append_service, acknowledging_before_the_sync_is_detected_within_100_seeds,
     .timeout = 300) {
    uint64_t found = 0;
    struct outcome first = {0};
    for (uint64_t seed = 1; seed <= 100 && !found; seed++) {
        first = world_run(seed, true);
        if (first.failed) found = seed;
    }
    cr_assert_neq(found, 0, "the simulator did not see a lost acknowledged entry");
    struct outcome replay = world_run(found, true);
    cr_assert(replay.failed);
    cr_assert_str_eq(replay.failure, first.failure);
    cr_assert_eq(replay.hash, first.hash);
    fprintf(stderr, "found with seed %llu\n", (unsigned long long)found);
}
