// Restored clusters of a standby namespace. Most tests are scripts (script.h).
#include <criterion/criterion.h>
#include <string.h>

#include "proto/kafka/groups.h"
#include "tests/sim/mqtt/device.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/process.h"
#include "tests/sim/system/standby/jobs.h"
#include "tests/sim/system/standby/script.h"

// THE ACTIVE CLUSTER

static void active_put_back(void) {
    snapshot_take(EAST);
    CHECK(takes_message(EAST));
    snapshot_start(EAST);
    CHECK(!takes_message(EAST));
    CHECK(shows(EAST, STATUS_PATH, "\"state\":\"restored\""));
    CHECK(shows(WEST, STATUS_PATH, "\"kind\":\"lostMessages\""));
}

static void standby_promoted_for_snapshot(void) {
    active_put_back();
    CHECK(roles_request(WEST, "promote") == 200);
    time_pass(SECONDS(RECOVERY_S));
    switch_to(EAST);
    CHECK(!shows(WEST, STATUS_PATH, "lostMessages") && !shows(EAST, STATUS_PATH, "restored"));
}

Test(sim_system, restores_an_active_cluster_from_a_snapshot_waits_for_a_promotion) {
    script_check(standby_promoted_for_snapshot, WITHOUT_DEVICES, 0);
    script_check(standby_promoted_for_snapshot, WITHOUT_DEVICES, WITH(TWO_BROKERS));
}

static void snapshot_promoted(void) {
    active_put_back();
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(takes_message(EAST));
}

// The copy cannot reach the standby, whose beat is higher.
static void backup_promoted_before_adoption(void) {
    CHECK(backup_take(EAST));
    time_pass(SECONDS(RECOVERY_S));
    backup_start(EAST);
    CHECK(!takes_message(EAST));
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(2));
    CHECK(takes_message(EAST));
    adopt(EAST);
    CHECK(takes_message(EAST));
}

Test(sim_system, restores_an_active_cluster_goes_on_when_it_is_promoted_itself) {
    script_check(snapshot_promoted, WITHOUT_DEVICES, WITH(TWO_BROKERS));
    script_check(backup_promoted_before_adoption, WITHOUT_DEVICES, 0);
}

// West lacks a message when it is promoted, and is restored before east has heard of that.
static void promoted_and_restored(void) {
    snapshot_take(WEST);
    CHECK(takes_message(EAST));
    regions_separate(true);
    snapshot_start(WEST);
    CHECK(roles_request(WEST, "promote") == 200);
    CHECK(backup_take(WEST));
    backup_start(WEST);
    adopt(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(EAST, "promote?force=true") == 200);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!shows(EAST, "/admin/v2/persistent/" SPACE, "orders-unsent"));
}

Test(sim_system, restores_an_active_cluster_makes_its_standby_set_nothing_aside) {
    script_check(promoted_and_restored, WITHOUT_DEVICES, 0);
}

static void wait_ended(void) {
    static const struct step job = {.region = EAST};
    halt(EAST, DISKS_BACK_UP);
    halt(WEST, DISKS_ERASE);
    start(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    jobs_publish(&job);
    time_pass(SECONDS(1));
    CHECK(job_identify(rt_bytes_of("0"))->is_confirmed);
}

// AMQP's publishers are disconnected while a broker doubts its role.
Test(sim_system, restores_a_promotion_that_ends_a_wait_returns_when_producers_are_taken) {
    script_check(wait_ended, WITHOUT_DEVICES, 0);
}

static void snapshot_from_before_the_switch(void) {
    snapshot_take(WEST);
    switch_to(WEST);
    snapshot_start(WEST);
    CHECK(shows(WEST, STANDBY_PATH, "\"isRestored\":true"));
}

Test(sim_system, restores_a_snapshot_of_a_former_standby_does_not_become_active) {
    script_check(snapshot_from_before_the_switch, WITHOUT_DEVICES, 0);
}

// How often each message was read in each region: in its topic, and in TOPIC-unsent.
static unsigned in_topic[2][MESSAGES_MAX], in_unsent[2][MESSAGES_MAX];

static void topic_take(struct audience_place place, struct rt_bytes data) {
    in_topic[place.region][oracle_identify(place, data) - messages]++;
}

static void unsent_take(struct audience_place place, struct rt_bytes data) {
    in_unsent[place.region][oracle_identify(place, data) - messages]++;
}

// Both regions have each confirmed message once: from `first` up to `end` as an unsent one. The
// messages before `exact` may be in either topic, and twice.
static void messages_check(unsigned exact, unsigned first, unsigned end) {
    time_pass(SECONDS(15));
    for (unsigned r = 0; r < 2; r++) {
        const struct audience_place place = {r, 0, READER};
        const char *name = r == EAST ? "all-of-east" : "all-of-west";
        subscribe(r, name, "");
        reader_start(place, "persistent://" SPACE "/orders", name, topic_take);
        unsent_reader_start(place, "orders", unsent_take);
    }
    time_pass(SECONDS(5));
    for (unsigned i = 0; i < 2 * message_count; i++) {
        const unsigned at = i / 2, r = i % 2, is_unsent = first <= at && at < end;
        const bool is_right = at < exact
                                  ? in_topic[r][at] || in_unsent[r][at]
                                  : in_topic[r][at] == !is_unsent && in_unsent[r][at] == is_unsent;
        if (messages[at].state == CONFIRMED && !is_right)
            rule_broken("the script", "%s has %s %u times, and %u times as unsent", region_names[r],
                        message_text(&messages[at]), in_topic[r][at], in_unsent[r][at]);
    }
}

// The operator lets the snapshot go on without its standby, so no beat shows the loss.
static void snapshot_goes_on_alone(void) {
    regions_separate(true);
    halt(EAST, DISKS_RESTORE);
    start(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(2));
    CHECK(takes_message(EAST));
    adopt(EAST);
    regions_separate(false);
}

static void active_loses_its_messages(void) {
    CHECK(takes_message(EAST));
    snapshot_take(EAST);
    const unsigned first = message_count;
    CHECK(takes_message(EAST));
    const unsigned end = message_count;
    snapshot_goes_on_alone();
    messages_check(0, first, end);
    CHECK(!shows(WEST, STATUS_PATH, "lostMessages"));
    switch_to(WEST);
}

static void active_loses_messages_of_the_standby(void) {
    CHECK(takes_message(EAST));
    snapshot_take(EAST);
    switch_to(WEST);
    const unsigned first = message_count;
    CHECK(takes_message(WEST));
    const unsigned end = message_count;
    switch_to(EAST);
    snapshot_start(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    messages_check(0, first, end);
}

Test(sim_system, restores_what_the_active_cluster_goes_on_without_is_set_aside) {
    script_check(active_loses_its_messages, WITHOUT_DEVICES, 0);
    script_check(active_loses_messages_of_the_standby, WITHOUT_DEVICES, 0);
}

static void nothing_set_aside_before_the_promotion(void) {
    active_put_back();
    CHECK(roles_request(WEST, "promote") == 200);
    messages_check(0, 0, 0);
}

static void topic_deleted_in_the_active_cluster(void) {
    CHECK(takes_message(EAST));
    CHECK(rest(EAST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders") / 100 == 2);
    time_pass(SECONDS(10));
    CHECK(takes_message(EAST));
    CHECK(!shows(WEST, "/admin/v2/persistent/" SPACE, "orders-unsent"));
}

Test(sim_system, restores_nothing_is_set_aside_for_a_waiting_cluster_or_a_deleted_topic) {
    script_check(nothing_set_aside_before_the_promotion, WITHOUT_DEVICES, 0);
    script_check(topic_deleted_in_the_active_cluster, WITHOUT_DEVICES, 0);
}

static unsigned reunion_ms;

// The snapshot takes producers until it meets the standby, whose claim may come before its beat.
static void snapshot_of_an_outage(void) {
    regions_separate(true);
    time_pass(SECONDS(RECOVERY_S));
    snapshot_take(EAST);
    regions_separate(false);
    time_pass(SECONDS(15));
    CHECK(takes_message(EAST));
    regions_separate(true);
    snapshot_start(EAST);
    const unsigned first = message_count;
    CHECK(takes_message(EAST));
    time_pass(MILLISECONDS(reunion_ms));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(WEST, "promote") == 200);
    messages_check(0, first, message_count);
}

Test(sim_system, restores_a_snapshot_learns_its_role_before_it_answers_a_claim) {
    for (reunion_ms = 0; reunion_ms < 4000; reunion_ms += 2000)
        script_check(snapshot_of_an_outage, WITHOUT_DEVICES, 0);
}

// TWO SNAPSHOTS. After the first one has started, its messages get positions that the second has.

// Returns the first message that the second snapshot lacks.
static unsigned second_snapshot_prepare(void) {
    CHECK(takes_message(EAST));
    snapshot_take(EAST);
    for (unsigned i = 0; i < 6; i++) {
        CHECK(takes_message(EAST));
        CHECK(rest(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders") / 100 == 2);
    }
    halt(EAST, DISKS_BACK_UP_2);
    start(EAST);
    switch_to(WEST);
    snapshot_start(EAST);
    switch_to(EAST);
    const unsigned first = message_count;
    CHECK(takes_message(EAST));
    return first;
}

static void standby_from_two_snapshots(void) {
    const unsigned first = second_snapshot_prepare();
    switch_to(WEST);
    halt(EAST, DISKS_RESTORE_2);
    start(EAST);
    adopt(EAST);
    messages_check(first, 0, 0);
}

static void active_from_two_snapshots(void) {
    const unsigned first = second_snapshot_prepare();
    halt(EAST, DISKS_RESTORE_2);
    start(EAST);
    adopt(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    messages_check(first, first, message_count);
}

Test(sim_system, restores_a_second_snapshot_does_not_hide_the_messages_of_the_first) {
    script_check(standby_from_two_snapshots, WITHOUT_DEVICES, 0);
    script_check(active_from_two_snapshots, WITHOUT_DEVICES, 0);
}

// THE STANDBY BEFORE ITS ADOPTION

static struct rt_loop *device_loop;

static void device_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    device_loop = rt_machine_loop(machine, 0);
}

static void on_violated(struct device *device, const char *rule, const char *detail) {
    rule_broken(rule, "%s: %s", device->client, detail);
}

static void device_visit(struct device *device, unsigned region) {
    device->hosts[0] = rt_sim_node_name(region_broker(region, 0));
    device_connect(device);
    time_pass(SECONDS(15));
    CHECK(device->is_connected);
}

static void standby_promoted_before_adoption(void) {
    static struct rt_sim_program program = {.boot = device_boot};
    static const struct device_events events = {.violated = on_violated};
    static struct device late = {.client = "late",
                                 .events = &events,
                                 .version = PROTO_MQTT_V5,
                                 .reconnects = true,
                                 .session_expiry_s = PROTO_MQTT_NEVER_EXPIRES};
    const char *properties = "/admin/v2/persistent/" SPACE "/orders/properties";
    rt_sim_start(rt_sim_node_add(run.sim, "late", 1, &program));
    CHECK(backup_take(WEST));
    late.loop = device_loop;
    device_subscribe(&late, "late", 1);
    device_visit(&late, EAST);
    device_leave(&late, DEVICE_DISCONNECTS);
    CHECK(rest(EAST, "PUT", "{\"kafka.retention.ms\":\"987654\"}", "%s", properties) / 100 == 2);
    time_pass(SECONDS(3));
    backup_start(WEST);
    const bool is_named = shows(EAST, STATUS_PATH, "\"kind\":\"copies\"") &&
                          shows(WEST, STATUS_PATH, "\"kind\":\"copies\"");
    const bool has_definition = shows(WEST, properties, "987654");
    halt(EAST, DISKS_ERASE);
    devices_note_promotion();
    CHECK(roles_request(WEST, "promote") == 200 && rest_json("isCopy", NULL));
    device_visit(&late, WEST);
    CHECK(late.session_present);
    CHECK(has_definition);
    CHECK(is_named);
}

Test(sim_system, restores_a_standby_gets_sessions_and_definitions_before_its_adoption) {
    script_check(standby_promoted_before_adoption, WITH_DEVICES, 0);
    script_check(standby_promoted_before_adoption, 2 * WITH_DEVICES, WITH(TWO_BROKERS));
}

// WHAT HAS CHANGED SINCE THE BACKUP OF THE STANDBY

static bool has_partitions(unsigned region, const char *topic, json_int_t count) {
    return rest(region, "GET", NULL, TOPIC_PATH "/partitions", topic) == 200 &&
           json_integer_value(rest_json("partitions", NULL)) == count;
}

// The partitions of "idle" are gone, as after the deletion of inactive topics.
static void unused_topics_create(void) {
    CHECK(rest(EAST, "PUT", "3", TOPIC_PATH "/partitions", "unused") / 100 == 2);
    CHECK(rest(EAST, "PUT", "1", TOPIC_PATH "/partitions", "idle") / 100 == 2);
    CHECK(rest(EAST, "DELETE", NULL, TOPIC_PATH "?force=true", "idle-partition-0") / 100 == 2);
}

static void topics_since_the_snapshot(void) {
    snapshot_take(WEST);
    unused_topics_create();
    snapshot_start(WEST);
    CHECK(has_partitions(WEST, "unused", 3) && has_partitions(WEST, "idle", 1));
}

static void topics_during_an_outage(void) {
    regions_separate(true);
    unused_topics_create();
    time_pass(SECONDS(10));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(has_partitions(WEST, "unused", 3) && has_partitions(WEST, "idle", 1));
}

Test(sim_system, restores_a_standby_gets_the_topics_that_no_client_has_used) {
    script_check(topics_since_the_snapshot, WITHOUT_DEVICES, WITH(TWO_BROKERS));
    script_check(topics_during_an_outage, WITHOUT_DEVICES, 0);
}

static void unsubscribe(unsigned region, const char *name) {
    CHECK(rest(region, "DELETE", NULL, SUBSCRIPTION_PATH, "orders", name) / 100 == 2);
    time_pass(SECONDS(3));
}

static bool has_subscription(unsigned region, const char *name) {
    return shows(region, "/admin/v2/persistent/" SPACE "/orders/subscriptions", name);
}

// An unload makes the replicator name the subscriptions.
static void reconnect(unsigned region) {
    CHECK(rest(region, "PUT", NULL, TOPIC_PATH "/unload", "orders") / 100 == 2);
    time_pass(SECONDS(15));
}

static void subscriptions_prepare(void) {
    subscribe(EAST, "gone-plain", "");
    subscribe(EAST, "gone-replicated", "?replicated=true");
    subscribe(EAST, "stays", "");
    subscribe(WEST, "of-the-standby", "?replicated=true");
    reconnect(EAST);
    CHECK(has_subscription(WEST, "gone-plain") && has_subscription(WEST, "gone-replicated"));
}

static void subscriptions_deleted(void) {
    subscriptions_prepare();
    snapshot_take(WEST);
    unsubscribe(EAST, "gone-plain");
    unsubscribe(EAST, "gone-replicated");
    CHECK(!has_subscription(WEST, "gone"));
    snapshot_start(WEST);
    CHECK(!has_subscription(WEST, "gone"));
    CHECK(has_subscription(WEST, "stays") && has_subscription(WEST, "of-the-standby"));
    subscribe(WEST, "gone-replicated", "?replicated=true");
    reconnect(EAST);
    CHECK(has_subscription(WEST, "gone-replicated"));
}

static void subscriptions_deleted_before_a_switch(void) {
    subscriptions_prepare();
    snapshot_take(EAST);
    unsubscribe(EAST, "gone-plain");
    unsubscribe(EAST, "gone-replicated");
    switch_to(WEST);
    snapshot_start(EAST);
    CHECK(!has_subscription(EAST, "gone") && !has_subscription(WEST, "gone"));
    CHECK(has_subscription(EAST, "stays"));
}

Test(sim_system, restores_a_deleted_subscription_does_not_return_with_the_standby) {
    script_check(subscriptions_deleted, WITHOUT_DEVICES, 0);
    script_check(subscriptions_deleted_before_a_switch, WITHOUT_DEVICES, 0);
}

// The snapshot has the tombstone of the first subscription, and west has the backlog of the second.
static void snapshot_with_an_old_tombstone(void) {
    subscriptions_prepare();
    unsubscribe(EAST, "gone-plain");
    snapshot_take(EAST);
    subscribe(EAST, "gone-plain", "");
    CHECK(takes_message(EAST));
    reconnect(EAST);
    CHECK(has_subscription(WEST, "gone-plain"));
    snapshot_start(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    reconnect(EAST);
    CHECK(has_subscription(WEST, "gone-plain"));
}

Test(sim_system, restores_an_old_tombstone_deletes_no_later_subscription) {
    script_check(snapshot_with_an_old_tombstone, WITHOUT_DEVICES, 0);
}

// Returns the first entry of the backlog, or NULL. Markers count, so its size says little.
static json_t *backlog_start(unsigned region, const char *name) {
    CHECK(rest(region, "GET", NULL, SUBSCRIPTION_PATH "/analyzeBacklog", "orders", name) == 200);
    return json_incref(rest_json("firstMessageId", NULL));
}

static void tombstones_overflow(void) {
    for (unsigned i = 0; i <= 64; i++) {
        char name[16];
        snprintf(name, sizeof(name), "brief-%u", i);
        subscribe(EAST, name, "?replicated=true");
        CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "orders", name) / 100 == 2);
    }
}

static bool overflows;

static void subscription_created_again(void) {
    subscriptions_prepare();
    CHECK(takes_message(EAST));
    const json_t *first = backlog_start(WEST, "gone-plain");
    CHECK(rest(WEST, "POST", NULL, SUBSCRIPTION_PATH "/skip_all", "orders", "gone-plain") / 100 ==
          2);
    CHECK(first && !json_equal(first, backlog_start(WEST, "gone-plain")));
    time_pass(SECONDS(3));
    snapshot_take(WEST);
    unsubscribe(EAST, "gone-plain");
    if (overflows) tombstones_overflow();
    subscribe(EAST, "gone-plain", "");
    snapshot_start(WEST);
    CHECK(json_equal(first, backlog_start(WEST, "gone-plain")));
}

Test(sim_system, restores_a_subscription_does_not_get_the_position_of_its_predecessor) {
    script_check(subscription_created_again, WITHOUT_DEVICES, 0);
    overflows = true;
    script_check(subscription_created_again, WITHOUT_DEVICES, 0);
}

static void subscription_deleted_long_ago(void) {
    subscriptions_prepare();
    snapshot_take(WEST);
    unsubscribe(EAST, "gone-plain");
    tombstones_overflow();
    snapshot_start(WEST);
    CHECK(shows(WEST, STATUS_PATH, "gone-plain of persistent://" SPACE "/orders, which"));
    CHECK(!strstr(rest_text(), "stays of") && !strstr(rest_text(), "gone-replicated of"));
    unsubscribe(WEST, "gone-plain");
    CHECK(!shows(WEST, STATUS_PATH, "gone-plain"));
}

Test(sim_system, restores_a_standby_names_subscriptions_whose_tombstones_are_dropped) {
    script_check(subscription_deleted_long_ago, WITHOUT_DEVICES, 0);
}

// With a higher epoch, east would ignore the acknowledgements of west.
static void subscription_of_the_standby(void) {
    tombstones_overflow();
    subscribe(WEST, "of-the-standby", "?replicated=true");
    time_pass(SECONDS(10));
    CHECK(rest(EAST, "GET", NULL, TOPIC_PATH "/internalStats", "orders") == 200);
    const json_t *numbers = rest_json("cursors", "of-the-standby", "properties", NULL);
    CHECK(json_object_size(numbers) && !json_object_get(numbers, "geminga.group.epoch"));
}

Test(sim_system, restores_dropped_tombstones_raise_no_epoch_of_a_copy) {
    script_check(subscription_of_the_standby, WITHOUT_DEVICES, 0);
}

// KAFKA'S GROUPS

enum { DELETES = -1 };

static struct group_tool {
    struct kafka_process process;
    int64_t offset;  // DELETES: it deletes the group
    bool is_done;
} tool;

static void on_committed(struct channel *channel, const void *answer) {
    const struct proto_kafka_offset_commit_response *response = answer;
    tool.is_done = channel_accepts(channel, response->topics->partitions->error_code);
}

static void on_deleted(struct channel *channel, const void *answer) {
    const struct proto_kafka_delete_groups_response *response = answer;
    tool.is_done = channel_accepts(channel, response->results->error_code);
}

static void tool_advance(struct kafka_process *process) {
    struct channel *channel = &process->channels[GROUP_CHANNEL];
    struct rt_bytes name = rt_bytes_of(process->group);
    const struct proto_kafka_delete_groups_request deletion = {&name, 1};
    if (tool.is_done || !channel_is_ready(channel, 1)) return;
    if (tool.offset == DELETES)
        return channel_send(channel, &proto_kafka_delete_groups_api, 2, &deletion, on_deleted);
    channel_send(channel, &proto_kafka_offset_commit_api, 7,
                 sim_kafka_offset_commit(&process->arena, process->group,
                                         channel_partition(&process->channels[0]), tool.offset),
                 on_committed);
}

// Commits an offset of "orders".
static void group_change(unsigned region, const char *name, int64_t offset) {
    static struct kafka_host hosts[2];
    tool = (struct group_tool){{.region = region, .advance = tool_advance}, .offset = offset};
    snprintf(tool.process.group, sizeof(tool.process.group), "%s", name);
    process_start(&hosts[region], &tool.process);
    time_pass(SECONDS(10));
    CHECK(tool.is_done);
    process_kill(&hosts[region]);
}

static bool has_group(unsigned region, const char *name) {
    return shows(region, "/admin/v3/kafka/" SPACE "/groups", name);
}

static void group_deleted(void) {
    CHECK(takes_message(EAST));
    group_change(EAST, "gone", 1);
    group_change(EAST, "stays", 1);
    CHECK(has_group(WEST, "gone"));
    snapshot_take(WEST);
    group_change(EAST, "gone", DELETES);
    CHECK(!has_group(WEST, "gone"));
    tombstones_overflow();
    snapshot_start(WEST);
    CHECK(has_group(WEST, "stays") && !has_group(WEST, "gone") && !has_subscription(WEST, "gone"));
    group_change(EAST, "gone", 1);
    reconnect(EAST);
    CHECK(has_group(WEST, "gone"));
}

static void group_deleted_before_a_switch(void) {
    CHECK(takes_message(EAST));
    group_change(EAST, "gone", 1);
    snapshot_take(EAST);
    group_change(EAST, "gone", DELETES);
    switch_to(WEST);
    snapshot_start(EAST);
    CHECK(!has_group(EAST, "gone") && !has_group(WEST, "gone"));
}

Test(sim_system, restores_a_deleted_kafka_group_does_not_return_with_the_standby) {
    script_check(group_deleted, WITHOUT_DEVICES, WITH(KAFKA));
    script_check(group_deleted_before_a_switch, WITHOUT_DEVICES, WITH(KAFKA));
}

static void group_goes_on_in_the_standby(void) {
    CHECK(takes_message(EAST) && takes_message(EAST));
    group_change(EAST, "busy", 1);
    snapshot_take(WEST);
    group_change(EAST, "busy", DELETES);
    regions_separate(true);
    snapshot_start(WEST);
    group_change(WEST, "busy", 2);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    reconnect(EAST);
    CHECK(has_group(WEST, "busy"));
}

Test(sim_system, restores_a_tombstone_spares_a_kafka_group_that_has_committed_since) {
    script_check(group_goes_on_in_the_standby, WITHOUT_DEVICES, WITH(KAFKA));
}

static enum { GROUP_RESTS, GROUP_SKIPS_IN_EAST, GROUP_GOES_BACK_IN_WEST } group_move;

// East removes records that west's group has not consumed, while it does not know of the promotion.
static void group_trimmed_in_deposed_cluster(void) {
    CHECK(takes_message(EAST) && takes_message(EAST));
    group_change(EAST, "slow", group_move == GROUP_GOES_BACK_IN_WEST ? message_count : 1);
    regions_separate(true);
    CHECK(roles_request(WEST, "promote") == 200);
    if (group_move == GROUP_SKIPS_IN_EAST) group_change(EAST, "slow", message_count);
    if (group_move == GROUP_GOES_BACK_IN_WEST) group_change(WEST, "slow", 1);
    CHECK(rest(EAST, "DELETE", NULL, TOPIC_PATH "/truncate", "orders") / 100 == 2);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(WEST, "switch?to=east&timeout=2") == 503);
    CHECK(shows(WEST, STATUS_PATH, "a backlog that the standby lacks"));
    group_change(WEST, "slow", message_count);
    switch_to(EAST);
}

Test(sim_system, restores_a_switch_back_skips_no_records_that_a_deposed_cluster_has_trimmed) {
    for (group_move = GROUP_RESTS; group_move <= GROUP_GOES_BACK_IN_WEST; group_move++)
        script_check(group_trimmed_in_deposed_cluster, WITHOUT_DEVICES, WITH(KAFKA));
}

// A NEW STANDBY

// Kafka's compaction has replaced a part of the log that a subscription has not consumed.
Test(sim_system, restores_a_new_standby_gets_a_backlog_that_is_compacted) {
    struct plan plan = {
        .seed = 400361,
        .features = WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS) | WITH(COMPACTION) |
                    WITH(KAFKA) | WITH(KAFKA_COMPACTS),
        .traits = STANDBY,
        .steps = {{standby_act_find("reset a subscription"), WEST, 0, 711, .pause_ms = 1200},
                  {standby_act_find("consume by Kafka"), EAST, 1, 446, .pause_ms = 1200},
                  {standby_act_find("publish by Kafka, mostly in the active region"), EAST, 0, 186,
                   .pause_ms = 1200},
                  {standby_act_find("publish, mostly in the active region"), EAST, 0, 101,
                   .pause_ms = 1200},
                  {standby_act_find("install the standby anew"), EAST, 1, .number = 454}},
        .step_count = 5};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_NEW]);
}

// The time to live is removed after the reset, so the subscription keeps those messages.
Test(sim_system, restores_a_new_standby_gets_expired_messages_that_a_reset_brings_back) {
    struct plan plan = {
        .seed = 400595,
        .features =
            WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS) | WITH(TIME_TO_LIVE) | WITH(KAFKA),
        .traits = STANDBY,
        .steps = {{standby_act_find("set a time to live"), WEST, 1, .number = 948},
                  {standby_act_find("publish, mostly in the active region"), WEST, 0, 863,
                   .pause_ms = 3500},
                  {standby_act_find("switch the namespace"), WEST, 1, .number = 111},
                  {standby_act_find("switch the namespace"), WEST, 0, .number = 109},
                  {standby_act_find("switch the namespace"), WEST, 0, .number = 894},
                  {standby_act_find("install the standby anew"), EAST, 0, .number = 310},
                  {standby_act_find("publish by Kafka, mostly in the active region"), EAST, 0,
                   .number = 113},
                  {standby_act_find("reset the subscription that travels"), WEST, 0,
                   .number = 554}},
        .step_count = 8};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_NEW]);
}

// The switch follows the refill at once, and the settings of the jobs wait for their subscription.
Test(sim_system, restores_a_new_standby_gets_retry_counts_after_their_settings) {
    static char text[] =
        "seed 400909:\n"
        "  features: a standby, partitions, retention, replication, replicated subscriptions, "
        "spare bookies, nng, queues, half messages\n"
        "   1. west: switch the namespace (orders-eu, number 715)\n"
        "   2. east: prepare, mostly in the active region (orders, number 910), wait 3500 ms\n"
        "   3. east: consume (orders, number 573), wait 3500 ms\n"
        "   4. east: the metadata lose power (for 30000 ms, number 403)\n"
        "   5. east: install the standby anew (orders, number 456), wait 2500 ms\n"
        "   6. east: switch the namespace (orders, number 956)\n"
        "   7. west: consume all on every subscription (orders, number 857)\n"
        "   8. east: publish, mostly in the active region (orders-eu, number 121), wait 3500 ms\n"
        "   9. west: publish, mostly in the active region (orders-eu, number 192), wait 30 ms\n"
        "  10. east: drain a bookie and switch it off (orders, number 676)\n"
        "  11. west: install the standby anew (orders, number 542)\n"
        "  12. west: publish, mostly in the active region (orders, number 693)\n";
    struct plan plan;
    FILE *file = fmemopen(text, strlen(text), "r");
    standby_plan_read(&plan, file);
    fclose(file);
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_RETRY]);
}
