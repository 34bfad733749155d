// The model of the whole system, with plans from seeds. README.md describes it.
//
//   GEMINGA_SHRINK=0     prints a failure without shrinking it
//   GEMINGA_GO_ON=1      goes on behind a failing seed
//   GEMINGA_WITHOUT=a,b  removes the features with these names from all plans
//   GEMINGA_TEST_LOG=1   runs the shrunk plan again, with the logs of all servers and of the model
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/topic/topic.h"
#include "tests/lib/seeds.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/queues.h"
#include "tests/sim/system/scripts/script.h"

enum { SEEDS = 160, QUEUE_SEEDS = 70, KAFKA_SEEDS = 70, DAMAGE_SEEDS = 40, COVERING_SEEDS = 1000 };
enum { DELETION_SEEDS = 4, THINNING_SEEDS = 12, RESTORE_SEEDS = 11 };

static bool is_set_to(const char *name, const char *value) {
    const char *text = getenv(name);
    return text && strcmp(text, value) == 0;
}

bool plan_report_failure(struct plan *plan, struct verdict *verdict) {
    if (!is_set_to("GEMINGA_SHRINK", "0")) plan_shrink(plan, 0, verdict);
    if (getenv("GEMINGA_TEST_LOG") || strcmp(verdict->rule, "nothing crashes") == 0)
        plan_judge(plan, 0, false);
    fprintf(stderr, "seed %llu: %s: %s\n", (unsigned long long)plan->seed, verdict->rule,
            verdict->text);
    plan_print(plan, stderr);
    return is_set_to("GEMINGA_GO_ON", "1");
}

bool seeds_must_cover(uint64_t count) {
    return count >= COVERING_SEEDS ||
           !(getenv("GEMINGA_SEED") || getenv("GEMINGA_SEEDS") || getenv("GEMINGA_SEEDS_PERCENT"));
}

// The rows and columns of the table that says how many seeds have combined them.
static const struct group {
    const char *name;
    uint64_t features;
} queue_groups[] = {{"filters", WITH(FILTERS)}, {"retries", WITH(RETRIES)},
                    {"expiry", WITH(EXPIRY)},   {"priorities", WITH(PRIORITIES)},
                    {"halves", WITH(HALVES)},   {"trace", WITH(TRACE)},
                    {"all six", SIX_FEATURES}},
  neighbour_groups[] = {{"any", 0},
                        {"compaction", WITH(COMPACTION)},
                        {"offload", WITH(OFFLOAD)},
                        {"replication", WITH(REPLICATION)},
                        {"transactions", WITH(TRANSACTIONS)},
                        {"all four", FOUR_NEIGHBOURS}};

struct totals {
    unsigned long long deliveries, direct_entries, damages, failures;
    unsigned long long seeds_with[FEATURES], reached[REACHED_KINDS];
    unsigned long long kafka_reached[KAFKA_REACHED_KINDS], elastic_reached[ELASTIC_REACHED_KINDS];
    unsigned long long seeds_of[COUNT_OF(queue_groups)][COUNT_OF(neighbour_groups)];
};

static void features_count(struct totals *totals, uint64_t features) {
    for (unsigned f = 0; f < FEATURES; f++) totals->seeds_with[f] += features >> f & 1;
    for (unsigned q = 0; q < COUNT_OF(queue_groups); q++) {
        for (unsigned n = 0; n < COUNT_OF(neighbour_groups); n++)
            totals->seeds_of[q][n] +=
                !((queue_groups[q].features | neighbour_groups[n].features) & ~features);
    }
}

static void features_print(const struct totals *totals) {
    for (unsigned f = QUEUES; f <= CHANGES; f++)
        fprintf(stderr, "%8llu seeds with %s\n", totals->seeds_with[f], feature_rows[f].name);
    fprintf(stderr, "%-12s", "seeds with");
    for (unsigned n = 0; n < COUNT_OF(neighbour_groups); n++)
        fprintf(stderr, "%14s", neighbour_groups[n].name);
    for (unsigned q = 0; q < COUNT_OF(queue_groups); q++) {
        fprintf(stderr, "\n%-12s", queue_groups[q].name);
        for (unsigned n = 0; n < COUNT_OF(neighbour_groups); n++)
            fprintf(stderr, "%14llu", totals->seeds_of[q][n]);
    }
    fputc('\n', stderr);
}

// Chance alone would hardly ever draw all of them.
static uint64_t queue_features_of(uint64_t seed) {
    return WITH(QUEUES) | (seed % 20 == 0 ? WITH(SPLIT) | SIX_FEATURES : 0) |
           (seed % 40 == 0 ? FOUR_NEIGHBOURS : 0);
}

void plan_narrow(struct plan *plan) {
    char list[400], name[80];
    snprintf(list, sizeof(list), ",%s,",
             getenv("GEMINGA_WITHOUT") ? getenv("GEMINGA_WITHOUT") : "");
    for (unsigned f = 0; f < FEATURES; f++) {
        snprintf(name, sizeof(name), ",%s,", feature_rows[f].name);
        if (strstr(list, name)) plan_remove_feature(plan, (enum feature)f);
    }
    for (unsigned t = 0; t < TRAIT_COUNT; t++) {
        snprintf(name, sizeof(name), ",%s,", trait_names[t]);
        if (strstr(list, name)) plan_remove_trait(plan, 1U << t);
    }
}

bool seed_is_known(uint64_t seed, const uint64_t *known, size_t count) {
    while (count && known[count - 1] != seed) count--;
    return count > 0;
}

static void elasticity_expect(const struct totals *totals, uint64_t seeds, bool has_kafka) {
    static const char *const situations[ELASTIC_REACHED_KINDS] = {
        [ELASTIC_SPLIT_OPEN] = "splits of bundles whose topics stayed open",
        [ELASTIC_SPLIT_UNLOADED] = "splits with an unload",
        [ELASTIC_ZONES] = "brokers with bookies in their own zone and in others",
        [ELASTIC_EARLY_OFFLOAD] = "ledgers that left full bookies",
        [ELASTIC_LOCAL_RETENTION] = "ledgers that left after Kafka's local retention"};
    for (unsigned r = 0; r < ELASTIC_REACHED_KINDS; r++) {
        if (r == ELASTIC_LOCAL_RETENTION && !has_kafka) continue;
        fprintf(stderr, "%8llu %s\n", totals->elastic_reached[r], situations[r]);
        // Few of Kafka's seeds have full bookies; the other two tests must reach them.
        if (r == ELASTIC_EARLY_OFFLOAD && has_kafka) continue;
        cr_expect(!seeds_must_cover(seeds) || totals->elastic_reached[r] > 0, "there were no %s",
                  situations[r]);
    }
}

static struct totals seeds_judge(struct test_seeds seeds, uint64_t given_features,
                                 const uint64_t *known, size_t known_count,
                                 size_t inelastic_count) {
    struct totals totals = {.deliveries = 0};
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        plan_draw(&plan, seed,
                  given_features == WITH(QUEUES) ? queue_features_of(seed) : given_features);
        if (!seed_is_known(seed, known, inelastic_count)) plan_draw_elasticity(&plan);
        if (!seed_is_known(seed, known, known_count)) plan_draw_variants(&plan);
        plan_narrow(&plan);
        struct verdict verdict = plan_judge(&plan, 0, true);
        totals.deliveries += verdict.deliveries;
        totals.direct_entries += verdict.direct_entries;
        totals.damages += verdict.damages;
        features_count(&totals, plan.features);
        for (unsigned r = 0; r < REACHED_KINDS; r++) totals.reached[r] += verdict.reached[r];
        for (unsigned r = 0; r < KAFKA_REACHED_KINDS; r++)
            totals.kafka_reached[r] += verdict.kafka_reached[r];
        for (unsigned r = 0; r < ELASTIC_REACHED_KINDS; r++)
            totals.elastic_reached[r] += verdict.elastic_reached[r];
        if (!verdict.rule[0]) continue;
        totals.failures++;
        if (!plan_report_failure(&plan, &verdict)) break;
    }
    fprintf(stderr, "%llu deliveries, %llu entries written directly, %llu damages\n",
            totals.deliveries, totals.direct_entries, totals.damages);
    elasticity_expect(&totals, seeds.count, given_features == WITH(KAFKA));
    recoveries_print();
    return totals;
}

Test(sim_system, no_message_is_lost_or_stuck_where_features_meet, .timeout = 100000,
     .description = TEST_SEEDED) {
    // Other seeds that have found a fault. A new row can change their plans.
    static const uint64_t known[] = {392,   397,    405,    431,     450,     474,
                                     483,   611,    652,    686,     709,     1918,
                                     40160, 101235, 111742, 2003799, 9000505, 10700419};
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, COUNT_OF(known));
    struct totals totals = seeds_judge(seeds, 0, known, COUNT_OF(known), COUNT_OF(known));
    cr_assert_eq(totals.failures, 0, "%llu seeds have broken a rule", totals.failures);
    cr_assert(!seeds_must_cover(seeds.count) || totals.direct_entries > 0,
              "no seed has reached direct writes");
    cr_assert(!seeds_must_cover(seeds.count) || totals.damages > 0, "no seed has damaged a disk");
}

// Few drawn plans let consumers sit on a message through all retries.
static unsigned timed_out_letters_count(void) {
    struct plan plan = {
        .seed = 1,
        .features = WITH(QUEUES) | WITH(SPLIT) | WITH(RETRIES) | WITH(ACK_TIMEOUT),
        .step_count = 2,
        .steps = {{act_find("publish"), .number = 23}, {act_find("publish"), .number = 24}}};
    for (unsigned attempt = 0; attempt <= RETRIES_MAX; attempt++) {
        plan.steps[plan.step_count++] = (struct step){act_find("consume"), .number = 10 + SHARED,
                                                      .pause_ms = 2 * ACK_TIMEOUT_MS};
        plan.steps[plan.step_count++] =
            (struct step){act_find("kill a consumer"), .number = SHARED};
    }
    struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s", verdict.text);
    return verdict.reached[REACHED_TIMED_OUT];
}

Test(sim_system, queues_keep_their_rules_where_features_meet, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const struct {
        enum feature feature;
        const char *name;
    } situations[REACHED_KINDS] = {
        [REACHED_FILTER] = {FILTERS, "deliveries through a filter"},
        [REACHED_SELECTOR] = {FILTERS, "deliveries through a JMS selector"},
        [REACHED_DEADLINE] = {EXPIRY, "deliveries with a deadline"},
        [REACHED_EXPIRED_LETTER] = {EXPIRED_LETTERS, "dead letters that had expired"},
        [REACHED_RETRY] = {RETRIES, "retries that were timed"},
        [REACHED_DEAD_LETTER] = {RETRIES, "dead letters that were rejected"},
        [REACHED_KILLER] = {CRASHING, "dead letters that had killed consumers"},
        [REACHED_TIMED_OUT] = {ACK_TIMEOUT, "dead letters that had timed out"},
        [REACHED_SENT_BACK] = {RETRIES, "dead letters that were sent back"},
        [REACHED_OVERTAKING] = {PRIORITIES, "older messages that were overtaken"},
        [REACHED_HALF] = {HALVES, "deliveries of half messages"},
        [REACHED_CHECK] = {HALVES, "checks of half messages"},
        [REACHED_TRACE] = {TRACE, "messages that a trace has found"},
        [REACHED_CHANGE] = {CHANGES, "changes of settings"}};
    static const uint64_t known[] = {708,     851,     1004,    1217,    1346,  2187,
                                     2654,    5060,    9303,    10289,   13235, 1008894,
                                     1022889, 9200741, 9800647, 10200123};
    struct test_seeds seeds = test_seeds_begin(QUEUE_SEEDS, known, COUNT_OF(known));
    struct totals totals =
        seeds_judge(seeds, WITH(QUEUES), known, COUNT_OF(known), COUNT_OF(known));
    totals.reached[REACHED_TIMED_OUT] += timed_out_letters_count();
    features_print(&totals);
    for (unsigned r = 0; r < REACHED_KINDS; r++) {
        fprintf(stderr, "%8llu %s\n", totals.reached[r], situations[r].name);
        cr_expect(!seeds_must_cover(seeds.count) || totals.seeds_with[situations[r].feature] < 16 ||
                      totals.reached[r] > 0,
                  "there were no %s", situations[r].name);
    }
    cr_assert_eq(totals.failures, 0, "%llu seeds have broken a rule", totals.failures);
}

// In few drawn plans does a member go on after its group has gone on without it.
static unsigned stale_commits_count(void) {
    enum { FIRST = 4, SECOND = 13 };  // the member that fetches once
    const struct act *publish = act_find("publish by Kafka");
    const struct act *consume = act_find("consume by Kafka");
    const struct plan plan = {.seed = 1,
                              .features = WITH(KAFKA),
                              .traits = KAFKA_REBALANCES,
                              .step_count = 5,
                              .steps = {{publish, .pause_ms = 300},
                                        {consume, .number = FIRST, .pause_ms = 1200},
                                        {consume, .number = SECOND, .pause_ms = 3500},
                                        {publish, .pause_ms = 300},
                                        {consume, .number = FIRST, .pause_ms = 1200}}};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s", verdict.text);
    return verdict.kafka_reached[KAFKA_STALE_COMMIT];
}

Test(sim_system, kafka_keeps_its_rules_where_features_meet, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const char *const situations[KAFKA_REACHED_KINDS] = {
        [KAFKA_RECEIPT] = "receipts with an offset",
        [KAFKA_RESENT] = "batches that were sent again",
        [KAFKA_TO_KAFKA] = "deliveries from Kafka to Kafka",
        [KAFKA_TO_PULSAR] = "deliveries from Kafka to Pulsar",
        [KAFKA_FROM_PULSAR] = "deliveries from Pulsar to Kafka",
        [KAFKA_GAP] = "gaps between offsets",
        [KAFKA_OFFSET] = "committed offsets that were read",
        [KAFKA_COMMIT] = "committed transactions",
        [KAFKA_COMPACTED] = "records that a compaction had removed",
        [KAFKA_PURGE] = "deletions of records",
        [KAFKA_ACCEPTED] = "records that a share group has accepted",
        [KAFKA_REBALANCE] = "assignments among several members",
        [KAFKA_STALE_COMMIT] = "refused commits of former members",
        [KAFKA_COMPRESSED] = "compressed batches that were fetched",
        [KAFKA_ABORT] = "aborted transactions",
        [KAFKA_TXN_OFFSET] = "offsets of transactions that were read"};
    static const uint64_t known[] = {2437,    2441,     9200245,  9300004, 9200596,
                                     9400284, 10800066, 11200128, 11200093};
    enum { WITHOUT_ELASTICITY = 3 };  // the first ones have failed in such plans
    struct test_seeds seeds = test_seeds_begin(KAFKA_SEEDS, known, COUNT_OF(known));
    struct totals totals =
        seeds_judge(seeds, WITH(KAFKA), known, COUNT_OF(known), WITHOUT_ELASTICITY);
    totals.kafka_reached[KAFKA_STALE_COMMIT] += stale_commits_count();
    for (unsigned r = 0; r < KAFKA_REACHED_KINDS; r++) {
        fprintf(stderr, "%8llu %s\n", totals.kafka_reached[r], situations[r]);
        cr_expect(!seeds_must_cover(seeds.count) || totals.kafka_reached[r] > 0, "there were no %s",
                  situations[r]);
    }
    cr_assert_eq(totals.failures, 0, "%llu seeds have broken a rule", totals.failures);
}

// With two brokers, some seeds ask the broker that does not own the topic.
Test(sim_system, a_broadcast_lacks_nothing_after_an_unload_before_its_first_message) {
    for (uint64_t seed = 1; seed <= 8; seed++) {
        const struct plan plan = {
            .seed = seed,
            .features = WITH(NNG) | WITH(NNG_SUB) | (seed > 2 ? WITH(TWO_BROKERS) : 0),
            .step_count = 3,
            .steps = {{act_find("listen by nng"), .topic = seed % 2, .number = 1, .pause_ms = 300},
                      {act_find("unload"), .topic = seed % 2, .number = 2},
                      {act_find("publish"), .topic = seed % 2}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", (unsigned)seed, verdict.text);
    }
}

// The compaction ends while the feed waits to reconnect.
Test(sim_system, a_broadcast_that_kafkas_compaction_overtakes_has_the_last_message_of_each_key) {
    for (unsigned seed = 1; seed <= 8; seed++) {
        const struct plan plan = {
            .seed = seed,
            .features =
                WITH(NNG) | WITH(NNG_SUB) | WITH(KAFKA) | WITH(COMPACTION) | WITH(KAFKA_COMPACTS),
            .step_count = 5,
            .steps = {{act_find("listen by nng"), .number = 1, .pause_ms = 300},
                      {act_find("publish"), .number = 1, .pause_ms = 300},
                      {act_find("unload"), .number = 2},
                      {act_find("publish by nng"), .number = 136, .pause_ms = 5 * seed + 20},
                      {act_find("compact"), .pause_ms = 300}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", seed, verdict.text);
    }
}

// The step's number decides whether sweeps pass before the topic returns.
Test(sim_system, a_broadcast_goes_on_when_its_deleted_topic_returns) {
    static const char *const deletions[] = {"delete the topic and bring it back",
                                            "delete the topic and create it again"};
    for (unsigned seed = 0; seed < 16; seed++) {
        const unsigned topic = seed % 2;
        const struct plan plan = {
            .seed = seed + 1,
            .features =
                WITH(NNG) | WITH(NNG_SUB) | WITH(PARTITIONS) | (seed % 3 ? WITH(TWO_BROKERS) : 0),
            .step_count = 5,
            .steps = {{act_find("listen by nng"), .topic = topic, .number = 1, .pause_ms = 300},
                      {act_find("publish"), .topic = topic, .pause_ms = 300},
                      {act_find(deletions[seed / 8]), .topic = topic, .number = seed / 2 % 2},
                      {act_find("listen by nng"), .topic = topic, .number = 1, .pause_ms = 300},
                      {act_find("publish"), .topic = topic}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", seed + 1, verdict.text);
    }
}

// The consumer comes after the repair, and after the recovery from the crash.
Test(sim_system, priorities_outlast_objects_that_are_missing_while_a_topic_loads) {
    for (uint64_t seed = 1; seed <= 4; seed++) {
        const struct plan plan = {
            .seed = seed,
            .features = WITH(QUEUES) | WITH(SPLIT) | WITH(PRIORITIES) | WITH(OFFLOAD),
            .step_count = 5,
            .steps = {{act_find("publish"), .number = 23},
                      {act_find("publish"), .number = 24, .pause_ms = 3500},
                      {act_find("objects are missing"), .duration_ms = 12000},
                      {act_find("kill a broker"), .duration_ms = 1, .pause_ms = 100},
                      {act_find("publish"), .pause_ms = 16000}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", (unsigned)seed, verdict.text);
    }
}

Test(sim_system, acknowledgements_on_a_shadow_topic_outlast_its_unload) {
    for (uint64_t seed = 1; seed <= 4; seed++) {
        const struct plan plan = {
            .seed = seed,
            .features = WITH(SHADOWS) | WITH(RETENTION),
            .step_count = 4,
            .steps = {{act_find("publish"), .number = (unsigned)seed, .pause_ms = 300},
                      {act_find("consume all on every subscription"), .pause_ms = 3500},
                      {act_find("unload"), .number = 1, .pause_ms = 3500},
                      {act_find("publish"), .pause_ms = 1200}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", (unsigned)seed, verdict.text);
    }
}

// A broker whose copy of the configuration came from the dead server still knows the namespace, and
// creates records for it after its deletion. It may die before it finds that out.
static void space_delete_after_power_loss(const struct step *step) {
    oracle_fault(EAST, UNSTORED_ACKS_NS, now_ns() + SECONDS(12));
    for (unsigned t = 0; t < TOPICS; t++) clients_stop(EAST, t);
    for (unsigned i = 0; i < region_broker_count(); i++)
        rest(EAST, "GET", NULL, TOPIC_PATH "/stats", "orders");
    rt_sim_crash(region_member(EAST, step->number), RT_SIM_POWER_LOSS);
    time_pass(MILLISECONDS(10));
    region_start(EAST);
    rest_insist(EAST, "DELETE", NULL, SPACE_PATH "?force=true");
    time_pass(MILLISECONDS(50));
    for (unsigned i = 0; step->number % 2 && i < region_broker_count(); i++)
        rt_sim_crash(region_broker(EAST, i), RT_SIM_KILL);
    region_start(EAST);
    everything_delete();
    _exit(0);
}

Test(sim_system, a_broker_that_learns_late_of_a_deletion_leaves_no_record,
     .description = TEST_SEEDED) {
    static const struct act deletion = {"a metadata server loses power; delete the namespace",
                                        space_delete_after_power_loss, .weight = 1};
    struct test_seeds seeds = test_seeds_begin(DELETION_SEEDS, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan = {.seed = seed,
                            .features = WITH(OTHER_STORES) | WITH(TWO_BROKERS),
                            .traits = PRODUCTION,
                            .step_count = 4,
                            .steps = {{act_find("kill a broker"), .number = 1, .duration_ms = 2500,
                                       .pause_ms = 1200},
                                      {act_find("publish"), .topic = 0},
                                      {act_find("publish"), .topic = 1, .pause_ms = 2000},
                                      {&deletion, .number = (unsigned)(seed % 1000)}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        if (verdict.rule[0]) plan_report_failure(&plan, &verdict);
        cr_expect_str_empty(verdict.rule);
    }
}

// Without thinning, the log has all entries from the first unacknowledged one on.
static void thinning_note(const struct step *step) {
    rest(step->region, "GET", NULL, TOPIC_PATH "/internalStats", topic_names[step->topic]);
    const json_t *behind = rest_json("cursors", audience_rows[SHARED].name,
                                     "numberOfEntriesSinceFirstNotAckedMessage", NULL);
    run.verdict->has_thinned =
        json_integer_value(rest_json("numberOfEntries", NULL)) + 1 < json_integer_value(behind);
}

// Puts steps in front of the first drawn ones: messages are delayed for 18 s, and later ones are
// consumed. After a crash or a move both subscriptions go back, and meet whatever the log still
// has.
static void thinning_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act note = {"note whether ledgers are thinned", thinning_note, .weight = 1};
    static const enum feature keepers[] = {RETENTION, COMPACTION, REPLICATED_SUBSCRIPTIONS,
                                           PARTITIONS};
    enum { LONG_DELAY = 6000, ABORTS = 8, WORK_STEPS = 10, DRAWN_STEPS = 8 };
    struct rt_random random;
    rt_random_split(&random, seed, "thinning");
    plan_draw_features(plan, seed, WITH(DELAYS) | WITH(TRANSACTIONS));
    for (unsigned i = 0; i < COUNT_OF(keepers); i++) plan_remove_feature(plan, keepers[i]);
    plan_draw_steps(plan, NULL, 0);
    const struct plan drawn = *plan;
    struct step *at = plan->steps;
    for (unsigned r = 0; r < (plan->traits & THIRD_REGION ? 3 : 2); r++)
        *at++ = (struct step){act_find("consume all on every subscription"), .region = r};
    *at++ = (struct step){act_find("publish"), .number = LONG_DELAY + (unsigned)(seed % 100),
                          .pause_ms = 300};
    *at++ = (struct step){act_find("work in a transaction"), .number = ABORTS + seed % 2};
    for (unsigned i = 0; i < WORK_STEPS; i++)
        *at++ = (struct step){act_find(i % 3 == 2 ? "publish" : "work in a transaction"),
                              .number = (unsigned)rt_random_below(&random, 10), .pause_ms = 30};
    *at++ = (struct step){act_find("work in a transaction"), .number = ABORTS, .pause_ms = 3500};
    *at++ = (struct step){&note, .pause_ms = 0};
    *at++ = (struct step){act_find(seed % 2 ? "kill a broker" : "unload"), .duration_ms = 1,
                          .pause_ms = seed % 2 ? 8000 : 300};
    for (unsigned a = ORDERED; a <= SHARED && seed % 5; a++)
        *at++ = (struct step){act_find("reset a subscription"), .number = a};
    for (unsigned i = 0; i < DRAWN_STEPS; i++) *at++ = drawn.steps[i];
    plan->step_count = (unsigned)(at - plan->steps);
}

Test(sim_system, thinning_behind_delayed_messages_loses_nothing, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {
        9600489,  // a topic is loaded for its deletion over a dead connection to its bookie
    };
    struct test_seeds seeds = test_seeds_begin(THINNING_SEEDS, known, COUNT_OF(known));
    unsigned thinned[2] = {0}, failures = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        thinning_plan_draw(&plan, seed);
        struct verdict verdict = plan_judge(&plan, 0, true);
        thinned[(plan.features & WITH(REPLICATION)) != 0] += verdict.has_thinned;
        failures += verdict.rule[0] != 0;
        if (verdict.rule[0] && !plan_report_failure(&plan, &verdict)) break;
    }
    fprintf(stderr, "%u seeds have thinned without replication, %u with it\n", thinned[0],
            thinned[1]);
    cr_expect(!seeds_must_cover(seeds.count) || (thinned[0] && thinned[1]));
    cr_assert_eq(failures, 0, "%u seeds have broken a rule", failures);
}

// Two backups lie among the drawn steps, so the second is an increment. A further backup and
// restore follow while the first restore is still being copied.
static void restore_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act backup = {"back up the running region", back_up_running, .weight = 1};
    static const struct act loss = {"lose all disks, and restore", restore, .weight = 1};
    static const unsigned places[] = {6, 13, 17, 20, 23};
    plan_draw_features(plan, seed, (seed % 2 ? WITH(QUEUES) : 0) | (seed % 3 ? 0 : WITH(KAFKA)));
    plan_remove_feature(plan, OTHER_STORES);
    plan_draw_steps(plan, NULL, 0);
    for (unsigned i = 0; i < COUNT_OF(places) && places[i] < plan->step_count; i++) {
        struct step *step = &plan->steps[places[i]];
        step->act = i == 2 || i == 4 ? &loss : &backup;
        step->region = EAST;
        step->number |= 1;
    }
}

Test(sim_system, a_restored_region_has_all_that_was_confirmed_before_its_backup, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {14071, 1069560322094, 1069560322178};
    struct test_seeds seeds = test_seeds_begin(RESTORE_SEEDS, known, COUNT_OF(known));
    unsigned restores = 0, failures = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        restore_plan_draw(&plan, seed);
        struct verdict verdict = plan_judge(&plan, 0, true);
        restores += verdict.restores;
        failures += verdict.rule[0] != 0;
        if (verdict.rule[0] && !plan_report_failure(&plan, &verdict)) break;
    }
    fprintf(stderr, "%u restores from a bucket\n", restores);
    cr_expect(!seeds_must_cover(seeds.count) || restores);
    cr_assert_eq(failures, 0, "%u seeds have broken a rule", failures);
}

// Successive calls go to the two brokers in turn.
static void topics_create_beside_laggard(const struct step *step) {
    const struct rt_sim_link slow = {MILLISECONDS(20), MILLISECONDS(21), 0, 0, 0};
    for (unsigned i = 1; i < MEMBERS_MAX; i++)
        rt_sim_link_set(run.sim, region_member(EAST, step->number + i),
                        region_member(EAST, step->number), &slow);
    for (unsigned i = 0; i < 8; i++) {
        char name[16];
        snprintf(name, sizeof(name), "new-%u", i);
        rest_insist(EAST, "PUT", i % 4 == 3 ? "2" : NULL, TOPIC_PATH "%s", name,
                    i % 4 == 3 ? "/partitions" : "");
        rest_insist(EAST, "PUT", "{\"key\":\"value\"}", TOPIC_PATH "/properties", name);
        rest_insist(EAST, "GET", NULL, TOPIC_PATH "/properties", name);
    }
    _exit(0);
}

Test(sim_system, a_new_topic_is_known_at_a_broker_whose_metadata_server_lags) {
    static const struct act creation = {"create topics while a metadata server lags",
                                        topics_create_beside_laggard, .weight = 1};
    for (unsigned seed = 1; seed <= 8; seed++) {
        const struct plan plan = {.seed = seed,
                                  .features = WITH(TWO_BROKERS) | (seed % 2 ? WITH(TWO_LOOPS) : 0),
                                  .traits = PRODUCTION,
                                  .step_count = 1,
                                  .steps = {{&creation, .number = seed}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s", seed, verdict.text);
    }
}

// Runs three steps in production's shape with each seed: publish, the fault, publish.
static void damage_judge(const char *fault, unsigned duration_ms, unsigned pause_ms) {
    struct test_seeds seeds = test_seeds_begin(DAMAGE_SEEDS, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        const unsigned number = (unsigned)(seed % 1000);
        const struct plan plan = {
            .seed = seed,
            .traits = PRODUCTION,
            .step_count = 3,
            .steps = {
                {act_find("publish"), .number = number, .pause_ms = 100},
                {act_find(fault), .number = number, .duration_ms = duration_ms,
                 .pause_ms = pause_ms},
                {act_find("publish"), .topic = 1, .number = number, .pause_ms = duration_ms}}};
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %llu: %s: %s", (unsigned long long)seed,
                            verdict.rule, verdict.text);
    }
}

Test(sim_system, damage_to_one_bookie_loses_nothing, .description = TEST_SEEDED) {
    damage_judge("damage a file of a bookie", 1, 100);
}

Test(sim_system, damage_to_one_metadata_server_loses_nothing_while_another_is_behind,
     .description = TEST_SEEDED) {
    damage_judge("leave a metadata server behind, then damage another", 8000, 4000);
}

// No step can time the load manager, so the next two log its line themselves.
#define MOVE_LINE "[x1.east] broker: load manager: move bundle=" SPACE

static const struct audience_place moved = {EAST, 0, ORDERED};
static bool has_moved;

static void grant_until_moved(struct rt_sim_event *event, struct rt_sim *sim) {
    if (has_moved) return;
    consumer_grant(moved, 1);
    rt_sim_schedule(sim, event, MILLISECONDS(1) / 4);
}

static void acks_during_move(const struct step *step) {
    static struct rt_sim_event grants = {.run = grant_until_moved, .name = "grant"};
    (void)step;
    consumer_grant(moved, 0);
    time_pass(SECONDS(3));
    disturbance_read_log(MOVE_LINE);
    rt_sim_schedule(run.sim, &grants, 0);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", topic_names[0]);
    has_moved = true;
    // Only a message that comes again after more than 200 ms counts as a loss.
    rt_sim_pause(region_broker(EAST, 0));
    time_pass(MILLISECONDS(500));
    rt_sim_resume(region_broker(EAST, 0));
    consumer_grant(moved, ALL_MESSAGES);
    time_pass(SECONDS(3));
    if (run.verdict->deliveries <= message_count)
        rule_broken("the test", "no acknowledgement was lost");
}

// The oracle does not learn of the reset, and takes it for a loss of acknowledgements.
static void acks_before_move(const struct step *step) {
    (void)step;
    consumer_grant(moved, ALL_MESSAGES);
    time_pass(MILLISECONDS(300));
    disturbance_read_log(MOVE_LINE);
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/subscription/%s/resetcursor/1", topic_names[0],
                audience_rows[ORDERED].name);
}

Test(sim_system, a_move_of_a_bundle_excuses_only_acknowledgements_on_their_way) {
    static const struct act during = {.name = "acknowledge during a move", .run = acks_during_move};
    static const struct act before = {.name = "acknowledge before a move", .run = acks_before_move};
    struct plan plan = {
        .seed = 1,
        .step_count = 2,
        .steps = {{act_find("publish"), .number = 1, .pause_ms = 100}, {.act = &during}}};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s: %s", verdict.rule, verdict.text);
    plan.steps[1].act = &before;
    const struct verdict loss = plan_judge(&plan, 0, true);
    cr_expect_str_eq(loss.rule, "acknowledgements last");
}

// The leader loses power and the end of its log, and returns together with a member that lags.
Test(sim_system, no_metadata_server_is_elected_without_entries_that_a_running_one_has_applied) {
    char text[] =
        "seed 9000228:\n"
        "  features: production's shape, authorization, schemas, a proxy, queues, split, expiry, "
        "expired messages as dead letters\n"
        "   1. east: publish with another schema (orders, number 851), wait 30 ms\n"
        "   2. east: kill a metadata server (for 3000 ms, number 737), wait 100 ms\n"
        "   3. east: damage a metadata server (for 100 ms, number 806)\n";
    text_judge(text);
}

// A local message lies between the chunks of a replicated one, and the consumer stops behind it.
Test(sim_system, a_cumulative_acknowledgement_spares_the_chunks_of_a_later_message) {
    char text[] =
        "seed 1069560322257:\n"
        "  features: cumulative acknowledgements, chunks, compaction, replication, "
        "replicated subscriptions\n"
        "   1. east: publish (orders, number 720)\n"
        "   2. west: consume (orders, number 354), wait 10 ms\n"
        "   3. west: publish (orders, number 24)\n"
        "   4. east: publish with received properties (orders, number 496)\n";
    text_judge(text);
}

// A quota in east keeps records from north, which then deletes later ones.
Test(sim_system, a_deletion_of_records_spares_those_that_never_reached_its_region) {
    char text[] =
        "seed 9100100:\n"
        "  features: a third region, replication, quotas, Kafka, deletion of records\n"
        "   1. east: set a backlog quota (orders-eu, number 939)\n"
        "   2. north: consume by Kafka (orders, number 667)\n"
        "   3. east: consume by Kafka (orders, number 50)\n"
        "   4. east: cut the regions apart (for 8000 ms, number 571)\n"
        "   5. east: interrupt requests of Kafka by a fault (orders, number 95), wait 1200 ms\n"
        "   6. east: publish (orders, number 492), wait 1200 ms\n";
    text_judge(text);
}

// Only the first entry that the new east gets from west tells what it has lost. It is of Kafka.
Test(sim_system, a_deletion_of_records_spares_those_that_its_region_has_lost) {
    char text[] =
        "seed 11200128:\n"
        "  features: replication, quotas, Kafka, deletion of records\n"
        "   1. west: publish by Kafka (orders, number 285), wait 1200 ms\n"
        "   2. east: publish (orders, number 618), wait 10 ms\n"
        "   3. east: install the region anew (orders, number 947)\n"
        "   4. east: publish by Kafka (orders, number 5)\n"
        "   5. west: publish by Kafka (orders, number 410)\n"
        "   6. east: consume (orders, number 724)\n"
        "   7. east: consume (orders-eu, number 513)\n"
        "   8. west: publish (orders, number 386)\n"
        "   9. east: set a backlog quota (orders-eu, number 719)\n"
        "  10. east: consume by Kafka (orders, number 961)\n";
    text_judge(text);
}

Test(sim_system, a_planted_bug_is_found_and_shrunk_to_a_few_steps) {
    struct verdict verdict = {.deliveries = 0};
    struct plan plan;
    for (uint64_t seed = 1; !verdict.rule[0]; seed++) {
        cr_assert_leq(seed, 200, "no seed notices that acknowledgements are not stored");
        plan_draw(&plan, seed, 0);
        for (unsigned f = 0; f < FEATURES; f++) plan_remove_feature(&plan, (enum feature)f);
        plan.traits = 0;
        verdict = plan_judge(&plan, BROKER_BUG_UNWRITTEN_ACKS, true);
    }
    plan_shrink(&plan, BROKER_BUG_UNWRITTEN_ACKS, &verdict);
    plan_print(&plan, stderr);
    cr_expect_str_eq(verdict.rule, "acknowledgements last");
    cr_expect_leq(plan.step_count, 6);
    verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule);
}
