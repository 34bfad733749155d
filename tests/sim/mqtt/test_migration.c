// A shard whose log has the standby state that release 0.4 stored for a standby namespace, and
// deliveries with doubtful packet ids, which that standby state and a recovery leave.
#include "broker/listeners/mqtt/shard/internal.h"
#include "broker/names/internal_clients.h"
#include "tests/sim/mqtt/scene.h"

#define JOURNAL "/admin/v2/persistent/public/default/" BROKER_SESSIONS_TOPIC
#define SPACE "\x0epublic/default"
// Namespace, duty, epoch, final series, and the other fields.
#define LEADS \
    SPACE     \
    "\1\3\0"  \
    "\0\0\0\0\0\0"
#define HAS_HANDED_OVER \
    SPACE               \
    "\1\3\7"            \
    "\4\0\0\0\0\0\0"
#define FOLLOWS \
    SPACE       \
    "\2\3\0"    \
    "\0\1\2\4\2\0"

enum { RECEIVED_ID = 42, WILL_DELAY_S = 100 };

static struct mqtt_engine *engine;
static bool had_standby_state;  // at the shard's latest start
static struct device *pump, *watcher;

void real_start(struct mqtt_engine *started) __asm__("__real_mqtt_migration_start");
void noting_start(struct mqtt_engine *started) __asm__("__wrap_mqtt_migration_start");
void noting_start(struct mqtt_engine *started) {
    engine = started;
    had_standby_state = !rt_list_is_empty(&started->standby_states);
    real_start(started);
}

static struct mqtt_session *pump_session(void) {
    const struct mqtt_space *space =
        mqtt_sessions_find_space(&engine->sessions, RT_BYTES_LITERAL("public/default"));
    return mqtt_sessions_find(&engine->sessions, space, RT_BYTES_LITERAL("pump"));
}

static void standby_state_add(void *access_cache) {
    mqtt_record_add_id(&engine->sessions, pump_session(), RECEIVED_ID);
    rt_write_bytes(mqtt_record_begin(engine->shard, MQTT_PART_SESSIONS, MQTT_STANDBY_STATE_RECORD),
                   *(const struct rt_bytes *)access_cache);
    mqtt_record_end(engine->shard);
}

static void brokers_restart(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    cr_assert_eq(scene_publish(watcher, "other", "the shard serves", 1), 0);
}

// The pump is offline, with a waiting message, a received id, and a will that is not due.
static void upgrade_from(struct rt_bytes access_cache) {
    static const char *const flags[] = {"--geminga.mqttShards=1", NULL};
    scene_open(1, flags);
    pump = scene_device("pump", 0);
    watcher = scene_device("watcher", 1);
    pump->will = (struct device_message){"gone", .text = "will", .qos = 1};
    pump->will_delay_s = WILL_DELAY_S;
    cr_assert(!scene_connect(pump) && !scene_connect(watcher));
    cr_assert_eq(scene_subscribe(pump, "cmd", 2), 2);
    cr_assert_eq(scene_subscribe(watcher, "gone", 1), 1);
    scene_leave(pump, DEVICE_CLOSES);
    cr_assert_eq(scene_publish(watcher, "cmd", "waiting", 2), 0);
    cr_assert_eq(cluster_admin(0, "PUT", JOURNAL, NULL), 204);
    cluster_pass_ms(500);
    cluster_run(engine->shard->loop, standby_state_add, &access_cache);
    cluster_pass_ms(500);
    brokers_restart();
    cr_assert(had_standby_state);
    cr_assert_not(mqtt_session_has_received(pump_session(), RECEIVED_ID));
}

static void pump_returns(void) {
    cr_assert(scene_connect(pump));
    scene_expect(pump, "waiting");
    cluster_pass_ms(100);
    cr_assert(device_is_idle(pump) && !scene_unread(pump));
}

Test(mqtt_migration, a_copy_keeps_its_messages_and_loses_its_will_and_the_standing_goes) {
    upgrade_from(RT_BYTES_LITERAL(FOLLOWS));
    cr_assert_eq(pump_session()->doubtful.count, MQTT_INBOX_ID_MAX);
    cluster_pass_ms(WILL_DELAY_S * UINT64_C(1000));
    cr_assert_eq(scene_unread(watcher), 0);
    const int status = cluster_admin(0, "DELETE", JOURNAL, NULL);
    cr_assert_eq(status == 307 ? cluster_admin(1, "DELETE", JOURNAL, NULL) : status, 404);
    brokers_restart();
    cr_assert_not(had_standby_state);
    pump_returns();
    scene_close();
}

Test(mqtt_migration, a_kill_does_not_take_the_will_of_a_later_connection) {
    upgrade_from(RT_BYTES_LITERAL(FOLLOWS));
    pump_returns();
    scene_leave(pump, DEVICE_CLOSES);
    brokers_restart();
    cr_assert(had_standby_state);
    scene_expect(watcher, "will");
    scene_close();
}

Test(mqtt_migration, a_session_of_the_active_cluster_keeps_its_will_and_its_packet_ids) {
    upgrade_from(RT_BYTES_LITERAL(LEADS));
    cr_assert_eq(pump_session()->doubtful.count, 0);
    scene_expect(watcher, "will");
    pump_returns();
    scene_close();
}

Test(mqtt_migration, a_session_that_was_handed_over_doubts_its_packet_ids) {
    upgrade_from(RT_BYTES_LITERAL(HAS_HANDED_OVER));
    cr_assert_eq(pump_session()->doubtful.count, MQTT_INBOX_ID_MAX);
    pump_returns();
    scene_close();
}

// DOUBTFUL PACKET IDS

static const struct device_events *scene_events;
static void (*links_cut)(void);  // at the pump's first PUBREL

static void release_watch(struct device *device, const char *text) {
    scene_events->traced(device, text);
    if (!links_cut || !strstr(text, "gets PUBREL")) return;
    links_cut();
    links_cut = NULL;
}

static void ids_recover(void *argument) {
    (void)argument;
    mqtt_session_recover_ids(engine, pump_session());
}

// The pump returns to two messages with doubtful ids, and withholds their PUBRECs. The payloads are
// in the cache, so that sending them needs no bookie.
static void pump_meets_cut(void (*cut)(void)) {
    static struct device_events events;
    upgrade_from(RT_BYTES_LITERAL(LEADS));
    pump_returns();
    scene_leave(pump, DEVICE_DISCONNECTS);
    cluster_run(engine->shard->loop, ids_recover, NULL);
    cr_assert_eq(scene_publish(watcher, "cmd", "first", 2), 0);
    cr_assert_eq(scene_publish(watcher, "cmd", "second", 2), 0);
    cluster_pass_ms(500);
    scene_events = pump->events;
    events = *scene_events;
    events.traced = release_watch;
    pump->events = &events;
    links_cut = cut;
    device_hold_acks(pump, true);
    cr_assert(scene_connect(pump));
    cluster_pass_ms(500);
    cr_assert(!links_cut);
}

static void messages_arrive_once(void) {
    device_hold_acks(pump, false);
    cr_assert_eq(scene_publish(watcher, "cmd", "last", 2), 0);
    scene_expect(pump, "first");
    scene_expect(pump, "second");
    scene_expect(pump, "last");
    scene_close();
}

static void answers_cut(void) {
    rt_sim_cut(cluster.world.sim, cluster.user_node, cluster.brokers[pump->host].sim_node);
}

Test(mqtt_migration, a_lost_answer_to_a_release_repeats_no_message) {
    pump_meets_cut(answers_cut);
    const unsigned other = !pump->host;
    scene_leave(pump, DEVICE_ABANDONS);
    pump->host = other;
    cr_assert(scene_connect(pump));
    cluster_pass_ms(500);
    rt_sim_heal_all(cluster.world.sim);
    messages_arrive_once();
}

static void bookies_cut(void) {
    for (unsigned i = 0; i < CLUSTER_BROKERS * CLUSTER_BOOKIES; i++)
        rt_sim_cut(cluster.world.sim, cluster.brokers[i / CLUSTER_BOOKIES].sim_node,
                   cluster.world.sim_nodes[i % CLUSTER_BOOKIES]);
}

Test(mqtt_migration, an_answer_to_a_release_that_is_not_stored_repeats_no_message) {
    pump_meets_cut(bookies_cut);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) {
        rt_sim_crash(cluster.brokers[i].sim_node, RT_SIM_POWER_LOSS);  // drops its unsent writes
        cluster.brokers[i].is_serving = false;
    }
    cluster_pass_ms(500);
    rt_sim_heal_all(cluster.world.sim);
    for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
    messages_arrive_once();
}
