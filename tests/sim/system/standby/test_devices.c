// Fixed plans for the devices of devices.c, which take part in each third seed.
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/sim/mqtt/device_session.h"
#include "tests/sim/system/standby/script.h"

// As the number of a step, these let twelve messages be published. With the second the subscriber
// of QoS 2 then stops acknowledging, and with the third the messages get time to travel.
enum { PUBLISHES = 59, WITHHOLDS = 107, AWAITS_TRAVEL = 47 };
enum { PUBLISHES_ONE = 48 };

static struct step step_of(const char *act, unsigned region, unsigned number) {
    return (struct step){standby_act_find(act), region, 1, number, .duration_ms = 6000};
}

static void plan_check(uint64_t seed, const struct step *steps, unsigned count) {
    struct plan plan = {.seed = seed,
                        .features = WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS) |
                                    WITH(RETENTION) | WITH(PARTITIONS) | WITH(TWO_BROKERS),
                        .traits = STANDBY | PRODUCTION,
                        .step_count = count};
    memcpy(plan.steps, steps, count * sizeof(*steps));
    struct verdict verdict = plan_judge(&plan, 0, true);
    if (verdict.rule[0]) plan_report_failure(&plan, &verdict);
    cr_expect_not(verdict.rule[0], "seed %llu", (unsigned long long)seed);
    cr_expect(verdict.standby_reached[STANDBY_DEVICE] && verdict.standby_reached[STANDBY_SWITCH]);
}

// The topic stores the messages when the bookie is back, long after the devices' grace time.
Test(sim_system, devices_repeat_no_message_that_was_being_stored_at_a_switch) {
    struct step steps[] = {step_of("publish, mostly in the active region", EAST, PUBLISHES),
                           step_of("a bookie loses power", EAST, 3),
                           step_of("switch the namespace", EAST, PUBLISHES)};
    steps[0].pause_ms = 100;
    for (uint64_t seed = 3; seed <= 6; seed += 3) plan_check(seed, steps, COUNT_OF(steps));
}

Test(sim_system, devices_keep_their_sessions_when_a_switch_meets_shards_without_owner) {
    for (unsigned region = EAST; region <= WEST; region++) {
        const struct step steps[] = {
            step_of("publish, mostly in the active region", EAST, PUBLISHES),
            step_of("kill a broker", region, 1), step_of("switch the namespace", EAST, PUBLISHES)};
        plan_check(18, steps, COUNT_OF(steps));
    }
}

Test(sim_system, devices_get_the_pubrels_of_a_lost_region) {
    const struct step steps[] = {step_of("publish, mostly in the active region", EAST, WITHHOLDS),
                                 step_of("promote the region", WEST, 0)};
    plan_check(6, steps, COUNT_OF(steps));
}

// Of 27 messages for 20 topics, the unsent ones make some topics and replace the values of others.
Test(sim_system, devices_leave_no_retained_message_from_unsent_messages) {
    const struct step steps[] = {
        step_of("publish, mostly in the active region", EAST, AWAITS_TRAVEL),
        step_of("promote the standby during an outage", WEST, PUBLISHES)};
    for (uint64_t seed = 6; seed <= 12; seed += 6) plan_check(seed, steps, COUNT_OF(steps));
}

// West is promoted without some messages, east copies its older values, and later refills west.
Test(sim_system, devices_have_equal_retained_messages_after_a_late_refill) {
    struct step steps[] = {step_of("back up the standby, and restore it", WEST, AWAITS_TRAVEL),
                           step_of("promote the standby during an outage", WEST, PUBLISHES_ONE),
                           step_of("promote the standby during an outage", EAST, PUBLISHES_ONE)};
    steps[1].pause_ms = 15000;
    plan_check(6, steps, COUNT_OF(steps));
}

// A refill cannot bring what the data topic no longer has.
static void news_trim(const struct step *step) {
    rest_insist(step->region, "DELETE", NULL, TOPIC_PATH "/truncate", "mqtt-partition-0");
}
static const struct act news_trim_act = {.name = "truncate the data topic", .run = news_trim};

// East's backup is of a leader, although a switch has long since made it the standby.
Test(sim_system, devices_have_equal_retained_messages_after_a_former_leader_is_restored) {
    struct step steps[] = {step_of("publish, mostly in the active region", EAST, AWAITS_TRAVEL),
                           step_of("back up the running region", EAST, 1),
                           step_of("switch the namespace", EAST, PUBLISHES),
                           step_of("publish, mostly in the active region", EAST, AWAITS_TRAVEL),
                           {&news_trim_act, WEST, .pause_ms = 100},
                           step_of("back up the standby, and restore it", EAST, PUBLISHES_ONE)};
    steps[3].pause_ms = 8000;
    plan_check(6, steps, COUNT_OF(steps));
}

static unsigned receptions, violations;

static void reception_count(struct device *device, const struct device_delivery *delivery) {
    (void)device;
    (void)delivery;
    receptions++;
}

static void violation_count(struct device *device, const char *rule, const char *detail) {
    (void)device;
    (void)rule;
    (void)detail;
    violations++;
}

// A region that is restored and promoted may use an id that a device has not acknowledged.
Test(sim_system, devices_take_another_message_of_qos_1_with_an_id_in_flight) {
    static const struct device_events events = {.violated = violation_count,
                                                .received = reception_count};
    static struct device_connection connection;
    static struct device device = {.events = &events, .connection = &connection};
    struct proto_mqtt_packet packet = {
        PROTO_MQTT_PUBLISH, .id = 7, .publish = {rt_bytes_of("news"), rt_bytes_of("1"), 1, false}};
    device_session_handle(&device, &packet);
    packet.publish.payload = rt_bytes_of("2");
    device_session_handle(&device, &packet);
    cr_expect(receptions == 2 && violations == 1);
}

// A DEVICE THAT MOVES BETWEEN TWO ACTIVE REGIONS

static struct device rover = {
    .client = "rover", .version = PROTO_MQTT_V5, .session_expiry_s = 3600};
static struct proto_mqtt_packet greeting;  // sent behind the CONNACK, and not followed up
static unsigned greeting_repeats;

static void rover_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    rover.loop = rt_machine_loop(machine, 0);
}

static void rover_greet(struct device *device) {
    for (unsigned i = 0; greeting.id && i <= greeting_repeats; i++)
        device_send(device->connection, greeting);
}

static void rover_visit(unsigned region, struct proto_mqtt_packet first) {
    greeting = first;
    rover.hosts[0] = rt_sim_node_name(region_broker(region, 0));
    if (rover.is_connected) device_leave(&rover, DEVICE_CLOSES);
    device_connect(&rover);
    time_pass(SECONDS(3));
    CHECK(rover.is_connected);
}

static void promote_alone(unsigned region) {
    time_pass(SECONDS(10));
    CHECK(roles_request(region, "promote?force=true") == 200);
}

static void rover_start(void) {
    static const struct device_events events = {
        .violated = violation_count, .connected = rover_greet, .received = reception_count};
    static struct rt_sim_program program = {.boot = rover_boot};
    rover.events = &events;
    rt_sim_start(rt_sim_node_add(run.sim, "rover", 1, &program));
    time_pass(SECONDS(1));
}

// East gets a PUBLISH, and west its PUBREL. The next message has the same packet id.
static void rover_releases_elsewhere(void) {
    rover_start();
    rover_visit(EAST, (struct proto_mqtt_packet){
                          PROTO_MQTT_PUBLISH, .id = 1,
                          .publish = {rt_bytes_of("first"), rt_bytes_of("1"), 2, false}});
    regions_separate(true);
    promote_alone(WEST);
    rover_visit(WEST, (struct proto_mqtt_packet){PROTO_MQTT_PUBREL, .id = 1});
    promote_alone(EAST);
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    device_subscribe(&rover, "second", 1);
    time_pass(SECONDS(3));
    const struct device_request *request =
        device_publish(&rover, &(struct device_message){.topic = "second", .text = "2", .qos = 2});
    time_pass(SECONDS(3));
    CHECK(rover.session_present && request->id == 1 && request->is_finished && !request->code);
    CHECK(receptions == 1);
}

Test(sim_system, devices_may_use_an_id_again_that_they_have_released_in_the_other_region) {
    script_check(rover_releases_elsewhere, WITH_DEVICES, 0);
}

static const struct proto_mqtt_packet release = {PROTO_MQTT_PUBREL, .id = 1};

static struct proto_mqtt_packet reading_of(const char *text, bool dup) {
    return (struct proto_mqtt_packet){
        PROTO_MQTT_PUBLISH, .id = 1, .dup = dup,
        .publish = {rt_bytes_of("readings"), rt_bytes_of(text), 2, false}};
}

// Returns how many messages the packet adds to the region.
static unsigned rover_reports(unsigned region, struct proto_mqtt_packet packet) {
    rover_visit(region, (struct proto_mqtt_packet){.id = 0});
    device_subscribe(&rover, "readings", 0);
    time_pass(SECONDS(3));
    receptions = 0;
    rover_visit(region, packet);
    return receptions;
}

// Neither region knows that the other one serves the device, too.
static void rover_commutes(void) {
    rover_start();
    CHECK(rover_reports(EAST, reading_of("1", false)) == 1);
    regions_separate(true);
    promote_alone(WEST);
    rover_visit(WEST, release);
    CHECK(rover_reports(EAST, reading_of("1", false)) == 1);
    rover_visit(WEST, release);
    CHECK(rover_reports(EAST, reading_of("2", true)) == 1);  // its first attempt has gone to west
    rover_visit(EAST, release);
    CHECK(rover_reports(WEST, reading_of("3", false)) == 1);
    rover_visit(EAST, release);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    switch_to(EAST);
    CHECK(rover_reports(EAST, reading_of("4", true)) == 1);
}

// The id is from the time of two active regions, and the mode ends before its next use.
static void rover_outlasts_the_mode(void) {
    rover_start();
    regions_separate(true);
    promote_alone(WEST);
    CHECK(rover_reports(WEST, reading_of("1", false)) == 1);
    rover_visit(EAST, release);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(WEST, "disable") == 200);
    CHECK(rover_reports(WEST, reading_of("2", false)) == 1);
}

Test(sim_system, devices_lose_no_message_whose_id_an_active_region_still_holds) {
    script_check(rover_commutes, WITH_DEVICES, 0);
    script_check(rover_outlasts_the_mode, WITH_DEVICES, 0);
}

static void rover_repeats(void) {
    rover_start();
    greeting_repeats = 1;  // without DUP, on the same connection
    CHECK(rover_reports(EAST, reading_of("1", false)) == 1);
    CHECK(rover_reports(EAST, reading_of("1", true)) == 0);
    switch_to(WEST);
    CHECK(rover_reports(WEST, reading_of("1", true)) == 0);
}

Test(sim_system, devices_repeat_a_message_of_qos_2_without_a_duplicate) {
    script_check(rover_repeats, WITH_DEVICES, 0);
}

static void on_reading_due(struct rt_task *task) {
    (void)task;
    device_send(rover.connection, reading_of("1", false));
}

// The second broker gets all shards, and dies before it has read the PUBLISH. So the front of the
// first one repeats that.
static void rover_reports_across_a_crash(unsigned region) {
    struct rt_sim_node *front = region_broker(region, 0), *owner = region_broker(region, 1);
    static struct rt_task task;
    rt_sim_crash(front, RT_SIM_KILL);
    time_pass(SECONDS(2 * RECOVERY_S));
    rt_sim_start(front);
    time_pass(SECONDS(10));
    rover_visit(region, (struct proto_mqtt_packet){.id = 0});
    device_subscribe(&rover, "readings", 2);
    time_pass(SECONDS(3));
    receptions = 0;
    rt_sim_pause(owner);
    rt_task_init(&task, on_reading_due, "test.reading");
    rt_post(rover.loop, &task);
    time_pass(SECONDS(1));
    CHECK(!receptions);
    rt_sim_crash(owner, RT_SIM_KILL);
    rt_sim_start(owner);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(rover.is_connected);
    CHECK(receptions == 1);
    rt_post(rover.loop, &task);  // on the same connection it is a copy
    time_pass(SECONDS(3));
    CHECK(rover.is_connected && receptions == 1);
}

static void rover_reads_the_same(void) {
    rover_start();
    regions_separate(true);
    promote_alone(WEST);
    for (unsigned region = EAST; region <= WEST; region++) {
        CHECK(rover_reports(region, reading_of("1", false)) == 1);
        rover_visit(!region, release);
        rover_reports_across_a_crash(region);
    }
}

Test(sim_system, devices_lose_no_equal_message_that_their_front_repeats) {
    script_check(rover_reads_the_same, WITH_DEVICES, WITH(TWO_BROKERS));
}

// A DEVICE THAT MAY HAVE MISSED A CONNACK

// The broker cannot tell a device that stays silent from one that has not got the answer.
static bool rover_finds_session(unsigned region) {
    rover_visit(region, (struct proto_mqtt_packet){.id = 0});
    return rover.session_present;
}

static void rover_rename(const char *client) {
    device_leave(&rover, DEVICE_CLOSES);
    time_pass(SECONDS(1));
    snprintf(rover.client, sizeof(rover.client), "%s", client);
}

static void rover_stays_silent(void) {
    rover_start();
    CHECK(!rover_finds_session(EAST));
    CHECK(rover_finds_session(EAST));  // nothing can have been lost yet
    promote_alone(WEST);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(rover_finds_session(WEST));

    rover_rename("subscriber");
    CHECK(!rover_finds_session(WEST));
    CHECK(!rover_finds_session(WEST));
    snapshot_take(WEST);  // kills its brokers
    CHECK(!rover_finds_session(WEST));
    switch_to(EAST);
    CHECK(!rover_finds_session(EAST));
    device_subscribe(&rover, "readings", 1);
    time_pass(SECONDS(3));
    CHECK(rover_finds_session(EAST));

    // Without its session, a device would give up the messages that it has in flight.
    rover_rename("publisher");
    CHECK(!rover_finds_session(EAST));
    device_publish(&rover, &(struct device_message){.topic = "readings", .text = "1", .qos = 1});
    time_pass(SECONDS(3));
    snapshot_take(EAST);
    switch_to(WEST);
    CHECK(rover_finds_session(WEST));
}

Test(sim_system, devices_are_told_after_a_promotion_that_an_unused_session_is_new) {
    script_check(rover_stays_silent, WITH_DEVICES, 0);
}

// LEDGER IDS THAT ARE USED AGAIN

Test(sim_system, devices_move_to_a_standby_with_messages_of_an_erased_log) {
    char text[] =
        "seed 15:\n"
        "  features: a standby, retention, replication, replicated subscriptions\n"
        "1. east: publish, mostly in the active region (orders, number 535)\n"
        "2. west: back up the running region (orders-eu, number 697), wait 1 ms\n"
        "3. east: switch the namespace (orders-eu, number 749), faults for 1 ms, wait 10 ms\n"
        "4. east: install the standby anew (orders-eu, number 304), faults for 30000 ms, "
        "wait 500 ms\n"
        "5. west: cut the regions apart (for 30000 ms, number 599), wait 100 ms\n"
        "6. east: lose the active region, and restore it (orders, number 920), faults for 100 ms\n";
    text_check(text);
}

static void rover_publish(const char *text) {
    const struct device_request *request;
    struct device_message message = {.topic = "readings", .qos = 1};
    snprintf(message.text, sizeof(message.text), "%s", text);
    request = device_publish(&rover, &message);
    time_pass(SECONDS(3));
    CHECK(request->is_finished && !request->code);
}

// Leaves the session "rover" offline, and east with higher ledger ids than its snapshot will use.
static void east_outruns_snapshot(void) {
    rover_start();
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    device_subscribe(&rover, "readings", 1);
    time_pass(SECONDS(3));
    rover_rename("publisher");
    snapshot_take(EAST);
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    for (unsigned i = 0; i < 40; i++) {
        rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "mqtt-partition-0");
        device_publish(&rover, &(struct device_message){.topic = "other", .text = "0", .qos = 1});
        time_pass(SECONDS(2));
    }
}

#define RATE(bytes, seconds)                                                       \
    "{\"dispatchThrottlingRateInMsg\":-1,\"dispatchThrottlingRateInByte\":" #bytes \
    ",\"ratePeriodInSecond\":" #seconds "}"

// The namespace's rate lets one more entry of the journal pass. The data topic has its own.
static void journal_block(void) {
    rest_insist(EAST, "POST", RATE(1000000, 1), TOPIC_PATH "/replicatorDispatchRate", "mqtt");
    rest_insist(EAST, "POST", RATE(1, 3600), SPACE_PATH "/replicatorDispatchRate");
    time_pass(SECONDS(3));
}

// The epoch stays, and so do the positions that west has.
static void east_goes_on(void) {
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(RECOVERY_S));
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    rover_publish("new");
    rover_rename("rover");
}

static void message_overtakes_positions(void) {
    east_outruns_snapshot();
    snapshot_start(EAST);
    journal_block();
    east_goes_on();
    regions_separate(true);
    promote_alone(WEST);
    CHECK(rover_finds_session(WEST));
    CHECK(receptions == 1);
}

Test(sim_system, devices_miss_no_message_before_the_positions_of_an_erased_log) {
    script_check(message_overtakes_positions, WITH_DEVICES, 0);
}

static void waiting_message_is_lost(void) {
    east_outruns_snapshot();
    journal_block();
    for (unsigned i = 0; i < 3; i++) rover_publish("unsent");
    snapshot_start(EAST);
    east_goes_on();
    switch_to(WEST);
    CHECK(rover_finds_session(WEST));
    CHECK(receptions == 1);
}

Test(sim_system, devices_get_no_unsent_message_of_an_erased_log) {
    script_check(waiting_message_is_lost, WITH_DEVICES, 0);
}

// As if the owner of the data topic were a minute ahead of the owners of the shards.
static void ledger_date_ahead(void) {
    rover_start();
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    device_subscribe(&rover, "readings", 1);
    time_pass(SECONDS(RECOVERY_S));
    rt_sim_clock_jump(region_broker(EAST, 0), (int64_t)SECONDS(60));
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "mqtt-partition-0");
    rover_publish("first");
    device_publish(&rover, &(struct device_message){.topic = "readings", .text = "2", .qos = 1});
    for (unsigned i = 0; i < 1000 && receptions < 2; i++) time_pass(MILLISECONDS(1));
    CHECK(receptions == 2);
    rt_sim_clock_jump(region_broker(EAST, 0), -(int64_t)SECONDS(60));
}

static void promote_after_silence(void) {
    ledger_date_ahead();
    time_pass(SECONDS(150));
    regions_separate(true);
    promote_alone(WEST);
    CHECK(rover_finds_session(WEST));
    CHECK(receptions < 3);
}

Test(sim_system, devices_repeat_no_old_message_of_a_ledger_that_is_dated_ahead) {
    script_check(promote_after_silence, WITH_DEVICES, 0);
}

static int64_t west_fetched(void) {
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/stats", "mqtt-partition-0");
    return json_integer_value(rest_json("msgOutCounter", NULL));
}

static void publish_behind_gate(void) {
    enum { MESSAGES = 40 };
    ledger_date_ahead();
    const int64_t before = west_fetched();
    for (unsigned i = 0; i < MESSAGES; i++) {
        device_publish(&rover, &(struct device_message){.topic = "other", .text = "0", .qos = 1});
        time_pass(MILLISECONDS(500));
    }
    CHECK(before > 0 && west_fetched() - before < 3 * MESSAGES);
}

Test(sim_system, devices_cost_no_fetch_for_each_round_behind_a_ledger_that_is_dated_ahead) {
    script_check(publish_behind_gate, WITH_DEVICES, 0);
}

// RETAINED MESSAGES THAT ARE STORED AFTER A PROMOTION

static size_t retained_count(unsigned region) {
    rest_insist(region, "GET", NULL, "/admin/v3/mqtt/" SPACE "/retained?limit=1000");
    return json_array_size(rest_json("retained", NULL));
}

static int64_t west_stored(void) {
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/stats", "mqtt-partition-0");
    return json_integer_value(rest_json("msgInCounter", NULL));
}

// West takes a backlog at once, and stores it in many small ledgers. With this latency, east's
// request for the retained messages arrives when west leads, and before it has stored them all.
static void promote_amid_backlog(void) {
    const struct rt_sim_link link = {.latency_min_ns = MILLISECONDS(20),
                                     .latency_max_ns = MILLISECONDS(20)};
    rt_sim_link_set(run.sim, region_broker(EAST, 0), region_broker(WEST, 0), &link);
    rt_sim_link_set(run.sim, region_broker(WEST, 0), region_broker(EAST, 0), &link);
    rover_start();
    rover_visit(EAST, (struct proto_mqtt_packet){.id = 0});
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "POST", RATE(1, 3600), TOPIC_PATH "/replicatorDispatchRate", "mqtt");
    time_pass(SECONDS(3));
    for (unsigned i = 0; i < 900; i++) {
        struct device_message message = {.text = "1", .qos = 1, .retain = true};
        snprintf(message.topic, sizeof(message.topic), "state/%u", i);
        device_publish(&rover, &message);
    }
    time_pass(SECONDS(3));
    const int64_t before = west_stored();
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "mqtt");
    for (unsigned i = 0; i < 10000 && west_stored() == before; i++) time_pass(MILLISECONDS(5));
    CHECK(roles_request(WEST, "promote?force=true") == 200);
    time_pass(SECONDS(RECOVERY_S));
    const size_t count = retained_count(WEST);
    CHECK(count && retained_count(EAST) == count);
}

Test(sim_system, devices_have_equal_retained_messages_after_a_promotion_amid_a_backlog) {
    script_check(promote_amid_backlog, WITH_DEVICES, 0);
}
