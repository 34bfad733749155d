// Fixed plans for definitions, and for the jobs of jobs.c.
#include <criterion/criterion.h>

#include "tests/sim/system/standby/jobs.h"
#include "tests/sim/system/standby/script.h"

enum { WITH_AMQP = 1, WITH_RETRIES = 4, WITHOUT_JOBS = 7 };  // seeds

static struct step step_of(const char *act, unsigned region, unsigned number, unsigned pause_ms) {
    return (struct step){standby_act_find(act), region, 0, number, 1000, pause_ms};
}

static void plan_check(uint64_t seed, uint64_t features, const struct step *steps, unsigned count) {
    struct plan plan = {.seed = seed,
                        .features = STANDBY_FEATURES | features,
                        .traits = STANDBY,
                        .step_count = count};
    memcpy(plan.steps, steps, count * sizeof(*steps));
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
}

// A NEW STANDBY

// The jobs that east has confirmed are unsent, and the queue arrives after the promotion.
Test(sim_system, jobs_get_their_queue_in_a_new_standby_that_is_promoted_at_once) {
    const struct step steps[] = {step_of("install the standby anew", WEST, 583, 0),
                                 step_of("promote the region", WEST, 0, 0),
                                 step_of("publish, mostly in the active region", WEST, 621, 0)};
    plan_check(WITH_AMQP, 0, steps, COUNT_OF(steps));
}

// The script hands the record over, so no definition arrives. A returned job breaks a rule.
static void publish_behind_first_record(void) {
    char record[1000];
    way_block(EAST, true);
    region_reinstall(WEST, false);
    jobs_connect_publisher(WEST);
    time_pass(SECONDS(1));
    CHECK(rest(EAST, "GET", NULL, STANDBY_PATH) == 200);
    snprintf(record, sizeof(record), "%s", rest_text());
    CHECK(rest(WEST, "PUT", record, STANDBY_PATH) == 200);
    jobs_publish(&(struct step){.region = WEST});
    time_pass(SECONDS(1));
    CHECK(!job_identify(rt_bytes_of("0"))->is_confirmed);
}

Test(sim_system, jobs_are_refused_as_soon_as_a_new_standby_names_the_active_region) {
    for (unsigned i = 0; i < 16; i++)
        script_check(publish_behind_first_record, WITH_AMQP + 9 * i,
                     (i & 1 ? WITH(TWO_LOOPS) : 0) | (i & 2 ? WITH(TWO_BROKERS) : 0));
}

#define BOTH "[\"east\",\"west\"]"

// All but the namespace. The other region cannot tell it the record.
static void install_up_to_tenant(unsigned region) {
    time_pass(SECONDS(10));
    way_block(!region, true);
    halt(region, DISKS_ERASE);
    store_disown();
    region_found(region);
    cluster_name(region, !region);
    rest_insist(region, "PUT", "{\"allowedClusters\":" BOTH "}", "/admin/v2/tenants/shop");
}

static void refusal_check(void) {
    jobs_publish(&(struct step){.region = WEST});
    time_pass(SECONDS(1));
    CHECK(!job_identify(rt_bytes_of("0"))->is_confirmed);
    CHECK(shows(WEST, STANDBY_PATH, "\"active\":\"east\""));
}

static void publish_behind_creation(void) {
    install_up_to_tenant(WEST);
    CHECK(rest(WEST, "PUT", "{\"replication_clusters\":" BOTH "}", SPACE_PATH) == 204);
    refusal_check();
    CHECK(rest(WEST, "PUT", "{\"replication_clusters\":" BOTH "}", SPACE_PATH) == 409);
}

static void publish_behind_list(void) {
    install_up_to_tenant(WEST);
    rest_insist(WEST, "PUT", NULL, SPACE_PATH);
    jobs_connect_publisher(WEST);
    time_pass(SECONDS(1));
    CHECK(rest(WEST, "POST", BOTH, SPACE_PATH "/replication") == 204);
    refusal_check();
}

Test(sim_system, jobs_are_refused_from_the_setup_of_a_new_standby_on) {
    for (unsigned i = 0; i < 8; i++)
        script_check(i & 4 ? publish_behind_creation : publish_behind_list, WITH_AMQP + 9 * i,
                     (i & 1 ? WITH(TWO_LOOPS) : 0) | (i & 2 ? WITH(TWO_BROKERS) : 0));
}

static void install_in_reach(void) {
    way_block(EAST, true);
    region_reinstall(WEST, true);
    CHECK(shows(WEST, STANDBY_PATH, "\"active\":\"east\""));
}

Test(sim_system, the_models_installation_in_reach_fetches_the_record) {
    script_check(install_in_reach, WITHOUT_JOBS, 0);
}

static void set_up_during_outage(void) {
    install_up_to_tenant(EAST);
    regions_separate(true);
    log_await("accepts producers until the other cluster");
    CHECK(rest(EAST, "PUT", "{\"replication_clusters\":" BOTH "}", SPACE_PATH) == 204);
    CHECK(log_has_awaited());
    regions_separate(false);
    CHECK(rest(EAST, "POST", BOTH, SPACE_PATH "/replication") == 204);
    CHECK(shows(EAST, STANDBY_PATH, "\"isRestored\":true"));
}

Test(sim_system, a_setup_without_the_other_region_warns_and_asks_again_when_it_is_repeated) {
    script_check(set_up_during_outage, WITHOUT_JOBS, 0);
}

Test(sim_system, jobs_are_not_returned_while_a_new_standby_reads_its_role) {
    char text[] =
        "seed 8500285:\n"
        "  features: a standby, a distance, partitions, retention, replication, replicated "
        "subscriptions, queues, half messages\n"
        "1. east: switch the namespace (orders, number 128), faults for 100 ms, wait 1 ms\n"
        "2. east: switch the namespace (orders, number 295), faults for 8000 ms, wait 3500 ms\n"
        "3. east: install the standby anew (orders, number 520), faults for 30000 ms\n"
        "4. west: prepare, mostly in the active region (orders, number 115)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_NEW]);
}

// West is promoted before it has the definitions, and east is erased before it has sent them.
Test(sim_system, jobs_are_declared_again_after_both_regions_have_lost_their_queue) {
    static const unsigned seeds[] = {8210413, 8210416};  // with AMQP, and with retries
    for (unsigned i = 0; i < COUNT_OF(seeds); i++) {
        char text[1000];
        snprintf(text, sizeof(text),
                 "seed %u:\n"
                 "  features: production's shape, a standby, retention, replication, replicated "
                 "subscriptions\n"
                 "1. east: switch the namespace (orders, number 206), faults for 3000 ms\n"
                 "2. west: switch the namespace (orders, number 574), faults for 1000 ms\n"
                 "3. west: install the standby anew (orders, number 293), faults for 100 ms\n"
                 "4. west: damage a file of a bookie (for 30000 ms, number 272)\n"
                 "5. east: lose the active region, and restore it (orders-eu, number 111), faults "
                 "for 8000 ms\n"
                 "6. east: publish, mostly in the active region (orders, number 617)\n"
                 "7. east: install the standby anew (orders, number 301), faults for 1000 ms\n",
                 seeds[i]);
        text_check(text);
    }
}

static void setting_put(const struct step *step) {
    rest_insist(step->region, "PUT", NULL, SPACE_PATH "/property/queue.half.checkInterval/7s");
}

static void setting_expect_after_switch(const struct step *step) {
    standby_note_attempt(step->region);
    if (roles_request(EAST, "switch?to=west") != 200)
        rule_broken("a switch succeeds without faults", "%.300s", rest_text());
    standby_note_switch(step->region);
    rest_insist(step->region, "GET", NULL, SPACE_PATH "/properties");
    if (!rest_json("queue.half.checkInterval", NULL))
        rule_broken("settings travel", "the new active region has %.200s", rest_text());
}

// East has last compared its definitions with the former west.
Test(sim_system, jobs_have_their_settings_after_a_switch_to_a_new_standby) {
    static const struct act put = {.name = "set a setting", .run = setting_put};
    static const struct act expect = {.name = "switch, and read the setting",
                                      .run = setting_expect_after_switch};
    const struct step steps[] = {{&put, EAST, .pause_ms = 100},
                                 step_of("install the standby anew", WEST, 2, 0),
                                 {&expect, WEST, .pause_ms = 0}};
    plan_check(WITHOUT_JOBS, 0, steps, COUNT_OF(steps));
}

// The new standby has the value of the first change, and the second one arrives before that.
Test(sim_system, jobs_follow_a_change_of_settings_right_after_a_new_standby) {
    const char *change = "switch trace and index in the active region";
    const struct step steps[] = {step_of(change, EAST, 0, 100),
                                 step_of("install the standby anew", WEST, 2, 0),
                                 step_of(change, EAST, 0, 0)};
    plan_check(WITHOUT_JOBS, WITH(QUEUES) | WITH(QUEUES_BY_NAMESPACE) | WITH(TRACE) | WITH(CHANGES),
               steps, COUNT_OF(steps));
}

// DEAD LETTERS

static void letters_limit(const struct step *step) {
    rest_insist(step->region, step->number ? "POST" : "DELETE", step->number ? "1" : NULL,
                TOPIC_PATH "/maxMessageSize", "jobs-work-DLQ");
}

// East cannot store the letters of the jobs that have used up their retries.
Test(sim_system, jobs_become_dead_letters_in_the_region_that_takes_over) {
    static const struct act limit = {.name = "limit the dead letters", .run = letters_limit};
    const char *publish = "publish, mostly in the active region";
    const struct step steps[] = {{&limit, EAST, .number = 1, .pause_ms = 100},
                                 step_of(publish, EAST, 191, 100),
                                 step_of(publish, EAST, 191, 100),
                                 step_of(publish, EAST, 186, 300),
                                 step_of(publish, EAST, 186, 1200),
                                 step_of(publish, EAST, 186, 1200),
                                 step_of(publish, EAST, 186, 1200),
                                 step_of(publish, EAST, 186, 3500),
                                 step_of("switch the namespace", WEST, 186, 1200),
                                 step_of(publish, WEST, 186, 1200),
                                 {&limit, EAST, .number = 0}};
    plan_check(WITH_RETRIES, 0, steps, COUNT_OF(steps));
}
