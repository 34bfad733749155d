#include "broker/topic/limits.h"
#include "tests/unit/broker_dispatch/stage.h"

Test(broker_limits, limits_refuse_further_consumers_and_subscriptions) {
    struct stage stage;
    struct broker_refusal refusal;
    stage_open(&stage);
    stage_join(&stage, 0, BROKER_SUB_SHARED, 0);
    stage_join(&stage, 1, BROKER_SUB_SHARED, 0);
    cr_expect(broker_limits_consumer(stage.subscription, &refusal));
    stage.topic.settings.consumers_max = 2;
    cr_expect_not(broker_limits_consumer(stage.subscription, &refusal));
    cr_expect_eq(refusal.reason, BROKER_REASON_CONSUMER_BUSY);
    stage.topic.settings.consumers_max = 0;
    stage.topic.settings.subscription_consumers_max = 2;
    cr_expect_not(broker_limits_consumer(stage.subscription, &refusal));
    stage.topic.settings.subscription_consumers_max = 3;
    cr_expect(broker_limits_consumer(stage.subscription, &refusal));

    cr_expect(broker_limits_subscription(&stage.topic, &refusal));
    stage.topic.settings.creates_subscriptions = false;
    cr_expect_not(broker_limits_subscription(&stage.topic, &refusal));
    cr_expect_eq(refusal.reason, BROKER_REASON_NO_SUBSCRIPTION);
    stage_close(&stage);
}

Test(broker_limits, frequent_subscribe_requests_of_one_consumer_are_refused) {
    struct stage stage;
    struct broker_refusal refusal;
    struct broker_consumer one = {.name = RT_BYTES_LITERAL("a"), .party.address = "10.0.0.1:1000"};
    struct broker_consumer same = {.name = RT_BYTES_LITERAL("a"), .party.address = "10.0.0.1:1001"};
    struct broker_consumer other = {.name = RT_BYTES_LITERAL("b"),
                                    .party.address = "10.0.0.1:1002"};
    stage_open(&stage);
    stage.topic.settings.subscribe = (struct broker_rate_limit){.messages = 2, .period_s = 30};
    stage_pass_ms(&stage, 100000);
    unsigned admitted = 0;
    while (broker_limits_subscribe(&stage.topic, admitted ? &same : &one, &refusal)) admitted++;
    cr_expect(admitted >= 2 && admitted <= 3, "%u", admitted);
    cr_expect_eq(refusal.reason, BROKER_REASON_TOO_MANY_REQUESTS);
    cr_expect(broker_limits_subscribe(&stage.topic, &other, &refusal));
    stage_pass_ms(&stage, 30000);
    cr_expect(broker_limits_subscribe(&stage.topic, &one, &refusal));
    broker_limits_fini(&stage.topic);
    stage_close(&stage);
}

// The broker removes consumers from its table only once the period of their limit is over.
Test(broker_limits, each_of_many_consumers_has_its_own_subscribe_limit) {
    enum { MANY = 3000 };
    struct stage stage;
    struct broker_refusal refusal;
    struct broker_consumer consumer = {.party.address = "10.0.0.1:1000"};
    stage_open(&stage);
    stage.topic.settings.subscribe = (struct broker_rate_limit){.messages = 1, .period_s = 30};
    for (unsigned period = 1; period <= 3; period++) {
        unsigned counts[3] = {0};
        stage_pass_ms(&stage, 100000);
        for (unsigned i = 0; i < 3 * MANY; i++) {
            char name[16];
            snprintf(name, sizeof(name), "%u", i % MANY);
            consumer.name = rt_bytes_of(name);
            counts[i / MANY] += broker_limits_subscribe(&stage.topic, &consumer, &refusal);
        }
        cr_expect_eq(counts[0], MANY);
        cr_expect_eq(counts[2], 0, "%u consumers were admitted again in the same period",
                     counts[2]);
    }
    broker_limits_fini(&stage.topic);
    stage_close(&stage);
}

// The consumer asks for the lower half of the slots in the first run, and for the upper half in the
// second. Together the runs deliver each message once.
Test(broker_limits, exclusive_consumer_may_ask_for_a_range_of_key_slots) {
    static const char *const keys[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    static const struct broker_slot_range halves[] = {{0, 32767}, {32768, 65535}};
    enum { KEYS = sizeof(keys) / sizeof(keys[0]) };
    unsigned received = 0;
    for (unsigned half = 0; half < 2; half++) {
        struct stage stage;
        stage_open(&stage);
        for (size_t i = 0; i < KEYS; i++)
            stage_append(&stage, 1, (struct stage_message){.key = keys[i]});
        stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 0);
        stage.consumers[0].base.ranges = &halves[half];
        stage.consumers[0].base.range_count = 1;
        stage_flow(&stage, 0, 100);
        cr_expect(stage.consumers[0].count > 0 && stage.consumers[0].count < KEYS);
        received += stage.consumers[0].count;
        stage_close(&stage);
    }
    cr_expect_eq(received, KEYS);
}

Test(broker_limits, full_acknowledgements_pause_new_entries_but_not_those_in_the_gaps) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, stage_make_durable);
    stage.topic.settings.pauses_on_ack_state = true;
    stage.subscription->cursor->full_until = 2;
    stage_append(&stage, 2, (struct stage_message){0});
    stage_join(&stage, 0, BROKER_SUB_SHARED, 100);
    stage_append(&stage, 3, (struct stage_message){0});
    stage_nack(&stage, 0, 1);
    stage_pass_ms(&stage, 1000);
    cr_assert_eq(stage.consumers[0].count, 3);
    cr_assert_eq(stage_why(&stage).block, BROKER_BLOCK_ACK_STATE);
    stage.subscription->cursor->full_until = 0;
    stage_pass_ms(&stage, 1000);
    cr_assert_eq(stage.consumers[0].count, 6);
    stage_close(&stage);
}
