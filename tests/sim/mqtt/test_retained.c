// Retained messages that change while subscribers scan them, that expire, and that come from other
// clusters.
#include <stdio.h>
#include <stdlib.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/features/features.h"
#include "broker/service/handles/message.h"
#include "broker/storage/log/managed_stats.h"
#include "client/replicated_entry.h"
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

// COPIES FROM OTHER CLUSTERS

#define DATA_TOPIC "persistent://public/default/mqtt-partition-0"
#define DATA_PATH "/admin/v2/persistent/public/default/mqtt-partition-0"

enum { DAY_S = 24 * 3600 };

struct copy {
    const char *cluster, *name, *text, *expiry_s;
    unsigned age_s;
    bool is_original;  // stores the message as one of this cluster
    struct broker_topic *topic;
    struct broker_producer producer;
    struct broker_publish publish;
    bool is_stored;
    rt_err expected;
};

static void on_copy_stored(struct broker_publish *publish, rt_err err) {
    struct copy *copy = rt_container_of(publish, struct copy, publish);
    cr_assert_eq(err, copy->expected);
    copy->is_stored = true;
}

static void copy_publish(void *argument) {
    static int64_t count;
    struct copy *self = argument;
    struct rt_slab_pool *pool = rt_loop_slabs(self->topic->loop);
    const uint64_t now_ms = broker_stats_now_ms(self->topic->topics);
    const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL("mqtt.retain"), RT_BYTES_LITERAL("true")},
        {RT_BYTES_LITERAL("mqtt.expiry"), rt_bytes_of(self->expiry_s ? self->expiry_s : "")}};
    const struct broker_message message = {.payload = rt_slice_static(rt_bytes_of(self->text)),
                                           .key = rt_bytes_of(self->name),
                                           .has_key = true,
                                           .properties = properties,
                                           .properties_count = 2};
    const struct broker_entry_header header = {.producer_name = RT_BYTES_LITERAL("p"),
                                               .publish_time_ms = now_ms};
    struct client_entry original = {.bytes = broker_entry_encode(pool, &header, &message, 1),
                                    .entry = count++,
                                    .replicated_from = rt_bytes_of(self->cluster),
                                    .time_us = (now_ms - self->age_s * UINT64_C(1000)) * 1000};
    struct client_replicated_entry made;
    struct broker_entry_facts facts;
    cr_assert(!client_replicated_entry_build(&original, CLIENT_BY_POSITION, &made));
    rt_buf_append(&made.head, made.payload);
    struct rt_slice entry = rt_slice_copy(
        pool, NULL, self->is_original ? rt_slice_bytes(original.bytes) : rt_buf_bytes(&made.head));
    cr_assert(!broker_entry_facts(rt_slice_bytes(entry), &facts));
    self->producer = (struct broker_producer){.name = RT_BYTES_LITERAL("p"),
                                              .is_unnumbered = true,
                                              .topic = self->topic,
                                              .state = BROKER_PRODUCER_IN};
    rt_list_init(&self->producer.publishes);
    broker_producer_publish(&self->producer, &self->publish, &facts, entry, on_copy_stored);
    rt_slice_drop(&entry);
    rt_slice_drop(&original.bytes);
    rt_buf_fini(&made.head);
}

static void copy_store(struct copy copy) {
    copy.topic = cluster_topic(cluster_owner(DATA_TOPIC), DATA_TOPIC);
    cluster_run(copy.topic->loop, copy_publish, &copy);
    cluster_await(&copy.is_stored);
    cluster_pass_ms(50);
}

static void only_expect(struct device *device, const char *text) {
    cr_assert_eq(scene_subscribe(device, "#", 1), 1);
    scene_expect(device, text);
    cluster_pass_ms(2000);
    cr_assert(!scene_unread(device));
}

Test(mqtt_retained, a_deletion_and_an_expiry_win_against_a_value_that_comes_days_later) {
    scene_open(1, small);
    struct device *device = scene_device("device", 0);
    cr_assert(!scene_connect(device));
    cr_assert_eq(scene_publish(device, "first", "", 1) & 0x80, 0);
    copy_store((struct copy){"east", "deleted", .text = ""});
    copy_store((struct copy){"east", "expired", "new", .expiry_s = "1"});
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++)
        rt_sim_clock_jump(cluster.brokers[i].sim_node, 2 * (int64_t)DAY_S * (int64_t)RT_NS_PER_S);
    cluster_pass_ms(15000);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cr_assert_eq(scene_publish(device, "first", "", 1) & 0x80, 0);
    cluster_pass_ms(15000);
    copy_store((struct copy){"north", "deleted", "old", .age_s = 3 * DAY_S});
    copy_store((struct copy){"north", "expired", "old", .age_s = 3 * DAY_S});
    copy_store((struct copy){"north", "other", "kept", .age_s = 3 * DAY_S});
    only_expect(device, "kept");
    scene_close();
}

Test(mqtt_retained, the_oldest_deletions_make_room_for_new_ones) {
    static const char *const tight[] = {"--geminga.mqttShards=1",
                                        "--geminga.mqttMaxShardRetainedBytes=8K", NULL};
    scene_open(1, tight);
    struct device *device = scene_device("device", 0);
    cr_assert(!scene_connect(device));
    cr_assert_eq(scene_publish(device, "first", "", 1) & 0x80, 0);
    for (unsigned i = 0; i < 20; i++) {
        const char name[] = {(char)('a' + i), 0};
        copy_store((struct copy){"east", name, "", .age_s = DAY_S});
    }
    cluster_pass_ms(40000);
    copy_store((struct copy){"east", "recent", .text = ""});
    copy_store((struct copy){"north", "recent", "old", .age_s = 60});
    copy_store((struct copy){"north", "a", "back", .age_s = 2 * DAY_S});
    only_expect(device, "back");
    scene_close();
}

static void replicator_announce(void *topic) {
    broker_feature_clock.before_producer_add(topic,
                                             &(struct broker_producer){.is_replicator = true});
}

// The paused bookies delay the read of the last entry, while the brokers' clocks are behind. The
// late copy is older than that entry, but newer than these clocks.
Test(mqtt_retained, a_value_is_newer_than_its_log_although_the_last_entry_is_read_slowly) {
    scene_open(1, small);
    struct device *device = scene_device("device", 0);
    cr_assert(!scene_connect(device));
    cr_assert_eq(scene_publish(device, "first", "", 1) & 0x80, 0);
    cr_assert_eq(
        cluster_admin(cluster_owner(DATA_TOPIC), "PUT", DATA_PATH "/subscription/keeper", NULL),
        204);
    struct broker_topic *topic = cluster_topic(cluster_owner(DATA_TOPIC), DATA_TOPIC);
    cluster_run(topic->loop, replicator_announce, topic);
    copy_store((struct copy){"east", "t/0", .text = "ahead"});
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++)
        rt_sim_clock_jump(cluster.brokers[i].sim_node, -600 * (int64_t)RT_NS_PER_S);
    cr_assert_eq(cluster_admin(cluster_owner(DATA_TOPIC), "PUT", DATA_PATH "/unload", NULL), 204);
    cluster_pass_ms(180000);  // the entry leaves the cache
    topic = cluster_topic(cluster_owner(DATA_TOPIC), DATA_TOPIC);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.bookies[i].sim_node);
    cluster_run(topic->loop, replicator_announce, topic);
    struct copy own = {"here", "t/0", "new", .is_original = true, .topic = topic};
    cluster_run(topic->loop, copy_publish, &own);
    cluster_pass_ms(1500);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.bookies[i].sim_node);
    cluster_await(&own.is_stored);
    cluster_pass_ms(10000);
    copy_store((struct copy){"north", "t/0", .text = "old"});
    only_expect(device, "new");
    scene_close();
}

struct ledger_loss {
    struct meta_record_op op;
    int64_t ledger;
    bool is_done;
};

static void on_ledger_lost(struct meta_record_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_container_of(op, struct ledger_loss, op)->is_done = true;
}

static void ledger_lose(void *argument) {
    struct ledger_loss *loss = argument;
    char path[64];
    snprintf(path, sizeof(path), "/ledgers/00/0000/L%04d", (int)loss->ledger);
    meta_record_delete(broker_service_records(cluster_service(0, 0)), &loss->op, rt_bytes_of(path),
                       -1, on_ledger_lost);
}

#define LOST_TOPIC "persistent://public/default/lost"
#define LOST_PATH "/admin/v2/persistent/public/default/lost"

static struct broker_topic *lost_topic_load(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) {
        cluster_admin(i, "GET", LOST_PATH "/stats", NULL);
        cluster_admin(1 - i, "GET", LOST_PATH "/stats?authoritative=true", NULL);
    }
    return cluster_topic(cluster_owner(LOST_TOPIC), LOST_TOPIC);
}

Test(mqtt_retained, publishers_that_wait_for_a_lost_entry_can_leave_and_go_on_after_a_truncation) {
    scene_open(1, small);
    cr_assert_eq(cluster_admin(0, "PUT", LOST_PATH, NULL), 204);
    struct copy first = {"here", "k", "first", .is_original = true}, left = first, waiting = first;
    first.topic = lost_topic_load();
    cr_assert_eq(cluster_admin(cluster_owner(LOST_TOPIC), "PUT", LOST_PATH "/subscription/s", NULL),
                 204);
    cluster_run(first.topic->loop, copy_publish, &first);
    cluster_await(&first.is_stored);
    cr_assert_eq(cluster_admin(cluster_owner(LOST_TOPIC), "PUT", LOST_PATH "/unload", NULL), 204);
    cluster_pass_ms(180000);  // the entry leaves the cache
    struct broker_topic *topic = left.topic = waiting.topic = lost_topic_load();
    struct ledger_loss loss = {.ledger = first.publish.position.ledger};
    cluster_run(cluster_service(0, 0)->loop, ledger_lose, &loss);
    cluster_await(&loss.is_done);

    cluster.sought = "geminga admin topics truncate";
    cluster_run(topic->loop, replicator_announce, topic);
    cluster_run(topic->loop, copy_publish, &left);
    cluster_run(topic->loop, copy_publish, &waiting);
    cluster_pass_ms(10000);
    cr_assert(!left.is_stored);
    left.expected = RT_EAGAIN;
    left.producer.state = BROKER_PRODUCER_OUT;
    cluster_await(&left.is_stored);
    cr_assert(!waiting.is_stored);
    cr_assert_eq(cluster.sought_count, 1);
    cr_assert_eq(
        cluster_admin(cluster_owner(LOST_TOPIC), "DELETE", LOST_PATH "/truncate", NULL) / 100, 2);
    cluster_await(&waiting.is_stored);
    scene_close();
}

Test(mqtt_retained, a_scan_learns_of_a_new_partition_once) {
    struct rt_buf positions = {0};
    for (uint32_t index = 0; index < 2; index++) {
        const struct mqtt_position first = {5, 7, index};
        const struct mqtt_position before[] = {{5, 6, UINT32_MAX}, {5, 7, 0}};
        mqtt_positions_extend(&positions, index, first);
        const size_t size = positions.size;
        mqtt_positions_extend(&positions, index, (struct mqtt_position){6, 0, 0});
        cr_expect_eq(positions.size, size);
        cr_expect(mqtt_positions_precede(rt_buf_bytes(&positions), index, first));
        cr_expect_not(mqtt_positions_precede(rt_buf_bytes(&positions), index, before[index]));
    }
    rt_buf_fini(&positions);
}

// The delays let the copy arrive before, during and after the fetch.
Test(mqtt_retained, a_subscriber_gets_the_value_although_an_older_copy_arrives_meanwhile) {
    scene_open(1, small);
    struct device *device = scene_device("device", 0);
    cr_assert(!scene_connect(device));
    cr_assert_eq(scene_publish(device, "first", "", 1) & 0x80, 0);
    for (unsigned delay_ms = 0; delay_ms < 20; delay_ms++) {
        char name[] = {(char)('a' + delay_ms), '/', '0', 0};
        const char filter[] = {name[0], '/', '+', 0};
        for (; name[2] <= '9'; name[2]++) copy_store((struct copy){"east", name, .text = "new"});
        name[2] = (char)('0' + delay_ms % 10);
        (void)device_subscribe(device, filter, 1);
        cluster_pass_ms(delay_ms);
        copy_store((struct copy){"north", name, "old", .age_s = 60});
        cluster_pass_ms(2000);
        unsigned counts[10] = {0};
        while (scene_unread(device)) {
            const struct device_message message = scene_receive(device).message;
            counts[message.topic[2] - '0'] += message.text[0] == 'n';
        }
        for (unsigned i = 0; i < 10; i++)
            cr_expect_eq(counts[i], 1, "after %u ms: value %u came %u times", delay_ms, i,
                         counts[i]);
    }
    scene_close();
}

// BUSY TOPICS

// Stores the value "1" for the topics from t/0 on, and returns a device without a subscription.
static struct device *values_store(unsigned count) {
    static const char *const wide[] = {"--geminga.mqttShards=16",
                                       "--loadBalancerSheddingEnabled=false", NULL};
    scene_open(2, wide);  // with some seeds the copies arrive in bursts, whose gaps let a scan pass
    struct device *device = scene_device("device", 0);
    device->receive_max = 100;
    cr_assert(!scene_connect(device));
    for (unsigned topic = 1; topic < count; topic++) retain(device, topic, 1, 0);
    cr_assert_eq(scene_await(retain(device, 0, 1, 0)), 0);
    rt_sim_link_set_all(cluster.world.sim, &(struct rt_sim_link){.latency_min_ns = RT_NS_PER_MS / 2,
                                                                 .latency_max_ns = RT_NS_PER_MS});
    return device;
}

static unsigned retained_take(struct device *device) {
    unsigned count = 0;
    while (scene_unread(device)) count += scene_receive(device).message.retain;
    return count;
}

// Stores a copy again and again, and calls `begin` when that is under way. Returns how many
// retained messages the device has got meanwhile.
static unsigned copies_stream(struct device *device, const char *partition, struct copy copy,
                              unsigned pause_us, void (*begin)(struct device *device)) {
    static struct copy copies[1500];
    unsigned count = 0;
    copy.topic = cluster_topic(cluster_owner(partition), partition);
    for (size_t i = 0; i < sizeof(copies) / sizeof(copies[0]); i++) {
        copies[i] = copy;
        cluster_run(copy.topic->loop, copy_publish, &copies[i]);
        if (i == 100) begin(device);
        rt_sim_run_for(cluster.world.sim, pause_us * UINT64_C(1000));
        count += retained_take(device);
    }
    return count;
}

static void scan_begin(struct device *device) {
    (void)device_subscribe(device, "t/+", 0);
}

// The gaps between the copies are longer than a call, and shorter than a call to each shard.
Test(mqtt_retained, a_scan_passes_a_topic_whose_older_copies_keep_arriving) {
    struct device *device = values_store(100);
    const struct copy old = {"north", "t/busy", "old", .age_s = 600};
    copy_store((struct copy){"east", old.name, .text = "new"});
    cr_expect_eq(copies_stream(device, DATA_TOPIC, old, 2000, scan_begin), 101);
    cluster_pass_ms(2000);
    cr_expect_eq(retained_take(device), 0);
    scene_close();
}

static void scan_resume(struct device *device) {
    device_hold_acks(device, false);
}

Test(mqtt_retained, a_scan_leaves_out_a_busy_topic_of_a_partition_that_is_newer_than_it) {
    struct device *device = values_store(700);
    char name[DEVICE_TEXT_SIZE] =
        "t/busy";  // of a shard that the scan has not reached when it stops
    for (unsigned i = 0; mqtt_placement(rt_bytes_of("public/default"), rt_bytes_of(name)) % 16 < 14;
         i++)
        snprintf(name, sizeof(name), "t/busy%u", i);
    device_hold_acks(device, true);
    cr_assert_eq(scene_subscribe(device, "t/+", 1), 1);
    cr_assert_eq(
        cluster_admin(0, "POST", "/admin/v2/persistent/public/default/mqtt/partitions", "2"), 204);
    cluster_pass_ms(10000);
    const struct copy copy = {"east", name, .text = "new"};
    cr_expect_eq(copies_stream(device, "persistent://public/default/mqtt-partition-1", copy, 1000,
                               scan_resume),
                 700);
    cluster_pass_ms(2000);
    cr_expect_eq(retained_take(device), 0);
    scene_close();
}
