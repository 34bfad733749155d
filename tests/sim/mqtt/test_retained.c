// Retained messages that change while subscribers scan them, and that expire.
#include <stdio.h>
#include <stdlib.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/storage/log/managed_stats.h"
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt/scene.h"

enum { TOPICS = 20, ROUNDS = 6, RETAINED_IF_NEW = 0x10 };

static const char *const small[] = {"--geminga.mqttShards=8", "--geminga.mqttCacheBytes=1K",
                                    "--geminga.mqttCheckpointBytes=1K", NULL};

static struct device_request *retain(struct device *device, unsigned topic, unsigned value,
                                     uint32_t expiry_s) {
    struct device_message message = {
        .qos = 2, .retain = true, .padding = 900, .expiry_s = expiry_s};
    snprintf(message.topic, sizeof(message.topic), "t/%u", topic);
    snprintf(message.text, sizeof(message.text), "%u", value);
    return device_publish(device, &message);
}

// The subscriber gets each value at most once and in order, until it has `last` of all topics.
static void values_expect(struct device *device, unsigned last, unsigned seed) {
    unsigned long values[TOPICS] = {0};
    for (unsigned complete = 0; complete < TOPICS || scene_unread(device);) {
        const struct device_message message = scene_receive(device).message;
        unsigned long topic = strtoul(message.topic + 2, NULL, 10);
        unsigned long value = strtoul(message.text, NULL, 10);
        cr_assert_gt(value, values[topic], "seed %u: %lu follows %lu", seed, value, values[topic]);
        values[topic] = value;
        if (value == last && ++complete == TOPICS) cluster_pass_ms(2000);
    }
}

Test(mqtt_retained, an_old_value_never_follows_a_newer_one, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        scene_open(seed, small);
        struct rt_random *random = rt_sim_random(cluster.world.sim);
        struct device *sender = scene_device("sender", 0), *readers[ROUNDS];
        cr_assert(!scene_connect(sender));
        for (unsigned round = 0; round < ROUNDS; round++) {
            const char name[] = {(char)('a' + round), 0};
            struct device_request *last = NULL;
            readers[round] = scene_device(name, round % CLUSTER_BROKERS);
            readers[round]->receive_max = round % 3 ? 100 : 2;
            (void)scene_connect(readers[round]);
            (void)device_subscribe(readers[round], "t/+", 2 | RETAINED_IF_NEW);
            for (unsigned topic = 0; topic < TOPICS; topic++) {
                last = retain(sender, topic, round + 1, 0);
                cluster_pass_ms(rt_random_below(random, 5));
            }
            if (round == seed % ROUNDS) {
                cluster_kill(round % CLUSTER_BROKERS);
                cluster_start(round % CLUSTER_BROKERS);
            }
            cr_assert_eq(scene_await(last), 0);
        }
        for (unsigned i = 0; i < ROUNDS; i++) values_expect(readers[i], ROUNDS, (unsigned)seed);
        scene_close();
    }
}

static uint64_t log_bytes(void) {
    const char *name = MQTT_SHARDS_TOPIC "-partition-0";
    return managed_ledger_bytes_behind(cluster_topic(cluster_owner(name), name)->log, 0);
}

Test(mqtt_retained, expired_ones_free_the_log_and_stay_away_after_a_replay) {
    scene_open(1, small);
    struct device *device = scene_device("device", 0);
    cr_assert(!scene_connect(device));
    for (unsigned topic = 1; topic < 400; topic++) retain(device, topic, 1, 30);
    cr_assert_eq(scene_await(retain(device, 0, 2, 0)), 0);
    cluster_pass_ms(15000);
    uint64_t full = log_bytes();
    cluster_pass_ms(60000);
    cr_assert_lt(log_bytes(), full / 4);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cr_assert_eq(scene_subscribe(device, "#", 1), 1);
    scene_expect(device, "2");
    cluster_pass_ms(2000);
    cr_assert(!scene_unread(device));
    scene_close();
}
