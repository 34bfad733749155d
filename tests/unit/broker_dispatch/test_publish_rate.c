// Publish rate limits: of a topic, and of the broker for all its topics together.
#include "tests/unit/broker_dispatch/stage.h"

static uint64_t waited_ns;

static void throttled(struct broker_producer *producer, uint64_t wait_ns) {
    (void)producer;
    waited_ns = wait_ns;
}

static const struct broker_producer_events events = {.throttled = throttled};
static struct broker_producer producer;
static struct broker_publish publishes[10];

static void on_published(struct broker_publish *publish, rt_err err) {
    (void)publish;
    cr_expect_eq(err, RT_OK);
}

// The topic is non-persistent, so no entry is stored.
static void ten_publish(struct stage *stage) {
    static const uint8_t entry[100];
    const struct broker_entry_facts facts = {.messages = 1};
    producer = (struct broker_producer){
        .events = &events, .topic = &stage->topic, .state = BROKER_PRODUCER_IN};
    rt_list_init(&producer.publishes);
    waited_ns = 0;
    for (unsigned i = 0; i < 10; i++)
        broker_producer_publish(&producer, &publishes[i], &facts,
                                rt_slice_static(RT_BYTES(entry, sizeof(entry))), on_published);
}

static void producer_free(struct stage *stage) {
    (void)stage;
    rt_free(producer.in);
}

static uint64_t wait_of(struct stage *stage) {
    stage_pass_ms(stage, 100000);
    stage_turn(stage, ten_publish);
    stage_turn(stage, producer_free);
    return waited_ns / RT_NS_PER_MS;
}

Test(broker_publish_rate, publish_limits_of_broker_and_topic_both_apply) {
    struct stage stage;
    stage_open(&stage);
    cr_expect_eq(wait_of(&stage), 0);
    cr_expect_eq(stage.topic.throttled, 0);
    struct broker_shared_rate *all = &stage.topics.publishing;
    all->share = all->whole = (struct broker_rate_limit){.messages = 5, .period_s = 1};
    cr_expect_eq(wait_of(&stage), 1000);
    cr_expect_gt(stage.topic.throttled, 0);
    all->share = all->whole = (struct broker_rate_limit){.bytes = 250, .period_s = 1};
    cr_expect_eq(wait_of(&stage), 3000);
    stage.topic.settings.publish.messages = 2;
    cr_expect_eq(wait_of(&stage), 4000, "the longer wait applies");
    stage_close(&stage);
}

// The shares are divided again every second.
Test(broker_publish_rate, a_loop_with_a_small_share_of_a_limit_waits_at_most_a_second) {
    struct stage stage;
    stage_open(&stage);
    stage.topics.publishing = stage.topics.dispatching =
        (struct broker_shared_rate){.share = {.messages = 1}, .whole = {.messages = 1000}};
    cr_expect_eq(wait_of(&stage), 1000);
    stage_join(&stage, 0, BROKER_SUB_EXCLUSIVE, 4000);
    stage_append(&stage, 2, (struct stage_message){.batch = 100});
    cr_expect_eq(stage.consumers[0].count, 1);
    cr_expect_eq(broker_subscription_throttle_ns(stage.subscription), RT_NS_PER_S);
    stage_close(&stage);
}

Test(broker_publish_rate, raised_limit_holds_for_what_was_published_before) {
    struct stage stage;
    stage_open(&stage);
    struct broker_settings settings = stage.topic.settings;
    settings.publish = (struct broker_rate_limit){.messages = 1, .period_s = 1};
    stage_configure(&stage, &settings);
    cr_expect_eq(wait_of(&stage), 9000);
    settings.publish.messages = 100;
    stage_configure(&stage, &settings);
    stage_turn(&stage, ten_publish);
    stage_turn(&stage, producer_free);
    cr_expect_leq(waited_ns / RT_NS_PER_MS, 190);
    stage_close(&stage);
}
