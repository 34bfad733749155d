// A broker that is killed at any step of a compaction repeats it: no key is lost, and no ledger
// stays behind.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "bookie/client/ledger_internal.h"
#include "broker/storage/log/cursor_internal.h"
#include "tests/lib/seeds.h"
#include "tests/sim/compaction/world.h"

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_compaction";
static struct compacted_world world;

// CALLS at which the broker is killed. The linker names the real functions __real_NAME.

#define FATAL(result, name, parameters, loop, arguments) \
    result __real_##name parameters;                     \
    result __wrap_##name parameters;                     \
    result __wrap_##name parameters {                    \
        compacted_call(loop);                            \
        return __real_##name arguments;                  \
    }
#define FATAL_VOID(name, parameters, loop, arguments) \
    void __real_##name parameters;                    \
    void __wrap_##name parameters;                    \
    void __wrap_##name parameters {                   \
        compacted_call(loop);                         \
        __real_##name arguments;                      \
    }

// Entries that are to be deleted from the log when the next compacted ledger is created.
static struct managed_op truncation;
static uint64_t truncated;
static struct ledger_open *created;  // the compaction gets it after the truncation
static ledger_open_done_fn *created_done;

static void on_truncated(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    created_done(created, RT_OK);
}

static void on_created(struct ledger_open *open, rt_err err) {
    cr_assert_eq(err, RT_OK);
    created = open;
    managed_ledger_truncate(world.topic->log, &truncation, truncated, on_truncated);
}

void __real_ledger_create(struct ledger_client *client, struct ledger_open *open,
                          const struct ledger_recipe *recipe, ledger_open_done_fn *done);
void __wrap_ledger_create(struct ledger_client *client, struct ledger_open *open,
                          const struct ledger_recipe *recipe, ledger_open_done_fn *done);
void __wrap_ledger_create(struct ledger_client *client, struct ledger_open *open,
                          const struct ledger_recipe *recipe, ledger_open_done_fn *done) {
    compacted_call(client->loop);
    if (truncated && recipe->has_id) {
        created_done = done;
        done = on_created;
    }
    __real_ledger_create(client, open, recipe, done);
}

// A ledger that cannot be opened; 0: none.
static int64_t away;
struct failure {
    struct rt_task task;
    struct ledger_open *open;
    ledger_open_done_fn *done;
};

static void failure_run(struct rt_task *task) {
    struct failure failure = *rt_container_of(task, struct failure, task);
    rt_free(rt_container_of(task, struct failure, task));
    failure.done(failure.open, RT_EUNREACHABLE);
}

void __real_ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                        struct rt_bytes password, enum ledger_purpose purpose,
                        ledger_open_done_fn *done);
void __wrap_ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                        struct rt_bytes password, enum ledger_purpose purpose,
                        ledger_open_done_fn *done);
void __wrap_ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                        struct rt_bytes password, enum ledger_purpose purpose,
                        ledger_open_done_fn *done) {
    compacted_call(client->loop);
    if (!away || id != away) return __real_ledger_open(client, open, id, password, purpose, done);
    struct failure *failure = RT_NEW(struct failure);
    failure->open = open;
    failure->done = done;
    rt_task_init(&failure->task, failure_run, "test.failure");
    rt_defer(client->loop, &failure->task);
}

// Bookies that refuse every other entry.
static bool are_bookies_busy;

rt_err __real_ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            ledger_add_done_fn *done);
rt_err __wrap_ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            ledger_add_done_fn *done);
rt_err __wrap_ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            ledger_add_done_fn *done) {
    static unsigned calls;
    compacted_call(ledger->client->loop);
    if (are_bookies_busy && ++calls % 2) return RT_EBUSY;
    return __real_ledger_append(ledger, add, payload, done);
}

// The next read learns that no replica has its entry.
static bool denies_entry;
static ledger_read_done_fn *denied;

static void on_denied(struct ledger_read *read, rt_err err) {
    (void)err;
    denied(read, RT_ENOTFOUND);
}

__typeof__(ledger_read) __real_ledger_read, __wrap_ledger_read;
void __wrap_ledger_read(struct ledger *ledger, struct ledger_read *read,
                        ledger_read_done_fn *done) {
    compacted_call(ledger->client->loop);
    if (!denies_entry) return __real_ledger_read(ledger, read, done);
    denies_entry = false;
    denied = done;
    __real_ledger_read(ledger, read, on_denied);
}

FATAL_VOID(ledger_close, (struct ledger * ledger, struct ledger_op *op, ledger_op_done_fn *done),
           ledger->client->loop, (ledger, op, done))

// Deletions of ledgers that fail.
static bool keeps_ledgers;
struct refusal {
    struct rt_task task;
    struct ledger_op *op;
    ledger_op_done_fn *done;
};

static void refusal_run(struct rt_task *task) {
    struct refusal refusal = *rt_container_of(task, struct refusal, task);
    rt_free(rt_container_of(task, struct refusal, task));
    refusal.done(refusal.op, RT_EUNREACHABLE);
}

void __real_ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                          ledger_op_done_fn *done);
void __wrap_ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                          ledger_op_done_fn *done);
void __wrap_ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                          ledger_op_done_fn *done) {
    compacted_call(client->loop);
    if (!keeps_ledgers) return __real_ledger_delete(client, op, id, done);
    struct refusal *refusal = RT_NEW(struct refusal);
    refusal->op = op;
    refusal->done = done;
    rt_task_init(&refusal->task, refusal_run, "test.refusal");
    rt_defer(client->loop, &refusal->task);
}

FATAL_VOID(meta_record_change,
           (struct meta_records * records, struct meta_record_op *op,
            const struct meta_record_arguments *change, meta_record_done_fn *done),
           world.loop, (records, op, change, done))

static void step(bool is_done) {
    cr_assert(!rt_sim_failed(world.base.sim), "call %llu: %s", (unsigned long long)world.fatal_call,
              rt_sim_failure(world.base.sim));
    cr_assert(is_done);
}

static void check_keys(uint64_t number) {
    step(compacted_read(&world));
    for (unsigned i = 0; i < COMPACTED_KEYS; i++)
        cr_assert_eq(world.seen[i], world.values[i], "call %llu, key %u: %u instead of %u",
                     (unsigned long long)number, i, world.seen[i], world.values[i]);
}

static struct managed_cursor *cursor_of_compaction(void) {
    return broker_topic_subscription(world.topic, rt_bytes_of(BROKER_COMPACTION_CURSOR))->cursor;
}

// THE CURSOR'S RECORD, from which a backup learns of the compacted ledger

static struct meta_record_op record_op;
static struct rt_arena record_arena;
static int64_t recorded;  // the ledger that it names

static void on_record(struct meta_record_op *op, rt_err err) {
    struct proto_ml_cursor record = {0};
    cr_assert_eq(err, RT_OK);
    cr_assert_eq(proto_pb_decode(&proto_ml_cursor_message, op->data, &record_arena, &record),
                 RT_OK);
    recorded = -1;
    for (size_t i = 0; i < record.property_count; i++) {
        if (rt_bytes_equal(record.properties[i].name, rt_bytes_of(BROKER_COMPACTION_NUMBER)))
            recorded = record.properties[i].value;
    }
    rt_arena_fini(&record_arena);
    world.is_over = true;
}

static void record_read(struct rt_task *task) {
    const struct managed_cursor *cursor = cursor_of_compaction();
    (void)task;
    meta_record_follow(cursor->context->records, &record_op, rt_bytes_of(cursor->path),
                       &record_arena, NULL, on_record);
}

static void check_record(uint64_t number) {
    step(compacted_step(record_read));
    cr_assert_eq(recorded, broker_compaction_stats(world.topic).ledger,
                 "call %llu: the record names another ledger", (unsigned long long)number);
}

// Returns false if the second compaction makes fewer calls.
static bool run(uint64_t seed, uint64_t number) {
    compacted_world_open(&world, seed, replay);
    step(compacted_publish(&world, 40));
    step(compacted_compact(&world));
    step(compacted_trim(&world));
    cr_assert(broker_ledger_list_first(managed_ledger_spans(world.topic->log)));
    step(compacted_publish(&world, 25));
    world.calls = 0;
    world.fatal_call = number;
    bool is_alive = compacted_compact(&world) && compacted_trim(&world);
    uint64_t calls = world.calls;
    compacted_restart(&world);
    check_keys(number);
    check_record(number);
    step(compacted_publish(&world, 10));
    step(compacted_compact(&world));
    step(compacted_trim(&world));
    check_keys(number);
    cr_expect_leq(world.received, COMPACTED_KEYS);
    step(compacted_count(&world));
    cr_assert_eq(world.compacted_ledgers, 1, "call %llu: %u compacted ledgers",
                 (unsigned long long)number, world.compacted_ledgers);
    rt_sim_free(world.base.sim);
    return !is_alive || calls >= number;
}

Test(sim_compaction, a_broker_killed_at_any_call_loses_no_key_and_leaves_no_ledger, .timeout = 600,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(8, NULL, 0);
    uint64_t kills = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        const char *only = getenv("GEMINGA_CALL");
        uint64_t number = only ? strtoull(only, NULL, 10) : 1;
        for (; run(seed, number) && !only; number++) kills++;
    }
    fprintf(stderr, "%llu kills\n", (unsigned long long)kills);
}

// LOSSES. Each test begins with a compacted topic.

static void world_begin(void) {
    truncated = 0;
    away = 0;
    keeps_ledgers = are_bookies_busy = false;
    compacted_world_open(&world, 1, replay);
    step(compacted_publish(&world, 40));
    step(compacted_compact(&world));
}

Test(sim_compaction, a_reader_gets_all_keys_while_the_log_is_trimmed) {
    world_begin();
    world.trims_at = 2;
    check_keys(0);
    cr_expect(broker_ledger_list_first(managed_ledger_spans(world.topic->log)));
    rt_sim_free(world.base.sim);
}

static struct ledger_op deletion;

static void on_lost(struct ledger_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    world.is_over = true;
}

static void on_written(struct managed_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    world.is_over = true;
}

static void cursor_ledger_write(struct rt_task *task) {
    static struct managed_op flush;
    (void)task;
    managed_cursor_changed(cursor_of_compaction());
    managed_cursor_flush(cursor_of_compaction(), &flush, on_written);
}

static void cursor_ledger_lose(struct rt_task *task) {
    (void)task;
    ledger_delete(world.storage.access.ledgers, &deletion, cursor_of_compaction()->stored, on_lost);
}

Test(sim_compaction, the_compacted_ledger_is_found_without_the_ledger_of_the_cursor) {
    world_begin();
    step(compacted_publish(&world, 20));
    step(compacted_compact(&world));
    step(compacted_trim(&world));
    step(compacted_step(cursor_ledger_write));
    cr_assert_geq(cursor_of_compaction()->stored, 0);
    step(compacted_step(cursor_ledger_lose));
    compacted_restart(&world);
    check_keys(0);
    rt_sim_free(world.base.sim);
}

static void compacted_ledger_lose(struct rt_task *task) {
    (void)task;
    ledger_delete(world.storage.access.ledgers, &deletion,
                  broker_compaction_stats(world.topic).ledger, on_lost);
}

Test(sim_compaction, the_log_replaces_a_compacted_ledger_that_was_deleted) {
    world_begin();
    step(compacted_step(compacted_ledger_lose));
    compacted_restart(&world);
    step(compacted_publish(&world, 3));
    step(compacted_compact(&world));
    check_keys(0);
    rt_sim_free(world.base.sim);
}

Test(sim_compaction, a_run_fails_if_entries_are_deleted_meanwhile) {
    world_begin();
    step(compacted_publish(&world, 40));
    truncated = 60;
    world.may_fail = true;
    step(compacted_compact(&world));
    cr_expect(world.has_failed);
    rt_sim_free(world.base.sim);
}

Test(sim_compaction, ledgers_that_could_not_be_deleted_are_deleted_later) {
    world_begin();
    for (unsigned i = 0; i < 3; i++) {
        keeps_ledgers = i < 2;
        step(compacted_publish(&world, 10));
        step(compacted_compact(&world));
    }
    step(compacted_trim(&world));
    step(compacted_count(&world));
    cr_expect_eq(world.compacted_ledgers, 1, "%u", world.compacted_ledgers);
    rt_sim_free(world.base.sim);
}

Test(sim_compaction, a_compaction_waits_for_busy_bookies) {
    world_begin();
    step(compacted_publish(&world, 10));
    are_bookies_busy = true;
    step(compacted_compact(&world));
    are_bookies_busy = false;
    step(compacted_trim(&world));
    check_keys(0);
    rt_sim_free(world.base.sim);
}

static void nothing(struct rt_task *task) {
    (void)task;
    world.is_over = true;
}

Test(sim_compaction, a_ledger_that_cannot_be_opened_is_not_taken_for_an_empty_one) {
    struct proto_ml_position last;
    int32_t index;
    world_begin();
    step(compacted_trim(&world));
    away = broker_compaction_stats(world.topic).ledger;
    compacted_restart(&world);
    step(compacted_step(nothing));
    uint64_t end = broker_ledger_list_last(managed_ledger_spans(world.topic->log));
    cr_expect(!broker_compaction_find_last_message(world.topic, end, &last, &index));
    cr_expect(broker_compaction_is_unreadable(world.topic));
    away = 0;
    check_keys(0);
    cr_expect(broker_compaction_find_last_message(world.topic, end, &last, &index));
    cr_expect_not(broker_compaction_find_last_message(world.topic, end + 1, &last, &index));
    cr_expect(!broker_compaction_is_unreadable(world.topic));
    rt_sim_free(world.base.sim);
}

static void on_searched(struct managed_read *read, rt_err err) {
    cr_expect_eq(err, RT_EUNREACHABLE);
    managed_read_fini(read);
    world.is_over = true;
}

static void search_denied(struct rt_task *task) {
    static struct managed_read read = {.count_max = 1};
    (void)task;
    denies_entry = true;
    broker_compacted_read_from(broker_compaction_of(world.topic)->compacted, &read,
                               (struct proto_ml_position){0, 0}, on_searched);
}

// Readers take RT_ENOTFOUND for trimmed entries of the log, and go on at once.
Test(sim_compaction, a_search_that_misses_a_compacted_entry_reports_no_gap_in_the_log) {
    world_begin();
    step(compacted_step(search_denied));
    rt_sim_free(world.base.sim);
}

static void adopt_and_trim(struct rt_task *task) {
    struct broker_subscription *cursor =
        broker_topic_subscription(world.topic, rt_bytes_of(BROKER_COMPACTION_CURSOR));
    const struct broker_ledger_list *spans = managed_ledger_spans(world.topic->log);
    struct broker_feature *feature = broker_feature_of(world.topic, &broker_feature_compaction);
    uint64_t consumed = 5;  // by the slowest subscription
    (void)task;
    cr_assert_eq(broker_compaction_adopt(cursor, broker_compaction_stats(world.topic).ledger,
                                         broker_ledger_list_end(spans), NULL),
                 RT_OK);
    cr_expect(feature->kind->limit_trim(feature, &consumed));
    cr_expect_eq(consumed, 5, "%llu", (unsigned long long)consumed);
    world.is_over = true;
}

Test(sim_compaction, a_compaction_by_a_client_lets_no_unread_entry_be_trimmed) {
    world_begin();
    step(compacted_publish(&world, 10));
    step(compacted_step(adopt_and_trim));
    rt_sim_free(world.base.sim);
}

// DELETING THE CURSOR while it is being stored

static struct managed_op flushes[2];
static unsigned flushed;

static void on_flushed(struct managed_op *op, rt_err err) {
    (void)op;
    (void)err;
    world.is_over = ++flushed == 2;
}

static void cursor_delete(struct rt_task *task) {
    struct managed_cursor *cursor = cursor_of_compaction();
    (void)task;
    flushed = 0;
    for (unsigned i = 0; i < 2; i++) {
        managed_cursor_set_position_properties(cursor, NULL, 0);
        managed_cursor_flush(cursor, &flushes[i], on_flushed);
    }
    broker_topic_unsubscribe(
        broker_topic_subscription(world.topic, rt_bytes_of(BROKER_COMPACTION_CURSOR)), NULL);
}

Test(sim_compaction, deleting_a_cursor_ends_all_waiting_for_it) {
    world_begin();
    step(compacted_step(cursor_delete));
    rt_sim_free(world.base.sim);
}

// NOBODY CAN PUBLISH DURING A TURN, so each reads few messages.

static struct managed_add batch_add;
static unsigned batches_left;
static uint64_t read_before, read_most;

static void batches_publish(struct rt_task *task);

static void on_batch(struct managed_add *add, rt_err err) {
    (void)add;
    cr_assert_eq(err, RT_OK);
    batches_publish(NULL);
}

// Publishes batches of 300 messages with one key.
static void batches_publish(struct rt_task *task) {
    enum { MESSAGES = 300 };
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .num_messages_in_batch = MESSAGES,
                                                   .has_num_messages_in_batch = true};
    struct rt_buf bytes = {0}, payload = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    (void)task;
    world.is_over = !batches_left;
    if (!batches_left--) return;
    for (unsigned i = 0; i < MESSAGES; i++)  // the key "0", and a payload of one byte
        rt_buf_append(&payload, RT_BYTES_LITERAL("\0\0\0\5\x12\0010\x18\1v"));
    proto_pulsar_entry_encode(&metadata, rt_buf_bytes(&payload), &w);
    rt_buf_append(&bytes, rt_buf_bytes(&payload));
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(world.loop), NULL, rt_buf_bytes(&bytes));
    cr_assert_eq(managed_ledger_append(world.topic->log, &batch_add, slice, on_batch), RT_OK);
    rt_slice_drop(&slice);
    rt_buf_fini(&payload);
    rt_buf_fini(&bytes);
}

// Runs in each turn.
static void compaction_watch(struct rt_timer *timer) {
    struct broker_feature *feature = broker_feature_of(world.topic, &broker_feature_compaction);
    const struct broker_compaction *compaction =
        rt_container_of(feature, const struct broker_compaction, feature);
    uint64_t now = compaction->run ? compaction->run->read_entries : read_before;
    if (now - read_before > read_most) read_most = now - read_before;
    read_before = now;
    world.is_over = broker_compaction_stats(world.topic).status != BROKER_COMPACTION_RUNNING;
    if (!world.is_over) rt_timer_after(timer, 0);
}

static void compaction_begin(struct rt_task *task) {
    static struct rt_timer timer;
    (void)task;
    read_before = read_most = 0;
    cr_assert_eq(broker_compaction_start(world.topic), RT_OK);
    rt_timer_init(&timer, world.loop, compaction_watch, "test.watch");
    compaction_watch(&timer);
}

Test(sim_compaction, a_turn_reads_few_messages) {
    world_begin();
    batches_left = 20;
    step(compacted_step(batches_publish));
    step(compacted_step(compaction_begin));
    cr_expect(read_most > 0 && read_most <= COMPACTED_KEYS, "%llu", (unsigned long long)read_most);
    rt_sim_free(world.base.sim);
}
