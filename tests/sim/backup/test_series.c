// A series of cuts: its differences add up to a prefix of the relay whatever fails, their size
// follows the changes, and backups take turns with it.
#include <criterion/criterion.h>
#include <stdlib.h>

#include "broker/standby/series.h"
#include "broker/storage/log/origin.h"
#include "tests/lib/seeds.h"
#include "tests/sim/backup/stage.h"

enum { SEEDS = 10, ROUNDS = 5, LEDGERS_MAX = 4096, INTERVAL_MS = 40, EXPIRY_MS = 6000 };

// What a standby would have after applying each cut.
struct copy {
    bool has_record[STEPS_MAX];
    bool has_ledger[LEDGERS_MAX];
    int64_t entries[LEDGERS_MAX];
    unsigned cuts, whole_cuts, errors, attempts;
    size_t nodes, ends, recovered;  // over all cuts
    size_t foreign;
};

// A process of its own that takes a cut after each interval.
static struct cutter {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct ledger_access access;
    struct standby_series series;
    struct rt_timer timer, cancel;
    struct rt_task closed;
    unsigned steps_before;  // the cut has begun
    struct copy copy;
    struct rt_why fault;
    unsigned takes, dones, closes;
    // Set by tests.
    bool is_held;        // it begins no cut
    uint64_t cancel_ns;  // it cancels the next cut after this time, and is then held; 0: no
    bool wants_close;    // and a new series
    // Set by tests: this process, which takes no part in cuts, creates a ledger and leaves it open.
    const struct proto_ledger_custom *wanted;
    struct ledger_open open;
    struct meta_record_op record;
    int64_t left_open;
} cutter;

// THE COPY

static void node_apply(const struct backup_node *node) {
    struct copy *copy = &cutter.copy;
    struct proto_ledger_metadata metadata;
    struct rt_arena arena = {0};
    struct rt_why why;
    int64_t id;
    copy->nodes++;
    if (strncmp(node->path, "/relay/", 7) == 0)
        copy->has_record[strtoul(node->path + 7, NULL, 10)] = node->exists;
    if (strncmp(node->path, "/ledgers/", 9) != 0 ||
        !proto_ledger_path_parse(rt_bytes_of(node->path + 8), &id))
        return;
    cr_assert_lt(id, LEDGERS_MAX);
    copy->has_ledger[id] = node->exists;
    if (!node->exists) return;
    cr_assert(!proto_ledger_metadata_decode(rt_buf_bytes(&node->data), &arena, &metadata, &why));
    if (metadata.state == PROTO_LEDGER_CLOSED) copy->entries[id] = metadata.last_entry + 1;
    rt_arena_fini(&arena);
}

static void cut_apply(const struct standby_series *series) {
    struct copy *copy = &cutter.copy;
    const struct ledger_cut_end *ends = (const void *)series->ends.data;
    if (series->is_whole) {
        memset(copy->has_record, 0, sizeof(copy->has_record));
        memset(copy->has_ledger, 0, sizeof(copy->has_ledger));
        memset(copy->entries, 0, sizeof(copy->entries));
    }
    rt_list_each (link, &series->cut.tree.changes)
        node_apply(rt_container_of(link, struct backup_node, change));
    for (size_t i = 0; i < series->ends.size / sizeof(*ends); i++, copy->ends++)
        copy->entries[ends[i].id] = ends[i].last_entry + 1;
    copy->cuts++;
    copy->whole_cuts += series->is_whole;
    copy->attempts += series->attempts;
    copy->recovered += series->recovered;
    copy->foreign = series->foreign;
}

static bool has_step(unsigned number) {
    const struct step *step = &stage.steps[number];
    if (step->ledger < 0) return cutter.copy.has_record[number];
    return cutter.copy.has_ledger[step->ledger] && step->entry < cutter.copy.entries[step->ledger];
}

static void copy_check(void) {
    unsigned end = stage.step_count;
    while (end > cutter.steps_before && !has_step(end - 1)) end--;
    for (unsigned i = 0; i < end && !cutter.fault.text[0]; i++) {
        const struct step *step = &stage.steps[i];
        if (!has_step(i) && step->is_done && !step->is_left && !step->is_deleted)
            rt_why_write(&cutter.fault, "cut %u has step %u, and lacks step %u (ledger %lld)",
                         cutter.copy.cuts, end - 1, i, (long long)step->ledger);
    }
}

// THE CUTTER

static void on_cut(struct standby_series *series, rt_err err) {
    rt_timer_after(&cutter.timer, INTERVAL_MS * RT_NS_PER_MS);
    cr_assert_eq(++cutter.dones, cutter.takes);
    cutter.copy.errors += err != RT_OK;
    if (err) return;
    cut_apply(series);
    copy_check();
}

static void on_recorded(struct meta_record_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    rt_timer_after(&cutter.timer, 0);
}

// The record of the topic t/n/persistent/named has the ledger as its only row.
static void on_created(struct ledger_open *open, rt_err err) {
    cr_assert_eq(err, RT_OK);
    cutter.left_open = ledger_id(open->ledger);
    ledger_free(open->ledger);
    cr_assert_lt(cutter.left_open, 128);
    static uint8_t record[] = {0x0a, 2, 0x08, 0};
    record[3] = (uint8_t)cutter.left_open;
    if (!rt_bytes_equal(cutter.wanted->value, RT_BYTES_LITERAL("t/n/persistent/named")))
        on_recorded(NULL, RT_OK);
    else
        meta_record_create(cutter.access.records, &cutter.record,
                           RT_BYTES_LITERAL("/managed-ledgers/t/n/persistent/named"),
                           RT_BYTES(record, sizeof(record)), on_recorded);
    cutter.wanted = NULL;
}

static void series_init(void) {
    cutter.series = (struct standby_series){.access = &cutter.access, .done = on_cut};
    rt_timer_after(&cutter.timer, 0);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    standby_series_fini(&cutter.series);
    cutter.closes++;
    series_init();
}

static void cancel_fire(struct rt_timer *timer) {
    (void)timer;
    standby_series_cancel(&cutter.series);
}

static void timer_fire(struct rt_timer *timer) {
    if (cutter.wants_close) {
        cutter.wants_close = false;
        rt_task_init(&cutter.closed, on_closed, "test.closed");
        return standby_series_close(&cutter.series, &cutter.closed);
    }
    if (cutter.is_held) return rt_timer_after(timer, INTERVAL_MS * RT_NS_PER_MS);
    if (cutter.wanted) {
        const struct ledger_recipe recipe = {.shape = {2, 2, 2},
                                             .digest = PROTO_DIGEST_CRC32C,
                                             .custom = cutter.wanted,
                                             .custom_count = 1};
        return ledger_create(cutter.access.ledgers, &cutter.open, &recipe, on_created);
    }
    cutter.steps_before = stage.step_count - (stage.stepping != NULL);
    cutter.takes++;
    standby_series_take(&cutter.series);
    if (!cutter.cancel_ns) return;
    rt_timer_after(&cutter.cancel, cutter.cancel_ns);
    cutter.cancel_ns = 0;
    cutter.is_held = true;
}

static void cutter_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct ledger_access_options options = {
        .servers = world_servers(&stage.world), .root = "/ledgers", .session_timeout_ms = 3000};
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    struct rt_why why;
    (void)program;
    cutter.access = (struct ledger_access){0};
    cr_assert_eq(ledger_access_open(&cutter.access, loop, &options, &why), RT_OK);
    cutter.takes = cutter.dones = 0;
    rt_timer_init(&cutter.timer, loop, timer_fire, "test.cut");
    rt_timer_init(&cutter.cancel, loop, cancel_fire, "test.cancel");
    series_init();
}

static void cutter_crashed(struct rt_sim_program *program) {
    (void)program;
}

static void series_begin(uint64_t seed) {
    stage_begin(seed);
    memset(&cutter, 0, sizeof(cutter));
    cutter.program = (struct rt_sim_program){cutter_boot, cutter_crashed};
    cutter.node = rt_sim_node_add(stage.world.sim, "cutter", 1, &cutter.program);
    rt_sim_start(cutter.node);
}

// Waits for a cut that begins after the call.
static void cut_await(void) {
    const unsigned cuts = cutter.copy.cuts;
    const unsigned long long seed = stage.world.options.seed;
    for (unsigned i = 0; cutter.copy.cuts < cuts + 2; i++) {
        cr_assert_lt(i, 10000, "seed %llu: no cut: %s", seed, cutter.series.why.text);
        stage_pass_ms(10);
    }
    cr_assert_str_empty(cutter.fault.text, "seed %llu: %s", seed, cutter.fault.text);
}

// Returns when no cut is running. None begins until `is_held` is cleared.
static void cutter_hold(void) {
    cutter.is_held = true;
    stage_pass_ms(300);
    cr_assert_eq(cutter.dones, cutter.takes);
}

static void cut_cancel_after(uint64_t ns) {
    cutter.cancel_ns = ns;
    cutter.is_held = false;
    stage_pass_ms(2 * INTERVAL_MS);
    cr_assert_eq(cutter.dones, cutter.takes);
}

// TESTS

static uint64_t below(uint64_t bound) {
    return rt_random_below(rt_sim_random(stage.world.sim), bound);
}

static void trouble_make(void) {
    struct rt_sim *sim = stage.world.sim;
    switch (below(8)) {
    case 0: return rt_sim_reset_connections(sim, cutter.node, stage.world.service.sim_node);
    case 1: rt_sim_crash(cutter.node, RT_SIM_KILL); return rt_sim_start(cutter.node);
    case 2: stage.hosts[below(HOSTS)].wants_backup = true; return;
    default: return stage_fault_strike();
    }
}

Test(series, the_differences_add_up_to_a_prefix_of_the_relay_whatever_fails,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        series_begin(seed);
        const struct rt_sim_link link = {.latency_min_ns = 20000,
                                         .latency_max_ns = 200000 + below(3000000)};
        rt_sim_link_set_all(stage.world.sim, &link);
        for (unsigned i = 0; i < ROUNDS; i++) {
            stage.step_limit = stage.step_count + 300;
            stage_pass_ms(below(200));
            trouble_make();
            stage.step_limit = stage.step_count + 200;
            stage_pass_ms(500);
            rt_sim_heal_all(stage.world.sim);
            if (below(2)) cut_await();
        }
        stage_pass_ms(EXPIRY_MS);
        stage_steps_take(50);
        cut_await();
        cr_assert_leq(stage.pause_max_ns, BACKUP_PAUSE_MAX_MS * RT_NS_PER_MS + RT_NS_PER_MS);
        stage_end();
    }
}

Test(series, a_cut_has_only_what_has_changed_and_pauses_only_then) {
    series_begin(1);
    stage_steps_take(200);
    cut_await();
    const struct copy before = cutter.copy;
    const uint64_t pauses = stage.pauses;
    const int64_t zxid = cutter.series.cut.zxid;
    stage_pass_ms(2000);
    cr_expect_geq(cutter.copy.cuts, before.cuts + 20);
    cr_expect_eq(cutter.copy.nodes, before.nodes);
    cr_expect_eq(cutter.copy.ends, before.ends);
    cr_expect_eq(stage.pauses, pauses);
    cr_expect_eq(cutter.series.cut.zxid, zxid);
    cr_expect_gt(cutter.series.cut.pause_zxid, zxid);
    stage.ledger_entries = 1000;
    stage_steps_take(1);
    cut_await();
    cr_expect_eq(cutter.copy.nodes, before.nodes);
    cr_expect_eq(cutter.copy.ends, before.ends + 1);
    cr_expect_eq(cutter.copy.whole_cuts, 1);
    cr_expect_eq(cutter.copy.attempts, cutter.copy.cuts);
    cr_expect_eq(cutter.copy.recovered, 0);
    stage_end();
}

Test(series, a_deleted_ledger_leaves_the_copy) {
    series_begin(1);
    stage_steps_take(100);
    cut_await();
    cr_assert(cutter.copy.has_ledger[stage.steps[0].ledger]);
    stage.hosts[0].wants_deletion = true;
    stage_pass_ms(200);
    cut_await();
    for (unsigned i = 0; i < LEDGERS_MAX; i++) cr_expect(!cutter.copy.has_ledger[i]);
    cr_expect_eq(cutter.copy.whole_cuts, 1);
    stage_end();
}

Test(series, the_last_entries_of_a_killed_broker_are_found_by_a_recovery) {
    series_begin(1);
    stage.ledger_entries = 1000;
    stage_steps_take(30);
    cut_await();
    cutter_hold();
    stage_steps_take(30);
    rt_sim_crash(stage.hosts[1].node, RT_SIM_KILL);
    cutter.is_held = false;
    cut_await();
    cr_expect_eq(cutter.copy.recovered, 1);
    for (unsigned i = 0; i < stage.step_count; i++) cr_expect(has_step(i), "step %u", i);
    stage_end();
}

Test(series, the_last_entries_of_a_broker_that_restarts_during_the_pause_are_found) {
    const struct rt_sim_link slow = {.latency_min_ns = 10 * RT_NS_PER_MS,
                                     .latency_max_ns = 10 * RT_NS_PER_MS};
    series_begin(1);
    stage.ledger_entries = 1000;
    stage_steps_take(30);
    cut_await();
    cutter_hold();
    stage_steps_take(30);
    rt_sim_link_set(stage.world.sim, cutter.node, stage.world.service.sim_node, &slow);
    cutter.is_held = false;
    const struct backup_cut *cut = &cutter.series.cut;
    for (unsigned i = 0; !cut->is_called || cut->stage != BACKUP_RESUME; i++) {
        cr_assert_lt(i, 1000);
        stage_pass_ms(1);
    }
    cr_assert(cut->is_partial);
    host_restart(&stage.hosts[1]);  // it finds the call to pause, since the next one is on its way
    cut_await();
    cr_expect_eq(cutter.copy.recovered, 1);
    stage_end();
}

Test(series, the_last_entries_of_a_ledger_that_is_freed_while_open_are_found) {
    series_begin(1);
    stage.ledger_entries = 1000;
    stage_steps_take(30);
    cut_await();
    cutter_hold();
    stage_steps_take(30);
    stage.hosts[1].wants_ledger = true;
    stage_pass_ms(100);
    cutter.is_held = false;
    cut_await();
    cr_expect_eq(cutter.copy.recovered, 1);
    stage_end();
}

Test(series, a_new_ledger_without_entries_is_left_to_its_writer) {
    series_begin(1);
    cut_await();
    const size_t nodes = cutter.copy.nodes;
    stage.hosts[1].wants_ledger = true;
    stage_pass_ms(100);
    cut_await();
    cr_expect_gt(cutter.copy.nodes, nodes);
    cr_expect_eq(cutter.copy.recovered, 0);
    stage_end();
}

Test(series, a_cut_can_be_canceled_at_any_moment_and_the_series_goes_on_or_closes) {
    enum { STEP_US = 700 };
    unsigned cancels = 0;
    series_begin(1);
    cut_await();
    // Until a cancel comes after the end of its cut.
    for (; cutter.copy.errors == cancels; cancels++) {
        cr_assert_lt(cancels, 100, "%s", cutter.series.why.text);
        cutter_hold();
        stage_steps_take(4);
        cut_cancel_after(1 + cancels / 2 * STEP_US * RT_NS_PER_US);
        cutter.wants_close = cancels % 2;
        cutter.is_held = false;
        cut_await();
    }
    cr_expect_gt(cancels, 10);
    cr_expect_eq(cutter.closes, cancels / 2);
    cr_expect_eq(cutter.copy.errors, cancels - 1);
    cr_expect_eq(cutter.copy.recovered, 0);
    stage_end();
}

Test(series, a_call_that_an_idle_series_has_left_does_not_fail_a_backup) {
    series_begin(1);
    stage_steps_take(30);
    cut_await();
    cutter_hold();
    cut_cancel_after(1);
    cr_assert_eq(cutter.copy.errors, 1);
    backup_expect(&stage.hosts[0]);
    cutter.is_held = false;
    cut_await();
    stage_end();
}

Test(series, an_open_ledger_without_an_origin_is_recovered_only_if_its_topic_names_it) {
    const struct proto_ledger_custom customs[] = {
        {RT_BYTES_LITERAL("pulsar/managed-ledger"), RT_BYTES_LITERAL("t/n/persistent/named")},
        {RT_BYTES_LITERAL("pulsar/managed-ledger"), RT_BYTES_LITERAL("t/n/persistent/other")},
        {RT_BYTES_LITERAL(MANAGED_ORIGIN_KEY), RT_BYTES_LITERAL("elsewhere 0 /managed-ledgers/t")}};
    series_begin(1);
    for (size_t i = 0; i < 3; i++) {
        cutter.wanted = &customs[i];
        cut_await();
        cr_expect_eq(cutter.copy.recovered, 1);
        cr_expect_eq(cutter.copy.foreign, i);
    }
    stage_end();
}

Test(series, backups_take_turns_with_it_and_neither_fails) {
    series_begin(1);
    for (unsigned i = 0; i < 20; i++) {
        stage.step_limit = stage.step_count + 100;
        stage_pass_ms(below(INTERVAL_MS));
        backup_expect(&stage.hosts[i % HOSTS]);
    }
    cut_await();
    cr_expect_eq(cutter.copy.errors, 0, "%s", cutter.series.why.text);
    cr_expect_eq(cutter.copy.attempts, cutter.copy.cuts);
    cr_expect_eq(cutter.copy.whole_cuts, 1);
    stage_end();
}
