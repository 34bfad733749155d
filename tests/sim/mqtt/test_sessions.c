// Sessions over time: wills, expiry and deliveries, while shards move and brokers die.
#include <stdio.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "meta/client/client.h"
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt/scene.h"

#define SHARD MQTT_SHARDS_TOPIC "-partition-0"
#define DATA "persistent://public/default/mqtt-partition-0"
#define check(condition) cr_assert(condition, "seed %llu: %s", (unsigned long long)seed, #condition)

static uint64_t seed;

static void tell(uint64_t seed_count, void (*story)(void)) {
    static const char *const flags[] = {"--geminga.mqttShards=1",
                                        "--geminga.mqttCheckpointBytes=1K", NULL};
    struct test_seeds seeds = test_seeds_begin(seed_count, NULL, 0);
    while (test_seeds_next(&seeds, &seed)) {
        scene_open(seed, flags);
        story();
        scene_close();
    }
}

static struct device *subscriber(const char *client, unsigned broker) {
    struct device *device = scene_device(client, broker);
    scene_connect(device);
    check(scene_subscribe(device, "t/#", 2) == 2);
    return device;
}

// The text of the will is the client id.
static struct device *testator(const char *client, unsigned broker, uint32_t delay_s,
                               uint32_t expiry_s) {
    struct device *device = scene_device(client, broker);
    device->will = (struct device_message){.topic = "t/will", .qos = 2};
    snprintf(device->will.text, sizeof(device->will.text), "%s", client);
    device->will_delay_s = delay_s;
    device->session_expiry_s = expiry_s;
    scene_connect(device);
    device->reconnects = false;
    return device;
}

static void pass_s(uint64_t seconds) {
    cluster_pass_ms(seconds * 1000);
}

static void move_shard(void) {
    check(cluster_admin(cluster_owner(SHARD), "PUT",
                        "/admin/v2/persistent/pulsar/system/__mqtt_sessions-partition-0/unload",
                        NULL) == 204);
}

static void kill_one_front(void) {
    struct device *watcher = subscriber("watcher", 0);
    unsigned victim = (cluster_owner(SHARD) + seed) % 2;
    struct device *lost = testator("lost", victim, 0, 0), *kept = testator("kept", !victim, 0, 0);
    cluster_kill(victim);
    scene_expect(watcher, lost->client);
    move_shard();
    pass_s(30);
    check(!scene_unread(watcher) && kept->is_connected && kept->connections == 1);
}

Test(mqtt_sessions, only_devices_of_a_dead_front_have_their_wills_published,
     .description = TEST_SEEDED) {
    tell(4, kill_one_front);
}

static void publish_at_former_owner(void) {
    struct device *watcher = subscriber("watcher", 0);
    scene_leave(watcher, DEVICE_DISCONNECTS);
    move_shard();  // ends the link of the watcher's front
    pass_s(10);
    unsigned former = cluster_owner(SHARD);
    struct device *replaced = scene_device("thing", former);
    struct device *successor = scene_device("thing", !former);
    scene_connect(replaced);
    replaced->reconnects = false;
    check(scene_publish(replaced, "t/a", "before", 1) == 0);
    pass_s(3);
    rt_sim_cut(cluster.world.sim, cluster.brokers[former].sim_node, cluster.world.service.sim_node);
    pass_s(8);
    check(scene_connect(successor));
    device_publish(replaced, &(struct device_message){"t/a", "stale", .qos = 1});
    pass_s(2);
    rt_sim_heal_all(cluster.world.sim);
    check(scene_publish(successor, "t/a", "after", 1) == 0);
    check(scene_connect(watcher));
    scene_expect(watcher, "before");
    scene_expect(watcher, "after");
}

Test(mqtt_sessions, a_former_owner_without_metadata_stores_nothing_for_a_replaced_connection,
     .description = TEST_SEEDED) {
    tell(6, publish_at_former_owner);
}

// The data topic must be on the other broker, which goes on storing.
static unsigned separate_shard_from_data(struct device *device) {
    for (unsigned attempt = 0; cluster_owner(SHARD) == cluster_owner(DATA); attempt++) {
        check(attempt < 20);
        check(cluster_admin(cluster_owner(DATA), "PUT",
                            "/admin/v2/namespaces/public/default/unload", NULL) < 400);
        check(scene_publish(device, "unread", "", 1) == 0);
    }
    return cluster_owner(SHARD);
}

// In even seeds an answer of the metadata service waits in the paused broker's socket, and the end
// of that connection never arrives.
static void publish_at_paused_owner(void) {
    struct rt_sim *sim = cluster.world.sim;
    struct device *watcher = subscriber("watcher", 0);
    unsigned former = separate_shard_from_data(watcher);
    struct rt_sim_node *node = cluster.brokers[former].sim_node;
    struct rt_sim_node *metadata = cluster.world.service.sim_node;
    scene_leave(watcher, DEVICE_DISCONNECTS);
    struct device *replaced = scene_device("thing", former);
    struct device *successor = scene_device("thing", !former);
    scene_connect(replaced);
    replaced->reconnects = false;
    check(scene_publish(replaced, "t/a", "before", 1) == 0);
    pass_s(3);
    if (seed % 2 == 0) rt_sim_cut(sim, metadata, node);
    cluster_pass_ms(1000 + seed % 10 * 100);
    rt_sim_pause(node);
    rt_sim_heal_all(sim);
    pass_s(1);
    if (seed % 2 == 0) rt_sim_cut(sim, metadata, node);
    pass_s(6);
    check(scene_connect(successor));
    device_publish(replaced, &(struct device_message){"t/a", "stale", .qos = 1});
    cluster_pass_ms(10);
    rt_sim_resume(node);
    pass_s(2);
    rt_sim_heal_all(sim);
    check(scene_publish(successor, "t/a", "after", 1) == 0);
    check(scene_connect(watcher));
    scene_expect(watcher, "before");
    scene_expect(watcher, "after");
}

Test(mqtt_sessions, a_former_owner_stores_nothing_for_a_replaced_connection_after_a_pause,
     .description = TEST_SEEDED) {
    tell(8, publish_at_paused_owner);
}

static struct eviction {
    struct meta_client *client;
    struct meta_client_op ops[8], registration, leadership;
} eviction;

static void on_owner_deleted(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    (void)op;
    (void)reply;
    check(!err || op == &eviction.leadership);
}

static void on_owners_listed(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    check(!err);
    for (size_t i = 0; i < reply->body.names.count; i++) {
        const struct rt_bytes name = reply->body.names.items[i];
        char path[80];
        snprintf(path, sizeof(path), "/namespace/pulsar/system/%.*s", (int)name.size, name.data);
        meta_client_delete(eviction.client, op + 1 + i, rt_bytes_of(path), -1, on_owner_deleted);
    }
}

static void owners_delete(void *former) {
    char path[80];
    snprintf(path, sizeof(path), "/loadbalance/brokers/%s:8080",
             ((const struct cluster_broker *)former)->host);
    meta_client_delete(eviction.client, &eviction.registration, rt_bytes_of(path), -1,
                       on_owner_deleted);
    meta_client_delete(eviction.client, &eviction.leadership, rt_bytes_of("/loadbalance/leader"),
                       -1, on_owner_deleted);
    meta_client_children(eviction.client, eviction.ops, rt_bytes_of("/namespace/pulsar/system"),
                         NULL, on_owners_listed);
}

// The broker loses the shard as with the session of another loop: the shard's loop notices nothing.
static void evict(unsigned former) {
    rt_sim_cut(cluster.world.sim, cluster.world.service.sim_node, cluster.brokers[former].sim_node);
    eviction.client = cluster_service(!former, 0)->topics->storage->access.meta;
    cluster_run(cluster_service(!former, 0)->loop, owners_delete, &cluster.brokers[former]);
    cluster_pass_ms(100);
    check(cluster_admin(!former, "GET",
                        "/lookup/v2/topic/persistent/pulsar/system/__mqtt_sessions-partition-0",
                        NULL) == 200);
}

static void publish_at_unaware_owner(void) {
    struct device *watcher = subscriber("watcher", 0);
    unsigned former = separate_shard_from_data(watcher);
    scene_leave(watcher, DEVICE_DISCONNECTS);
    struct device *replaced = scene_device("thing", former);
    struct device *successor = scene_device("thing", !former);
    scene_connect(replaced);
    replaced->reconnects = false;
    check(scene_publish(replaced, "t/a", "before", 1) == 0);
    cluster_pass_ms(1200 + seed % 4 * 900);
    evict(former);
    check(scene_connect(successor));
    device_publish(replaced, &(struct device_message){"t/a", "stale", .qos = 1});
    pass_s(1);
    rt_sim_heal_all(cluster.world.sim);
    check(scene_publish(successor, "t/a", "after", 1) == 0);
    check(scene_connect(watcher));
    scene_expect(watcher, "before");
    scene_expect(watcher, "after");
}

Test(mqtt_sessions, an_unaware_former_owner_stores_nothing_for_a_replaced_connection,
     .description = TEST_SEEDED) {
    tell(4, publish_at_unaware_owner);
}

// The message is stuck between the brokers until the next owner has stopped reading its topic.
static void acknowledge_at_former_owner(void) {
    static const char rules[] = "/admin/v3/mqtt/public/default/rules";
    struct device *watcher = subscriber("watcher", 0);
    unsigned former = cluster_owner(SHARD);
    for (unsigned number = 0, owner = former; owner == former; number++) {
        char text[80];
        check(number < 20);
        snprintf(text, sizeof(text), "[{\"filter\":\"#\",\"topic\":\"side%u\"}]", number);
        check(cluster_admin(0, "PUT", rules, text) < 300);
        pass_s(1);
        snprintf(text, sizeof(text), "persistent://public/default/side%u-partition-0", number);
        owner = cluster_owner(text);
    }
    struct device *sender = scene_device("thing", former);
    struct rt_sim_node *node = cluster.brokers[former].sim_node;
    scene_connect(sender);
    sender->reconnects = false;
    check(scene_publish(sender, "t/a", "before", 1) == 0);
    scene_expect(watcher, "before");
    scene_leave(watcher, DEVICE_DISCONNECTS);
    pass_s(1);
    rt_sim_cut(cluster.world.sim, node, cluster.brokers[!former].sim_node);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++)
        rt_sim_cut(cluster.world.sim, node, cluster.world.bookies[i].sim_node);
    const struct device_request *late =
        device_publish(sender, &(struct device_message){"t/a", "late", .qos = 1});
    evict(former);
    check(cluster_admin(!former, "DELETE", rules, NULL) < 300);
    cluster_pass_ms(500 + seed % 4 * 800);
    rt_sim_heal(cluster.world.sim, node, cluster.brokers[!former].sim_node);
    pass_s(2);
    rt_sim_heal_all(cluster.world.sim);
    pass_s(10);
    check(scene_connect(watcher));
    if (late->is_answered) scene_expect(watcher, "late");
}

Test(mqtt_sessions, a_former_owner_acknowledges_nothing_in_the_topic_of_a_removed_rule,
     .description = TEST_SEEDED) {
    tell(4, acknowledge_at_former_owner);
}

// The shard moves when only the partitions of its own broker have answered for a new rule.
static void move_while_following(void) {
    static const char rules[] = "/admin/v3/mqtt/public/default/rules";
    scene_connect(scene_device("loads the shard", 0));
    unsigned owner = cluster_owner(SHARD);
    struct device *watcher = subscriber("watcher", owner);
    check(cluster_admin(0, "POST", "/admin/v2/namespaces/public/default/retention",
                        "{\"retentionTimeInMinutes\":-1,\"retentionSizeInMB\":-1}") < 300);
    check(cluster_admin(0, "PUT", "/admin/v2/persistent/public/default/side/partitions", "8") <
          300);
    check(cluster_admin(0, "PUT", rules,
                        "[{\"filter\":\"#\",\"topic\":\"side\",\"direction\":\"to-pulsar\"}]") <
          300);
    pass_s(1);
    for (char name[] = "t/0"; name[2] < '8'; name[2]++)
        check(scene_publish(watcher, name, "history", 1) == 0);
    rt_sim_cut(cluster.world.sim, cluster.brokers[owner].sim_node,
               cluster.brokers[!owner].sim_node);
    device_leave(watcher, DEVICE_DISCONNECTS);
    check(cluster_admin(owner, "PUT", rules, "[{\"filter\":\"#\",\"topic\":\"side\"}]") < 300);
    pass_s(1);
    move_shard();
    rt_sim_reset_connections(cluster.world.sim, cluster.brokers[0].sim_node,
                             cluster.brokers[1].sim_node);
    pass_s(1);
    rt_sim_heal_all(cluster.world.sim);
    pass_s(10);
    scene_connect(watcher);
    check(scene_publish(watcher, "t/a", "new", 1) == 0);
    scene_expect(watcher, "new");
}

Test(mqtt_sessions, a_move_does_not_send_the_history_of_a_new_data_topic,
     .description = TEST_SEEDED) {
    tell(2, move_while_following);
}

// The front reads both CONNECTs at once, and its link breaks before the answers come. Its loops
// take connections in turn, so the bystander brings the two rivals to one loop.
static void repeat_rival_connects(void) {
    struct rt_sim *sim = cluster.world.sim;
    struct device *watcher = subscriber("watcher", 0);
    unsigned front = !cluster_owner(SHARD);
    struct rt_sim_node *node = cluster.brokers[front].sim_node;
    struct rt_sim_node *owner = cluster.brokers[!front].sim_node;
    scene_connect(scene_device("opens one link", front));
    scene_connect(scene_device("opens the other", front));
    struct device *devices[] = {scene_device("thing", front), scene_device("bystander", front),
                                scene_device("thing", front)};
    devices[0]->will = (struct device_message){"t/will", "first", .qos = 2};
    devices[2]->will = (struct device_message){"t/will", "second", .qos = 2};
    rt_sim_pause(node);
    for (size_t i = 0; i < sizeof(devices) / sizeof(devices[0]); i++) {
        devices[i]->reconnects = false;
        device_connect(devices[i]);
        cluster_pass_ms(10);
    }
    rt_sim_cut(sim, owner, node);
    rt_sim_resume(node);
    cluster_pass_ms(200);
    rt_sim_reset_connections(sim, owner, node);
    rt_sim_heal_all(sim);
    pass_s(10);
    const struct device *loser = devices[devices[0]->is_connected ? 2 : 0];
    check(scene_unread(watcher) <= 1 && devices[0]->is_connected != devices[2]->is_connected);
    // A CONNECT that is refused has no will, unless its first copy was accepted (MQTT-3.1.2-7).
    if (scene_unread(watcher) || loser->code != PROTO_MQTT_SERVER_UNAVAILABLE)
        scene_expect(watcher, loser->will.text);
}

Test(mqtt_sessions, a_replaced_connect_is_not_accepted_again, .description = TEST_SEEDED) {
    tell(6, repeat_rival_connects);
}

// The first CONNECT is repeated when the session that it had, and its rival, have ended.
static void repeat_forgotten_connect(void) {
    struct rt_sim *sim = cluster.world.sim;
    scene_connect(scene_device("loads the shard", 0));
    unsigned owner = cluster_owner(SHARD);
    struct device *watcher = subscriber("watcher", owner);
    scene_connect(scene_device("opens one link", !owner));
    scene_connect(scene_device("opens the other", !owner));
    struct device *first = scene_device("thing", !owner), *rival = scene_device("thing", owner);
    first->will = (struct device_message){"t/will", "first", .qos = 2};
    first->reconnects = false;
    rival->session_expiry_s = 0;
    rt_sim_cut(sim, cluster.brokers[owner].sim_node, cluster.brokers[!owner].sim_node);
    device_connect(first);
    cluster_pass_ms(100);
    scene_connect(rival);
    scene_leave(rival, DEVICE_DISCONNECTS);
    rt_sim_half_open(sim, cluster.brokers[!owner].sim_node, cluster.brokers[owner].sim_node);
    cluster_pass_ms(10);
    rt_sim_heal_all(sim);
    scene_expect(watcher, "first");
    pass_s(3);
    scene_leave(first, DEVICE_CLOSES);
    pass_s(3);
    check(!scene_unread(watcher));
}

Test(mqtt_sessions, a_repeated_connect_does_not_publish_its_will_again,
     .description = TEST_SEEDED) {
    tell(2, repeat_forgotten_connect);
}

static void disconnect_without_shard(void) {
    struct device *watcher = subscriber("watcher", 0);
    unsigned owner = cluster_owner(SHARD);
    struct device *polite = testator("polite", !owner, 0, 0),
                  *rude = testator("rude", !owner, 0, 0);
    cluster_kill(owner);
    scene_leave(polite, DEVICE_DISCONNECTS);
    scene_leave(rude, DEVICE_CLOSES);
    scene_expect(watcher, "rude");
    pass_s(30);
    check(!scene_unread(watcher));
}

Test(mqtt_sessions, a_disconnect_cancels_the_will_while_the_shard_has_no_owner,
     .description = TEST_SEEDED) {
    tell(2, disconnect_without_shard);
}

static void stay_down(void) {
    struct device *watcher = subscriber("watcher", 0);
    struct device *brief = testator("brief", 0, 1000, 60),
                  *lasting = testator("lasting", 1, 150, 999);
    uint64_t due_ms = cluster_now_ms() + 150000;
    scene_leave(brief, DEVICE_CLOSES);
    scene_leave(lasting, DEVICE_CLOSES);
    pass_s(5);
    check(!scene_unread(watcher));
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    pass_s(70);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    brief->reconnects = true;
    check(!scene_connect(brief));
    scene_expect(watcher, "brief");
    scene_expect(watcher, "lasting");
    check(cluster_now_ms() + 2000 > due_ms && cluster_now_ms() < due_ms + 2000);
    check(scene_connect(lasting));
}

Test(mqtt_sessions, expiry_and_will_delay_pass_while_no_broker_runs, .description = TEST_SEEDED) {
    tell(2, stay_down);
}

static void expire_behind_window(void) {
    struct device *device = scene_device("slow", 0);
    device->receive_max = 1;
    scene_connect(device);
    scene_subscribe(device, "t", 2);
    device_hold_acks(device, true);
    for (unsigned i = 0; i < 200; i++)
        scene_await(device_publish(
            device, &(struct device_message){"t", "brief", .expiry_s = 60, .qos = 2}));
    scene_publish(device, "t", "lasting", 1);
    scene_expect(device, "brief");
    move_shard();
    pass_s(65);
    device_hold_acks(device, false);
    scene_expect(device, "lasting");
}

Test(mqtt_sessions, messages_expire_behind_a_full_window, .description = TEST_SEEDED) {
    tell(1, expire_behind_window);
}

static struct device_message numbered(unsigned number) {
    struct device_message message = {.topic = "t/n", .padding = 200, .qos = 2};
    snprintf(message.text, sizeof(message.text), "%u", number);
    return message;
}

// In some lives of the shard each message is a broadcast, which the fault interrupts.
static void interrupt_fan_out(void) {
    enum { DEVICES = 8, ROUNDS = 4, MESSAGES = 30 };
    struct device *sender = scene_device("sender", 0), *devices[DEVICES];
    struct rt_random dice;
    rt_random_seed(&dice, seed);
    scene_connect(sender);
    for (unsigned i = 0; i < DEVICES; i++) {
        devices[i] = subscriber(numbered(i).text, i % 2);
        devices[i]->receive_max = (uint16_t)(i * i);  // of its later connections
    }
    for (unsigned first = 0; first < ROUNDS * MESSAGES; first += MESSAGES) {
        for (unsigned n = first; n < first + MESSAGES; n++) {
            struct device_message message = numbered(n);
            device_publish(sender, &message);
        }
        unsigned early = first + (unsigned)rt_random_below(&dice, 4);
        for (unsigned n = first; n < early; n++) scene_expect(devices[0], numbered(n).text);
        if (early == first) cluster_pass_ms(rt_random_below(&dice, 40));
        if (rt_random_below(&dice, 4)) {
            unsigned victim = cluster_owner(SHARD) ^ !rt_random_below(&dice, 4);
            cluster_kill(victim);
            cluster_start(victim);
        } else {
            move_shard();
        }
        for (unsigned n = first; n < first + MESSAGES; n++) {
            for (unsigned i = n < early ? 1 : 0; i < DEVICES; i++)
                scene_expect(devices[i], numbered(n).text);
        }
        check(scene_publish(sender, "served", "again", 1) == 0);
    }
    pass_s(30);
    for (unsigned i = 0; i < DEVICES; i++)
        check(device_is_idle(devices[i]) && !scene_unread(devices[i]));
}

Test(mqtt_sessions, an_interrupted_fan_out_reaches_each_session_once_and_in_order,
     .description = TEST_SEEDED) {
    tell(12, interrupt_fan_out);
}
