// Scripts in which a report of positions is not stored, or cannot be sent.
#include <criterion/criterion.h>
#include <ctype.h>

#include "broker/topic/queue_topic.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/library.h"
#include "tests/sim/system/standby/script.h"

#define EARLIEST "{\"ledgerId\":-1,\"entryId\":-1}"

static const char *work = "work";  // the subscription whose backlog is checked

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
            rest(region, "GET", NULL, SUBSCRIPTION_PATH "/position/%u", "tasks", work, i);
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

static uint8_t left_open;

static void task_take(struct audience_place place, struct rt_bytes data) {
    (void)place;
    if (data.data[0] != left_open) reader_acknowledge();
}

static void worker_start(unsigned region) {
    reader_start((struct audience_place){region, 0, READER}, "persistent://" SPACE "/tasks", work,
                 task_take);
    time_pass(SECONDS(3));
}

static void west_promote_and_trim(void) {
    tasks_prepare("old");
    tasks_call(WEST, "PUT", NULL, "/unload");
    regions_separate(true);
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work");
    CHECK(roles_request(WEST, "promote") == 200);
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
}

// West has trimmed both messages when it makes its own "work".
static void namesakes_prepare(void) {
    west_promote_and_trim();
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
    backlog_expect(WEST, "");
}

static void later_position_check(void) {
    worker_start(WEST);
    task_publish(WEST, 'c');
    time_pass(SECONDS(10));
    backlog_expect(EAST, "ab");
}

// West has no bookies when it reaches east and tells its start, and its replicator stays connected.
static void start_is_not_stored(void) {
    namesakes_prepare();
    bookies_stop(WEST);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    bookies_start(WEST);
    later_position_check();
}

Test(sim_system, lost_reports_let_no_position_pass_messages_that_the_sender_never_had) {
    script_check_without_retention(start_is_not_stored, WITHOUT_DEVICES, 0);
}

static void west_set(const char *method, const char *policy, const char *body) {
    rest_insist(WEST, method, body, "/admin/v2/namespaces/" SPACE "/%s", policy);
    time_pass(SECONDS(1));
}

static void west_throttle(void) {
    west_set("POST", "replicatorDispatchRate",
             "{\"dispatchThrottlingRateInMsg\":1,\"dispatchThrottlingRateInByte\":-1,"
             "\"ratePeriodInSecond\":3600}");
}

// The start stays in the backlog of west's replicator, which is connected.
static void start_hold_back(void) {
    namesakes_prepare();
    west_throttle();
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
}

static void start_is_skipped(void) {
    start_hold_back();
    tasks_call(WEST, "POST", NULL, "/subscription/pulsar.repl.east/skip_all");
    west_set("DELETE", "replicatorDispatchRate", NULL);
    time_pass(SECONDS(RECOVERY_S));
    later_position_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_that_is_skipped) {
    script_check_without_retention(start_is_skipped, WITHOUT_DEVICES, 0);
}

static void start_expires(void) {
    start_hold_back();
    west_set("POST", "messageTTL", "20");
    time_pass(SECONDS(400));
    west_set("DELETE", "messageTTL", NULL);
    west_set("DELETE", "replicatorDispatchRate", NULL);
    time_pass(SECONDS(RECOVERY_S));
    later_position_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_that_expires) {
    script_check_without_retention(start_expires, WITHOUT_DEVICES, 0);
}

// East stores the report, but its cursor gets no ledger. West writes a position before it notices
// that east has failed, and repeats the start only behind that.
static void start_is_forgotten(void) {
    start_hold_back();
    tasks_call(EAST, "PUT", NULL, "/unload");
    time_pass(SECONDS(RECOVERY_S));
    clients_stop(EAST, 0);
    oracle_fault(EAST, UNSTORED_ACKS_NS, now_ns() + SECONDS(2 * RECOVERY_S));
    run.has_lost_server = true;
    for (unsigned i = 0; i < region_member_count(); i++)
        rt_sim_crash(region_member(EAST, i), RT_SIM_KILL);
    west_set("DELETE", "replicatorDispatchRate", NULL);
    time_pass(SECONDS(3));
    regions_separate(true);
    region_kill(EAST, RT_SIM_KILL);
    worker_start(WEST);
    region_start(EAST);
    time_pass(SECONDS(RECOVERY_S));
    regions_separate(false);
    time_pass(SECONDS(2 * RECOVERY_S));
    backlog_expect(EAST, "ab");
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_that_a_crash_has_undone) {
    script_check_without_retention(start_is_forgotten, WITHOUT_DEVICES, 0);
}

// West makes "work" again, as a replicated subscription and without the old messages. East's copy
// of the former one changes its class only with the section that has the first position.
static void start_has_another_class(void) {
    tasks_call(EAST, "PUT", NULL, "");
    switch_to(WEST);
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
    time_pass(SECONDS(3));
    switch_to(EAST);
    task_publish(EAST, 'a');
    task_publish(EAST, 'b');
    tasks_call(WEST, "PUT", NULL, "/unload");
    regions_separate(true);
    CHECK(roles_request(WEST, "promote") == 200);
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    west_throttle();
    task_publish(WEST, 'c');  // uses up the rate
    tasks_call(WEST, "DELETE", NULL, "/subscription/work");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    time_pass(SECONDS(3));
    tasks_call(WEST, "POST", NULL, "/subscription/pulsar.repl.east/skip_all");
    west_set("DELETE", "replicatorDispatchRate", NULL);
    task_publish(WEST, 'd');
    backlog_expect(WEST, "d");
    backlog_expect(EAST, "abcd");
    worker_start(WEST);
    time_pass(SECONDS(10));
    backlog_expect(EAST, "abc");
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_of_another_class) {
    // With this seed "c" is the last entry of its ledger, so the trim removes it.
    script_check_without_retention(start_has_another_class, 19, 0);
}

// East keeps both messages for another subscription, and has no "work" until west makes one.
static void copy_is_made_after_a_promotion(void) {
    tasks_prepare("old");
    tasks_call(WEST, "PUT", NULL, "/unload");
    regions_separate(true);
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/other");
    CHECK(roles_request(WEST, "promote") == 200);
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
    backlog_expect(WEST, "");
    time_pass(SECONDS(3));
    worker_start(WEST);
    task_publish(WEST, 'c');
    time_pass(SECONDS(10));
    backlog_expect(EAST, "");
}

Test(sim_system, lost_reports_keep_no_older_messages_for_a_new_copy) {
    script_check_without_retention(copy_is_made_after_a_promotion, WITHOUT_DEVICES, 0);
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

static void mode_end(const char *query) {
    CHECK(rest(WEST, "POST", NULL, STANDBY_PATH "/disable%s", query) == 200);
}

static void mode_ends_while_apart(void) {
    namesakes_prepare();
    mode_end("?force=true");
    time_pass(SECONDS(3));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    backlog_expect(EAST, "ab");
    later_position_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_after_a_forced_end_of_the_mode) {
    script_check_without_retention(mode_ends_while_apart, WITHOUT_DEVICES, 0);
}

static void mode_ends_behind_a_start(void) {
    start_hold_back();
    tasks_call(WEST, "POST", NULL, "/subscription/pulsar.repl.east/skip_all");
    mode_end("");
    west_set("DELETE", "replicatorDispatchRate", NULL);
    time_pass(SECONDS(RECOVERY_S));
    backlog_expect(EAST, "ab");
    later_position_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_skipped_start_after_the_end_of_the_mode) {
    script_check_without_retention(mode_ends_behind_a_start, WITHOUT_DEVICES, 0);
}

static void reunion_check(void) {
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    backlog_expect(EAST, "ab");
    later_position_check();
}

// A snapshot needs north's answer, so north replicates to west, too.
static void north_add(void) {
    region_create(NORTH);
    region_found(NORTH);
    cluster_name(WEST, NORTH);
    cluster_name(NORTH, WEST);
    rest_insist(WEST, "POST", "{\"allowedClusters\":[\"east\",\"west\",\"north\"]}",
                "/admin/v2/tenants/shop");
    rest_insist(NORTH, "PUT", "{\"allowedClusters\":[\"west\",\"north\"]}",
                "/admin/v2/tenants/shop");
    rest_insist(NORTH, "PUT", NULL, SPACE_PATH);
    rest_insist(NORTH, "POST", "[\"west\",\"north\"]", SPACE_PATH "/replication");
    west_set("POST", "replication", "[\"east\",\"west\",\"north\"]");
}

static void third_cluster_comes_first(void) {
    namesakes_prepare();
    mode_end("?force=true");
    north_add();
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_after_a_third_cluster_is_added) {
    script_check_without_retention(third_cluster_comes_first, WITHOUT_DEVICES, 0);
}

// West has to read its log to find the start, and has no bookies until the mode has ended.
static void start_stay_unknown(void) {
    west_promote_and_trim();
    tasks_call(WEST, "PUT", NULL, "/unload");
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
    bookies_stop(WEST);
    time_pass(SECONDS(3));
    mode_end("?force=true");
}

static void mode_ends_before_a_start_is_found(void) {
    start_stay_unknown();
    bookies_start(WEST);
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_start_that_is_found_after_the_mode) {
    script_check_without_retention(mode_ends_before_a_start_is_found, WITHOUT_DEVICES, 0);
}

static void third_cluster_comes_before_a_start_is_found(void) {
    start_stay_unknown();
    north_add();
    bookies_start(WEST);
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_an_unknown_start_among_three_clusters) {
    script_check_without_retention(third_cluster_comes_before_a_start_is_found, WITHOUT_DEVICES, 0);
}

// CRASHES. A new cursor has its record first, and its numbers a few milliseconds later.

// A consumer in west that begins at the earliest message, and takes none.
static struct {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct client_consumer_owner owner;
    bool replicates;
} maker;

static void maker_arrived(struct client_consumer_owner *owner) {
    (void)owner;
}

static void maker_opened(struct client_consumer_owner *owner, client_result result,
                         const char *why) {
    (void)owner;
    if (result) rule_broken("the script", "%s", why);
}

static void maker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const char *topics[] = {"persistent://" SPACE "/tasks"};
    const struct client_consumer_options options = {.topics = topics,
                                                    .topic_count = 1,
                                                    .subscription = work,
                                                    .type = PROTO_PULSAR_SUB_FAILOVER,
                                                    .initial = PROTO_PULSAR_INITIAL_EARLIEST,
                                                    .replicates_subscription = maker.replicates};
    (void)program;
    maker.owner = (struct client_consumer_owner){
        .opened = maker_opened, .arrived = maker_arrived, .ended = maker_opened};
    (void)client_consumer_open(application_client_open(rt_machine_loop(machine, 0), WEST), &options,
                               &maker.owner);
}

static void maker_start(bool replicates) {
    maker.replicates = replicates;
    maker.program.boot = maker_boot;
    maker.node = rt_sim_node_add(run.sim, "maker.west", 1, &maker.program);
    rt_sim_start(maker.node);
}

static void west_crash_at_creation(void) {
    const uint64_t end_ns = now_ns() + SECONDS(10);
    while (!shows(WEST, "/admin/v2/persistent/" SPACE "/tasks/subscriptions", work))
        CHECK(now_ns() < end_ns);
    oracle_fault(WEST, UNSTORED_ACKS_NS, now_ns() + SECONDS(RECOVERY_S));
    run.has_lost_server = true;
    region_kill(WEST, RT_SIM_KILL);
    start(WEST);
    if (maker.node) rt_sim_crash(maker.node, RT_SIM_KILL);
    backlog_expect(WEST, "");
}

// The consumer connects again before the first tick, and marks the subscription as replicated.
static void namesake_is_made_before_a_crash(void) {
    west_promote_and_trim();
    clients_stop(WEST, 0);
    maker_start(true);
    west_crash_at_creation();
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_the_start_of_a_namesake_after_a_crash) {
    script_check_without_retention(namesake_is_made_before_a_crash, WITHOUT_DEVICES, 0);
}

// The standby is cut off, and trims both messages.
static void standby_trim(void) {
    tasks_prepare("old");
    tasks_call(WEST, "PUT", NULL, "/unload");
    regions_separate(true);
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    clients_stop(WEST, 0);
}

static void regions_meet(void) {
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
}

static void promotion_check(void) {
    CHECK(roles_request(WEST, "promote") == 200);
    reunion_check();
}

static void copy_is_made_before_a_crash(void) {
    standby_trim();
    regions_meet();
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    west_crash_at_creation();
    time_pass(SECONDS(RECOVERY_S));
    regions_separate(true);
    promotion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_the_start_of_a_copy_after_a_crash) {
    script_check_without_retention(copy_is_made_before_a_crash, WITHOUT_DEVICES, 0);
}

// The consumer stands for the standby's copy of an AMQP queue with an x-pulsar-topic.
static void feed_crash(void) {
    work = BROKER_QUEUE_NAME_PREFIX "jobs.0123456789abcdef";
    standby_trim();
    rest_insist(EAST, "PUT", EARLIEST, SUBSCRIPTION_PATH, "tasks", work);
    maker_start(false);
    west_crash_at_creation();
}

static void feed_is_made_before_a_crash(void) {
    feed_crash();
    regions_meet();
    regions_separate(true);
    promotion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_the_start_of_a_feed_after_a_crash) {
    script_check_without_retention(feed_is_made_before_a_crash, WITHOUT_DEVICES, 0);
}

static void feed_is_promoted_behind_a_crash(void) {
    feed_crash();
    promotion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_the_start_of_a_promoted_feed_after_a_crash) {
    script_check_without_retention(feed_is_promoted_behind_a_crash, WITHOUT_DEVICES, 0);
}

static void namesake_is_made_on_standby(void) {
    standby_trim();
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    backlog_expect(WEST, "");
    promotion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_the_start_of_a_namesake_made_on_standby) {
    script_check_without_retention(namesake_is_made_on_standby, WITHOUT_DEVICES, 0);
}

// SUBSCRIPTIONS THAT BEGIN TO TRAVEL LATER, OR STOP BEING LATE

static void plain_namesake_prepare(const char *path_in_east) {
    standby_trim();
    tasks_call(EAST, "PUT", EARLIEST, path_in_east);
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work");
}

// The consumer comes before the first tick of the promoted cluster.
static void namesake_is_marked_after_a_promotion(void) {
    plain_namesake_prepare("/subscription/work?replicated=true");
    CHECK(roles_request(WEST, "promote") == 200);
    maker_start(true);
    time_pass(SECONDS(3));
    rt_sim_crash(maker.node, RT_SIM_KILL);
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_namesake_marked_after_a_promotion) {
    script_check_without_retention(namesake_is_marked_after_a_promotion, WITHOUT_DEVICES, 0);
}

static void west_mark(void) {
    tasks_call(WEST, "POST", "true", "/subscription/work/replicatedSubscriptionStatus");
}

static void namesake_is_joined(void) {
    plain_namesake_prepare("/subscription/work");
    CHECK(roles_request(WEST, "promote") == 200);
    time_pass(SECONDS(3));
    west_mark();
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_namesake_that_an_operator_joins) {
    script_check_without_retention(namesake_is_joined, WITHOUT_DEVICES, 0);
}

static void namesake_is_marked_after_the_mode(void) {
    standby_trim();
    maker_start(false);
    west_crash_at_creation();
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/disable?force=true") == 200);
    regions_meet();
    regions_separate(true);
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    west_mark();
    reunion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_namesake_marked_after_a_crash_and_the_mode) {
    script_check_without_retention(namesake_is_marked_after_the_mode, WITHOUT_DEVICES, 0);
}

// West has trimmed "a" and "b", and keeps "c" for another subscription.
static void later_entry_prepare(void) {
    tasks_prepare("old");
    tasks_call(WEST, "PUT", NULL, "/unload");
    tasks_call(EAST, "PUT", NULL, "/subscription/keeper");
    task_publish(EAST, 'c');
    regions_separate(true);
    tasks_call(EAST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    clients_stop(WEST, 0);
}

static void late_namesake_make(void) {
    tasks_call(WEST, "PUT", NULL, "/subscription/work?replicated=true");
    time_pass(SECONDS(3));
    backlog_expect(WEST, "");
}

static void west_rewind(const char *letters) {
    tasks_call(WEST, "POST", EARLIEST, "/subscription/work/resetcursor");
    backlog_expect(WEST, letters);
}

static void rewound_check(const char *letters) {
    regions_meet();
    worker_start(WEST);
    task_publish(WEST, 'd');
    time_pass(SECONDS(10));
    backlog_expect(EAST, letters);
}

static void late_namesake_is_reset_on_standby(void) {
    later_entry_prepare();
    late_namesake_make();
    west_rewind("c");
    CHECK(roles_request(WEST, "promote") == 200);
    rewound_check("ab");
}

Test(sim_system, lost_reports_let_no_position_pass_a_late_namesake_that_is_reset_on_standby) {
    script_check_without_retention(late_namesake_is_reset_on_standby, WITHOUT_DEVICES, 0);
}

// Its first start is "c", which is trimmed before the reset.
static void late_namesake_is_reset_after_a_promotion(void) {
    later_entry_prepare();
    CHECK(roles_request(WEST, "promote") == 200);
    late_namesake_make();
    tasks_call(WEST, "PUT", NULL, "/unload");
    tasks_call(WEST, "DELETE", NULL, "/subscription/keeper");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    west_rewind("");
    rewound_check("abc");
}

Test(sim_system, lost_reports_let_no_position_pass_a_late_namesake_reset_after_a_promotion) {
    script_check_without_retention(late_namesake_is_reset_after_a_promotion, WITHOUT_DEVICES, 0);
}

// West is restored from before "work", and has no message of east.
static void namesake_is_made_after_a_restore(void) {
    switch_to(WEST);
    tasks_call(WEST, "PUT", NULL, "");
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/old");
    task_publish(WEST, 'a');
    task_publish(WEST, 'b');
    tasks_call(WEST, "PUT", NULL, "/unload");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(backup_take(WEST));
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    time_pass(SECONDS(3));
    regions_separate(true);
    backup_start(WEST);
    adopt(WEST);
    tasks_call(WEST, "DELETE", NULL, "/subscription/old");
    time_pass(SECONDS(RECOVERY_S));
    tasks_call(WEST, "POST", NULL, "/trim");
    time_pass(SECONDS(3));
    tasks_call(WEST, "PUT", EARLIEST, "/subscription/work?replicated=true");
    backlog_expect(WEST, "");
    backlog_expect(EAST, "ab");
    promotion_check();
}

Test(sim_system, lost_reports_let_no_position_pass_a_namesake_made_after_a_restore) {
    script_check_without_retention(namesake_is_made_after_a_restore, WITHOUT_DEVICES, 0);
}
