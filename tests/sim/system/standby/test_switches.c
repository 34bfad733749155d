// Planned switches, and the brokers' rounds over the standby records.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/standby/script.h"

#define TOPICS_PATH "/admin/v2/persistent/" SPACE

static json_int_t record_number(unsigned region, const char *space, const char *member) {
    CHECK(rest(region, "GET", NULL, "/admin/v2/namespaces/%s/standby", space) == 200);
    return json_integer_value(rest_json(member, NULL));
}

// A check asks each of its many bundles in turn.
static void space_add(const char *space) {
    for (unsigned r = 0; r < 2; r++) {
        rest_insist(r, "PUT", "{\"bundles\":{\"numBundles\":32}}", "/admin/v2/namespaces/%s",
                    space);
        rest_insist(r, "POST", "[\"east\",\"west\"]", "/admin/v2/namespaces/%s/replication", space);
    }
    rest_insist(EAST, "POST", NULL, "/admin/v2/namespaces/%s/standby/enable?to=east", space);
}

static void metadata_slow_down(unsigned region, unsigned delay_ms) {
    const struct rt_sim_link slow = {.latency_min_ns = MILLISECONDS(delay_ms),
                                     .latency_max_ns = MILLISECONDS(delay_ms)};
    for (unsigned i = 0; i < region_member_count(); i++)
        rt_sim_link_set(run.sim, region_broker(region, 0), region_member(region, i), &slow);
}

// SWITCHES

static void checks_outlast_a_beat(void) {
    space_add("shop/wide");
    metadata_slow_down(WEST, 50);
    const uint64_t began_ns = now_ns();
    CHECK(rest(WEST, "GET", NULL, "/admin/v2/namespaces/shop/wide/standby/check?check=sent") ==
          200);
    CHECK(now_ns() - began_ns > SECONDS(7));
    CHECK(rest(EAST, "POST", NULL,
               "/admin/v2/namespaces/shop/wide/standby/switch?to=west&timeout=50") == 200);
}

Test(sim_system, switches_end_although_their_checks_take_longer_than_a_beat) {
    script_check(checks_outlast_a_beat, WITHOUT_DEVICES, 0);
}

// Calls go to the two brokers in turn. The one without the bundle needs no redirect from itself.
static void checks_without_own_port(void) {
    const struct rt_sim_link broken = {.reset_per_million = 1000000};
    unsigned passed = 0;
    rest_insist(EAST, "PUT", "{\"bundles\":{\"numBundles\":1}}", "/admin/v2/namespaces/shop/one");
    rest_insist(EAST, "PUT", NULL, "/admin/v2/persistent/shop/one/t");
    rest_insist(EAST, "GET", NULL, "/lookup/v2/topic/persistent/shop/one/t");
    for (unsigned i = 0; i < 2; i++)
        rt_sim_link_set(run.sim, region_broker(EAST, i), region_broker(EAST, i), &broken);
    for (unsigned i = 0; i < 2; i++)
        passed +=
            !shows(EAST, "/admin/v2/namespaces/shop/one/standby/check?check=open", "objection");
    CHECK(passed >= 1);
}

Test(sim_system, switches_ask_the_owner_of_a_bundle_directly) {
    script_check(checks_without_own_port, WITHOUT_DEVICES, WITH(TWO_BROKERS));
}

// While objects are missing a part of a report is dropped, so the next request is not confirmed.
Test(sim_system, switches_pause_briefly_after_a_report_was_dropped) {
    char text[] =
        "seed 8201718:\n"
        "  features: production's shape, authorization, a standby, a distance, partitions, "
        "schemas, "
        "retention, compaction, offload, replication, replicated subscriptions, two brokers, state "
        "machines, a proxy\n"
        "1. east: back up the standby, and restore it (orders, number 805), faults for 1000 ms\n"
        "2. east: switch the namespace (orders-eu, number 410), faults for 1000 ms, wait 100 ms\n"
        "3. east: write a last value, mostly in the active region (orders, number 136), wait 3500 "
        "ms\n"
        "4. west: back up the running region (orders, number 185)\n"
        "5. west: back up the standby, and restore it (orders, number 301), faults for 100 ms, "
        "wait 10 ms\n"
        "6. east: promote the standby during an outage (orders, number 972), faults for 8000 ms, "
        "wait 1 ms\n"
        "7. east: interrupt a switch by a fault (orders, number 688), faults for 8000 ms\n"
        "8. west: back up the standby, and restore it (orders, number 910), faults for 3000 ms\n"
        "9. west: objects are missing (for 30000 ms, number 772)\n"
        "10. east: switch the namespace (orders, number 474), faults for 100 ms\n"
        "11. east: objects are missing (for 1 ms, number 812)\n"
        "12. west: switch the namespace (orders-eu, number 2), faults for 30000 ms\n";
    text_check(text);
}

static struct {
    struct rt_sim_check begin;
    struct rt_sim_event end;
    bool has_begun;
} outage;

static void outage_end(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    rt_sim_heal_all(sim);
}

static void outage_begin(struct rt_sim_check *check, struct rt_sim *sim) {
    (void)check;
    if (outage.has_begun || !log_has_awaited()) return;
    outage.has_begun = true;
    for (unsigned i = 0; i < region_member_count(); i++) {
        rt_sim_cut(sim, region_member(WEST, i), region_broker(WEST, 1));
        rt_sim_reset_connections(sim, region_member(WEST, i), region_broker(WEST, 1));
    }
    outage.end = (struct rt_sim_event){outage_end, "repair"};
    rt_sim_schedule(sim, &outage.end, SECONDS(20));
}

// West's second broker loses its metadata service at the moment at which east hands over.
static void switch_with_outage(unsigned timeout_s) {
    CHECK(takes_message(EAST));
    log_await("the standby record has changed namespace=" SPACE " active=west");
    outage.begin.check = outage_begin;
    rt_sim_add_check(run.sim, &outage.begin);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&timeout=%u", timeout_s) == 200);
}

static void outage_ends_in_time(void) {
    switch_with_outage(60);
    CHECK(!rest_json("objection", NULL));
    CHECK(takes_message(WEST));
}

static void outage_outlasts_the_timeout(void) {
    switch_with_outage(3);
    CHECK(rest_json("objection", NULL));
    rest_insist(WEST, "POST", NULL, STANDBY_PATH "/switch?to=west");
    CHECK(!rest_json("objection", NULL));
    CHECK(takes_message(WEST));
}

Test(sim_system, switches_wait_for_a_broker_that_misses_the_record_or_say_so) {
    script_check(outage_ends_in_time, 2, WITH(TWO_BROKERS));
    script_check(outage_outlasts_the_timeout, 2, WITH(TWO_BROKERS));
}

static void outage_at_the_end_of_the_mode(void) {
    CHECK(takes_message(EAST));
    log_await("the standby record has changed namespace=" SPACE " active=");
    outage.begin.check = outage_begin;
    rt_sim_add_check(run.sim, &outage.begin);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable?timeout=0") == 400);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable?timeout=1") == 200);
    CHECK(rest_json("objection", NULL));
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable?timeout=60") == 200);
    CHECK(!rest_json("objection", NULL));
    CHECK(takes_message(WEST));
}

Test(sim_system, switches_off_wait_for_a_broker_that_misses_the_record_or_say_so) {
    script_check(outage_at_the_end_of_the_mode, 2, WITH(TWO_BROKERS));
}

// A consumer that asks for replication leaves such a subscription if it ends before it has joined.
static void plain_namesake_in_the_standby(void) {
    subscribe(WEST, "namesake", "");
    subscribe(EAST, "namesake", "?replicated=true");
    switch_to(WEST);
    time_pass(SECONDS(3));
    switch_to(EAST);
    CHECK(!shows(EAST, STATUS_PATH, "namesake") && !shows(WEST, STATUS_PATH, "namesake"));
}

Test(sim_system, switches_keep_a_subscription_replicated_that_the_standby_had_before) {
    script_check(plain_namesake_in_the_standby, WITHOUT_DEVICES, 0);
}

static bool standby_passes(const char *check) {
    CHECK(rest(WEST, "GET", NULL, STANDBY_PATH "/check?check=%s", check) == 200);
    return !rest_json("objection", NULL);
}

// The first check is that of `region standby --active`, and the second one that of a switch.
static void checks_take_turns(void) {
    subscribe(EAST, "travels", "");
    time_pass(SECONDS(3));
    bool have_passed = false;
    for (unsigned i = 0; i < 50 && !have_passed; i++) {
        have_passed = standby_passes("told");
        have_passed &= standby_passes("settled");
    }
    CHECK(have_passed);
}

Test(sim_system, switches_end_while_the_mode_is_turned_on_again) {
    script_check(checks_take_turns, WITHOUT_DEVICES, 0);
}

// West gets its own message again under a position of east, and has higher ledger ids afterwards.
// The snapshot of east is from before that.
static void snapshot_from_before_a_refill(void) {
    subscribe(EAST, "keeps", "");
    switch_to(WEST);
    CHECK(takes_message(WEST));
    switch_to(EAST);
    snapshot_take(EAST);
    CHECK(rest(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders") / 100 == 2);
    time_pass(SECONDS(15));
    switch_to(WEST);
    CHECK(takes_message(WEST));
    log_await("the active cluster lacks messages, which count as unsent topic=persistent://" SPACE
              "/orders ");
    snapshot_start(EAST);
    CHECK(log_has_awaited());
    switch_to(EAST);
    switch_to(WEST);
}

// East's backup has none of the messages that west loses, so east needs no claim for its refill.
static void backup_from_before_the_lost_messages(void) {
    switch_to(WEST);
    CHECK(takes_message(WEST));
    CHECK(backup_take(EAST));
    snapshot_take(WEST);
    CHECK(takes_message(WEST));
    switch_to(EAST);
    snapshot_start(WEST);
    switch_to(WEST);
    CHECK(takes_message(WEST));
    log_await("the standby has all messages again topic=persistent://" SPACE
              "/orders cluster=east");
    backup_start(EAST);
    CHECK(log_has_awaited());
}

Test(sim_system, switches_follow_a_restore_that_has_forgotten_a_refill) {
    script_check(snapshot_from_before_a_refill, WITHOUT_DEVICES, 0);
    script_check(backup_from_before_the_lost_messages, WITHOUT_DEVICES, 0);
}

// The seed has 100 ms between the regions, devices and AMQP's queues.
Test(sim_system, switches_pause_briefly_between_distant_regions) {
    const struct act *change = standby_act_find("switch the namespace");
    const struct plan plan = {.seed = 7200036,
                              .features = STANDBY_FEATURES,
                              .traits = STANDBY | DISTANCE,
                              .steps = {{standby_act_find("publish, mostly in the active region"),
                                         EAST, .number = 11, .pause_ms = 3000},
                                        {change, EAST, .number = 191, .pause_ms = 3000},
                                        {change, EAST, .number = 183}},
                              .step_count = 3};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect_eq(verdict.standby_reached[STANDBY_SWITCH], 3);
}

// A half message is parked during the first checks of the third switch, which creates a topic.
Test(sim_system, switches_pause_briefly_right_after_a_topic_was_created) {
    char text[] =
        "seed 8230344:\n"
        "  features: a standby, a distance, retention, replication, replicated subscriptions, "
        "queues, half messages\n"
        "1. east: prepare, mostly in the active region (orders, number 68)\n"
        "2. east: answer checks, mostly in the active region (orders, number 93), wait 300 ms\n"
        "3. east: reset the subscription that travels (orders, number 907), faults for 1000 ms\n"
        "4. west: switch the namespace (orders, number 111), faults for 3000 ms\n"
        "5. west: reset the subscription that travels (orders, number 985), faults for 30000 ms\n";
    cr_expect_eq(text_judge(text).standby_reached[STANDBY_SWITCH], 4);
}

// ABORTS

static void west_broker_kill(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    (void)sim;
    rt_sim_crash(region_broker(WEST, 0), RT_SIM_KILL);
}

// West's broker is killed before it forwards the request to east, and during east's first checks.
static void aborts_sweep(const char *space, const char *request) {
    enum { LATENCY_MS = 20, LAST_MS = 180 };
    static struct rt_sim_event kill = {west_broker_kill, "fault"};
    const struct rt_sim_link slow = {.latency_min_ns = MILLISECONDS(LATENCY_MS),
                                     .latency_max_ns = MILLISECONDS(LATENCY_MS)};
    char path[80];
    snprintf(path, sizeof(path), "/admin/v2/namespaces/%s/standby", space);
    rt_sim_link_set(run.sim, region_broker(EAST, 0), region_broker(WEST, 0), &slow);
    for (unsigned delay_ms = LATENCY_MS / 2; delay_ms < LAST_MS; delay_ms += LATENCY_MS) {
        rt_sim_schedule(run.sim, &kill, MILLISECONDS(delay_ms));
        CHECK(rest(WEST, "POST", NULL, "%s/%s?to=west&timeout=10", path, request) == 0);
        CHECK(rest(EAST, "POST", NULL, "%s/abort", path) == 200);
        rt_sim_start(region_broker(WEST, 0));
        time_pass(SECONDS(12));
        CHECK(!shows(EAST, path, "\"active\":\"west\""));
    }
    CHECK(rest(WEST, "POST", NULL, "%s/%s?to=west", path, request) == 200);
}

static void switch_is_aborted(void) {
    aborts_sweep(SPACE, "switch");
}

// The namespace has no record yet.
static void enabling_is_aborted(void) {
    for (unsigned r = 0; r < 2; r++) {
        rest_insist(r, "PUT", NULL, "/admin/v2/namespaces/shop/new");
        rest_insist(r, "POST", "[\"east\",\"west\"]", "/admin/v2/namespaces/shop/new/replication");
    }
    CHECK(rest(EAST, "POST", NULL, "/admin/v2/namespaces/shop/new/standby/abort") == 200);
    CHECK(!record_number(EAST, "shop/new", "originMs"));
    aborts_sweep("shop/new", "enable");
}

Test(sim_system, switches_that_have_not_stopped_the_producers_end_with_an_abort) {
    script_check(switch_is_aborted, WITHOUT_DEVICES, 0);
    script_check(enabling_is_aborted, WITHOUT_DEVICES, 0);
}

// The test sends the request that west forwards after it has read east's record.
static void abort_overtakes_the_request(void) {
    const long long aborts = record_number(EAST, SPACE, "aborts");
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/abort") == 200);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&forwarded=true&aborts=%lld",
               aborts) == 409);
    CHECK(takes_message(EAST));
    switch_to(WEST);
    switch_to(EAST);
    CHECK(record_number(EAST, SPACE, "aborts") == aborts + 1);
}

Test(sim_system, switches_that_an_abort_has_overtaken_are_refused) {
    script_check(abort_overtakes_the_request, WITHOUT_DEVICES, 0);
}

// THE ROUNDS

static void one_namespace_stays_restored(void) {
    space_add("shop/other");
    snapshot_take(EAST);
    snapshot_start(EAST);
    CHECK(rest(EAST, "POST", NULL, "/admin/v2/namespaces/shop/other/standby/promote") == 200);
    time_pass(SECONDS(5));
    const json_int_t beat = record_number(WEST, "shop/other", "beat");
    time_pass(SECONDS(20));
    const json_int_t beats = record_number(WEST, "shop/other", "beat") - beat;
    CHECK(beats >= 3 && beats <= 4);
    CHECK(shows(EAST, STANDBY_PATH, "\"isRestored\":true"));
}

Test(sim_system, rounds_keep_their_pace_beside_a_restored_namespace) {
    script_check(one_namespace_stays_restored, WITHOUT_DEVICES, 0);
}

// The cluster cannot tell that it is no copy, and is promoted while the regions are apart.
static void rehearsal_promote(unsigned region) {
    regions_separate(true);
    region_metadata_rename(region);
    snapshot_take(region);
    CHECK(shows(region, STANDBY_PATH, "isCopy"));
    CHECK(roles_request(region, "promote") == 200);
}

// The serviceUrl of a rehearsal leads to the original.
static void rehearsal_hide(unsigned region) {
    CHECK(rest(!region, "POST", "{\"serviceUrl\":\"http://nowhere:8080\"}", "/admin/v2/clusters/%s",
               region_names[region]) /
              100 ==
          2);
}

static void rehearsal_meets_a_restored_standby(void) {
    rehearsal_hide(EAST);
    CHECK(backup_take(WEST));
    rehearsal_promote(EAST);
    backup_start(WEST);
    const json_int_t beat = record_number(WEST, SPACE, "beat");
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(record_number(EAST, SPACE, "beat") > beat);
    CHECK(record_number(WEST, SPACE, "beat") == beat);
}

static void rehearsal_of_the_standby(void) {
    rehearsal_hide(WEST);
    rehearsal_promote(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(takes_message(EAST));
}

Test(sim_system, rounds_of_a_rehearsal_change_no_record_of_the_other_cluster) {
    script_check(rehearsal_meets_a_restored_standby, WITHOUT_DEVICES, 0);
    script_check(rehearsal_of_the_standby, WITHOUT_DEVICES, 0);
}

// LOADING TOPICS

static bool is_loaded(const char *topic) {
    return shows(EAST, "/admin/v2/broker-stats/topics", topic);
}

static void unused_topic_create(const char *topic) {
    CHECK(rest(EAST, "PUT", "1", TOPIC_PATH "/partitions", topic) / 100 == 2);
}

static void only_missing_topics_are_loaded(void) {
    unused_topic_create("early");
    snapshot_take(WEST);
    snapshot_start(WEST);
    CHECK(is_loaded("early"));
    const json_int_t resumed = record_number(WEST, SPACE, "resumedBeat");
    unused_topic_create("cold");
    regions_separate(true);
    unused_topic_create("missed");
    time_pass(SECONDS(10));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(shows(WEST, TOPICS_PATH "/partitioned", "missed"));
    CHECK(!is_loaded("cold"));
    CHECK(resumed && record_number(EAST, SPACE, "resumedBeat") == resumed);
}

Test(sim_system, rounds_load_all_topics_only_once_for_a_restored_standby) {
    script_check(only_missing_topics_are_loaded, WITHOUT_DEVICES, 0);
}

static void standby_resumes_beside_a_slow_check(void) {
    space_add("shop/wide");
    snapshot_take(WEST);
    halt(WEST, DISKS_RESTORE);
    metadata_slow_down(EAST, 200);
    region_start(WEST);
    time_pass(SECONDS(15));
    const json_int_t beat = record_number(WEST, "shop/wide", "beat");
    CHECK(record_number(WEST, "shop/wide", "resumedBeat"));
    time_pass(SECONDS(12));
    CHECK(record_number(WEST, "shop/wide", "beat") > beat);
    CHECK(!record_number(EAST, "shop/wide", "resumedBeat"));
}

Test(sim_system, rounds_go_on_while_topics_are_loaded) {
    script_check(standby_resumes_beside_a_slow_check, WITHOUT_DEVICES, 0);
}

// A shadow topic cannot be loaded without bookies. The partitions of "idle" are gone, and the other
// name is not that of a partition.
static void one_topic_is_refused(void) {
    CHECK(takes_message(EAST));
    regions_separate(true);
    for (unsigned i = 0; i < region_bookie_count(EAST); i++)
        rt_sim_crash(region_bookie(EAST, i), RT_SIM_KILL);
    CHECK(rest(EAST, "PUT", "{\"PULSAR.SHADOW_SOURCE\":\"persistent://" SPACE "/orders\"}",
               TOPIC_PATH, "broken") /
              100 ==
          2);
    unused_topic_create("idle");
    CHECK(rest(EAST, "DELETE", NULL, TOPIC_PATH "?force=true", "idle-partition-0") / 100 == 2);
    CHECK(rest(EAST, "PUT", NULL, TOPIC_PATH, "idle-partition-00") / 100 == 2);
    time_pass(SECONDS(10));
    log_await("no client uses namespace=" SPACE " why=broken: ");
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(shows(WEST, TOPICS_PATH "/partitioned", "idle"));
    CHECK(log_has_awaited());
}

Test(sim_system, rounds_load_the_other_topics_after_a_refusal) {
    script_check(one_topic_is_refused, WITHOUT_DEVICES, 0);
}

// DEFINITIONS

// East has last compared its definitions with the west that had the setting.
static void status_right_after_a_restore(void) {
    snapshot_take(WEST);
    rest_insist(EAST, "PUT", NULL, SPACE_PATH "/property/queue.half.checkInterval/7s");
    time_pass(SECONDS(3));
    CHECK(!shows(EAST, STATUS_PATH, "\"definitions\""));
    halt(WEST, DISKS_RESTORE);
    CHECK(shows(EAST, STATUS_PATH, "\"definitions\""));
    start(WEST);
    adopt(WEST);
    CHECK(!shows(EAST, STATUS_PATH, "\"definitions\""));
    CHECK(shows(WEST, SPACE_PATH "/properties", "7s"));
}

Test(sim_system, switches_the_status_asks_the_standby_for_its_definitions) {
    script_check(status_right_after_a_restore, WITHOUT_DEVICES, 0);
    script_check(status_right_after_a_restore, WITHOUT_DEVICES, WITH(TWO_BROKERS));
}

// A subscription without its settings would drop the retry counts of the handover.
static void setting_is_on_its_way(void) {
    static const char objection[] = "its definitions have not all arrived";
    regions_separate(true);
    rest_insist(EAST, "PUT", NULL, SPACE_PATH "/property/queue.half.checkInterval/7s");
    CHECK(shows(EAST, STANDBY_PATH "/check?check=near&peer=west&barrier=1", objection));
    time_pass(SECONDS(3));
    CHECK(shows(EAST, STANDBY_PATH "/check?check=near&peer=west&barrier=1", objection));
    CHECK(shows(WEST, STANDBY_PATH "/check?check=sent&peer=east&barrier=1", objection));
    regions_separate(false);
    switch_to(WEST);
    CHECK(shows(WEST, SPACE_PATH "/properties", "7s"));
}

Test(sim_system, switches_await_definitions_before_they_hand_positions_over) {
    script_check(setting_is_on_its_way, WITHOUT_DEVICES, 0);
}

// East gets the removal before it hears of the promotion.
static void setting_removed_after_a_promotion(void) {
    const char *path = SPACE_PATH "/property/queue.half.checkInterval";
    rest_insist(EAST, "PUT", NULL, "%s/7s", path);
    time_pass(SECONDS(3));
    regions_separate(true);
    CHECK(roles_request(WEST, "promote?force=true") == 200);
    rest_insist(WEST, "DELETE", NULL, "%s", path);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    for (unsigned r = 0; r < 2; r++) CHECK(!shows(r, SPACE_PATH "/properties", "7s"));
}

Test(sim_system, switches_a_deposed_cluster_undoes_no_change_of_the_promoted_one) {
    script_check(setting_removed_after_a_promotion, WITHOUT_DEVICES, 0);
}

static void west_address_set(const char *port) {
    char record[120];
    snprintf(
        record, sizeof(record),
        "{\"serviceUrl\":\"http://x1.west:8080\",\"brokerServiceUrl\":\"pulsar://x1.west:%s\"}",
        port);
    rest_insist(EAST, "POST", record, "/admin/v2/clusters/west");
}

// The settings arrive long before their subscription, so west tries them only every few seconds.
// Without them it would drop expired messages.
static void promotion_right_after_a_subscription(void) {
    const char *path = TOPICS_PATH "/orders/subscription/late";
    west_address_set("1");
    time_pass(SECONDS(3));
    rest_insist(
        EAST, "PUT",
        "{\"ledgerId\":-1,\"entryId\":-1,\"properties\":{\"queue.expired\":\"deadLetter\"}}", "%s",
        path);
    time_pass(SECONDS(20));
    CHECK(!shows(WEST, TOPICS_PATH "/orders/subscriptions", "late"));
    west_address_set("6650");
    for (unsigned i = 0; !shows(WEST, TOPICS_PATH "/orders/subscriptions", "late"); i++) {
        CHECK(i < 1000);
        time_pass(MILLISECONDS(20));
    }
    CHECK(roles_request(WEST, "promote?force=true") == 200);
    CHECK(shows(WEST, TOPICS_PATH "/orders/subscription/late/properties", "deadLetter"));
}

Test(sim_system, switches_a_promotion_first_applies_the_definitions_that_have_arrived) {
    script_check(promotion_right_after_a_subscription, WITHOUT_DEVICES, 0);
    script_check(promotion_right_after_a_subscription, WITHOUT_DEVICES, WITH(TWO_BROKERS));
}

// OPERATORS FOLLOW A REFUSAL

Test(sim_system, switches_go_on_once_expired_dead_letters_are_refilled) {
    static char text[] =
        "seed 4920073:\n"
        "  features: production's shape, a standby, a distance, schemas, transactions, retention, "
        "replication, replicated subscriptions, retention by a global policy, time to live, two "
        "brokers, two loops, queues, split, filters, expiry, expired messages as dead letters\n"
        "   1. west: consume from the Shared subscription (orders-eu, number 641)\n"
        "   2. east: set a time to live (orders, number 704)\n"
        "   3. west: damage a metadata server (for 30000 ms, number 517)\n"
        "   4. east: transact, mostly in the active region (orders, number 77)\n"
        "   5. east: consume (orders, number 122), wait 3500 ms\n";
    (void)text_judge(text);
}

Test(sim_system, switches_go_on_once_jobs_that_a_restore_brought_back_are_consumed) {
    static char text[] =
        "seed 5000259:\n"
        "  features: a standby, retention, replication, replicated subscriptions, retention by a "
        "global policy\n"
        "   1. east: switch the namespace (orders-eu, number 767), faults for 1000 ms\n"
        "   2. west: publish, mostly in the active region (orders-eu, number 401)\n"
        "   3. west: install the standby anew (orders-eu, number 406), faults for 1000 ms, wait "
        "1200 ms\n"
        "   4. east: promote the standby during an outage (orders, number 775), faults for 8000 "
        "ms, wait 3500 ms\n"
        "   5. east: switch the namespace (orders-eu, number 747), faults for 3000 ms\n"
        "   6. west: lose the active region, and restore it (orders, number 477), faults for 3000 "
        "ms\n"
        "   7. east: install the standby anew (orders, number 681), faults for 8000 ms\n"
        "   8. west: switch the namespace (orders, number 315), faults for 100 ms\n"
        "   9. east: switch the namespace (orders-eu, number 946), faults for 1000 ms\n"
        "  10. east: lose the active region, and restore it (orders-eu, number 617), faults for "
        "3000 ms\n";
    (void)text_judge(text);
}

Test(sim_system, switches_go_on_once_deleted_records_are_refilled_after_an_outage) {
    static char text[] =
        "seed 5000798:\n"
        "  features: a standby, replication, replicated subscriptions, nng, Kafka, deletion of "
        "records\n"
        "   1. east: consume by Kafka (orders, number 730)\n"
        "   2. east: publish by nng, mostly in the active region (orders, number 969)\n"
        "   3. east: back up the standby, and restore it (orders, number 253), faults for 1 ms\n"
        "   4. east: switch the namespace (orders, number 704), faults for 30000 ms\n"
        "   5. east: promote the standby during an outage (orders, number 15), faults for 100 ms\n"
        "   6. east: promote the standby during an outage (orders-eu, number 947), faults for 8000 "
        "ms\n"
        "   7. east: cut the regions apart (for 30000 ms, number 213)\n";
    (void)text_judge(text);
}

// FETCHES

// The last interruption pauses a broker, which then answers a fetch for a topic that it has lost.
Test(sim_system, switches_leave_no_fetch_out_of_range_at_a_paused_broker) {
    static char text[] =
        "seed 6000732:\n"
        "  features: production's shape, authorization, a standby, a distance, batches, schemas, "
        "transactions, retention, offload, offload by policy, replication, replicated "
        "subscriptions, two brokers, fetches, message indexes, state machines, configuration and "
        "ledgers in sessions of their own, direct writes of all entries, a proxy, queues, split, "
        "filters, consumers with different filters, expiry, retries, messages that kill consumers, "
        "half messages, changes of settings\n"
        "   3. west: interrupt a switch by a fault (orders, number 911), faults for 8000 ms, wait "
        "10 ms\n"
        "   4. east: reset the subscription that travels (orders, number 782), faults for 8000 ms, "
        "wait 3 ms\n"
        "   5. west: fetch from the beginning (orders-eu, number 427), wait 300 ms\n"
        "   6. west: promote the standby during an outage (orders, number 322), faults for 30000 "
        "ms\n"
        "  11. west: consume (orders, number 8), wait 30 ms\n"
        "  12. east: a file of a bookie falls back (for 3000 ms, number 404), wait 1200 ms\n"
        "  13. west: send dead letters back, mostly in the active region (orders, number 955), "
        "wait 10 ms\n"
        "  14. east: a file of a bookie falls back (for 1000 ms, number 774), wait 30 ms\n"
        "  15. west: interrupt a switch by a fault (orders-eu, number 462), faults for 1 ms, wait "
        "1 ms\n"
        "  16. east: unload (orders-eu, number 332), wait 3500 ms\n"
        "  17. east: switch the namespace (orders, number 753), faults for 1 ms, wait 1200 ms\n"
        "  18. east: publish, mostly in the active region (orders, number 198)\n"
        "  23. east: restart a broker (for 3000 ms, number 435)\n"
        "  24. west: interrupt a switch by a fault (orders, number 85), faults for 30000 ms, wait "
        "30 ms\n"
        "  25. west: transact, mostly in the active region (orders, number 878), wait 3 ms\n"
        "  26. east: unload (orders, number 513), wait 30 ms\n";
    (void)text_judge(text);
}

// No topic has lost a message, so only the record shows the restore.
static void mode_ends_before_the_promotion(void) {
    snapshot_take(EAST);
    time_pass(SECONDS(RECOVERY_S));
    snapshot_start(EAST);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable") == 409);
    CHECK(strstr(rest_text(), "Cluster east was restored"));
    CHECK(roles_request(WEST, "promote") == 200);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(WEST, "disable") == 200);
    CHECK(takes_message(EAST) && takes_message(WEST));
}

Test(sim_system, switches_a_restored_cluster_does_not_end_standby_mode_before_a_promotion) {
    script_check(mode_ends_before_the_promotion, WITHOUT_DEVICES, 0);
}

static void regions_join(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)event;
    (void)sim;
    regions_separate(false);
}

// The link returns after the exchange of the records has failed, in time for the checks.
static void mode_ends_without_an_exchange(void) {
    static struct rt_sim_event join = {regions_join, "repair"};
    regions_separate(true);
    rt_sim_schedule(run.sim, &join, SECONDS(4));
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable") == 409);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(roles_request(EAST, "disable") == 200);
}

Test(sim_system, switches_standby_mode_does_not_end_before_the_records_are_compared) {
    script_check(mode_ends_without_an_exchange, WITHOUT_DEVICES, 0);
}
