// Damage reports on their way from the logs of two servers into the damage record, while links are
// cut and processes crash.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "meta/client/damage_record.h"
#include "meta/client/session.h"
#include "runtime/file.h"
#include "tests/lib/seeds.h"
#include "tests/sim/meta/world.h"

enum { SERVERS = 3, REPORTERS = 2, STEPS = 30 };

struct reporter {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    const char *name;
    struct rt_loop *loop;
    struct meta_session_chain session;
    struct rt_damage_log *log;
    struct meta_damage_sender sender;
    struct meta_client_op op;
    struct rt_task task;
};

static struct stage {
    struct world world;
    uint64_t seed;
    struct reporter reporters[REPORTERS];
    int64_t reported;  // each report names a ledger of its own
    struct rt_damage_list record;
} stage;

#define REQUIRE(condition) \
    cr_assert(condition, "seed %llu: " #condition, (unsigned long long)stage.seed)

static void time_pass(uint64_t ms) {
    rt_sim_run_for(stage.world.sim, ms * RT_NS_PER_MS);
    REQUIRE(!rt_sim_failed(stage.world.sim));
}

static void on_replaced(struct meta_session_chain *session, struct meta_client *old) {
    (void)session, (void)old;
}

static struct meta_client *client_of(struct meta_damage_sender *sender) {
    return rt_container_of(sender, struct reporter, sender)->session.client;
}

static void reporter_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct meta_client_options options = {.servers = "m1,m2,m3", .session_timeout_ms = 6000};
    struct reporter *self = rt_container_of(program, struct reporter, program);
    self->loop = rt_machine_loop(machine, 0);
    self->session = (struct meta_session_chain){.replaced = on_replaced};
    REQUIRE(!meta_session_chain_open(&self->session, self->loop, "reporter", &options, NULL));
    REQUIRE(!rt_dir_create_now(machine, "data", NULL));
    self->log = rt_damage_log_open_now(machine, self->loop, self->name, "data");
    self->sender.client = client_of;
    meta_damage_sender_start(&self->sender, self->loop, self->log, "");
}

static void stage_open(uint64_t seed) {
    memset(&stage, 0, sizeof(stage));
    stage.seed = seed;
    world_open(&stage.world,
               &(struct world_options){.seed = seed, .nodes = SERVERS, .snapshot_entries = 10000});
    for (unsigned i = 0; i < REPORTERS; i++) {
        struct reporter *reporter = &stage.reporters[i];
        reporter->name = i ? "b2" : "b1";
        reporter->program.boot = reporter_boot;
        reporter->node = rt_sim_node_add(stage.world.sim, reporter->name, 1, &reporter->program);
        rt_sim_start(reporter->node);
    }
    time_pass(1000);
}

static void act(struct reporter *reporter, void (*run)(struct rt_task *task)) {
    rt_task_init(&reporter->task, run, "test.act");
    rt_post(reporter->loop, &reporter->task);
    time_pass(500);
}

static void report_twice(struct rt_task *task) {
    struct rt_damage_log *log = rt_container_of(task, struct reporter, task)->log;
    const struct rt_damage_entries entries = {stage.reported++, 3, RT_DAMAGE_UNKNOWN};
    rt_damage_report_entries(log, RT_DAMAGE_LOST, entries, "no\treplica");
    rt_damage_report_entries(log, RT_DAMAGE_LOST, entries, "no\treplica");
}

static void on_read(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    (void)op;
    if (!err) rt_damage_list_parse(&stage.record, reply->body.data);
}

static void record_read(struct rt_task *task) {
    struct reporter *self = rt_container_of(task, struct reporter, task);
    meta_client_get(self->session.client, &self->op, rt_bytes_of(META_DAMAGE_PATH), NULL, on_read);
}

static void step_take(struct rt_random *random) {
    struct reporter *reporter = &stage.reporters[rt_random_below(random, REPORTERS)];
    struct rt_sim_node *server = stage.world.sim_nodes[rt_random_below(random, SERVERS)];
    switch (rt_random_below(random, 8)) {
    case 0: return rt_sim_partition(stage.world.sim, &reporter->node, 1);
    case 1: return rt_sim_heal_all(stage.world.sim);
    case 2: rt_sim_crash(server, RT_SIM_KILL); return rt_sim_start(server);
    case 3:
        rt_sim_crash(reporter->node, RT_SIM_POWER_LOSS);
        rt_sim_start(reporter->node);
        return time_pass(1000);
    case 4: return time_pass(rt_random_below(random, 10000));
    default: act(reporter, report_twice);
    }
}

Test(sim_meta_damage_reports, each_report_reaches_the_record_once, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(25, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct rt_random random;
        uint64_t ledgers = 0;
        rt_random_split(&random, seed, "steps");
        stage_open(seed);
        for (unsigned i = 0; i < STEPS; i++) step_take(&random);
        rt_sim_heal_all(stage.world.sim);
        time_pass(30000);
        act(&stage.reporters[0], record_read);
        REQUIRE(stage.record.count == stage.reported && !stage.record.omitted);
        for (unsigned i = 0; i < stage.record.count; i++) {
            ledgers |= UINT64_C(1) << stage.record.reports[i].entries.ledger;
            REQUIRE(strcmp(stage.record.reports[i].text, "no?replica") == 0);
        }
        REQUIRE(ledgers == (UINT64_C(1) << stage.reported) - 1);
        world_close(&stage.world);
    }
}

// LISTS

static bool line_merge(struct rt_damage_list *list, int number, const char *kind) {
    char line[128];
    snprintf(line, sizeof(line), "report 7 %d 1000 %s %d -1 -1\tb1\ttext\n", number, kind, number);
    return rt_damage_list_merge(list, rt_bytes_of(line));
}

Test(damage_list, stored_form_is_stable_and_unknown_lines_are_skipped) {
    static const char stored[] =
        "report 7 2 1000 lost 12 3 -1\tbookie b1\tno replica\ta/b\n"
        "seen 7 2\nomitted 1\n";
    struct rt_buf text = {0};
    rt_buf_print(&text, "later 1 2\nreport 7 x\n%s", stored);
    rt_damage_list_parse(&stage.record, rt_buf_bytes(&text));
    rt_buf_clear(&text);
    rt_damage_list_print(&stage.record, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(stored)));
    rt_buf_fini(&text);
}

Test(damage_list, acknowledged_report_does_not_return) {
    cr_assert(line_merge(&stage.record, 1, "found"));
    rt_damage_list_remove(&stage.record, 0);
    cr_expect_not(line_merge(&stage.record, 1, "found"));
    cr_expect(line_merge(&stage.record, 2, "found"));
    cr_expect_eq(stage.record.count, 1);
}

Test(damage_list, milder_reports_never_push_out_a_loss) {
    for (int number = 1; number <= RT_DAMAGE_REPORTS_MAX + 10; number++)
        line_merge(&stage.record, number, number == 1 ? "lost" : "found");
    cr_expect_eq(stage.record.reports[0].kind, RT_DAMAGE_LOST);
    cr_expect_eq(stage.record.count, RT_DAMAGE_REPORTS_MAX);
    cr_expect_eq(stage.record.omitted, 10);
}
