// Messages that a session drops after they have got their packet ids.
#include <stdio.h>
#include <stdlib.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt/scene.h"

#define SHARD MQTT_SHARDS_TOPIC "-partition-0"

enum { SLOW_WRITE_MS = 100, BRIEF_S = 2, LASTING_S = 0 };

static struct device *sender, *reader;
static unsigned owner, published;

// The reader's front is on the broker that does not have the shard. It holds its acknowledgements.
static void story_open(uint64_t seed, uint16_t window, const char *flag) {
    const char *const flags[] = {"--geminga.mqttShards=1", "--geminga.mqttDropWhenFull=true", flag,
                                 NULL};
    scene_open(seed, flags);
    published = 0;
    sender = scene_device("sender", 0);
    scene_connect(sender);
    owner = cluster_owner(SHARD);
    reader = scene_device("reader", !owner);
    reader->receive_max = window;
    scene_connect(reader);
    cr_assert_eq(scene_subscribe(reader, "t", 1), 1);
    device_hold_acks(reader, true);
}

// The texts count from 1.
static struct device_request *publish(uint8_t qos, uint32_t expiry_s) {
    struct device_message message = {"t", .expiry_s = expiry_s, .qos = qos};
    snprintf(message.text, sizeof(message.text), "%u", ++published);
    return device_publish(sender, &message);
}

static unsigned receive(void) {
    return (unsigned)strtoul(scene_receive(reader).message.text, NULL, 10);
}

static void writes_delay(uint64_t ms) {
    const struct rt_sim_link link = {.latency_min_ns = ms * RT_NS_PER_MS,
                                     .latency_max_ns = ms * RT_NS_PER_MS};
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_link_set(cluster.world.sim, cluster.brokers[owner].sim_node,
                        cluster.world.sim_nodes[i], &link);
}

// Kills the shard's owner, with its writes under way, when the reader gets the message behind
// `dropped`. A reader with a limit on the size of packets returns without it.
static void expect_lasting_drop(unsigned dropped) {
    device_hold_acks(reader, false);
    for (unsigned number; (number = receive()) != dropped + 1;) cr_assert_lt(number, dropped);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_cut(cluster.world.sim, cluster.brokers[owner].sim_node, cluster.world.sim_nodes[i]);
    cluster_kill(owner);
    if (reader->packet_size_max) {
        reader->packet_size_max = 0;
        device_leave(reader, DEVICE_CLOSES);
        device_connect(reader);
    }
    cluster_pass_ms(30000);
    while (scene_unread(reader)) cr_assert_neq(receive(), dropped, "it follows a later message");
    scene_await(publish(1, LASTING_S));
    cr_assert_eq(receive(), published);
    scene_close();
}

static void expire_before(uint8_t qos) {
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, 2, NULL);
        publish(1, LASTING_S);
        publish(1, LASTING_S);
        publish(1, BRIEF_S);
        publish(qos, LASTING_S);
        cluster_pass_ms((BRIEF_S + 2) * 1000);
        writes_delay(SLOW_WRITE_MS);
        expect_lasting_drop(3);
    }
}

Test(mqtt_drops, an_expired_message_does_not_return_after_a_crash, .description = TEST_SEEDED) {
    expire_before(1);
}

Test(mqtt_drops, an_expired_message_does_not_return_behind_qos_0, .description = TEST_SEEDED) {
    expire_before(0);
}

static void exceed_before(uint8_t qos) {
    enum { SIZE_MAX_BYTES = 200 };
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, 2, NULL);
        scene_leave(reader, DEVICE_DISCONNECTS);
        reader->packet_size_max = SIZE_MAX_BYTES;
        reader->host = 1;  // the owner, so that no front outlives it and repeats the drop
        scene_connect(reader);
        publish(1, LASTING_S);
        publish(1, LASTING_S);
        publish(1, LASTING_S)->message.padding = SIZE_MAX_BYTES;
        publish(qos, LASTING_S);
        cluster_pass_ms(1000);
        writes_delay(SLOW_WRITE_MS);
        expect_lasting_drop(3);
    }
}

Test(mqtt_drops, a_too_large_message_does_not_return_after_a_crash, .description = TEST_SEEDED) {
    exceed_before(1);
}

Test(mqtt_drops, a_too_large_message_does_not_return_behind_qos_0, .description = TEST_SEEDED) {
    exceed_before(0);
}

// Only a busy connection has packet ids beyond its window.
static void busy_become(unsigned count) {
    device_hold_acks(reader, false);
    while (published < count) {
        publish(1, LASTING_S);
        cr_assert_eq(receive(), published);
    }
}

Test(mqtt_drops, what_a_full_inbox_drops_does_not_return, .description = TEST_SEEDED) {
    enum { WINDOW = 4, WAITING_MAX = 8, BUSY = 70, WITH_ID = WINDOW + BUSY };
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, "--geminga.mqttMaxInboxMessages=8");
        struct device *witness = scene_device("witness", !owner);
        busy_become(BUSY);
        cluster_pass_ms(100);
        device_hold_acks(reader, true);
        while (published < BUSY + WITH_ID + WAITING_MAX) scene_await(publish(1, LASTING_S));
        cluster_pass_ms(1000);
        scene_connect(witness);
        scene_subscribe(witness, "t", 0);
        writes_delay(SLOW_WRITE_MS);
        publish(1, LASTING_S);
        scene_receive(witness);  // so the shard has routed it
        expect_lasting_drop(BUSY + WITH_ID + 1);
    }
}

Test(mqtt_drops, qos_0_waits_for_the_drop_of_a_full_inbox, .description = TEST_SEEDED) {
    enum { WINDOW = 4, WAITING_MAX = 8 };
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, "--geminga.mqttMaxInboxMessages=8");
        struct device *witness = scene_device("witness", !owner);
        while (published < WINDOW + 1) scene_await(publish(1, LASTING_S));
        publish(0, LASTING_S);
        while (published < WINDOW + 1 + WAITING_MAX) scene_await(publish(1, LASTING_S));
        cluster_pass_ms(1000);
        scene_connect(witness);
        scene_subscribe(witness, "t", 0);
        writes_delay(SLOW_WRITE_MS);
        publish(1, LASTING_S);
        scene_receive(witness);  // so the shard has routed it
        expect_lasting_drop(WINDOW + 1);
    }
}

Test(mqtt_drops, scattered_expired_messages_share_a_write, .description = TEST_SEEDED) {
    enum { WINDOW = 100, GROUPS = 200 };
    struct test_seeds seeds = test_seeds_begin(1, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, NULL);
        while (published < WINDOW) publish(1, LASTING_S);
        for (unsigned i = 0; i < GROUPS; i++) {
            publish(1, BRIEF_S);
            publish(1, LASTING_S);
            publish(0, LASTING_S);
        }
        cluster_pass_ms((BRIEF_S + 5) * 1000);
        writes_delay(SLOW_WRITE_MS);
        const uint64_t start_ms = cluster_now_ms();
        device_hold_acks(reader, false);
        for (unsigned n = 1; n <= published; n++)
            if (n <= WINDOW || (n - WINDOW) % 3 != 1) cr_assert_eq(receive(), n);
        cr_assert_lt(cluster_now_ms() - start_ms, GROUPS / 5 * SLOW_WRITE_MS);
        scene_close();
    }
}

// During each write the next message expires.
Test(mqtt_drops, a_backlog_that_keeps_expiring_is_delivered, .description = TEST_SEEDED) {
    enum { WINDOW = 50, PAUSE_MS = 20, COUNT = 400 };
    struct test_seeds seeds = test_seeds_begin(1, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, NULL);
        writes_delay(SLOW_WRITE_MS);
        for (; published < COUNT; cluster_pass_ms(PAUSE_MS)) {
            if (published == COUNT / 2) device_hold_acks(reader, false);
            publish(1, BRIEF_S);
        }
        cr_assert_gt(scene_unread(reader), COUNT / 2);
        scene_close();
    }
}

// One write stores the packet ids, and the next one the drop of the first message.
Test(mqtt_drops, a_message_that_expires_during_a_long_write_is_dropped,
     .description = TEST_SEEDED) {
    enum { WINDOW = 2, LATER_S = 7, LONG_WRITE_MS = 2000 };
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, NULL);
        while (published < WINDOW) publish(1, LASTING_S);
        publish(1, BRIEF_S);
        publish(1, LATER_S);
        publish(1, LASTING_S);
        cluster_pass_ms((BRIEF_S + 2) * 1000);
        writes_delay(LONG_WRITE_MS);
        device_hold_acks(reader, false);
        for (unsigned n = 1; n <= WINDOW; n++) cr_assert_eq(receive(), n);
        cr_assert_eq(receive(), published);
        scene_close();
    }
}

// The first messages wait for their packet ids to be stored while the inbox fills.
Test(mqtt_drops, a_full_inbox_keeps_the_order_across_qos_levels, .description = TEST_SEEDED) {
    enum { WINDOW = 4, COUNT = 30 };
    struct test_seeds seeds = test_seeds_begin(2, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        story_open(seed, WINDOW, "--geminga.mqttMaxInboxMessages=8");
        device_hold_acks(reader, false);
        writes_delay(SLOW_WRITE_MS);
        while (published < COUNT) publish(published == WINDOW - 1 ? 0 : 1, LASTING_S);
        for (unsigned n = 1; n <= WINDOW + 1; n++) cr_assert_eq(receive(), n);
        cr_assert_gt(receive(), WINDOW + 2, "the inbox was not full");
        scene_close();
    }
}

// The expired message is the last one of the inbox, so QoS 0 finds no queue.
Test(mqtt_drops, qos_0_waits_for_the_drop_of_the_last_message, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(1, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        for (unsigned delay_ms = 50; delay_ms <= 350; delay_ms += SLOW_WRITE_MS) {
            story_open(seed, 2, NULL);
            publish(1, LASTING_S);
            publish(1, LASTING_S);
            publish(1, BRIEF_S);
            cluster_pass_ms((BRIEF_S + 2) * 1000);
            writes_delay(SLOW_WRITE_MS);
            device_hold_acks(reader, false);
            cluster_pass_ms(delay_ms);
            publish(0, LASTING_S);
            expect_lasting_drop(3);
        }
    }
}

// The reader keeps up, and then pauses until its inbox is full.
Test(mqtt_drops, a_reader_catches_up_after_a_full_inbox, .description = TEST_SEEDED) {
    enum { WINDOW = 4, BUSY = 100, PHASES = 4, PAUSED_PHASE = 1, EACH = 1500 };
    struct test_seeds seeds = test_seeds_begin(1, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        unsigned got = 0;
        story_open(seed, WINDOW, "--geminga.mqttMaxInboxMessages=300");
        busy_become(BUSY);
        writes_delay(15);
        for (unsigned phase = 0; phase < PHASES; phase++) {
            device_hold_acks(reader, phase == PAUSED_PHASE);
            for (unsigned i = 0; i < EACH; i++, cluster_pass_ms(1)) publish(1, LASTING_S);
            for (got = 0; scene_unread(reader); got++) receive();
        }
        cr_assert_gt(got, EACH * 9 / 10);
        scene_close();
    }
}

Test(mqtt_drops, packet_ids_beyond_the_window_keep_the_limit_of_bytes, .description = TEST_SEEDED) {
    enum { WINDOW = 4, BUSY = 70, SIZE = 10 << 10, FITTING = 10, COUNT = 60 };
    struct test_seeds seeds = test_seeds_begin(1, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        const struct device_message large = {"t", "0", .padding = SIZE, .qos = 1};
        story_open(seed, WINDOW, "--geminga.mqttMaxInboxBytes=100K");
        busy_become(BUSY);
        cluster_pass_ms(100);
        device_hold_acks(reader, true);
        for (unsigned i = 0; i < COUNT; i++) scene_await(device_publish(sender, &large));
        cluster_pass_ms(1000);
        device_hold_acks(reader, false);
        cluster_pass_ms(1000);
        cr_assert_geq(scene_unread(reader), FITTING - 1);
        cr_assert_leq(scene_unread(reader), WINDOW + FITTING);
        scene_close();
    }
}
