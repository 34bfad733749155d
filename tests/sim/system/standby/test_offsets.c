// Fixed plans and scripts for Kafka's offsets and groups in both regions.
#include <criterion/criterion.h>

#include "broker/parts/trends/stalls.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/consumers.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/kafka/producers.h"
#include "tests/sim/system/standby/script.h"

static struct step step_of(const char *act, unsigned region, unsigned number, unsigned pause_ms) {
    return (struct step){standby_act_find(act), region, 0, number, .pause_ms = pause_ms};
}

static void plan_check(uint64_t seed, uint64_t features, const struct step *steps, unsigned count) {
    struct plan plan = {.seed = seed,
                        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(KAFKA) | features,
                        .traits = STANDBY,
                        .step_count = count};
    memcpy(plan.steps, steps, count * sizeof(*steps));
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_OFFSET]);
}

// The time to live moves the replicator's cursor while the regions are apart. The switch at the end
// of the run then makes the standby give out the next offsets.
Test(sim_system, offsets_of_messages_that_expired_unsent_are_not_used_again) {
    const struct step steps[] = {
        step_of("promote the standby during an outage", EAST, 35, 300),
        step_of("set a time to live", WEST, 538, 0),
        step_of("publish by Kafka, mostly in the active region", WEST, 248, 3500)};
    plan_check(400058, WITH(TIME_TO_LIVE), steps, COUNT_OF(steps));
}

// The new standby knows of the first promotion, but has none of the messages behind its leap.
Test(sim_system, offsets_of_a_promotion_during_a_refill_lie_behind_earlier_leaps) {
    struct step steps[] = {step_of("lose the active region, and restore it", EAST, 565, 0),
                           step_of("install the standby anew", EAST, 649, 0),
                           step_of("promote the standby during an outage", EAST, 861, 0),
                           step_of("publish, mostly in the active region", WEST, 88, 0)};
    steps[2].topic = 1;
    plan_check(400175, 0, steps, COUNT_OF(steps));
}

// East's open transaction times out when east is the standby, between two of west's messages.
Test(sim_system, offsets_stay_equal_when_a_transaction_ends_in_the_standby) {
    const struct act *publish = standby_act_find("publish by Kafka, mostly in the active region");
    struct plan plan = {
        .seed = 8,
        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(TRANSACTIONS) | WITH(KAFKA),
        .traits = STANDBY,
        .steps = {{standby_act_find("transact, mostly in the active region"), EAST, .number = 1},
                  {standby_act_find("promote the region"), WEST, .number = 1},
                  {publish, WEST, .number = 248, .pause_ms = 6000},
                  {publish, WEST, .number = 248, .pause_ms = 300}},
        .step_count = 4};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_OFFSET]);
}

// SCRIPTS. The model's rules of offsets and commits hold in them.

enum { ROUNDS = 6, RETURN_S = 15 };
enum { PURGE_S = 5 };  // a consumer's last purge can wait behind a fetch of 3 s

static void records_publish(unsigned region) {
    for (unsigned i = 0; i < ROUNDS; i++) idempotent_publish(region, 0, i);
    standby_note_messages();
    time_pass(SECONDS(3));
    CHECK(messages[message_count - 1].state == CONFIRMED);
}

static void switch_note(unsigned to) {
    standby_note_attempt(to);
    CHECK(roles_request(to, to == EAST ? "switch?to=east" : "switch?to=west") == 200);
    standby_note_switch(to);
}

static void promote_with_tail(void) {
    regions_separate(true);
    records_publish(EAST);
    clients_stop(EAST, 0);
    CHECK(standby_promote(WEST));
}

static void topic_replace(unsigned region) {
    act_find("delete the topic and create it again")
        ->run(&(struct step){.region = region, .number = 1});
}

static void promoted_without_topic(void) {
    promote_with_tail();
    topic_replace(WEST);
    records_publish(WEST);
}

Test(sim_system, offsets_leap_in_a_topic_that_the_promoted_cluster_has_not_got) {
    script_check(promoted_without_topic, WITHOUT_DEVICES, WITH(KAFKA));
}

// West publishes nothing, and east forgets the end of its tail.
static void leap_handed_over(void) {
    records_publish(EAST);
    promote_with_tail();
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    regions_separate(true);
    topic_replace(EAST);
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    switch_note(EAST);
    records_publish(EAST);
}

static void created_after_switch(void) {
    CHECK(standby_promote(WEST));
    time_pass(SECONDS(RETURN_S));
    switch_note(EAST);
    regions_separate(true);
    for (unsigned r = 0; r < 2; r++) topic_replace(r);
    regions_separate(false);
    records_publish(EAST);
    CHECK(offsets_end(&(struct channel){.process = &(struct kafka_process){.region = EAST}}) ==
          message_count);
}

Test(sim_system, offsets_begin_at_0_again_after_the_switch_that_follows_a_promotion) {
    script_check(created_after_switch, WITHOUT_DEVICES, WITH(KAFKA));
}

Test(sim_system, offsets_leap_after_a_switch_if_no_message_has_since_the_promotion) {
    script_check(leap_handed_over, WITHOUT_DEVICES, WITH(KAFKA));
}

static const struct audience_place east_member = {EAST, 0, KAFKA_MEMBER};
static const struct audience_place west_member = {WEST, 0, KAFKA_MEMBER};

// A member that starts compares the group's offset with its last commit.
static void member_restart(struct audience_place place) {
    kafka_consumer_kill(place);
    time_pass(SECONDS(RETURN_S));
    kafka_consumer_grant(place, ALL_MESSAGES);
    time_pass(SECONDS(3));
}

// The promotion puts east's group back, which has to wait for its member.
static void commit_after_promotion(void) {
    records_publish(EAST);
    kafka_consumer_grant(east_member, 1);
    time_pass(SECONDS(3));
    regions_separate(true);
    records_publish(EAST);
    CHECK(standby_promote(WEST));
    kafka_consumer_grant(east_member, 1);
    time_pass(SECONDS(1));
    regions_separate(false);
    time_pass(SECONDS(6));
    switch_note(EAST);
    switch_note(WEST);
    records_publish(WEST);
    kafka_consumer_grant(east_member, ALL_MESSAGES);
    time_pass(SECONDS(2 * RETURN_S));
    switch_note(EAST);
    member_restart(east_member);
}

Test(sim_system, offsets_that_a_member_commits_outlast_an_earlier_promotion) {
    script_check(commit_after_promotion, WITHOUT_DEVICES, WITH(KAFKA));
}

static bool group_is_stuck(unsigned region) {
    CHECK(rest(region, "GET", NULL, TOPIC_PATH "/stats", "orders") == 200);
    CHECK(strstr(rest_text(), "readers-orders-east-0"));
    return strstr(rest_text(), "\"blockedReason\":\"kafkaGroup\"");
}

static void group_stops(void) {
    records_publish(EAST);
    kafka_consumer_grant(east_member, 1);
    time_pass(SECONDS(3));
    records_publish(EAST);
    time_pass(SECONDS(BROKER_COMMIT_STALL_S + RECOVERY_S));
    CHECK(group_is_stuck(EAST));
    CHECK(!group_is_stuck(WEST));
}

Test(sim_system, offsets_of_a_group_wait_for_no_commit_on_the_standby) {
    script_check(group_stops, WITHOUT_DEVICES, WITH(KAFKA));
}

// East's only snapshot in front of the group is older than the refill, so west does not take it.
static void group_before_refill(void) {
    const struct audience_place roamer = roamer_place(0);
    consumer_grant(roamer, ALL_MESSAGES);
    records_publish(EAST);
    records_publish(EAST);
    consumer_stop(roamer);
    switch_note(WEST);
    kafka_consumer_grant(west_member, ALL_MESSAGES);
    time_pass(SECONDS(3));
    kafka_consumer_kill(west_member);
    CHECK(backup_take(EAST));
    records_publish(WEST);
    backup_start(EAST);
    adopt(EAST);
    consumer_grant(roamer, 0);  // makes east look for the snapshot
    time_pass(SECONDS(3));
    CHECK(standby_promote(EAST));
    time_pass(SECONDS(RETURN_S));
    switch_note(WEST);
    messages[0].in[WEST].fates[KAFKA_MEMBER].has_come = false;
    member_restart(west_member);
    CHECK(!messages[0].in[WEST].fates[KAFKA_MEMBER].has_come);
}

Test(sim_system, offsets_of_a_group_come_back_from_a_cluster_that_was_refilled) {
    script_check(group_before_refill, WITHOUT_DEVICES,
                 WITH(KAFKA) | WITH(REPLICATED_SUBSCRIPTIONS));
}

static void deletion_in_standby(void) {
    const struct audience_place reader = {EAST, 0, KAFKA_READER};
    records_publish(EAST);
    regions_separate(true);
    kafka_consumer_grant(west_member, ALL_MESSAGES);
    time_pass(SECONDS(PURGE_S));
    CHECK(run.verdict->kafka_reached[KAFKA_PURGE]);
    standby_note_end();
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable?force=true") == 200);
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    kafka_consumer_grant(reader, ALL_MESSAGES);
    time_pass(SECONDS(3));
    CHECK(messages[0].in[EAST].fates[KAFKA_READER].has_come);
}

Test(sim_system, offsets_that_a_standby_has_deleted_stay_in_the_other_cluster_after_the_mode) {
    script_check(deletion_in_standby, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
}

static void deletion_in_deposed_cluster(void) {
    const struct audience_place reader = {EAST, 0, KAFKA_READER};
    records_publish(EAST);
    regions_separate(true);
    CHECK(standby_promote(WEST));
    kafka_consumer_grant((struct audience_place){EAST, 0, KAFKA_MEMBER}, ALL_MESSAGES);
    time_pass(SECONDS(PURGE_S));
    CHECK(run.verdict->kafka_reached[KAFKA_PURGE]);
    clients_stop(EAST, 0);
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    CHECK(shows(WEST, STATUS_PATH, "the standby has deleted records"));
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    CHECK(roles_request(WEST, "switch?to=east&timeout=8") == 503);
    CHECK(strstr(rest_text(), "the standby has deleted records"));
    standby_note_passive(EAST);
    roles_learn();
    time_pass(SECONDS(1));
    standby_topic_delete(&(struct step){.region = WEST, .number = 1});
    time_pass(SECONDS(RETURN_S));
    switch_note(EAST);
    kafka_consumer_grant(reader, ALL_MESSAGES);
    time_pass(SECONDS(3));
    CHECK(messages[0].in[EAST].fates[KAFKA_READER].has_come);
}

Test(sim_system, offsets_that_a_deposed_cluster_has_deleted_hold_a_switch_back_up) {
    script_check(deletion_in_deposed_cluster, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
}

// East's group has committed the offset behind an aborted transaction, which west lacks.
Test(sim_system, offsets_behind_aborted_records_do_not_fall_with_a_promotion) {
    static char text[] =
        "seed 3000062:\n"
        "  features: a standby, replication, replicated subscriptions, a proxy, Kafka, Kafka's "
        "transactions\n"
        "   1. east: publish, mostly in the active region (orders, number 711)\n"
        "   2. east: transact by Kafka, mostly in the active region (orders, number 289)\n"
        "   3. west: transact by Kafka, mostly in the active region (orders, number 254)\n"
        "   4. west: publish, mostly in the active region (orders, number 640), wait 3500 ms\n"
        "   5. west: promote the standby during an outage (orders, number 436), faults for 1 ms\n"
        "   6. east: consume by Kafka (orders-eu, number 215), wait 1200 ms\n";
    text_check(text);
}

// A GROUP WITHOUT MEMBERS, and records that only the standby has deleted

static struct {
    struct kafka_host host;
    struct kafka_process process;
    int64_t offset;
    bool is_done;
} tool;

static void on_tool_committed(struct channel *channel, const void *answer) {
    const struct proto_kafka_offset_commit_response *response = answer;
    tool.is_done = channel_accepts(channel, response->topics->partitions->error_code);
}

static void on_tool_fetched(struct channel *channel, const void *answer) {
    const struct proto_kafka_offset_fetch_response *response = answer;
    tool.is_done = channel_accepts(channel, response->error_code) &&
                   channel_accepts(channel, response->topics->partitions->error_code);
    if (tool.is_done) tool.offset = response->topics->partitions->committed_offset;
}

static void tool_advance(struct kafka_process *process) {
    struct channel *channel = &process->channels[GROUP_CHANNEL];
    if (tool.is_done || !channel_is_ready(channel, 1)) return;
    if (tool.offset < 0) return commit_fetch(process, 0, on_tool_fetched);
    channel_send(channel, &proto_kafka_offset_commit_api, 7,
                 sim_kafka_offset_commit(&process->arena, process->group,
                                         channel_partition(&process->channels[0]), tool.offset),
                 on_tool_committed);
}

enum { FETCH = -1 };

// Commits the offset, or fetches one. Returns the group's.
static int64_t tool_run(unsigned region, int64_t offset) {
    tool.is_done = false;
    tool.offset = offset;
    tool.process = (struct kafka_process){region, .advance = tool_advance, .group = "laggard"};
    process_start(&tool.host, &tool.process);
    CHECK(flag_await(&tool.is_done, SECONDS(RECOVERY_S)));
    process_kill(&tool.host);
    return tool.offset;
}

static void standby_purge(void) {
    records_publish(EAST);
    kafka_consumer_grant(west_member, ALL_MESSAGES);
    time_pass(SECONDS(PURGE_S));
    CHECK(run.verdict->kafka_reached[KAFKA_PURGE]);
    kafka_consumer_kill(west_member);
    records_publish(EAST);
}

static void commit_below_start(void) {
    standby_purge();
    (void)tool_run(WEST, 1);
    time_pass(SECONDS(RETURN_S));
    CHECK(tool_run(EAST, FETCH) == 1);
}

Test(sim_system, offsets_below_the_log_start_pass_no_record_in_the_other_cluster) {
    script_check(commit_below_start, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
}

static const char *const audits[] = {"reset", "plain", "replicated", "called"};
static const char *audit;
static bool has_first;

static void audit_take(struct audience_place place, struct rt_bytes data) {
    has_first |= oracle_identify(place, data) == messages;
}

static void audit_read(void) {
    reader_start((struct audience_place){WEST, 0, READER}, "persistent://" SPACE "/orders", audit,
                 audit_take);
    time_pass(SECONDS(5));
}

// The names go in front of the replicator's backlog, and the states wait behind it. West hears of
// the last subscription only after its promotion.
static void promoted_with_names_alone(void) {
    subscribe(EAST, "reset", "");
    standby_purge();
    rest_insist(EAST, "POST", "{\"dispatchThrottlingRateInMsg\":1,\"ratePeriodInSecond\":60}",
                TOPIC_PATH "/replicatorDispatchRate", "orders");
    time_pass(SECONDS(3));
    for (unsigned i = 0; i < 3; i++) records_publish(EAST);
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/resetcursor/1", "orders", "reset");
    subscribe(EAST, "plain", "");
    subscribe(EAST, "replicated", "?replicated=true");
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    records_publish(EAST);
    CHECK(shows(WEST, "/admin/v2/persistent/" SPACE "/orders/subscriptions", "plain"));
    regions_separate(true);
    subscribe(EAST, "called", "");
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "orders");
    clients_stop(EAST, 0);
    CHECK(standby_promote(WEST));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    audit_read();
    if (!has_first) rule_broken("the script", "%s has skipped the first record", audit);
}

Test(sim_system, offsets_that_only_the_standby_has_deleted_reach_a_copy_without_its_state) {
    for (size_t i = 0; i < COUNT_OF(audits); i++) {
        audit = audits[i];
        script_check(promoted_with_names_alone, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
    }
}

static void promoted_with_the_state(void) {
    subscribe(EAST, "keeper", "");
    records_publish(EAST);
    kafka_consumer_grant(east_member, ALL_MESSAGES);
    time_pass(SECONDS(RETURN_S));
    subscribe(EAST, audit = "plain", "");
    time_pass(SECONDS(3));
    promote_with_tail();
    audit_read();
    CHECK(!has_first);
}

Test(sim_system, offsets_that_both_clusters_have_deleted_do_not_reach_a_later_copy) {
    script_check(promoted_with_the_state, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
}

// West commits its log start in place of east's offset, and is killed at once.
static void arrival_before_crash(void) {
    subscribe(WEST, "keeper", "");
    standby_purge();
    (void)tool_run(EAST, 1);
    time_pass(SECONDS(RETURN_S));
    const int64_t former = tool_run(WEST, FETCH);
    standby_purge();
    (void)tool_run(EAST, former);
    while (tool_run(WEST, FETCH) == former) CHECK(now_ns() < SECONDS(10 * RECOVERY_S));
    snapshot_take(WEST);
    CHECK(tool_run(WEST, FETCH) > former);
    time_pass(SECONDS(RETURN_S));
    CHECK(tool_run(EAST, FETCH) == former);
}

Test(sim_system, offsets_that_have_arrived_are_not_taken_for_commits_after_a_crash) {
    script_check(arrival_before_crash, WITHOUT_DEVICES, WITH(KAFKA) | WITH(KAFKA_PURGES));
}

// A GROUP WHOSE POSITION IS TRIMMED, and whose records are still in the compacted ledger

enum { NEW_RECORDS = 1000 };  // a step: the group consumes records from after the promotion

static const struct trimming {
    bool is_trimmed[2];
    int64_t step[2];  // how far the group moves in each region while they are apart
    bool keeps;       // east's group is not rewound
} trimmings[] = {{{[WEST] = true}, .keeps = true},
                 {{[EAST] = true}, .keeps = true},
                 {{true, true}, .keeps = true},
                 {{[WEST] = true}, {[EAST] = 2, [WEST] = NEW_RECORDS}, .keeps = true},
                 {{[WEST] = true}, {[EAST] = 2}, .keeps = false},
                 {{[WEST] = true}, {[WEST] = -4}, .keeps = false}},
  *trimming;

static void log_trim(unsigned region) {
    rest_insist(region, "POST", "1", TOPIC_PATH "/messageTTL?messageTTL=1", "orders");
    rest_insist(region, "PUT", NULL, TOPIC_PATH "/compaction", "orders");
    time_pass(SECONDS(RETURN_S));
    rest_insist(region, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    (void)tool_run(region, FETCH);
    time_pass(SECONDS(RETURN_S));
}

static void promoted_with_trimmed_position(void) {
    const int64_t *step = trimming->step;
    records_publish(EAST);
    const int64_t common = message_count;
    if (step[EAST] || step[WEST]) records_publish(EAST);
    (void)tool_run(EAST, common);
    time_pass(SECONDS(RETURN_S));
    regions_separate(true);
    const int64_t former = tool_run(EAST, common + step[EAST]);
    clients_stop(EAST, 0);
    CHECK(standby_promote(WEST));
    if (step[WEST] == NEW_RECORDS) records_publish(WEST);
    const struct channel west = {.process = &(struct kafka_process){.region = WEST}};
    const int64_t promoted =
        tool_run(WEST, step[WEST] == NEW_RECORDS ? offsets_end(&west) - 1 : common + step[WEST]);
    for (unsigned r = 0; r < 2; r++) {
        if (trimming->is_trimmed[r]) log_trim(r);
    }
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    switch_note(EAST);
    const int64_t offset = tool_run(EAST, FETCH);
    if (trimming->keeps) CHECK(offset >= former);
    // Without later records the group may pass the markers up to the leap.
    if (step[EAST] || step[WEST]) CHECK(offset <= promoted);
}

Test(sim_system, offsets_of_a_former_cluster_do_not_fall_to_the_start_of_a_trimmed_log) {
    for (trimming = trimmings; trimming < trimmings + COUNT_OF(trimmings); trimming++) {
        script_check_without_retention(promoted_with_trimmed_position, WITHOUT_DEVICES,
                                       WITH(KAFKA) | WITH(COMPACTION) | WITH(KAFKA_COMPACTS) |
                                           WITH(TIME_TO_LIVE));
    }
}

// THE PROMOTED CLUSTER DOES NOT KNOW THAT THE TOPIC HAS OFFSETS

#define PROPERTIES_PATH "/admin/v2/persistent/" SPACE "/orders/properties"

Test(sim_system, offsets_are_equal_if_a_new_standby_is_promoted_before_the_properties_arrive) {
    static char text[] =
        "seed 7005164:\n"
        "  features: a standby, a distance, deduplication, replication, replicated subscriptions, "
        "Kafka\n"
        "   1. west: switch the namespace (orders, number 716), faults for 1000 ms\n"
        "   2. west: install the standby anew (orders, number 76), faults for 1000 ms\n"
        "   3. east: lose the active region, and restore it (orders, number 364), faults for 3000 "
        "ms\n";
    text_check(text);
}

static void pulsar_publish(unsigned region) {
    for (unsigned i = 0; i < ROUNDS; i++) producer_publish(region, 0, i, false);
    standby_note_messages();
    time_pass(SECONDS(3));
    CHECK(messages[message_count - 1].state == CONFIRMED);
}

static void records_read(unsigned region) {
    kafka_consumer_grant((struct audience_place){region, 0, KAFKA_READER}, ALL_MESSAGES);
    time_pass(SECONDS(5));
    CHECK(messages[message_count - 1].in[region].fates[KAFKA_READER].has_come);
}

static void on_start_listed(struct channel *channel, const void *answer) {
    const struct proto_kafka_list_offsets_response *response = answer;
    tool.is_done = channel_accepts(channel, response->topics->partitions->error_code);
    tool.offset = response->topics->partitions->offset;
}

static void start_list(struct kafka_process *process) {
    struct channel *channel = &process->channels[0];
    if (tool.is_done || !channel_is_ready(channel, 1)) return;
    channel_send(
        channel, &proto_kafka_list_offsets_api, 7,
        sim_kafka_list_offsets(&process->arena, channel_partition(channel), SIM_KAFKA_EARLIEST),
        on_start_listed);
}

static int64_t log_start_of(unsigned region) {
    tool.is_done = false;
    tool.process = (struct kafka_process){region, .advance = start_list};
    process_start(&tool.host, &tool.process);
    CHECK(flag_await(&tool.is_done, SECONDS(RECOVERY_S)));
    process_kill(&tool.host);
    return tool.offset;
}

static void promote_without_offsets(void) {
    records_publish(EAST);
    records_read(EAST);
    promote_with_tail();
    topic_replace(WEST);
    pulsar_publish(WEST);
    CHECK(!shows(WEST, PROPERTIES_PATH, "geminga.offsets"));
}

// West's replicator is the first to connect, so no property has told west of the offsets.
static void standby_has_offsets(void) {
    promote_without_offsets();
    way_block(EAST, true);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    way_block(EAST, false);
    time_pass(SECONDS(RECOVERY_S));
    records_read(WEST);
    records_read(EAST);
}

Test(sim_system, offsets_of_a_standby_make_the_promoted_cluster_count_before_it_sends) {
    script_check(standby_has_offsets, WITHOUT_DEVICES, WITH(KAFKA) | WITH(DEDUPLICATION));
}

static void counted_in_outage(void) {
    promote_without_offsets();
    records_read(WEST);
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    CHECK(log_start_of(WEST) == 0);  // a consumer with an offset of east is not reset
    records_publish(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    records_read(WEST);
    records_read(EAST);
}

Test(sim_system, offsets_leap_for_messages_that_a_promoted_cluster_counts_later) {
    script_check(counted_in_outage, WITHOUT_DEVICES, WITH(KAFKA) | WITH(DEDUPLICATION));
}

static void promote_with_pulsar_only(void) {
    regions_separate(true);
    for (unsigned r = 0; r < 2; r++) topic_replace(r);
    regions_separate(false);
    time_pass(SECONDS(RETURN_S));
    pulsar_publish(EAST);
    clients_stop(EAST, 0);
    CHECK(standby_promote(WEST));
    time_pass(SECONDS(RETURN_S));
    pulsar_publish(WEST);
    CHECK(!shows(WEST, PROPERTIES_PATH, "geminga.offsets"));
}

// Both regions count the first two parts by themselves.
static void counted_in_both(void) {
    promote_with_pulsar_only();
    regions_separate(true);
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    pulsar_publish(WEST);
    records_read(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    records_read(EAST);
}

Test(sim_system, offsets_do_not_leap_for_messages_that_the_standby_has_got_without_them) {
    script_check(counted_in_both, WITHOUT_DEVICES, WITH(KAFKA) | WITH(DEDUPLICATION));
}

// A topic with a compacted ledger is counted backwards, like a large one.
static void compacted_with_unsent_end(void) {
    promote_with_pulsar_only();
    act_find("compact")->run(&(struct step){.region = WEST});
    time_pass(SECONDS(RETURN_S));
    regions_separate(true);
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    pulsar_publish(WEST);
}

static void end_check_is_at_leap(void) {
    const int64_t end =
        offsets_end(&(struct channel){.process = &(struct kafka_process){.region = WEST}});
    CHECK(end > INT64_C(1) << 42 && end % (1 << 20) == 0);
}

static void counted_backwards(void) {
    compacted_with_unsent_end();
    records_read(WEST);
    end_check_is_at_leap();
}

Test(sim_system, offsets_that_are_counted_backwards_end_at_the_leap) {
    script_check(counted_backwards, WITHOUT_DEVICES, WITH(KAFKA) | WITH(COMPACTION));
}

// The properties of a partitioned topic change without a load of its partitions.
static void counted_at_load(void) {
    compacted_with_unsent_end();
    clients_stop(WEST, 0);
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    rest_insist(WEST, "PUT", "{\"kafka.retention.ms\":\"-1\"}", TOPIC_PATH "/properties", "orders");
    records_read(WEST);
    end_check_is_at_leap();
}

Test(sim_system, offsets_end_at_the_leap_if_a_partition_learns_of_them_when_it_loads) {
    enum { ORDERS_HAS_PARTITIONS = 2 * TOPICS };  // a seed
    script_check(counted_at_load, ORDERS_HAS_PARTITIONS,
                 WITH(KAFKA) | WITH(COMPACTION) | WITH(PARTITIONS));
}
