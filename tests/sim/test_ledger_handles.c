// Operations on ledger handles, one at a time, with five simulated bookies. No faults are injected.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/ledger_internal.h"
#include "tests/sim/ledger/world.h"

enum { TIMEOUT_S = 600, ADDS = 40 };

// The client under test. `act` runs one step on the client's loop and waits until the step calls
// `done`.
struct hand {
    struct rt_sim_program program;
    struct rt_task task;
    void (*step)(void);
    struct ledger_stack stack;
    struct ledger *ledger, *other;
    struct ledger_open open;
    struct ledger_recipe recipe;
    struct ledger_op op;
    struct ledger_read read;
    struct ledger_add adds[ADDS];
    int64_t id;
    const char *password;
    unsigned left;
    bool is_ready, is_done;
    rt_err err;
};
static struct hand hand;
static struct world quiet;

static void act_run(struct rt_task *task) {
    (void)task;
    hand.step();
}

static void wait_for(const bool *is_so) {
    uint64_t end = rt_sim_now(quiet.sim) + TIMEOUT_S * RT_NS_PER_S;
    while (!*is_so) {
        cr_assert(rt_sim_step(quiet.sim), "%s", rt_sim_failure(quiet.sim));
        cr_assert_lt(rt_sim_now(quiet.sim), end, "timed out");
    }
}

static rt_err act(void (*step)(void)) {
    hand.step = step;
    hand.is_done = false;
    rt_task_init(&hand.task, act_run, "test act");
    rt_post(hand.stack.loop, &hand.task);
    wait_for(&hand.is_done);
    return hand.err;
}

static void done(rt_err err) {
    hand.err = err;
    hand.is_done = true;
}

// STEPS

static void opened(struct ledger_open *open, rt_err err) {
    cr_assert_eq(open->ledger != NULL, !err);
    done(err);
}

static void create(void) {
    ledger_create(hand.stack.client, &hand.open, &hand.recipe, opened);
}

static void follow(void) {
    ledger_open(hand.stack.client, &hand.open, hand.id, rt_bytes_of(hand.password), LEDGER_FOLLOW,
                opened);
}

static void recover(void) {
    ledger_open(hand.stack.client, &hand.open, hand.id, rt_bytes_of(hand.password), LEDGER_RECOVER,
                opened);
}

static void added(struct ledger_add *add, rt_err err) {
    (void)add;
    if (err) hand.err = err;
    if (--hand.left == 0) hand.is_done = true;
}

static void append(void) {
    hand.err = RT_OK;
    hand.left = ADDS;
    for (unsigned i = 0; i < ADDS; i++) {
        struct rt_slice payload = rt_slice_static(RT_BYTES_LITERAL("payload"));
        cr_assert_not(ledger_append(hand.ledger, &hand.adds[i], payload, added));
    }
}

static void append_one(void) {
    struct rt_slice payload = rt_slice_static(RT_BYTES_LITERAL("payload"));
    hand.err = RT_OK;
    hand.left = 1;
    cr_assert_not(ledger_append(hand.ledger, &hand.adds[0], payload, added));
}

// Does not wait for the add.
static void append_into_silence(void) {
    append_one();
    hand.left = 2;
    done(RT_OK);
}

static void operated(struct ledger_op *op, rt_err err) {
    (void)op;
    done(err);
}

static void read_lac(void) {
    ledger_read_lac(hand.other, &hand.op, operated);
}

static void write_lac(void) {
    ledger_write_lac(hand.ledger, &hand.op, operated);
}

static void close_ledger(void) {
    ledger_close(hand.ledger, &hand.op, operated);
}

static void delete_ledger(void) {
    ledger_delete(hand.stack.client, &hand.op, hand.id, operated);
}

static void read_ended(struct ledger_read *read, rt_err err) {
    (void)read;
    done(err);
}

static void read_other(void) {
    ledger_read(hand.other, &hand.read, read_ended);
}

static void drop_read(void) {
    ledger_read_fini(&hand.read);
    done(RT_OK);
}

static void free_all(void) {
    if (hand.ledger) ledger_free(hand.ledger);
    if (hand.other) ledger_free(hand.other);
    hand.ledger = hand.other = NULL;
    done(RT_OK);
}

static void free_other(void) {
    ledger_free(hand.other);
    hand.other = NULL;
    done(RT_OK);
}

static void close_stack(void) {
    ledger_stack_close(&hand.stack);
    done(RT_OK);
}

// START AND END

static void hand_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    ledger_stack_open(&hand.stack, rt_machine_loop(machine, 0), "m:2181");
    hand.is_ready = true;
}

static void begin_with(uint64_t explicit_lac_ms, bool weighs_space) {
    memset(&hand, 0, sizeof(hand));
    hand.stack.explicit_lac_ms = explicit_lac_ms;
    hand.stack.weighs_space = weighs_space;
    memset(&quiet, 0, sizeof(quiet));
    quiet.options.syncs_at_once = true;
    quiet.sim = rt_sim_new(
        &(struct rt_sim_options){.seed = 7, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    world_service_init(&quiet);
    cr_assert(world_found(&quiet));
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        world_bookie_init(&quiet, i);
        rt_sim_start(quiet.sim_nodes[i]);
    }
    rt_sim_run_for(quiet.sim, 5 * RT_NS_PER_S);
    hand.program.boot = hand_boot;
    hand.password = "secret";
    hand.recipe = (struct ledger_recipe){.shape = {3, 3, 2}, .password = rt_bytes_of("secret")};
    rt_sim_start(rt_sim_node_add(quiet.sim, "hand", 1, &hand.program));
    wait_for(&hand.is_ready);
}

static void begin(void) {
    begin_with(0, false);
}

static void end(void) {
    cr_assert_not(act(free_all));
    cr_assert_not(act(close_stack));
    wait_for(&hand.stack.is_closed);
    cr_assert(!rt_sim_failed(quiet.sim));
    rt_sim_free(quiet.sim);
}

static void create_and_fill(void) {
    cr_assert_not(act(create), "%s", hand.open.why.text);
    hand.ledger = hand.open.ledger;
    hand.id = ledger_id(hand.ledger);
    cr_assert_not(act(append));
}

// Network and disks take microseconds here, so any timer on the way would show.
Test(ledger_handles, an_add_waits_for_no_timer, .timeout = 300) {
    enum { STEP_NS = 1000, LONGEST_NS = 50 * STEP_NS, PAUSE_STEP_NS = 37 * STEP_NS };
    const struct rt_sim_link link = {.latency_min_ns = STEP_NS, .latency_max_ns = STEP_NS};
    begin();
    rt_sim_link_set_all(quiet.sim, &link);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        struct rt_sim_disk disk = rt_sim_disk_get(quiet.sim_nodes[i]);
        disk.latency_min_ns = disk.latency_max_ns = disk.sync_min_ns = disk.sync_max_ns = STEP_NS;
        disk.bytes_per_s *= 100;
        rt_sim_disk_set(quiet.sim_nodes[i], &disk);
    }
    create_and_fill();
    for (uint64_t pause_ns = 0; pause_ns < 3 * RT_NS_PER_MS; pause_ns += PAUSE_STEP_NS) {
        rt_sim_run_for(quiet.sim, pause_ns);
        uint64_t since = rt_sim_now(quiet.sim);
        cr_assert_not(act(append_one));
        uint64_t took_ns = rt_sim_now(quiet.sim) - since;
        cr_assert_leq(took_ns, LONGEST_NS, "%llu ns", (unsigned long long)took_ns);
    }
    end();
}

Test(ledger_handles, a_follower_reads_up_to_the_lac, .timeout = 300) {
    begin();
    create_and_fill();
    cr_assert_eq(ledger_last_confirmed(hand.ledger), ADDS - 1);
    cr_assert_not(act(follow));
    hand.other = hand.open.ledger;
    int64_t seen = ledger_last_confirmed(hand.other);
    cr_assert(seen >= -1 && seen < ADDS - 1, "each entry carries the LAC at the time it was sent");
    hand.read = (struct ledger_read){.first = ADDS - 1, .count_max = 5};
    cr_assert_eq(act(read_other), RT_ENOTFOUND);
    hand.read = (struct ledger_read){.first = 30, .count_max = 99, .takes_unconfirmed = true};
    cr_assert_not(act(read_other));
    cr_assert_eq(hand.read.count, ADDS - 30);
    cr_assert_eq(hand.read.entries[0].length, 31 * 7);
    cr_assert_not(act(drop_read));
    cr_assert_not(act(close_ledger));
    cr_assert_not(act(read_lac));
    cr_assert_eq(hand.op.last_confirmed, ADDS - 1);
    cr_assert_eq(ledger_length(hand.other), ADDS * 7);
    end();
}

Test(ledger_handles, an_explicit_lac_confirms_the_last_entry_to_followers, .timeout = 300) {
    begin();
    create_and_fill();
    cr_assert_not(act(write_lac));
    cr_assert_not(act(follow));
    hand.other = hand.open.ledger;
    cr_assert_eq(ledger_last_confirmed(hand.other), ADDS - 1);
    end();
}

Test(ledger_handles, an_idle_writer_sends_its_lac, .timeout = 300) {
    begin_with(1000, false);
    create_and_fill();
    rt_sim_run_for(quiet.sim, 5 * RT_NS_PER_S);
    cr_assert_not(act(follow));
    hand.other = hand.open.ledger;
    cr_assert_eq(ledger_last_confirmed(hand.other), ADDS - 1);
    end();
}

Test(ledger_handles, the_caller_may_choose_the_ledger_id, .timeout = 300) {
    begin();
    hand.recipe.has_id = true;
    hand.recipe.id = 4711;
    cr_assert_not(act(create), "%s", hand.open.why.text);
    hand.ledger = hand.open.ledger;
    cr_assert_eq(ledger_id(hand.ledger), 4711);
    cr_assert_eq(act(create), RT_EEXIST);
    cr_assert_not(act(append));
    cr_assert_not(act(close_ledger));
    cr_assert_eq(ledger_last_confirmed(hand.ledger), ADDS - 1);
    cr_assert_eq(ledger_length(hand.ledger), ADDS * 7);
    end();
}

Test(ledger_handles, bookies_report_their_free_space, .timeout = 300) {
    begin_with(0, true);
    create_and_fill();
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) {
        struct rt_bytes id = bookie_registry_at(hand.stack.registry, i)->id;
        cr_assert_gt(ledger_client_free_bytes(hand.stack.client, id), 1);
    }
    end();
}

Test(ledger_handles, a_recovery_fences_the_writer, .timeout = 300) {
    begin();
    create_and_fill();
    cr_assert_not(act(recover), "%s", hand.open.why.text);
    hand.other = hand.open.ledger;
    cr_assert_eq(ledger_last_confirmed(hand.other), ADDS - 1);
    cr_assert_eq(act(append), RT_ELOCKED);
    cr_assert_not(act(close_ledger), "recovery has closed the ledger at the writer's last entry");
    end();
}

// A bookie fails before the recovery, and no spare bookie is available until the recovery has
// closed the ledger. The handle must not change the ensemble then.
Test(ledger_handles, a_recovered_ledger_no_longer_replaces_bookies, .timeout = 300) {
    begin();
    rt_sim_crash(quiet.sim_nodes[4], RT_SIM_KILL);
    rt_sim_run_for(quiet.sim, 20 * RT_NS_PER_S);
    hand.recipe.shape = (struct ledger_shape){4, 4, 2};
    create_and_fill();
    rt_sim_crash(quiet.sim_nodes[0], RT_SIM_KILL);
    cr_assert_not(act(recover), "%s", hand.open.why.text);
    hand.other = hand.open.ledger;
    rt_sim_start(quiet.sim_nodes[4]);
    rt_sim_run_for(quiet.sim, 20 * RT_NS_PER_S);
    cr_assert_eq(ledger_last_confirmed(hand.other), ADDS - 1);
    end();
}

// Killed bookies stay registered until their sessions end, so they are taken for successors.
Test(ledger_handles, dead_bookies_do_not_cause_a_flood_of_ensemble_changes, .timeout = 300) {
    begin();
    create_and_fill();
    int32_t before = hand.ledger->version;
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) rt_sim_crash(quiet.sim_nodes[i], RT_SIM_KILL);
    cr_assert_not(act(append_into_silence));
    rt_sim_run_for(quiet.sim, 3 * RT_NS_PER_S);
    cr_expect_leq(hand.ledger->version - before, 30);
    for (unsigned i = 0; i < WORLD_BOOKIES; i++) rt_sim_start(quiet.sim_nodes[i]);
    rt_sim_run_for(quiet.sim, 10 * RT_NS_PER_S);
    cr_expect_eq(hand.left, 1, "the add completes when the bookies are back");
    cr_expect_eq(ledger_last_confirmed(hand.ledger), ADDS);
    end();
}

// Opens the ledger, whose password is empty, with hand.password, and reads entries.
static void empty_password_opens(void (*open)(void), int64_t last) {
    cr_assert_not(act(open), "%s", hand.open.why.text);
    hand.other = hand.open.ledger;
    cr_assert_eq(ledger_last_confirmed(hand.other), last);
    hand.read = (struct ledger_read){.first = 0, .count_max = 5};
    cr_assert_not(act(read_other));
    cr_assert_eq(hand.read.count, 5);
    cr_assert_not(act(drop_read));
    cr_assert_not(act(free_other));
}

// After managedLedgerPassword was set, brokers use the new password also for older ledgers, which
// were created with an empty one. Bookies also check the key of each fencing read.
Test(ledger_handles, a_ledger_with_an_empty_password_opens_with_any_password, .timeout = 300) {
    begin();
    hand.recipe.password = RT_BYTES(NULL, 0);
    create_and_fill();
    cr_assert_not(act(write_lac));
    empty_password_opens(follow, ADDS - 1);
    empty_password_opens(recover, ADDS - 1);
    cr_assert_eq(act(append), RT_ELOCKED);
    empty_password_opens(follow, ADDS - 1);
    cr_assert_not(act(delete_ledger));
    cr_assert_eq(act(follow), RT_ENOTFOUND);
    end();
}

Test(ledger_handles, invalid_shapes_wrong_passwords_and_deleted_ledgers_have_their_own_errors,
     .timeout = 300) {
    begin();
    hand.recipe.shape = (struct ledger_shape){9, 3, 2};
    cr_assert_eq(act(create), RT_EUNREACHABLE);
    cr_assert(strstr(hand.open.why.text, "needs 9 writable bookies; 5 are"), "%s",
              hand.open.why.text);
    hand.recipe.shape = (struct ledger_shape){2, 3, 2};
    cr_assert_eq(act(create), RT_EINVAL);
    hand.recipe.shape = (struct ledger_shape){5, 3, 2};
    create_and_fill();
    hand.password = "wrong";
    cr_assert_eq(act(recover), RT_EACCESS);
    cr_assert_not(act(close_ledger));
    cr_assert_not(act(delete_ledger));
    cr_assert_eq(act(follow), RT_ENOTFOUND);
    end();
}
