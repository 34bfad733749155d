// Scripts in which a report of positions is not stored, or cannot be sent.
#include <criterion/criterion.h>
#include <ctype.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/script.h"

#define EARLIEST "{\"ledgerId\":-1,\"entryId\":-1}"

static void tasks_call(unsigned region, const char *method, const char *body, const char *path) {
    rest_insist(region, method, body, TOPIC_PATH "%s", "tasks", path);
}

static void task_publish(unsigned region, char letter) {
    char body[48];
    snprintf(body, sizeof(body), "{\"messages\":[{\"payload\":\"%c\"}]}", letter);
    rest_insist(region, "POST", body, "/topics/persistent/" SPACE "/tasks");
    time_pass(SECONDS(3));
}

static void tasks_prepare(const char *subscription) {
    tasks_call(EAST, "PUT", NULL, "");
    rest_insist(EAST, "PUT", EARLIEST, SUBSCRIPTION_PATH, "tasks", subscription);
    task_publish(EAST, 'a');
    task_publish(EAST, 'b');
}

// The backlog also has markers, which are longer than a letter.
static void backlog_expect(unsigned region, const char *letters) {
    char found[8] = "";
    for (unsigned i = 1, count = 0;; i++) {
        const int status =
            rest(region, "GET", NULL, SUBSCRIPTION_PATH "/position/%u", "tasks", "work", i);
        if (status == 404) break;
        CHECK(status == 200 && count < sizeof(found) - 1);
        if (strlen(rest_text()) == 1 && islower((unsigned char)*rest_text()))
            found[count++] = *rest_text();
    }
    if (strcmp(found, letters) != 0)
        rule_broken("a backlog has just the open messages", "%s has \"%s\", and not \"%s\"",
                    region_names[region], found, letters);
}

static void bookies_stop(unsigned region) {
    run.has_lost_server = true;
    for (unsigned i = 0; i < region_bookie_count(region); i++)
        rt_sim_crash(region_bookie(region, i), RT_SIM_KILL);
}

static void bookies_start(unsigned region) {
    for (unsigned i = 0; i < region_bookie_count(region); i++)
        rt_sim_start(region_bookie(region, i));
    time_pass(SECONDS(RECOVERY_S));
}

static char left_open;

static void task_take(struct audience_place place, struct rt_bytes data) {
    (void)place;
    if (data.data[0] != left_open) reader_acknowledge();
}

static void worker_start(unsigned region) {
    reader_start((struct audience_place){region, 0, READER}, "persistent://" SPACE "/tasks", "work",
                 task_take);
    time_pass(SECONDS(3));
}

// West has trimmed both messages when it makes its own "work". It has no bookies when it reaches
// east and tells that start, and its replicator stays connected.
static void start_is_not_stored(void) {
    tasks_prepare("old");
    tasks_call(WEST, "PUT", NULL, "/unload");
    regions_separate(true);
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work");
    CHECK(roles_request(WEST, "promote") == 200);
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
    backlog_expect(WEST, "");
    bookies_stop(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    bookies_start(WEST);
    worker_start(WEST);
    task_publish(WEST, 'c');
    time_pass(SECONDS(10));
    backlog_expect(EAST, "ab");
}

Test(sim_system, lost_reports_let_no_position_pass_messages_that_the_sender_never_had) {
    script_check_without_retention(start_is_not_stored, WITHOUT_DEVICES, 0);
}

// No snapshot passes "b" while "a" is open. A subscription without news rests after 120 s.
static void worker_leaves_during_an_outage(void) {
    tasks_prepare("work");
    bookies_stop(EAST);
    left_open = 'a';
    worker_start(EAST);
    unsent_readers_stop();
    time_pass(SECONDS(200));
    backlog_expect(WEST, "ab");
    bookies_start(EAST);
    backlog_expect(WEST, "a");
}

Test(sim_system, lost_reports_are_repeated_after_a_long_outage_without_a_consumer) {
    script_check_without_retention(worker_leaves_during_an_outage, WITHOUT_DEVICES, 0);
}

static void topic_is_loaded_without_the_standby(void) {
    tasks_prepare("work");
    regions_separate(true);
    tasks_call(EAST, "PUT", NULL, "/unload");
    worker_start(EAST);
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(EAST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    tasks_call(EAST, "GET", NULL, "/internalStats");
    CHECK(strstr(rest_text(), "\"numberOfEntries\":0,"));
}

Test(sim_system, lost_reports_hold_no_trimming_up_once_a_replicator_has_failed) {
    script_check_without_retention(topic_is_loaded_without_the_standby, WITHOUT_DEVICES, 0);
}
