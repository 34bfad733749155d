// Scripts with a topic that is terminated in one region, or in both.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/standby/script.h"

enum { WITHOUT_JOBS = 7 };  // a seed

static unsigned terminating;  // a bit for each region

static void terminate(void) {
    for (unsigned region = EAST; region <= WEST; region++) {
        if (terminating >> region & 1)
            rest_insist(region, "POST", NULL, TOPIC_PATH "/terminate", "orders");
    }
    time_pass(SECONDS(10));
}

static void backlogs_skip(unsigned region) {
    rest_insist(region, "POST", NULL, SPACE_PATH "/clearBacklog");
}

static void refusal_check(const char *remedy) {
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&timeout=8") == 503);
    CHECK(strstr(rest_text(), "/orders: ") && strstr(rest_text(), remedy));
}

// The other region would accept messages for subscriptions that it may lack.
static void switch_from(unsigned region) {
    const unsigned other = region == EAST ? WEST : EAST;
    backlogs_skip(region);
    if (!(terminating >> other & 1)) {
        CHECK(rest(region, "POST", NULL, STANDBY_PATH "/switch?to=%s&timeout=8",
                   region_names[other]) == 503);
        CHECK(strstr(rest_text(), "/orders: ") && strstr(rest_text(), "terminate it in both"));
        rest_insist(other, "POST", NULL, TOPIC_PATH "/terminate", "orders");
    }
    switch_to(other);
}

static bool awaits_refill(void) {
    return shows(WEST, STATUS_PATH, "\"kind\":\"positions\"");
}

static void restore_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    CHECK(backup_take(WEST));
    backup_start(WEST);
    adopt(WEST);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!awaits_refill());
    switch_from(EAST);
}

static void switch_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    backlogs_skip(EAST);
    subscribe(EAST, "late", "");
    refusal_check("consume or skip");
    switch_from(EAST);
    time_pass(SECONDS(10));
    switch_from(WEST);
}

static void lack_mend(void) {
    backlogs_skip(EAST);
    refusal_check(
        "save what only it has, then delete the topic (all partitions) there with --force");
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders");
    time_pass(SECONDS(RECOVERY_S));
    switch_to(WEST);
}

static void lack_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    CHECK(takes_message(EAST));
    lack_mend();
}

static void restored_lack_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    CHECK(backup_take(WEST));
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders");
    CHECK(takes_message(EAST));
    time_pass(SECONDS(RECOVERY_S));
    backup_start(WEST);
    adopt(WEST);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(awaits_refill());
    lack_mend();
}

// The refused entry is a stand-in, which is in no backlog.
static void trimmed_lack_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    CHECK(backup_take(WEST));
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders");
    CHECK(takes_message(EAST));
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/terminate", "orders");
    backlogs_skip(EAST);
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/trim", "orders");
    backup_start(WEST);
    log_await("side=remote cluster=west why=the other cluster has refused a message");
    adopt(WEST);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(log_has_awaited());
}

static bool west_has_late(void) {
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/subscriptions", "orders");
    return strstr(rest_text(), "\"late\"") != NULL;
}

static long number_behind(const char *key) {
    const char *at = strstr(rest_text(), key);
    CHECK(at);
    return strtol(at + strlen(key), NULL, 10);
}

static bool west_owes_whole_log(void) {
    CHECK(west_has_late());
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/internalStats", "orders");
    const long all = number_behind("\"numberOfEntries\":");
    CHECK(rest(WEST, "POST", NULL, SUBSCRIPTION_PATH "/analyzeBacklog", "orders", "late") == 200);
    return number_behind("\"entries\":") >= all;
}

static void west_promote(void) {
    CHECK(standby_promote(WEST));
    if (!(terminating >> WEST & 1)) CHECK(takes_message(WEST));
}

static void late_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    subscribe(EAST, "late", "");
    time_pass(SECONDS(5));
    CHECK(west_owes_whole_log());
    regions_separate(true);
    backlogs_skip(EAST);
    time_pass(SECONDS(3 * RECOVERY_S));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    if (terminating >> EAST & 1) CHECK(!west_owes_whole_log());  // an open topic tells of no skip
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/resetcursor/1", "orders", "late");
    time_pass(SECONDS(5));
    CHECK(west_owes_whole_log());
    regions_separate(true);
    west_promote();
    CHECK(west_owes_whole_log());
}

static void handover_script(void) {
    subscribe(EAST, "late", "");
    CHECK(takes_message(EAST));
    terminate();
    CHECK(west_owes_whole_log());
    backlogs_skip(EAST);
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&timeout=3") == 200);
    CHECK(!west_owes_whole_log());
}

static void late_lack_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    CHECK(takes_message(EAST));
    time_pass(SECONDS(5));
    subscribe(EAST, "late", "");
    time_pass(SECONDS(3 * RECOVERY_S));
    CHECK(west_owes_whole_log());
}

static void backlog_script(void) {
    subscribe(EAST, "late", "");
    time_pass(SECONDS(5));
    rest_insist(EAST, "POST",
                "{\"dispatchThrottlingRateInMsg\":1,\"dispatchThrottlingRateInByte\":-1,"
                "\"ratePeriodInSecond\":10}",
                SPACE_PATH "/replicatorDispatchRate");
    time_pass(SECONDS(1));
    for (unsigned i = 0; i < 4; i++) CHECK(takes_message(EAST));
    terminate();
    rest_insist(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "orders", "late");
    time_pass(SECONDS(2));
    CHECK(west_has_late());
    rest_insist(EAST, "DELETE", NULL, SPACE_PATH "/replicatorDispatchRate");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!west_has_late());
}

static bool answers_first;  // the former region reaches the promoted one before the reverse

static void return_script(void) {
    CHECK(takes_message(EAST));
    terminate();
    regions_separate(true);
    subscribe(EAST, "late", "");
    time_pass(SECONDS(5));
    halt(EAST, DISKS_BACK_UP);
    time_pass(SECONDS(3 * RECOVERY_S));
    west_promote();
    CHECK(!west_has_late());
    if (answers_first) way_block(WEST, true);
    regions_separate(false);
    start(EAST);
    if (answers_first) way_block(WEST, false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(west_owes_whole_log());
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/internalStats", "orders");
    CHECK(number_behind("rollCall\":") > 0);
    rest_insist(WEST, "DELETE", NULL, SUBSCRIPTION_PATH, "orders", "late");
    snapshot_take(EAST);
    CHECK(!west_has_late());
}

static void migration_script(void) {
    CHECK(takes_message(EAST));
    rest_insist(WEST, "POST", "{\"brokerServiceUrl\":\"pulsar://x1.west:1\"}",
                "/admin/v2/clusters/west/migrate?migrated=true");
    time_pass(SECONDS(10));
    CHECK(takes_message(EAST));
    time_pass(SECONDS(RECOVERY_S));
    CHECK(shows(EAST, STATUS_PATH, "x1.west") && !strstr(rest_text(), "delete the topic"));
}

Test(sim_system, terminated_topics_tell_the_standby_of_subscriptions_and_positions) {
    for (terminating = 1; terminating <= 3; terminating++)
        script_check(late_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_hand_their_last_positions_over) {
    for (terminating = 2; terminating <= 3; terminating++)
        script_check(handover_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_that_lack_messages_get_new_subscriptions) {
    terminating = 1 << WEST;
    script_check(late_lack_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_tell_of_a_deletion_behind_their_backlog) {
    terminating = 1 << EAST;
    script_check(backlog_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_name_their_subscriptions_to_a_promoted_region) {
    for (terminating = 1; terminating <= 3; terminating++) {
        answers_first = false;
        script_check(return_script, WITHOUT_JOBS, 0);
        answers_first = true;
        script_check(return_script, WITHOUT_JOBS, 0);
    }
}

Test(sim_system, terminated_topics_that_migrate_send_the_replicator_on) {
    script_check(migration_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_let_the_wait_for_a_refill_end) {
    for (terminating = 1; terminating <= 3; terminating++)
        script_check(restore_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_are_switched_without_a_backlog_or_producers) {
    for (terminating = 1; terminating <= 3; terminating++)
        script_check(switch_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_that_lack_messages_are_named_with_a_remedy) {
    terminating = 1 << WEST;
    script_check(lack_script, WITHOUT_JOBS, 0);
    script_check(restored_lack_script, WITHOUT_JOBS, 0);
}

Test(sim_system, terminated_topics_that_lack_trimmed_messages_are_logged) {
    terminating = 1 << WEST;
    script_check_without_retention(trimmed_lack_script, WITHOUT_JOBS, 0);
}
