// A mirror that is 100 ms away from three metadata servers, while another client changes the
// records, links are cut and servers crash.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/client/mirror.h"
#include "meta/client/session.h"
#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

enum { KEYS = 6, STEPS = 60, SERVERS = 3, TEXT_SIZE = 32, TIMEOUT_STEPS = 6000 };

static const char *const paths[KEYS] = {"/top/shared/a/x", "/top/shared/a/y", "/top/shared/b/x",
                                        "/top/shared/b/y", "/top/shared/c",   "/top/shared/d/e/f"};

// A process with records. One operation runs at a time.
struct party {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct meta_records *records;
    struct rt_task task;
    struct meta_record_arguments arguments;
    struct meta_record_op op;
    struct rt_arena arena;
    bool is_done;
    rt_err err;
};

// Reads a record again whenever its watch fires, as the broker's caches do.
struct follower {
    struct meta_client_watch watch;
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer retry;
    const char *path;
    long value;  // 0: there is no record
    bool is_reading, reads_again;
};

static struct stage {
    struct world world;
    uint64_t seed;
    struct party writer, distant;
    struct meta_session_chain session;  // of the writer
    struct meta_mirror *mirror;
    struct follower followers[KEYS];
    long last_value;
    struct rt_task closed;
    bool is_closing, is_closed;
} stage;

static long value_of(const struct meta_record_op *op, rt_err err) {
    char text[TEXT_SIZE];
    if (err) return 0;
    snprintf(text, sizeof(text), "%.*s", (int)op->data.size, (const char *)op->data.data);
    return strtol(text, NULL, 10);
}

// FOLLOWERS

static void follower_read(struct rt_timer *retry);

static void on_followed(struct meta_record_op *op, rt_err err) {
    struct follower *self = rt_container_of(op, struct follower, op);
    self->is_reading = false;
    if (!err || err == RT_ENOTFOUND) self->value = value_of(op, err);
    rt_arena_fini(&self->arena);
    if (stage.is_closing) return;
    if (err && err != RT_ENOTFOUND) return rt_timer_after(&self->retry, RT_NS_PER_S);
    if (self->reads_again) follower_read(&self->retry);
}

static void follower_read(struct rt_timer *retry) {
    struct follower *self = rt_container_of(retry, struct follower, retry);
    self->reads_again = self->is_reading;
    if (self->is_reading || stage.is_closing) return;
    self->is_reading = true;
    meta_record_follow(stage.distant.records, &self->op, rt_bytes_of(self->path), &self->arena,
                       &self->watch, on_followed);
}

static void on_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)event;
    follower_read(&rt_container_of(watch, struct follower, watch)->retry);
}

// THE TWO PROCESSES

static bool is_shared(struct rt_bytes path) {
    return meta_path_is_within(path, RT_BYTES_LITERAL("/top/shared"));
}

static void distant_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const char *const roots[] = {"/top/shared", NULL};
    const struct meta_mirror_options options = {
        {.servers = "m1,m2,m3", .session_timeout_ms = 6000}, "mirror", "/top", roots, is_shared};
    struct party *self = rt_container_of(program, struct party, program);
    struct rt_why why = {{0}};
    self->loop = rt_machine_loop(machine, 0);
    self->records = meta_records_open(self->loop, NULL);
    cr_assert(!meta_mirror_open(self->loop, &options, &stage.mirror, &why), "%s", why.text);
    meta_records_mount(self->records, meta_mirror_mount(stage.mirror));
    for (unsigned i = 0; i < KEYS; i++) {
        struct follower *follower = &stage.followers[i];
        *follower = (struct follower){.watch.fired = on_fired, .path = paths[i]};
        rt_timer_init(&follower->retry, self->loop, follower_read, "test.follower");
        follower_read(&follower->retry);
    }
}

static void on_replaced(struct meta_session_chain *session, struct meta_client *old) {
    (void)old;
    meta_records_set_client(stage.writer.records, session->client);
}

static void writer_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct meta_client_options options = {.servers = "m1,m2,m3", .session_timeout_ms = 6000};
    struct party *self = rt_container_of(program, struct party, program);
    struct rt_why why = {{0}};
    self->loop = rt_machine_loop(machine, 0);
    stage.session.replaced = on_replaced;
    cr_assert(!meta_session_chain_open(&stage.session, self->loop, "writer", &options, &why));
    self->records = meta_records_open(self->loop, stage.session.client);
}

static void time_pass(uint64_t ms) {
    rt_sim_run_for(stage.world.sim, ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(stage.world.sim), "seed %llu: %s", (unsigned long long)stage.seed,
              rt_sim_failure(stage.world.sim));
}

#define REQUIRE(condition) \
    cr_assert(condition, "seed %llu: " #condition, (unsigned long long)stage.seed)

static void stage_open(uint64_t seed) {
    const struct rt_sim_link far = {49 * RT_NS_PER_MS, 51 * RT_NS_PER_MS, .bytes_per_s = 0};
    stage = (struct stage){
        .seed = seed, .writer.program.boot = writer_boot, .distant.program.boot = distant_boot};
    world_open(&stage.world,
               &(struct world_options){.seed = seed, .nodes = SERVERS, .snapshot_entries = 10000});
    stage.writer.node = rt_sim_node_add(stage.world.sim, "writer", 1, &stage.writer.program);
    stage.distant.node = rt_sim_node_add(stage.world.sim, "distant", 1, &stage.distant.program);
    for (unsigned i = 0; i < SERVERS; i++) {
        rt_sim_link_set(stage.world.sim, stage.distant.node, stage.world.sim_nodes[i], &far);
        rt_sim_link_set(stage.world.sim, stage.world.sim_nodes[i], stage.distant.node, &far);
    }
    rt_sim_start(stage.writer.node);
    rt_sim_start(stage.distant.node);
    time_pass(10000);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    stage.is_closed = true;
}

static void close_run(struct rt_task *task) {
    (void)task;
    stage.is_closing = true;
    rt_task_init(&stage.closed, on_closed, "test.closed");
    meta_mirror_close(stage.mirror, &stage.closed);
}

static void stage_close(void) {
    rt_task_init(&stage.distant.task, close_run, "test.close");
    rt_post(stage.distant.loop, &stage.distant.task);
    time_pass(10000);
    REQUIRE(stage.is_closed);
    world_close(&stage.world);
}

// OPERATIONS

static void on_done(struct meta_record_op *op, rt_err err) {
    struct party *self = rt_container_of(op, struct party, op);
    self->is_done = true;
    self->err = err;
}

static void operation_start(struct rt_task *task) {
    struct party *self = rt_container_of(task, struct party, task);
    const struct meta_record_arguments *with = &self->arguments;
    rt_arena_clear(&self->arena);
    if (with->verb == META_RECORD_LIST)
        meta_record_list(self->records, &self->op, with->path, &self->arena, NULL, on_done);
    else if (with->verb == META_RECORD_READ)
        meta_record_follow(self->records, &self->op, with->path, &self->arena, NULL, on_done);
    else
        meta_record_change(self->records, &self->op, with, on_done);
}

// Returns how many milliseconds the operation took, rounded up to ten.
static unsigned operation_run(struct party *self, enum meta_record_verb verb, const char *path,
                              const char *data) {
    unsigned steps = 0;
    self->arguments =
        (struct meta_record_arguments){verb, rt_bytes_of(path), rt_bytes_of(data), .version = -1};
    self->is_done = false;
    rt_task_init(&self->task, operation_start, "test.operation");
    rt_post(self->loop, &self->task);
    for (; !self->is_done && steps < TIMEOUT_STEPS; steps++) time_pass(10);
    REQUIRE(self->is_done);
    return steps * 10;
}

static long value_read(struct party *self, const char *path) {
    operation_run(self, META_RECORD_READ, path, "");
    return value_of(&self->op, self->err);
}

// Creates, writes or deletes a record. Returns the new value, or -1 after an error.
static long value_change(struct party *self, const char *path, enum meta_record_verb verb) {
    char text[TEXT_SIZE];
    snprintf(text, sizeof(text), "%ld", ++stage.last_value);
    operation_run(self, verb, path, text);
    if (self->err) return -1;
    return verb == META_RECORD_DELETE ? 0 : stage.last_value;
}

static void distant_cut(void) {
    rt_sim_partition(stage.world.sim, &stage.distant.node, 1);
}

static void copy_compare(void) {
    rt_sim_heal_all(stage.world.sim);
    time_pass(60000);
    for (unsigned i = 0; i < KEYS; i++) {
        long value = value_read(&stage.writer, paths[i]);
        REQUIRE(value_read(&stage.distant, paths[i]) == value);
        REQUIRE(stage.distant.err == stage.writer.err);
        REQUIRE(stage.followers[i].value == value);
    }
    operation_run(&stage.writer, META_RECORD_LIST, "/top/shared/a", "");
    operation_run(&stage.distant, META_RECORD_LIST, "/top/shared/a", "");
    REQUIRE(stage.distant.err == stage.writer.err);
    REQUIRE(stage.distant.op.name_count == stage.writer.op.name_count);
}

// TESTS

Test(sim_meta_mirror, reads_do_not_travel_to_the_service) {
    stage_open(1);
    long value = value_change(&stage.writer, paths[0], META_RECORD_CREATE);
    time_pass(1000);
    cr_expect_eq(operation_run(&stage.distant, META_RECORD_READ, paths[0], ""), 10);
    cr_expect_eq(value_of(&stage.distant.op, stage.distant.err), value);
    cr_expect_eq(operation_run(&stage.distant, META_RECORD_READ, paths[1], ""), 10);
    cr_expect_eq(stage.distant.err, RT_ENOTFOUND);
    cr_expect_eq(operation_run(&stage.distant, META_RECORD_LIST, "/top/shared/a", ""), 10);
    cr_expect_eq(stage.distant.op.name_count, 1);
    stage_close();
}

Test(sim_meta_mirror, last_records_are_read_for_an_hour_and_changes_fail) {
    stage_open(2);
    long value = value_change(&stage.writer, paths[0], META_RECORD_CREATE);
    value_change(&stage.writer, paths[2], META_RECORD_CREATE);
    time_pass(1000);
    distant_cut();
    value_change(&stage.writer, paths[0], META_RECORD_WRITE);
    value_change(&stage.writer, paths[1], META_RECORD_CREATE);
    value_change(&stage.writer, paths[2], META_RECORD_DELETE);
    time_pass(3600000);
    cr_expect_eq(value_read(&stage.distant, paths[0]), value);
    cr_expect_not(meta_records_are_current(stage.distant.records, rt_bytes_of(paths[0])));
    value_change(&stage.distant, paths[0], META_RECORD_CREATE);
    cr_expect_eq(stage.distant.err, RT_EEXIST);
    value_change(&stage.distant, paths[3], META_RECORD_CREATE);
    cr_expect_eq(stage.distant.err, RT_ETIMEDOUT);
    copy_compare();
    cr_expect_eq(value_read(&stage.writer, paths[3]), 0, "a refused change was made later");
    stage_close();
}

Test(sim_meta_mirror, announced_record_is_not_called_missing) {
    stage_open(3);
    value_change(&stage.writer, paths[0], META_RECORD_CREATE);
    time_pass(1000);
    value_change(&stage.writer, paths[1], META_RECORD_CREATE);
    time_pass(70);  // the event has arrived, and the record has not
    distant_cut();
    value_read(&stage.distant, paths[1]);
    cr_expect_eq(stage.distant.err, RT_ETIMEDOUT);
    copy_compare();
    stage_close();
}

static void own_change_check(const char *path, enum meta_record_verb verb) {
    long value = value_change(&stage.distant, path, verb);
    if (value < 0) return;
    long found = value_read(&stage.distant, path);
    // A change that had timed out may be made meanwhile, but only before this one.
    if (meta_records_are_current(stage.distant.records, rt_bytes_of(path))) REQUIRE(found == value);
}

static void step_take(struct rt_random *random) {
    const char *path = paths[rt_random_below(random, KEYS)];
    enum meta_record_verb verb = META_RECORD_CREATE + (unsigned)rt_random_below(random, 3);
    struct rt_sim_node *server = stage.world.sim_nodes[rt_random_below(random, SERVERS)];
    switch (rt_random_below(random, 12)) {
    case 0: return distant_cut();
    case 1:
    case 2: return rt_sim_heal_all(stage.world.sim);
    case 3: rt_sim_crash(server, RT_SIM_KILL); return rt_sim_start(server);
    case 4: return rt_sim_reset_connections(stage.world.sim, stage.distant.node, server);
    case 5: return time_pass(rt_random_below(random, 15000));
    case 6:
    case 7: return own_change_check(path, verb);
    default: value_change(&stage.writer, path, verb);
    }
}

Test(sim_meta_mirror, copy_and_watchers_catch_up_after_faults, .description = TEST_SEEDED,
     .timeout = 900) {
    struct test_seeds seeds = test_seeds_begin(100, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct rt_random random;
        rt_random_split(&random, seed, "steps");
        stage_open(seed);
        for (unsigned i = 0; i < STEPS; i++) {
            step_take(&random);
            time_pass(rt_random_below(&random, 200));
        }
        if (seed % 4 > 0) copy_compare();  // the others close in the middle of things
        stage_close();
    }
}
