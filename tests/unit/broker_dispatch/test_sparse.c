// A subscription reads only the entries that it still has to deliver.
#include "broker/features/delayed/delays.h"
#include "runtime/random.h"
#include "tests/unit/broker_dispatch/stage.h"

enum { COUNT = 3000, STEP = 150, LEFT = COUNT / STEP };

static struct stage stage;

// A first consumer leaves `row` entries in a row of every STEP unacknowledged.
static void sparse_leave(enum broker_subscription_type type, unsigned row) {
    stage_open(&stage);
    stage.topic.settings.consumer_unacked_max = 0;
    stage_join(&stage, 0, type, COUNT);
    stage_append(&stage, COUNT, (struct stage_message){.key = "k"});
    for (unsigned i = 0; i < COUNT; i++) {
        if (i % STEP >= row) stage_ack(&stage, 0, i + 1);
    }
    stage_leave(&stage, 0);
    (void)stage_entries_asked();
}

static void redelivery_check(enum broker_subscription_type type, unsigned row) {
    sparse_leave(type, row);
    stage_join(&stage, 1, type, 1000);
    cr_assert_eq(stage.consumers[1].count, LEFT * row);
    for (unsigned i = 0; i < LEFT * row; i++)
        cr_assert_eq(stage.consumers[1].received[i], i / row * STEP + i % row + 1);
    cr_expect_eq(stage_entries_asked(), LEFT * row);
    stage_close(&stage);
}

Test(broker_sparse, redelivery_reads_only_unacknowledged_entries_and_keeps_their_order) {
    redelivery_check(BROKER_SUB_SHARED, 1);
    redelivery_check(BROKER_SUB_EXCLUSIVE, 1);
    redelivery_check(BROKER_SUB_KEY_SHARED, 10);
}

Test(broker_sparse, later_entries_wait_for_one_that_cannot_be_read) {
    sparse_leave(BROKER_SUB_EXCLUSIVE, 1);
    stage_fail_reads(3 * STEP + 1, 3 * STEP + 1, RT_ECORRUPT);
    stage_join(&stage, 1, BROKER_SUB_EXCLUSIVE, 1000);
    cr_expect_eq(stage.consumers[1].count, 3);
    stage_fail_reads(0, 0, RT_OK);
    stage_pass_ms(&stage, 60000);
    cr_assert_eq(stage.consumers[1].count, LEFT);
    for (unsigned i = 0; i < LEFT; i++) cr_assert_eq(stage.consumers[1].received[i], i * STEP + 1);
    stage_close(&stage);
}

Test(broker_sparse, entries_that_become_due_during_a_read_that_skips_them_are_delivered_once) {
    static unsigned seen[COUNT + 1];
    stage_open(&stage);
    stage.topic.settings.consumer_unacked_max = 0;
    stage_join(&stage, 0, BROKER_SUB_SHARED, COUNT);
    for (unsigned i = 0; i < LEFT; i++) {
        stage_append(&stage, 1, (struct stage_message){0});
        stage_append(&stage, STEP - 1, (struct stage_message){.deliver_at_ms = stage.now_ms + 500});
    }
    stage_leave(&stage, 0);
    (void)stage_entries_asked();
    stage_hold_read(2);
    stage_join(&stage, 1, BROKER_SUB_SHARED, 2 * COUNT);
    cr_expect_eq(stage_entries_asked(), LEFT);
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, stage_release_read);
    cr_assert_eq(stage.consumers[1].count, COUNT);
    for (unsigned i = 0; i < COUNT; i++) cr_assert_eq(++seen[stage.consumers[1].received[i]], 1);
    stage_close(&stage);
}

// THE INDEX OF DELAYS, whose runs are in ledgers that answer when the test says so.

enum { DELAYS = 9000, RUN_ENTRIES = 2500, SPAN_MS = 5000, ROUND = 1500, RUNS = 3 };

static struct stored_run {
    struct broker_delay_run *run;
    struct rt_buf bytes;
    bool is_wanted;
} stored[RUNS];
static unsigned stored_count;

static void run_made(struct broker_delay_run *run) {
    stored[stored_count++] = (struct stored_run){.run = run, .bytes = run->bytes};
    run->bytes = (struct rt_buf){0};
}

static void run_wanted(struct broker_delay_run *run) {
    for (unsigned i = 0; i < RUNS; i++) stored[i].is_wanted |= stored[i].run == run;
}

static bool pieces_give(void) {
    bool has_given = false;
    for (struct stored_run *own = stored; own < stored + RUNS; own++) {
        if (!own->is_wanted) continue;
        const struct broker_delay_piece *piece = &own->run->pieces[own->run->next_piece];
        struct rt_bytes bytes = RT_BYTES(own->bytes.data + piece->offset, piece->size);
        cr_assert_eq(broker_delay_run_decode_piece(own->run, bytes), RT_OK);
        own->is_wanted = false;
        has_given = true;
    }
    return has_given;
}

Test(broker_sparse, foreseen_entries_are_the_next_ones_and_come_exactly_when_due) {
    static const struct broker_delay_events events = {run_made, run_wanted, broker_delay_run_free};
    static uint64_t due_ms[DELAYS + 1], taken[DELAYS];
    struct broker_ledger_list spans = {0};
    struct broker_ordinal_set foreseen = {0};
    struct broker_delays delays;
    struct rt_random random;
    rt_random_seed(&random, 1);
    broker_ledger_list_append(&spans, STAGE_LEDGER, DELAYS);
    broker_delays_init(&delays, &spans, &events, RUN_ENTRIES);
    for (uint64_t i = 1; i <= DELAYS; i++)
        broker_delays_add(&delays, i, due_ms[i] = 1 + rt_random_below(&random, SPAN_MS));
    size_t total = 0;
    for (uint64_t now_ms = 1; now_ms <= SPAN_MS; now_ms++) {
        uint64_t goal = foreseen.count + ROUND;
        bool plans = broker_delays_prefetch_count(&delays) < ROUND / 2;
        while (plans &&
               !broker_delays_pick_for_prefetch(&delays, SPAN_MS, goal - foreseen.count, &foreseen))
            cr_assert(pieces_give());
        cr_assert_leq(foreseen.count, goal);
        size_t count = broker_delays_take(&delays, now_ms, taken, DELAYS);
        for (size_t i = 0; i < count; i++) {
            cr_assert_eq(due_ms[taken[i]], now_ms);
            cr_assert(broker_ordinal_set_has(&foreseen, taken[i]));
        }
        total += count;
    }
    cr_expect_eq(total, DELAYS);
    cr_expect_eq(delays.run_count, 0);
    for (unsigned i = 0; i < RUNS; i++) rt_buf_fini(&stored[i].bytes);
    broker_ordinal_set_clear(&foreseen);
    broker_delays_fini(&delays);
    broker_ledger_list_fini(&spans);
}
