// Backups of a running cluster: each one that has a manifest is whole and consistent, whatever
// fails, and writers never pause for long.
#include <criterion/criterion.h>
#include <stdio.h>

#include "bookie/server/node/node_internal.h"
#include "broker/backup/pin.h"
#include "broker/backup/records.h"
#include "proto/bookkeeper/underreplication.h"
#include "tests/lib/seeds.h"
#include "tests/sim/backup/stage.h"

enum { SEEDS = 12, ROUNDS = 4, EXPIRY_MS = 6000 };

static struct host *const first = &stage.hosts[0], *const second = &stage.hosts[1];

static void upload_await(struct host *host) {
    host->wants_backup = true;
    for (unsigned i = 0; !host->is_uploading; i++) {
        cr_assert_lt(i, 1000);
        stage_pass_ms(10);
    }
}

// CONSISTENCY

static uint64_t below(uint64_t bound) {
    return rt_random_below(rt_sim_random(stage.world.sim), bound);
}

static void round_run(void) {
    struct host *host = &stage.hosts[below(HOSTS)];
    unsigned steps = stage.step_count;
    stage.step_limit = stage.step_count + 400;
    host->err = RT_EFAILED;
    host->wants_backup = true;
    stage_pass_ms(below(120));
    stage_fault_strike();
    stage.step_limit = stage.step_count + 200;
    if (below(2)) rt_sim_heal_all(stage.world.sim);
    stage.hosts[below(HOSTS)].wants_backup |= below(2) == 0;
    stage_pass_ms(600);
    rt_sim_heal_all(stage.world.sim);
    for (unsigned i = 0; i < HOSTS; i++) backup_await(&stage.hosts[i]);
    bucket_check(host->err || !steps ? 0 : steps - 1);
}

Test(backup, every_backup_has_a_prefix_of_the_relay_whatever_fails, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        stage_begin(seed);
        const struct rt_sim_link link = {.latency_min_ns = 20000,
                                         .latency_max_ns = 200000 + below(3000000),
                                         .slow_per_million = (uint32_t)below(2) * 300};
        rt_sim_link_set_all(stage.world.sim, &link);
        for (unsigned i = 0; i < ROUNDS; i++) round_run();
        stage_pass_ms(EXPIRY_MS);
        stage.step_limit = stage.step_count + 300;
        backup_expect(first);
        cr_assert_leq(stage.pause_max_ns, BACKUP_PAUSE_MAX_MS * RT_NS_PER_MS + RT_NS_PER_MS,
                      "seed %llu: a long pause", (unsigned long long)seed);
        stage_end();
    }
}

Test(backup, a_cut_that_is_too_slow_is_given_up_in_time_and_repeated) {
    const struct rt_sim_link slow = {.latency_min_ns = 150 * RT_NS_PER_MS,
                                     .latency_max_ns = 150 * RT_NS_PER_MS};
    stage_begin(1);
    stage_steps_take(30);
    rt_sim_link_set(stage.world.sim, stage.world.service.sim_node, second->node, &slow);
    cr_expect_eq(backup_take(first), RT_ETIMEDOUT);
    cr_expect(strstr(first->why.text, "no cut in 10 attempts"), "%s", first->why.text);
    cr_expect_geq(stage.pauses, 10);
    cr_expect_leq(stage.pause_max_ns, BACKUP_PAUSE_MAX_MS * RT_NS_PER_MS);
    first->wants_backup = true;
    stage_pass_ms(3000);
    rt_sim_link_set(stage.world.sim, stage.world.service.sim_node, second->node,
                    &(struct rt_sim_link){0});
    backup_await(first);
    cr_expect_eq(first->err, RT_OK, "%s", first->why.text);
    bucket_check(30);
    stage_end();
}

Test(backup, a_broker_that_takes_no_part_is_named_and_nobody_pauses) {
    stage_begin(1);
    broker_register("apache:8080");
    cr_expect_eq(backup_take(first), RT_ETIMEDOUT);
    cr_expect(strstr(first->why.text, "apache:8080 is registered"), "%s", first->why.text);
    cr_expect_eq(stage.pauses, 0);
    cr_expect_eq(bucket_count("manifests"), 0);
    stage_end();
}

// THE PIN

static uint64_t collected;
static bool are_disks_full;

static void collect_run(struct rt_task *task) {
    for (unsigned i = 0; i < BOOKIES; i++) {
        struct bookie_node *node = stage.world.bookies[i].node;
        if (node->loop != rt_loop_current()) continue;
        collected += bookie_upkeep_status(node->shards[0]->upkeep).deleted_ledgers;
        if (are_disks_full) bookie_upkeep_on_disks(node->shards[0]->upkeep, true, true);
        bookie_upkeep_force(node->shards[0]->upkeep, false, false);
    }
    (void)task;
}

// Returns the number of ledgers that bookies have dropped since their start.
static uint64_t garbage_collect(void) {
    struct rt_task task;
    for (unsigned round = 0; round < 2 * BOOKIES; round++) {
        if (round == BOOKIES) collected = 0;
        rt_task_init(&task, collect_run, "test.collect");
        rt_post(stage.world.bookies[round % BOOKIES].node->loop, &task);
        stage_pass_ms(50);
    }
    return collected;
}

static void slow_upload_begin(struct host *host) {
    stage.ledger_entries = 2;
    stage.options.bytes_per_s = 300;
    stage_steps_take(80);
    upload_await(host);
}

static void deletion_forget(void) {
    for (unsigned i = 0; i < stage.step_count; i++) stage.steps[i].is_deleted = false;
}

Test(backup, bookies_keep_deleted_ledgers_for_the_running_backup_but_not_for_the_next) {
    stage_begin(1);
    slow_upload_begin(first);
    second->wants_deletion = true;
    stage_pass_ms(200);
    cr_expect_eq(garbage_collect(), 0);
    cr_assert(first->is_uploading);
    deletion_forget();
    backup_await(first);
    cr_assert_eq(first->err, RT_OK, "%s", first->why.text);
    bucket_check(80);
    slow_upload_begin(first);
    cr_expect_geq(garbage_collect(), 2 * 30);
    cr_assert(first->is_uploading);
    stage_end();
}

Test(backup, a_second_backup_is_refused_until_the_pin_has_expired_and_then_the_first_fails) {
    stage_begin(1);
    slow_upload_begin(first);
    cr_expect_eq(backup_take(second), RT_EBUSY);
    cr_expect_str_eq(second->why.text, "another backup is running, on the broker h0");
    rt_sim_pause(first->node);
    stage_pass_ms(EXPIRY_MS);
    stage.options.bytes_per_s = 0;
    backup_expect(second);
    rt_sim_resume(first->node);
    backup_await(first);
    cr_expect(first->err && strstr(first->why.text, "has expired"), "%s", first->why.text);
    cr_expect_eq(bucket_count("manifests"), 1);
    bucket_check(80);
    stage_end();
}

// THE PIN OF A STANDBY, in a process of its own

static struct {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct backup_pin pin;
    struct rt_task renewal;
    rt_err err;
} standby;

static void on_standby_pin(struct backup_pin *pin, rt_err err) {
    (void)pin;
    standby.err = err;
}

static void on_standby_pin_lost(struct backup_pin *pin) {
    (void)pin;
}

static void standby_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct meta_client_options session = {.servers = world_servers(&stage.world),
                                                .session_timeout_ms = EXPIRY_MS / 2};
    json_t *record = json_pack("{ss}", "broker", "p");
    (void)program;
    standby.pin = (struct backup_pin){.loop = rt_machine_loop(machine, 0),
                                      .path = "/ledgers" PROTO_STANDBY_PIN_PATH,
                                      .broker = "p",
                                      .is_for_standby = true,
                                      .done = on_standby_pin,
                                      .lost = on_standby_pin_lost};
    backup_pin_open(&standby.pin, &session, record);
    json_decref(record);
}

static rt_err standby_await(void) {
    standby.err = RT_EFAILED;
    for (unsigned i = 0; i < 1000 && standby.err == RT_EFAILED; i++) stage_pass_ms(10);
    return standby.err;
}

static void standby_start(void) {
    standby.program.boot = standby_boot;
    if (!standby.node) standby.node = rt_sim_node_add(stage.world.sim, "p", 1, &standby.program);
    rt_sim_start(standby.node);
    cr_assert_eq(standby_await(), RT_OK, "%s", standby.pin.why.text);
}

static void renewal_run(struct rt_task *task) {
    (void)task;
    backup_pin_renew(&standby.pin);
}

static rt_err standby_renew(void) {
    rt_task_init(&standby.renewal, renewal_run, "test.renew");
    rt_post(standby.pin.loop, &standby.renewal);
    return standby_await();
}

// Asserts that bookies drop none of the ledgers, and returns how many they have dropped before.
static uint64_t spared_deletion_make(void) {
    const uint64_t before = garbage_collect();
    stage.ledger_entries = 2;
    stage_steps_take(20);
    second->wants_deletion = true;
    stage_pass_ms(200);
    cr_assert_eq(garbage_collect(), before);
    return before;
}

Test(backup, bookies_keep_deleted_ledgers_until_the_standby_pin_is_renewed_or_has_expired) {
    stage_begin(1);
    standby_start();
    for (unsigned cut = 0; cut < 3; cut++) {
        const uint64_t before = spared_deletion_make();
        if (cut == 1)
            rt_sim_reset_connections(stage.world.sim, standby.node, stage.world.service.sim_node);
        cr_assert_eq(standby_renew(), RT_OK);
        cr_assert_gt(garbage_collect(), before);
    }
    uint64_t before = spared_deletion_make();
    rt_sim_crash(standby.node, RT_SIM_KILL);
    standby_start();
    cr_assert_gt(garbage_collect(), before);
    before = spared_deletion_make();
    rt_sim_pause(standby.node);
    stage_pass_ms(EXPIRY_MS);
    cr_assert_gt(garbage_collect(), before);
    rt_sim_resume(standby.node);
    cr_assert_eq(standby_renew(), RT_ETIMEDOUT);
    stage_end();
}

Test(backup, the_two_pins_are_independent_and_a_full_bookie_heeds_neither) {
    stage_begin(1);
    standby_start();
    slow_upload_begin(first);
    second->wants_deletion = true;
    stage_pass_ms(200);
    cr_assert_eq(garbage_collect(), 0);
    deletion_forget();
    backup_await(first);
    cr_assert_eq(first->err, RT_OK, "%s", first->why.text);
    cr_assert_eq(garbage_collect(), 0);
    slow_upload_begin(first);
    cr_assert_eq(standby_renew(), RT_OK);
    const uint64_t before = garbage_collect();
    cr_assert_gt(before, 0);
    second->wants_deletion = true;
    stage_pass_ms(200);
    cr_assert_eq(garbage_collect(), before);
    cr_assert_eq(standby_renew(), RT_OK);
    cr_assert_eq(garbage_collect(), before);
    cr_assert(first->is_uploading);
    are_disks_full = true;
    cr_assert_gt(garbage_collect(), before);
    stage_end();
}

// A FAILURE AT EACH REQUEST to the bucket

static unsigned fatal_request;
static bool was_struck;

static void strike_run(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    (void)sim;
    rt_sim_pause(first->node);
    was_struck = true;
}

static void on_request(const char *method, const char *key) {
    static struct rt_sim_event strike = {.run = strike_run, .name = "strike"};
    (void)method;
    (void)key;
    if (stage.requests == fatal_request) rt_sim_schedule(stage.world.sim, &strike, 0);
}

// The host stops after a request, and is killed, or wakes up after another backup.
static void each_request_fail(bool is_killed) {
    stage_begin(1);
    stage.on_request = on_request;
    stage.options.keeping.newest = 1;
    for (unsigned nth = 1; nth == 1 || was_struck; nth++) {
        was_struck = false;
        stage_steps_take(8);
        fatal_request = stage.requests + nth;
        first->wants_backup = true;
        while (!was_struck && (first->wants_backup || first->is_running)) stage_pass_ms(1);
        fatal_request = 0;
        if (was_struck && is_killed) host_restart(first);
        bucket_check(0);
        if (!is_killed) stage_pass_ms(EXPIRY_MS);
        if (!is_killed) backup_expect(second);
        if (was_struck && !is_killed) rt_sim_resume(first->node);
        backup_await(first);
        bucket_check(0);
        stage_pass_ms(100);
        backup_expect(first);
        cr_assert(nth > 10 || was_struck);
    }
    stage_end();
}

Test(backup, a_kill_after_any_request_destroys_nothing_and_the_next_backup_cleans_up) {
    each_request_fail(true);
}

Test(backup, a_backup_that_wakes_up_without_its_pin_destroys_nothing) {
    each_request_fail(false);
}

// LEDGERS THAT CANNOT BE READ

static void incomplete_backup_expect(void) {
    cr_assert_eq(backup_take(first), RT_ENOTFOUND, "%s", first->why.text);
    cr_assert(strstr(first->why.text, "the backup is stored, but"), "%s", first->why.text);
    cr_assert_eq(bucket_check(stage.step_count), 0);
}

// Returns the number of ledgers of the newest backup that are cut short, or that are not.
static size_t ledgers_count(bool are_cut_short) {
    const struct object *newest = bucket_object("manifests", bucket_count("manifests") - 1);
    struct rt_arena arena = {0};
    struct backup_manifest manifest;
    cr_assert(!backup_manifest_decode(rt_buf_bytes(&newest->data), &arena, &manifest, NULL));
    size_t gaps = backup_manifest_gaps(&manifest, NULL);
    rt_arena_fini(&arena);
    return are_cut_short ? gaps : manifest.ledger_count - gaps;
}

Test(backup, ledgers_of_bookies_that_are_gone_keep_no_other_from_being_saved) {
    char whole[KEY_SIZE];
    stage_begin(1);
    stage.ledger_entries = 4;
    backup_expect(first);
    backup_expect(first);
    stage.options.keeping.newest = 1;
    memcpy(whole, bucket_object("manifests", 0)->key, KEY_SIZE);
    stage_steps_take(200);
    for (unsigned i = 0; i < 2; i++) rt_sim_crash(stage.world.sim_nodes[i], RT_SIM_KILL);
    incomplete_backup_expect();
    cr_expect(ledgers_count(true) > 0 && ledgers_count(false) > ledgers_count(true));
    // Now there are also open ledgers that cannot be recovered.
    for (unsigned i = 0; i < HOSTS; i++) host_restart(&stage.hosts[i]);
    stage_pass_ms(EXPIRY_MS);
    incomplete_backup_expect();
    cr_expect_eq(bucket_count("manifests"), 3);
    cr_expect_str_eq(bucket_object("manifests", 0)->key, whole);
    for (unsigned i = 0; i < 2; i++) rt_sim_start(stage.world.sim_nodes[i]);
    stage_pass_ms(EXPIRY_MS);
    backup_expect(first);
    cr_expect(ledgers_count(true) == 0 && bucket_count("manifests") == 1);
    stage_end();
}

// WHAT IS UPLOADED AND KEPT

// The ledgers are larger than a pack, so each checkpoint is amid them.
Test(backup, a_backup_goes_on_from_the_checkpoint_of_one_that_was_killed) {
    enum { STEPS = 9000, BYTES = STEPS / 4 * 3 * 4096 };
    stage_begin(1);
    stage.entry_size = 4096;
    stage.ledger_entries = STEPS;
    stage_steps_take(STEPS);
    stage.options.bytes_per_s = 500000;
    for (unsigned kills = 0; kills < 2; kills++) {
        upload_await(first);
        while (first->is_running && bucket_count("packs") == kills) stage_pass_ms(100);
        stage_pass_ms(500);
        cr_assert(first->is_uploading);
        host_restart(first);
        stage_pass_ms(EXPIRY_MS);
    }
    backup_expect(second);
    cr_expect_lt(second->uploaded_bytes, BYTES + BYTES / 100 - 2 * (8 << 20));
    stage_end();
}

Test(backup, the_second_backup_uploads_little_more_than_the_new_entries) {
    stage_begin(1);
    stage.entry_size = 4000;
    stage.ledger_entries = 110;  // the ledgers are open in the first backup, closed in the second
    stage_steps_take(400);
    backup_expect(first);
    stage_steps_take(100);
    backup_expect(second);
    cr_expect_geq(second->uploaded_bytes, 75 * 4000);
    cr_expect_leq(second->uploaded_bytes, 75 * 4000 * 11 / 10);
    stage_end();
}

Test(backup, a_few_entries_do_not_keep_a_large_pack) {
    char pack[KEY_SIZE];
    stage_begin(1);
    stage.ledger_entries = 4;
    stage_steps_take(200);
    backup_expect(first);
    memcpy(pack, bucket_object("packs", 0)->key, KEY_SIZE);
    stage.spared_ledger = stage.steps[0].ledger;
    for (unsigned i = 0; i < HOSTS; i++) host_restart(&stage.hosts[i]);
    first->wants_deletion = true;
    stage_steps_take(200);
    backup_expect(first);
    backup_expect(first);
    cr_expect_str_neq(bucket_object("packs", 0)->key, pack);
    stage_end();
}

Test(backup, the_ids_of_deleted_ledgers_count_as_used) {
    stage_begin(1);
    stage_steps_take(10);
    first->wants_deletion = true;
    stage_pass_ms(100);
    backup_expect(first);
    stage_end();
}

Test(backup, a_missing_pack_is_uploaded_again) {
    stage_begin(1);
    stage.options.keeping.newest = 1;
    stage_steps_take(50);
    backup_expect(first);
    bucket_delete(bucket_object("packs", 0));
    stage_steps_take(10);
    cr_expect_eq(backup_take(first), RT_OK);
    cr_expect(strstr(first->why.text, "it does not exist"), "%s", first->why.text);
    cr_expect_eq(bucket_check(stage.step_count), 0);
    stage_end();
}

Test(backup, no_pack_is_deleted_while_a_kept_manifest_cannot_be_read) {
    stage_begin(1);
    stage_steps_take(50);
    backup_expect(first);
    bucket_object("manifests", 0)->data.data[9] ^= 1;
    cr_expect_eq(backup_take(first), RT_OK);
    cr_expect(strstr(first->why.text, "old backups were not deleted"), "%s", first->why.text);
    cr_expect_eq(bucket_count("packs"), 2);
    backup_expect(first);
    cr_expect_eq(bucket_count("packs"), 1);
    stage_end();
}

Test(backup, a_backup_with_a_hold_is_kept_and_a_slow_clock_displaces_no_newer_one) {
    char hold[2 * KEY_SIZE], oldest[KEY_SIZE];
    stage_begin(1);
    stage.options.keeping.newest = 1;
    rt_sim_clock_jump(second->node, -60 * (int64_t)RT_NS_PER_S);
    stage_steps_take(20);
    backup_expect(first);
    memcpy(oldest, bucket_object("manifests", 0)->key, KEY_SIZE);
    snprintf(hold, sizeof(hold), "holds%s-restored", strchr(oldest, '/'));
    bucket_put(hold, RT_BYTES_LITERAL(""));
    for (unsigned i = 0; i < 2; i++) {
        for (unsigned k = 0; k < HOSTS; k++) host_restart(&stage.hosts[k]);
        second->wants_deletion = true;
        stage_pass_ms(100);
        stage_steps_take(20);
        backup_expect(second);
    }
    cr_expect_eq(bucket_count("manifests"), 2);
    cr_expect_str_eq(bucket_object("manifests", 0)->key, oldest);
    bucket_delete(bucket_object("holds", 0));
    backup_expect(second);
    cr_expect_eq(bucket_count("manifests"), 1);
    stage_end();
}

Test(backup, the_newest_backups_are_kept_and_the_first_of_the_last_days_that_have_one) {
    static const unsigned hours[] = {1, 2, 25, 26, 300, 301, 302, 303};
    enum { COUNT = sizeof(hours) / sizeof(hours[0]) };
    struct backup_object objects[COUNT] = {0};
    bool is_kept[COUNT];
    char kept[COUNT + 1] = {0};
    for (unsigned i = 0; i < COUNT; i++) objects[i].number = hours[i] * 3600000ULL;
    backup_keeping_mark_kept((struct backup_keeping){.newest = 2, .days = 2},
                             &(struct backup_listing){.objects = objects, .count = COUNT}, is_kept);
    for (unsigned i = 0; i < COUNT; i++) kept[i] = is_kept[i] ? 'k' : '-';
    cr_expect_str_eq(kept, "--k-k-kk");
}
