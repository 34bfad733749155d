// The order of deliveries by priority, with returned and delayed messages, seeks, unloads and
// kills.
#include <stdio.h>
#include <string.h>

#include "broker/features/queues/priorities/priorities.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/topic/blocked_reason.h"
#include "tests/lib/batches.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/split/driver.h"

enum { MESSAGES_MAX = 1000, HIGHEST = 5, DEFAULT = 2, UNNAMED = 8, DELAY_MS = 3000 };

static const char strict[] = "{\"queue.priority.max\":\"5\"}";

// What the subscription has to do with each message.
static struct model {
    struct message {
        unsigned level;
        uint64_t due_ms;
        enum { WAITING, PENDING, ACKED } state;
        struct driver_delivery delivery;
    } messages[MESSAGES_MAX];
    unsigned count;
} model;

static uint64_t now_ms(void) {
    return broker_stats_now_ms(driver.topic->topics);
}

// The payload of a message is its number. `size` may add zeroes to it.
static void send_batch(const unsigned *priorities, unsigned count, uint64_t due_ms, size_t size) {
    struct rt_buf plain = {0};
    char *value = rt_alloc_zero(size + 16, 1), text[16];
    for (unsigned i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "%u", priorities[i]);
        snprintf(value, 16, "%u", model.count);
        const struct proto_pulsar_property named = {RT_BYTES_LITERAL("queue.priority"),
                                                    rt_bytes_of(text)};
        test_batch_add(&plain,
                       (struct proto_pulsar_single_metadata){
                           .properties = &named, .properties_count = priorities[i] != UNNAMED},
                       RT_BYTES(value, size ? size : strlen(value)));
        unsigned level = priorities[i] == UNNAMED ? DEFAULT : priorities[i];
        model.messages[model.count++] =
            (struct message){.level = level < HIGHEST ? level : HIGHEST, .due_ms = due_ms};
    }
    struct rt_buf entry =
        test_entry_make((struct proto_pulsar_metadata){.deliver_at_time = (int64_t)due_ms,
                                                       .has_deliver_at_time = due_ms != 0},
                        count, rt_buf_bytes(&plain));
    const struct driver_send *send = driver_send(rt_buf_bytes(&entry));
    cluster_await(&send->is_done);
    cr_assert_eq(send->err, RT_OK);
    rt_buf_fini(&plain);
    rt_buf_fini(&entry);
    rt_free(value);
}

static void send_many(unsigned priority, unsigned count, size_t size) {
    for (unsigned i = 0; i < count; i++) send_batch(&priority, 1, 0, size);
}

static void attach(void) {
    if (!driver.is_producing) driver_produce("p");
    driver_consume(BROKER_SUB_SHARED);
    for (unsigned i = 0; i < model.count; i++) {
        if (model.messages[i].state == PENDING) model.messages[i].state = WAITING;
    }
}

static void begin(uint64_t seed, const char *properties, const char *const *flags) {
    memset(&model, 0, sizeof(model));
    driver_open(seed, properties, flags);
    attach();
}

// Returns MESSAGES_MAX if no message is ready.
static unsigned best_ready(void) {
    unsigned best = MESSAGES_MAX;
    for (unsigned i = 0; i < model.count; i++) {
        const struct message *message = &model.messages[i];
        if (message->state != WAITING || message->due_ms > now_ms()) continue;
        if (best == MESSAGES_MAX || message->level > model.messages[best].level) best = i;
    }
    return best;
}

// Gives permits for up to `count` ready messages at once, and checks their order.
static void receive(unsigned count) {
    unsigned first = driver.delivery_count, expected[MESSAGES_MAX], ready = 0;
    for (; ready < count && (expected[ready] = best_ready()) != MESSAGES_MAX; ready++)
        model.messages[expected[ready]].state = PENDING;
    driver_flow(ready);
    driver_await_deliveries(first + ready);
    for (unsigned i = 0; i < ready; i++) {
        const struct driver_delivery *delivery = &driver.deliveries[first + i];
        cr_assert_eq(delivery->number, expected[i], "seed %llu: message %u instead of %u",
                     driver.seed, delivery->number, expected[i]);
        model.messages[expected[i]].delivery = *delivery;
    }
}

// RANDOM STEPS

// No message becomes due during the next step, or the expected order would be a race.
static void delays_settle(void) {
    for (unsigned i = 0; i < model.count; i++) {
        uint64_t due_ms = model.messages[i].due_ms;
        if (due_ms + 200 < now_ms() || due_ms > now_ms() + 1000) continue;
        cluster_pass_ms(due_ms + 201 - now_ms());
        i = UINT32_MAX;  // the time has changed for all
    }
}

static void send_some(void) {
    unsigned priorities[12], count = 1 + (unsigned)driver_chance(12);
    for (unsigned i = 0; i < count; i++) priorities[i] = (unsigned)driver_chance(UNNAMED + 1);
    send_batch(priorities, count, driver_chance(5) ? 0 : now_ms() + DELAY_MS, 0);
}

static void answer_some(void) {
    for (unsigned i = 0; i < model.count; i++) {
        struct message *message = &model.messages[i];
        if (message->state != PENDING || driver_chance(2)) continue;
        message->state = driver_chance(3) ? ACKED : WAITING;
        (message->state == ACKED ? driver_ack : driver_nack)(&message->delivery);
    }
}

static void seek_back(void) {
    driver_admin("POST", "/subscription/s/resetcursor", "{\"ledgerId\":-1,\"entryId\":-1}");
    for (unsigned i = 0; i < model.count; i++) model.messages[i].state = WAITING;
}

static void disturb(void) {
    uint64_t kind = driver_chance(5);
    if (kind == 0) cluster_pass_ms(5000);  // until the cursor is stored
    if (kind == 0) driver_kill();
    if (kind == 1) driver_unload();
    if (kind == 2) driver_leave();
    if (kind == 3) seek_back();
    if (kind == 4) {
        driver_admin("DELETE", "/properties?key=queue.priority.max", NULL);
        if (driver.consumer.subscription) driver_leave();
        driver_admin("PUT", "/properties", strict);
    }
    attach();
    cluster_pass_ms(500);  // until the priorities are read
}

static void backlog_check(void *argument) {
    struct broker_priority_backlog backlog;
    uint64_t expected[HIGHEST + 1] = {0};
    (void)argument;
    cr_assert(broker_priorities_backlog(driver.consumer.subscription, &backlog));
    for (unsigned i = 0; i < model.count; i++)
        expected[model.messages[i].level] += model.messages[i].state != ACKED;
    cr_assert(!backlog.unknown && memcmp(backlog.levels, expected, sizeof(expected)) == 0,
              "seed %llu: wrong backlogs", driver.seed);
}

Test(sim_priorities, no_ready_message_of_a_higher_level_is_passed_over, .timeout = 600,
     .description = TEST_SEEDED) {
    static const char *const flags[] = {"--defaultRetentionTimeInMinutes=-1",
                                        "--defaultRetentionSizeInMB=-1", NULL};
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        begin(seed, strict, flags);
        for (unsigned step = 0; step < 60; step++) {
            uint64_t kind = driver_chance(10);
            delays_settle();
            if (kind < 3) send_some();
            if (kind >= 3 && kind < 7) receive(driver_chance(2) ? 1 : (unsigned)driver_chance(30));
            if (kind == 7 || kind == 8) answer_some();
            if (kind == 9) disturb();
        }
        cluster_run(driver.topic->loop, backlog_check, NULL);
        cluster_pass_ms(DELAY_MS + 1000);
        receive(MESSAGES_MAX);
        unsigned count = driver.delivery_count;
        driver_flow(10);
        cluster_pass_ms(1000);
        cr_assert_eq(driver.delivery_count, count, "seed %llu: a message came twice", driver.seed);
        driver_close();
    }
}

// SINGLE CASES

static void expect_fair(void) {
    driver_flow(100);
    driver_await_deliveries(40);
    unsigned low = 0;
    for (unsigned i = 0; i < 40; i++) {
        if (driver.deliveries[i].number < 50) cr_expect_eq(driver.deliveries[i].number, low++);
    }
    cr_expect(low >= 9 && low <= 14, "%u of 40", low);
}

Test(sim_priorities, with_fairness_each_nth_delivery_is_the_oldest_message) {
    begin(1, "{\"queue.priority.max\":\"5\",\"queue.priority.fairness\":\"4\"}", NULL);
    send_many(0, 50, 0);
    send_many(5, 50, 0);
    for (unsigned i = 0; i < 12; i++) {
        driver_flow(1);
        driver_await_deliveries(i + 1);
        cr_expect_eq(driver.deliveries[i].number, i % 4 == 3 ? i / 4 : 50 + i - i / 4);
    }
    driver_leave();
    attach();
    expect_fair();
    driver_leave();
    driver_admin("POST", "/subscriptionDispatchRate",
                 "{\"dispatchThrottlingRateInMsg\":2,\"ratePeriodInSecond\":1}");
    cluster_pass_ms(2000);
    attach();
    expect_fair();
    driver_close();
}

Test(sim_priorities, an_oldest_message_that_is_always_refused_gets_only_its_share) {
    begin(1, "{\"queue.priority.max\":\"5\",\"queue.priority.fairness\":\"3\"}", NULL);
    send_many(0, 1, 0);
    send_many(5, 10, 0);
    for (unsigned i = 0; i < 12; i++) {
        driver_flow(1);
        driver_await_deliveries(i + 1);
        cr_expect_eq(driver.deliveries[i].number, i % 3 == 2 ? 0 : 1 + i - i / 3, "delivery %u", i);
        (driver.deliveries[i].number ? driver_ack : driver_nack)(&driver.deliveries[i]);
    }
    driver_close();
}

// The retry waits for two seconds, and then comes before the lower priority.
Test(sim_priorities, a_retry_waits_and_then_takes_its_place_in_its_own_level) {
    begin(1, "{\"queue.priority.max\":\"5\",\"queue.retry.delays\":\"2s\"}", NULL);
    send_many(1, 5, 0);
    send_many(3, 1, 0);
    receive(1);
    driver_nack(&driver.deliveries[0]);
    receive(2);
    send_many(5, 1, 0);
    cluster_pass_ms(100);
    driver_unload();
    attach();
    model.messages[5].due_ms = now_ms() + 2500;
    receive(2);
    send_many(4, 1, 0);
    cluster_pass_ms(3000);
    receive(4);
    cr_expect_eq(driver.deliveries[3].number, 5);
    driver_close();
}

static uint64_t entries_read(void) {
    struct broker_feature_stats stats;
    cr_assert(broker_feature_stats_collect(driver.topic, NULL, &stats));
    return stats.values[BROKER_STAT_PRIORITY_READS];
}

Test(sim_priorities, a_new_owner_reads_only_the_entries_behind_the_last_record, .timeout = 120) {
    enum { SIZE = 1 << 20 };
    begin(1, strict, NULL);
    send_many(1, 20, SIZE);
    send_many(4, 12, SIZE);
    send_many(3, 3, 0);
    cluster_pass_ms(1000);
    driver_kill();
    attach();
    receive(16);
    cr_expect_eq(entries_read(), 3);
    driver_close();
}

Test(sim_priorities, consumers_get_the_rest_when_priorities_are_switched_off) {
    begin(1, strict, NULL);
    send_many(1, 5, 0);
    send_many(4, 5, 0);
    receive(2);
    driver_admin("DELETE", "/properties?key=queue.priority.max", NULL);
    cr_assert(!driver.consumer.subscription);
    attach();
    driver_flow(3);
    driver_await_deliveries(3);
    for (unsigned i = 0; i < 3; i++) {
        cr_expect_eq(driver.deliveries[i].number, i);
        model.messages[i].state = PENDING;
    }
    driver_admin("PUT", "/properties", strict);
    driver_nack(&driver.deliveries[1]);
    model.messages[1].state = WAITING;
    receive(8);
    driver_close();
}
