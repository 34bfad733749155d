// Scripts for the time in which a restored standby takes no positions. The backup has a message in
// "t", whose dead letters go to another namespace.
#include <criterion/criterion.h>

#include "runtime/http/http.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/script.h"

#define OTHER_PATH "/admin/v2/namespaces/shop/other"
#define LATER_PATH "/admin/v2/namespaces/shop/later"
#define LETTERS "shop/other/letters"
#define LETTERS_PATH "/admin/v2/persistent/" LETTERS

enum { WITHOUT_JOBS = 7 };  // a seed

static struct loss {
    unsigned region;
    bool has_snapshot;  // in place of a backup
} loss;

static void publish(const char *topic, const char *text) {
    char body[64];
    snprintf(body, sizeof(body), "{\"messages\":[{\"payload\":\"%s\"}]}", text);
    rest_insist(EAST, "POST", body, "/topics/persistent/%s", topic);
    time_pass(SECONDS(3));
}

static bool backlog_has_moved(unsigned region, const char *topic) {
    for (unsigned i = 1;; i++) {
        const int status = rest(region, "GET", NULL,
                                "/admin/v2/persistent/%s/subscription/s/position/%u", topic, i);
        CHECK(status == 200 || status == 404);
        if (status == 404 || strstr(rest_text(), "moved")) return status == 200;
    }
}

static bool is_in_source(unsigned region) {
    return backlog_has_moved(region, SPACE "/t");
}

static bool is_in_target(unsigned region) {
    return backlog_has_moved(region, LETTERS);
}

static bool awaits_refill(unsigned region) {
    return shows(region, STATUS_PATH, "\"kind\":\"positions\"");
}

static void other_add(void) {
    for (unsigned r = 0; r < 2; r++)
        rest_insist(r, "PUT", "{\"replication_clusters\":[\"east\",\"west\"]}", OTHER_PATH);
    rest_insist(EAST, "POST", NULL, OTHER_PATH "/standby/enable?to=east");
    rest_insist(EAST, "PUT", NULL, LETTERS_PATH);
    rest_insist(EAST, "PUT", NULL, LETTERS_PATH "/subscription/s");
}

static void source_add(void) {
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH, "t");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    rest_insist(EAST, "PUT",
                "{\"queue.ttl\":\"50s\",\"queue.expired\":\"deadLetter\","
                "\"queue.deadLetterTopic\":\"persistent://" LETTERS "\"}",
                TOPIC_PATH "/properties", "t");
    publish(SPACE "/t", "moved");
}

// Two later acknowledgements, some beats apart, make the subscription forget its target.
static void move_await(void) {
    publish(LETTERS, "first");
    time_pass(SECONDS(130));
    rest_insist(EAST, "PUT", "{\"queue.ttl\":\"1s\",\"queue.expired\":\"drop\"}",
                TOPIC_PATH "/properties", "t");
    for (unsigned i = 0; i < 2; i++) {
        publish(SPACE "/t", "later");
        time_pass(SECONDS(20));
    }
    CHECK(!is_in_source(WEST) && is_in_target(WEST));
    CHECK(!shows(EAST, "/admin/v2/persistent/" SPACE "/t/internalStats", "geminga.movedTo."));
}

// After a loss of the active region, the namespaces are promoted one by one.
static void restored_source_make(void) {
    other_add();
    source_add();
    if (loss.has_snapshot)
        snapshot_take(loss.region);
    else
        CHECK(backup_take(loss.region));
    move_await();
    rest_insist(!loss.region, "POST",
                "{\"dispatchThrottlingRateInByte\":1,\"ratePeriodInSecond\":3600}",
                LETTERS_PATH "/replicatorDispatchRate");
    if (loss.has_snapshot) {
        snapshot_start(loss.region);
    } else {
        backup_start(loss.region);
        adopt(loss.region);
    }
    if (loss.region == EAST) {
        CHECK(standby_promote(WEST));
        time_pass(SECONDS(RECOVERY_S));
        rest_insist(WEST, "POST", NULL, OTHER_PATH "/standby/promote?force=true");
    }
    time_pass(SECONDS(RECOVERY_S));
}

static void target_is_slow(void) {
    restored_source_make();
    CHECK(!is_in_target(loss.region));
    CHECK(is_in_source(loss.region));
    rest_insist(!loss.region, "DELETE", NULL, LETTERS_PATH "/replicatorDispatchRate");
    time_pass(SECONDS(15));
    CHECK(is_in_target(loss.region) && !is_in_source(loss.region));
    CHECK(!awaits_refill(loss.region));
    switch_to(loss.region);
}

Test(sim_system, refills_keep_a_message_in_its_source_until_another_namespace_has_the_copy) {
    for (unsigned i = 0; i < 4; i++) {
        loss = (struct loss){i % 2, i / 2};
        script_check(target_is_slow, WITHOUT_JOBS, 0);
    }
}

// A SNAPSHOT OF THE ACTIVE REGION that starts while the link is cut, and so only doubts its role

static void doubting_start(void) {
    other_add();
    source_add();
    snapshot_take(EAST);
    time_pass(SECONDS(130));
    CHECK(!is_in_source(WEST) && is_in_target(WEST));
    halt(EAST, DISKS_RESTORE);
    regions_separate(true);
    start(EAST);
    CHECK(is_in_source(EAST) && !is_in_target(EAST));
}

static void doubting_has_quota(void) {
    doubting_start();
    rest_insist(EAST, "POST", "{\"limitTime\":1,\"policy\":\"consumer_backlog_eviction\"}",
                TOPIC_PATH "/backlogQuota?backlogQuotaType=message_age", "t");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_in_source(EAST));
}

static void leave_unacknowledged(struct audience_place place, struct rt_bytes data) {
    (void)place;
    (void)data;
}

// West tells its positions since it has a consumer. Only its replicators reach east.
static void doubting_hears_positions(void) {
    doubting_start();
    rest_insist(WEST, "POST", "{\"brokerServiceUrl\":\"pulsar://x1.east:6650\"}",
                "/admin/v2/clusters/east");
    rest_insist(WEST, "PUT", NULL, TOPIC_PATH "/unload", "t");
    reader_start((struct audience_place){WEST, 0, READER}, "persistent://" SPACE "/t", "s",
                 leave_unacknowledged);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_in_source(EAST));
}

// East has found out that it is a copy, so it does not ask west.
static void doubting_is_deposed(void) {
    doubting_start();
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(shows(EAST, STANDBY_PATH, "\"isCopy\":true") && standby_promote(WEST));
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_in_source(EAST));
    rest_insist(WEST, "POST", NULL, OTHER_PATH "/standby/promote");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_in_target(EAST) && !is_in_source(EAST));
}

Test(sim_system, refills_find_a_message_in_the_source_of_a_snapshot_that_has_doubted_its_role) {
    script_check(doubting_has_quota, WITHOUT_JOBS, 0);
    script_check(doubting_hears_positions, WITHOUT_JOBS, 0);
}

Test(sim_system, refills_await_the_promotion_of_a_namespace_whose_snapshot_cannot_ask) {
    script_check(doubting_is_deposed, WITHOUT_JOBS, 0);
}

static void acknowledge(struct audience_place place, struct rt_bytes data) {
    (void)place;
    (void)data;
    reader_acknowledge();
}

// East has only restarted.
static void doubt_is_needless(void) {
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH, "t");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    publish(SPACE "/t", "moved");
    way_block(EAST, true);
    halt(EAST, DISKS_BACK_UP);
    start(EAST);
    reader_start((struct audience_place){WEST, 0, READER}, "persistent://" SPACE "/t", "s",
                 acknowledge);
    time_pass(SECONDS(5));
    unsent_readers_stop();
    time_pass(SECONDS(90));
    way_block(EAST, false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!is_in_source(EAST));
}

Test(sim_system, refills_do_not_cost_a_restarted_region_the_positions_of_its_standby) {
    script_check(doubt_is_needless, WITHOUT_JOBS, 0);
}

static void other_is_missing(void) {
    CHECK(backup_take(WEST));
    other_add();
    backup_start(WEST);
    adopt(WEST);
    switch_to(WEST);
}

static void other_has_opposite_roles(void) {
    other_add();
    rest_insist(EAST, "POST", NULL, OTHER_PATH "/standby/switch?to=west");
    CHECK(backup_take(WEST));
    backup_start(WEST);
    adopt(WEST);
    switch_to(WEST);
}

Test(sim_system, refills_await_no_namespace_that_is_not_to_be_refilled) {
    script_check(other_is_missing, WITHOUT_JOBS, 0);
    script_check(other_has_opposite_roles, WITHOUT_JOBS, 0);
}

static void other_is_stuck(void) {
    restored_source_make();
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&timeout=5") == 503);
    CHECK(strstr(rest_text(), "namespaces of the tenant"));
    for (unsigned r = 0; r < 2; r++)
        rest_insist(r, "PUT", "{\"replication_clusters\":[\"east\",\"west\"]}", LATER_PATH);
    rest_insist(EAST, "PUT", NULL, "/admin/v2/persistent/shop/later/t");
    CHECK(rest(EAST, "POST", NULL, LATER_PATH "/standby/enable?to=east") == 200);
    time_pass(SECONDS(15));
    CHECK(rest(EAST, "POST", NULL, LATER_PATH "/standby/switch?to=west") == 200);
    CHECK(is_in_source(WEST));
    CHECK(rest(EAST, "POST", NULL, OTHER_PATH "/standby/disable?force=true") == 200);
    time_pass(SECONDS(15));
    CHECK(!awaits_refill(WEST));
}

Test(sim_system, refills_that_are_stuck_hold_only_restored_namespaces_until_the_mode_is_off) {
    loss = (struct loss){.region = WEST};
    script_check(other_is_stuck, WITHOUT_JOBS, 0);
}

static void gateway_refuse(struct rt_http_request *request) {
    rt_http_reply(request, 404, "text/plain", RT_BYTES_LITERAL("no route"));
}

static void gateway_pass(struct rt_http_request *request) {
    rt_http_reply_header(request, "Location",
                         rt_arena_print(rt_http_arena(request), "http://x1.west:8080%s?%s",
                                        rt_http_path(request), rt_http_query_text(request)));
    rt_http_reply(request, 307, "text/plain", RT_BYTES(NULL, 0));
}

static void gateway_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_http_route routes[] = {{"*", OTHER_PATH "/standby", gateway_refuse, ""},
                                                  {"*", "/*", gateway_pass, ""}};
    struct rt_http_server *server;
    (void)program;
    CHECK(!rt_http_server_open(rt_machine_loop(machine, 0), "tcp://0.0.0.0:80", routes,
                               COUNT_OF(routes), &(struct rt_http_options){0}, &server, NULL));
}

// As if the gateway lost its way to west between the questions about the two namespaces.
static void other_is_hidden(void) {
    static struct rt_sim_program program = {.boot = gateway_boot};
    restored_source_make();
    rt_sim_start(rt_sim_node_add(run.sim, "gateway", 1, &program));
    rest_insist(EAST, "POST",
                "{\"serviceUrl\":\"http://gateway:80\","
                "\"brokerServiceUrl\":\"pulsar://x1.west:6650\"}",
                "/admin/v2/clusters/west");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!is_in_target(WEST));
    CHECK(is_in_source(WEST));
}

Test(sim_system, refills_take_no_404_of_a_gateway_for_a_missing_namespace) {
    loss = (struct loss){.region = WEST};
    script_check(other_is_hidden, WITHOUT_JOBS, 0);
}

// The broker is killed while the switch waits for the transaction.
static void switch_is_interrupted(void) {
    const struct step fault = {.act = act_find("kill a broker"), .region = EAST};
    CHECK(backup_take(WEST));
    CHECK(takes_message(EAST));
    worker_transact(EAST, 0, 1);
    standby_note_messages();
    fault_begin_after(&fault, MILLISECONDS(300));
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west") != 200);
    backup_start(WEST);
    adopt(WEST);
    time_pass(SECONDS(120));
    CHECK(shows(EAST, STANDBY_PATH, "\"isDraining\":true"));
    CHECK(!awaits_refill(WEST));
    switch_to(WEST);
}

Test(sim_system, refills_end_during_an_interrupted_switch) {
    script_check(switch_is_interrupted, WITHOUT_DEVICES, WITH(KAFKA) | WITH(TRANSACTIONS));
}
