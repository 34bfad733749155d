// Fixed plans in which the two clusters get different histories, by promotions that follow each
// other or a restore.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/last_values.h"
#include "tests/sim/system/standby/script.h"

// As the number of a step, the first chooses the active region and a backup in a bucket. With the
// others the consumer takes nothing or a few messages before a switch.
enum { USUAL = 7, TAKES_NONE = 20, TAKES_FEW = 23 };
enum { WITHOUT_JOBS = 7, WITH_PULSAR_JOBS = 4 };  // seeds without devices
enum { OUTAGE_MS = 9000, RETURN_MS = 12000, REFILL_MS = 8000 };

// ACTS

// Lets the replicators of east send so many entries a minute; 0: any number.
static void rate_set(const struct step *step) {
    char body[80];
    snprintf(body, sizeof(body), "{\"dispatchThrottlingRateInMsg\":%u,\"ratePeriodInSecond\":60}",
             step->number);
    rest_insist(EAST, step->number ? "POST" : "DELETE", step->number ? body : NULL,
                SPACE_PATH "/replicatorDispatchRate");
}
static const struct act rate_act = {.name = "limit the rate of replication", .run = rate_set};

static void roamer_stop(const struct step *step) {
    consumer_stop(roamer_place(step->topic));
}
static const struct act stop_act = {.name = "stop the roaming consumer", .run = roamer_stop};

static void bare_switch(const struct step *step) {
    const unsigned to = !standby_active();
    char request[32];
    (void)step;
    snprintf(request, sizeof(request), "switch?to=%s", region_names[to]);
    standby_note_attempt(to);
    if (roles_request(to, request) != 200) rule_broken("a switch succeeds", "%.300s", rest_text());
    standby_note_switch(to);
}
static const struct act switch_act = {.name = "switch without consumers", .run = bare_switch};

static void west_block(const struct step *step) {
    way_block(WEST, step->number);
}
static const struct act block_act = {.name = "change west's address of east", .run = west_block};

// Publishes jobs with the number 0, and else lets the worker take them.
static void jobs_move(const struct step *step) {
    enum { MOST = 191 };
    (step->number ? jobs_work : jobs_publish)(&(struct step){.region = EAST, .number = MOST});
}
static const struct act jobs_act = {.name = "publish or finish jobs", .run = jobs_move};

static void jobs_trim(const struct step *step) {
    jobs_stop_worker();
    rest_insist(step->region, "PUT", NULL, TOPIC_PATH "/unload", "jobs");
    rest_insist(step->region, "POST", NULL, TOPIC_PATH "/trim", "jobs");
}
static const struct act trim_act = {.name = "trim the jobs", .run = jobs_trim};

// The worker finishes the jobs in west for as long as they hold a switch to east up.
static void owed_jobs_finish(const struct step *step) {
    unsigned rounds = 0;
    if (roles_request(WEST, "switch?to=east&timeout=3") != 503 ||
        !strstr(rest_text(), "jobs: a subscription has a backlog that the standby lacks"))
        rule_broken("a switch skips no job", "%.300s", rest_text());
    do {
        jobs_move(step);
        time_pass(SECONDS(2));
        rest_insist(WEST, "GET", NULL, "/admin/v2/region/status");
    } while (strstr(rest_text(), "a backlog that the standby lacks") && ++rounds < 10);
    jobs_stop_worker();
}
static const struct act owed_act = {.name = "finish the owed jobs", .run = owed_jobs_finish};

// The worker comes to the active region for less than a tick, and finds only markers there.
static void finished_check(const struct step *step) {
    jobs_work(step);
    jobs_stop_worker();
    time_pass(SECONDS(3));
    jobs_check_standby();
}
static const struct act finished_act = {.name = "look for jobs in the standby",
                                        .run = finished_check};

// Afterwards only the compacted ledger has the values.
static void values_trim(const struct step *step) {
    rest_insist(step->region, "POST", NULL, LAST_VALUES_PATH "/subscription/keeper/skip_all");
    rest_insist(step->region, "PUT", NULL, LAST_VALUES_PATH "/unload");
    time_pass(SECONDS(2));
    rest_insist(step->region, "POST", NULL, LAST_VALUES_PATH "/trim");
}
static const struct act values_act = {.name = "trim the last values", .run = values_trim};

// Each region has made this subscription itself, so its settings must not travel.
static void separation_check(const struct step *step) {
    for (unsigned r = 0; r < 2; r++) {
        rest_insist(r, "GET", NULL, TOPIC_PATH "/subscription/%s/replicatedSubscriptionStatus",
                    topic_names[step->topic], audience_rows[ORDERED].name);
        if (!strstr(rest_text(), "false"))
            rule_broken("subscriptions stay separate", "%s: %s", region_names[r], rest_text());
    }
}
static const struct act separation_act = {.name = "ask whether it travels",
                                          .run = separation_check};

// The model's own rule excuses the messages of a restored region.
static void repeats_check(const struct step *step) {
    const unsigned to = standby_active();
    unsigned count = 0;
    (void)step;
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (!m->in[!to].fates[ROAMING].is_done) continue;
        count++;
        if (m->in[to].fates[ROAMING].has_come)
            rule_broken("a switch repeats nothing", "%s comes again", message_text(m));
    }
    if (!count) rule_broken("a switch repeats nothing", "nothing was consumed before it");
}
static const struct act repeats_act = {.name = "look for repeated messages", .run = repeats_check};

// PLANS

static struct step step_of(const char *act, unsigned region, unsigned number, unsigned pause_ms) {
    return (struct step){standby_act_find(act), region, 0, number, OUTAGE_MS, pause_ms};
}

static void nothing_do(const struct step *step) {
    (void)step;
}
static const struct act wait_act = {.name = "wait", .run = nothing_do};

#define OWN(row, value) ((struct step){.act = &(row), .number = (value), .pause_ms = 100})
#define WAIT(ms) ((struct step){.act = &wait_act, .pause_ms = (ms)})
#define SWITCH OWN(switch_act, 0)
#define PUBLISH step_of("publish, mostly in the active region", EAST, USUAL, 300)
#define CUT step_of("cut the regions apart", EAST, 0, 0)
#define BACK_UP(region) step_of("back up the running region", region, USUAL, 0)
#define RESTORE step_of("back up the standby, and restore it", EAST, USUAL, 300)
#define PROMOTE(region) step_of("promote the region", region, USUAL, 0)
#define PROMOTE_IN_OUTAGE step_of("promote the standby during an outage", EAST, USUAL, RETURN_MS)

// Returns the number of unsent messages.
static unsigned plan_run(struct plan *plan) {
    struct verdict verdict = plan_judge(plan, 0, true);
    if (verdict.rule[0]) plan_report_failure(plan, &verdict);
    cr_assert_not(verdict.rule[0]);
    return verdict.standby_reached[STANDBY_UNSENT];
}

static unsigned plan_check(uint64_t seed, const struct step *steps, unsigned count) {
    struct plan plan = {.seed = seed,
                        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(GLOBAL_POLICIES),
                        .traits = STANDBY,
                        .step_count = count};
    memcpy(plan.steps, steps, count * sizeof(*steps));
    return plan_run(&plan);
}

// A RESTORED STANDBY IS PROMOTED

Test(sim_system, forks_promotion_before_a_refill_sets_the_lost_messages_aside) {
    const struct step steps[] = {PUBLISH, BACK_UP(WEST), PUBLISH, RESTORE, PROMOTE(WEST), PUBLISH};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

Test(sim_system, forks_promotion_before_a_refill_sets_aside_what_the_standby_had_published) {
    const struct step steps[] = {PUBLISH, BACK_UP(WEST), SWITCH,        PUBLISH,
                                 SWITCH,  RESTORE,       PROMOTE(WEST), PUBLISH};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

Test(sim_system, forks_promotion_during_a_refill_sets_aside_what_the_standby_had_published) {
    const struct step steps[] = {BACK_UP(WEST), PUBLISH,          SWITCH,  PUBLISH,
                                 SWITCH,        OWN(rate_act, 2), RESTORE, WAIT(REFILL_MS),
                                 PROMOTE(WEST), OWN(rate_act, 0), PUBLISH};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

Test(sim_system, forks_promotion_during_a_refill_sets_aside_messages_before_an_earlier_tail) {
    const struct step steps[] = {
        PUBLISH,         PROMOTE(WEST),     SWITCH,           BACK_UP(WEST),    PUBLISH,
        PUBLISH,         PROMOTE_IN_OUTAGE, SWITCH,           OWN(rate_act, 2), RESTORE,
        WAIT(REFILL_MS), PROMOTE(WEST),     OWN(rate_act, 0), PUBLISH};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

Test(sim_system, forks_switch_back_sends_the_compacted_values_that_the_promoted_cluster_lacks) {
    const char *write = "write a last value, mostly in the active region";
    struct plan plan = {.seed = WITHOUT_JOBS,
                        .features = STANDBY_FEATURES | WITH(COMPACTION) | WITH(GLOBAL_POLICIES),
                        .traits = STANDBY,
                        .step_count = 9,
                        .steps = {step_of(write, EAST, USUAL, 300), BACK_UP(WEST),
                                  step_of(write, EAST, USUAL, 300),
                                  step_of(write, EAST, USUAL + 1, 2000),
                                  step_of("compact the last values", EAST, 0, 2000),
                                  OWN(values_act, 0), RESTORE, PROMOTE(WEST), WAIT(REFILL_MS)}};
    plan_run(&plan);
}

// A FORMER CLUSTER IS RESTORED

// East copies the first part of its tail again, and would send that before west's claim.
Test(sim_system, forks_restored_cluster_gets_the_unsent_messages_that_it_has_lost) {
    const struct step steps[] = {
        PUBLISH,          CUT,    PUBLISH, BACK_UP(EAST),     PUBLISH, PROMOTE(WEST),
        WAIT(RETURN_MS),  SWITCH, SWITCH,  OWN(block_act, 1), RESTORE, WAIT(RETURN_MS),
        OWN(block_act, 0)};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

// Each new connection makes a gap in west's deduplication, which forgets that of the tail.
Test(sim_system, forks_restored_cluster_hides_a_tail_again_that_later_messages_have_passed) {
    struct step steps[STEPS_MAX] = {PUBLISH,         CUT,   PUBLISH, BACK_UP(EAST), PROMOTE(WEST),
                                    WAIT(RETURN_MS), SWITCH};
    unsigned count = 7;
    for (unsigned i = 0; i < 8; i++) {
        steps[count++] = step_of("unload", EAST, 0, 1000);
        steps[count++] = PUBLISH;
    }
    steps[count++] = SWITCH;
    steps[count++] = RESTORE;
    cr_expect(plan_check(WITHOUT_JOBS, steps, count));
}

Test(sim_system, forks_restored_cluster_hides_its_tail_again_although_it_is_promoted) {
    const struct step steps[] = {
        PUBLISH, CUT,    PUBLISH, BACK_UP(EAST), PROMOTE(WEST), WAIT(RETURN_MS), SWITCH,
        PUBLISH, SWITCH, RESTORE, PROMOTE(EAST), PUBLISH,       WAIT(REFILL_MS)};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

Test(sim_system, forks_restored_cluster_hides_again_what_the_other_one_had_lost) {
    const struct step steps[] = {
        PUBLISH,       BACK_UP(WEST),   SWITCH, PUBLISH, SWITCH, BACK_UP(EAST), RESTORE,
        PROMOTE(WEST), WAIT(REFILL_MS), SWITCH, PUBLISH, SWITCH, RESTORE};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

// POSITIONS

Test(sim_system, forks_second_refill_keeps_the_names_that_the_first_has_given) {
    const struct step steps[] = {BACK_UP(WEST),
                                 SWITCH,
                                 PUBLISH,
                                 SWITCH,
                                 RESTORE,
                                 WAIT(REFILL_MS),
                                 BACK_UP(WEST),
                                 SWITCH,
                                 PUBLISH,
                                 SWITCH,
                                 RESTORE,
                                 WAIT(REFILL_MS),
                                 step_of("switch the namespace", EAST, TAKES_FEW, 0),
                                 OWN(repeats_act, 0)};
    plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps));
}

Test(sim_system, forks_second_promotion_repeats_no_message_of_an_idle_subscription) {
    const struct step steps[] = {
        PUBLISH,          step_of("consume all on every subscription", EAST, 0, 3000),
        OWN(stop_act, 0), PROMOTE_IN_OUTAGE,
        PROMOTE(EAST),    step_of("switch the namespace", EAST, TAKES_NONE, 0)};
    plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps));
}

// East finishes jobs while it is cut off, and trims them before the new epoch can bring them back.
Test(sim_system, forks_switch_back_waits_for_jobs_that_the_former_cluster_had_trimmed) {
    const struct step steps[] = {OWN(jobs_act, 0), WAIT(2000),          CUT,
                                 OWN(jobs_act, 1), WAIT(2000),          OWN(jobs_act, 1),
                                 WAIT(1000),       OWN(trim_act, 0),    PROMOTE(WEST),
                                 WAIT(RETURN_MS),  OWN(owed_act, 1),    SWITCH,
                                 WAIT(3000),       OWN(finished_act, 0)};
    plan_check(WITH_PULSAR_JOBS, steps, COUNT_OF(steps));
}

// West is promoted before it has heard of east's subscription, so both offer theirs for travel.
Test(sim_system, forks_subscriptions_of_one_name_stay_separate_after_an_early_promotion) {
    const struct step steps[] = {PUBLISH,
                                 CUT,
                                 step_of("install the standby anew", EAST, USUAL, 0),
                                 PROMOTE(WEST),
                                 WAIT(REFILL_MS),
                                 SWITCH,
                                 WAIT(REFILL_MS),
                                 OWN(separation_act, 0)};
    plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps));
}

// Restored west makes a snapshot while east's promotion waits for a metadata server. The jobs that
// it has lost then arrive behind that snapshot.
Test(sim_system, forks_snapshot_from_before_a_refill_acknowledges_nothing) {
    const struct act *publish = standby_act_find("publish, mostly in the active region");
    struct plan plan = {
        .seed = 45,
        .features = WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS) | WITH(TWO_BROKERS),
        .traits = STANDBY | PRODUCTION,
        .step_count = 5,
        .steps = {{publish, EAST, 1, 901, .pause_ms = 30},
                  {publish, WEST, .number = 413},
                  step_of("promote the standby during an outage", EAST, 948, 100),
                  {standby_act_find("kill a metadata server"), EAST, 0, 475, .duration_ms = 8000},
                  step_of("lose the active region, and restore it", EAST, 431, 0)}};
    plan_run(&plan);
}

// The worker makes the subscription again in west, which has not heard of it yet.
Test(sim_system, forks_subscription_that_both_have_made_while_active_is_one) {
    const struct step steps[] = {CUT,
                                 step_of("install the standby anew", EAST, USUAL, 0),
                                 step_of("promote the standby during an outage", EAST, USUAL, 0),
                                 OWN(jobs_act, 1),
                                 WAIT(RETURN_MS),
                                 SWITCH,
                                 OWN(jobs_act, 0),
                                 WAIT(2000)};
    plan_check(WITH_PULSAR_JOBS, steps, COUNT_OF(steps));
}

// No retention keeps the messages of TOPIC-unsent, so west needs its subscription first.
Test(sim_system, forks_new_standby_that_is_promoted_at_once_gets_earlier_unsent_messages) {
    const struct step steps[] = {
        PROMOTE_IN_OUTAGE, SWITCH, CUT, step_of("install the standby anew", EAST, USUAL, 0),
        step_of("promote the standby during an outage", EAST, USUAL, RETURN_MS)};
    cr_expect(plan_check(WITHOUT_JOBS, steps, COUNT_OF(steps)));
}

// The restore takes messages from east that west has trimmed, but no entry of the sessions'
// journal.
Test(sim_system, forks_restored_standby_asks_for_retained_messages_without_a_gap) {
    const struct act *publish = standby_act_find("publish, mostly in the active region");
    const struct act *restoring = standby_act_find("back up the standby, and restore it");
    struct plan plan = {
        .seed = 401430,
        .features = WITH(REPLICATION) | WITH(REPLICATED_SUBSCRIPTIONS),
        .traits = STANDBY,
        .step_count = 13,
        .steps = {{publish, EAST, 0, 299, .pause_ms = 300},
                  step_of("consume", EAST, 936, 3),
                  {publish, WEST, 0, 243, .pause_ms = 300},
                  {publish, EAST, 1, 748, .pause_ms = 3},
                  {standby_act_find("cut the regions apart"), EAST, 0, 63, 1000, 1},
                  {restoring, EAST, 1, 126, .pause_ms = 30},
                  {publish, EAST, .number = 243},
                  step_of("unload", EAST, 864, 0),
                  {publish, EAST, 0, 849, .pause_ms = 1200},
                  {standby_act_find("switch the namespace"), EAST, 1, .number = 935},
                  {standby_act_find("the metadata lose power"), EAST, 0, 872, .duration_ms = 100},
                  {restoring, EAST, 0, 990, .pause_ms = 100},
                  {publish, WEST, 1, .number = 419}}};
    plan_run(&plan);
}

// A time to live takes west's last messages from its replicator while it is cut off.
Test(sim_system, forks_set_messages_aside_that_have_expired_in_a_deposed_region) {
    static char text[] =
        "seed 7601460:\n"
        "  features: a standby, retention, replication, replicated subscriptions, time to live\n"
        "   1. west: switch the namespace (orders, number 807)\n"
        "   2. west: set a time to live (orders-eu, number 194)\n"
        "   3. east: switch the namespace (orders-eu, number 203)\n"
        "   4. east: lose the active region, and restore it (orders-eu, number 13)\n"
        "   5. east: publish, mostly in the active region (orders, number 545), wait 3500 ms\n"
        "   6. west: publish, mostly in the active region (orders, number 975), wait 3500 ms\n"
        "   7. west: promote the standby during an outage (orders, number 588)\n"
        "   8. east: switch the namespace (orders, number 478)\n"
        "   9. west: back up the standby, and restore it (orders, number 689)\n";
    text_check(text);
}

// West has trimmed all messages when it refills east, and its backup has some of them.
Test(sim_system, forks_restored_standby_sets_nothing_aside_that_a_refill_has_found_trimmed) {
    static char text[] =
        "seed 7004355:\n"
        "  features: a standby, a distance, replication, replicated subscriptions, two brokers, "
        "nng\n"
        "   1. east: back up the running region (orders, number 96)\n"
        "   2. west: publish by nng, mostly in the active region (orders, number 984)\n"
        "   3. west: publish, mostly in the active region (orders, number 208), wait 3500 ms\n"
        "   4. west: back up the standby, and restore it (orders, number 708), faults for 100 ms\n"
        "   5. west: consume all on every subscription (orders, number 956)\n"
        "   6. east: lose the active region, and restore it (orders, number 329), faults for 30000 "
        "ms\n"
        "   7. west: back up the standby, and restore it (orders-eu, number 235), faults for 100 "
        "ms\n";
    text_check(text);
}

// West's topic is deleted after east's replicator has found it, and before its producer arrives.
Test(sim_system, forks_leave_no_topic_that_the_producer_of_a_replicator_has_created) {
    static char text[] =
        "seed 2100095:\n"
        "  features: a standby, a distance, partitions, deduplication, transactions, replication, "
        "replicated subscriptions, quotas, fetches, direct writes of all entries, Kafka, Kafka's "
        "batches in Pulsar's form, deletion of records\n"
        "   1. east: publish by Kafka, mostly in the active region (orders, number 282), wait 1 "
        "ms\n"
        "   2. west: delete the topic in the standby, or in both regions (orders, number 99)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_DELETION]);
}

// East is promoted while it still lacks what it had published after its backup.
Test(sim_system, forks_both_regions_are_lost_and_promoted_in_turn) {
    static char text[] =
        "seed 7011267:\n"
        "  features: a standby, a distance, retention, replication, replicated subscriptions\n"
        "   1. east: back up the running region (orders, number 969)\n"
        "   2. west: publish, mostly in the active region (orders, number 635)\n"
        "   3. east: lose the active region, and restore it (orders, number 978), faults for 30000 "
        "ms\n"
        "   4. east: lose the active region, and restore it (orders-eu, number 588), faults for "
        "30000 ms\n";
    text_check(text);
}

// The restore takes only markers from west, so no refill follows. East's last snapshot names one of
// them, and the promotion puts west's subscription back.
Test(sim_system, forks_snapshot_that_a_restored_standby_ignores_repeats_nothing) {
    static char text[] =
        "seed 9600423:\n"
        "  features: a standby, deduplication, retention, replication, replicated subscriptions\n"
        "   1. east: publish, mostly in the active region (orders-eu, number 841)\n"
        "   2. east: back up the standby, and restore it (orders, number 519), faults for 8000 ms\n"
        "   3. east: consume all on every subscription (orders-eu, number 790), wait 3500 ms\n"
        "   4. west: switch the namespace (orders, number 156)\n"
        "   5. east: promote the standby during an outage (orders, number 342), wait 12000 ms\n"
        "   6. east: switch the namespace (orders-eu, number 167)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_POSITION]);
}

// The same without a promotion: the restore itself takes the acknowledgements.
Test(sim_system, forks_standby_that_has_lost_only_markers_gets_its_positions_again) {
    static char text[] =
        "seed 9600423:\n"
        "  features: a standby, deduplication, retention, replication, replicated subscriptions\n"
        "   1. east: consume (orders, number 1)\n"
        "   2. east: publish, mostly in the active region (orders-eu, number 841)\n"
        "   3. west: back up the running region (orders, number 7), wait 3000 ms\n"
        "   4. east: consume all on every subscription (orders-eu, number 790), wait 3500 ms\n"
        "   5. east: back up the standby, and restore it (orders, number 7), wait 12000 ms\n"
        "   6. east: switch the namespace (orders-eu, number 167)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_POSITION]);
}

// A TOPIC THAT HAS CHANGED since the standby's snapshot

static void localize(unsigned region) {
    rest_insist(region, "POST", region == EAST ? "[\"east\"]" : "[\"west\"]",
                TOPIC_PATH "/replication", "t");
    time_pass(SECONDS(3));
}

static void partition_after_snapshot(void) {
    static const char advice[] =
        "save what only the standby has, then delete persistent://" SPACE "/t in the standby";
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH, "t");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    time_pass(SECONDS(5));
    snapshot_take(WEST);
    localize(EAST);
    localize(WEST);
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "?force=true", "t");
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "t");
    rest_insist(EAST, "PUT", "2", TOPIC_PATH "/partitions", "t");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    snapshot_start(WEST);
    rest_insist(WEST, "GET", NULL, TOPIC_PATH "/stats", "t");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(shows(WEST, STATUS_PATH, advice));
    CHECK(shows(EAST, STATUS_PATH, advice));
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "t");
    time_pass(SECONDS(RECOVERY_S));
    switch_to(WEST);
    CHECK(rest(WEST, "GET", NULL, TOPIC_PATH "/stats", "t-partition-1") == 200);
}

Test(sim_system, forks_of_partitions_are_to_be_deleted_in_the_standby) {
    script_check(partition_after_snapshot, WITHOUT_DEVICES, 0);
}
