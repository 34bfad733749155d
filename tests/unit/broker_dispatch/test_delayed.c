#include "broker/features/delayed/delay_block.h"
#include "tests/unit/broker_dispatch/stage.h"

static const enum broker_subscription_type shared = BROKER_SUB_SHARED,
                                           keyed = BROKER_SUB_KEY_SHARED;

// A message that is due in `ms` milliseconds. The broker delivers it when the millisecond that the
// client named is over, because the client may mean any time within it.
static struct stage_message after(const struct stage *stage, uint64_t ms) {
    return (struct stage_message){.key = "k", .deliver_at_ms = stage->now_ms + ms - 1};
}

static void delayed_for(enum broker_subscription_type type) {
    struct stage stage;
    stage_open(&stage);
    stage_join(&stage, 0, type, 1000);
    stage_append(&stage, 3, after(&stage, 5000));
    stage_append(&stage, 2, (struct stage_message){.key = "k"});
    stage_append(&stage, 1, after(&stage, 1000));
    cr_expect_eq(stage.consumers[0].count, 2);
    stage_is_blocked_by(&stage, BROKER_BLOCK_DELAYED);
    cr_expect_eq(stage_why(&stage).count, 4);
    cr_expect_eq(stage_why(&stage).until_ms, stage.now_ms + 1000);
    stage_pass_ms(&stage, 999);
    cr_expect_eq(stage.consumers[0].count, 2);
    stage_pass_ms(&stage, 1);
    cr_expect_eq(stage.consumers[0].count, 3);
    cr_expect_eq(stage.consumers[0].received[2], 6);
    stage_pass_ms(&stage, 4000);
    cr_expect_eq(stage.consumers[0].count, 6);
    cr_expect_eq(stage.consumers[0].received[3], 1);
    stage_close(&stage);
}

Test(broker_delayed, shared_and_key_shared_consumers_get_messages_when_due) {
    delayed_for(shared);
    delayed_for(keyed);
}

Test(broker_delayed, exclusive_consumer_gets_delayed_messages_at_once) {
    struct stage stage;
    stage_open(&stage);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 1000);
    stage_append(&stage, 3, after(&stage, 5000));
    cr_expect_eq(stage.consumers[0].count, 3);
    stage_close(&stage);
}

Test(broker_delayed, consumer_that_joins_later_gets_delayed_messages_once) {
    struct stage stage;
    stage_open(&stage);
    stage_join(&stage, 0, shared, 1000);
    stage_append(&stage, 100, after(&stage, 5000));
    stage_leave(&stage, 0);
    stage_join(&stage, 1, shared, 1000);
    stage_pass_ms(&stage, 2000);
    cr_expect_eq(stage.consumers[1].count, 0);
    stage_pass_ms(&stage, 3000);
    cr_expect_eq(stage.consumers[1].count, 100);
    stage_pass_ms(&stage, 100000);
    cr_expect_eq(stage.consumers[1].count, 100);
    stage_nack(&stage, 1, 50);
    cr_expect_eq(stage.consumers[1].count, 101);
    cr_expect_eq(stage.consumers[1].received[100], 50);
    stage_close(&stage);
}

// The index of delayed entries is divided into runs. Runs that end within a minute are not written
// to a ledger, so this test needs none.
Test(broker_delayed, thousands_of_delayed_messages_are_delivered_once_each) {
    enum { COUNT = 4000 };
    static uint8_t seen[COUNT + 1];
    struct stage stage;
    struct rt_random random;
    rt_random_seed(&random, 1);
    stage_open(&stage);
    stage.topic.settings.delay_run_entries = 700;
    stage.topic.settings.consumer_unacked_max = 0;
    stage_join(&stage, 0, shared, 100000);
    for (unsigned i = 0; i < COUNT; i++)
        stage_append(&stage, 1, after(&stage, 1 + rt_random_below(&random, 30000)));
    cr_expect_eq(stage.consumers[0].count, 0);
    for (unsigned i = 0; i < 300; i++) stage_pass_ms(&stage, 100);
    cr_expect_eq(stage.consumers[0].count, COUNT);
    for (unsigned i = 0; i < COUNT; i++) seen[stage.consumers[0].received[i]]++;
    for (unsigned i = 1; i <= COUNT; i++) cr_assert_eq(seen[i], 1);
    stage_close(&stage);
}

// Messages are published in the reverse order of their delivery times. Up to AHEAD due entries are
// queued for the subscription, the others are delivered by time.
Test(broker_delayed, slow_consumer_gets_the_messages_that_were_due_first) {
    enum { COUNT = 20000, TAKEN = 4000, STEP_MS = 2, AHEAD = 5000 };
    static struct stage stage;
    stage_open(&stage);
    stage.topic.settings.delay_run_entries = 3000;
    stage.topic.settings.consumer_unacked_max = 0;
    stage_join(&stage, 0, shared, 0);
    stage_flow(&stage, 0, 1);
    for (unsigned i = 0; i < COUNT; i++)
        stage_append(&stage, 1, after(&stage, 1000 + STEP_MS * (COUNT - i)));
    stage_pass_ms(&stage, 50000);
    while (stage.consumers[0].count < TAKEN) {
        uint64_t seen = stage.consumers[0].count;
        stage_flow(&stage, 0, 100);
        stage_pass_ms(&stage, 1);
        cr_assert_gt(stage.consumers[0].count, seen);
        for (uint64_t i = seen; i < stage.consumers[0].count; i++)
            cr_assert_gt(stage.consumers[0].received[i] + seen + AHEAD, COUNT);
    }
    stage_close(&stage);
}

// BLOCKS

Test(broker_delayed, delay_block_round_trips_without_entries_that_were_trimmed) {
    struct broker_ledger_list spans = {0};
    struct broker_delay in[BROKER_DELAY_BLOCK_MAX], out[BROKER_DELAY_BLOCK_MAX];
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    struct rt_random random;
    size_t count;
    rt_random_seed(&random, 1);
    broker_ledger_list_append(&spans, 5, 1000);
    broker_ledger_list_append(&spans, 9, 9000);
    for (size_t i = 0; i < BROKER_DELAY_BLOCK_MAX; i++)
        in[i] = (struct broker_delay){1700000000000 + 50 * i, 1 + rt_random_below(&random, 10000)};
    broker_delay_block_encode(in, BROKER_DELAY_BLOCK_MAX, &spans, &w);
    cr_expect_lt(bytes.size, 6 * BROKER_DELAY_BLOCK_MAX);
    cr_assert_eq(broker_delay_block_decode(rt_buf_bytes(&bytes), &spans, out, &count), RT_OK);
    cr_assert_eq(count, BROKER_DELAY_BLOCK_MAX);
    for (size_t i = 0; i < count; i++)
        cr_assert(out[i].at_ms == in[i].at_ms && out[i].ordinal == in[i].ordinal);
    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(broker_delay_block_decode(RT_BYTES(bytes.data, size), &spans, out, &count),
                     RT_ECORRUPT);
    broker_ledger_list_trim(&spans, 1);
    cr_assert_eq(broker_delay_block_decode(rt_buf_bytes(&bytes), &spans, out, &count), RT_OK);
    cr_expect_lt(count, BROKER_DELAY_BLOCK_MAX);
    rt_buf_fini(&bytes);
    broker_ledger_list_fini(&spans);
}
