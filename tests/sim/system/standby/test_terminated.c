// Scripts with a topic that is terminated in one region, or in both.
#include <criterion/criterion.h>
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
    refusal_check("delete the topic");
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
