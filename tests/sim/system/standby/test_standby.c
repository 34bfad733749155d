// The plans of a region with a standby cluster, and a planted bug for each rule.
#include <criterion/criterion.h>
#include <string.h>
#include <unistd.h>

#include "broker/standby/pair.h"
#include "tests/lib/seeds.h"
#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/mqtt/survivors.h"
#include "tests/sim/system/rocketmq/acts.h"
#include "tests/sim/system/standby/pair.h"

enum { SMALL_SEEDS = 100, PROTOCOL_SEEDS = 12, ABSENT_SEEDS = 6, SEEDS_FOR_A_BUG = 40 };
enum { SMALL_STEPS = 6, LARGE_STEPS = 32, OUTAGE_SEEDS = 50, SMALL_FAULT_MS = 8000 };

#define SHAPES (WITH(TWO_BROKERS) | WITH(PARTITIONS) | WITH(RETENTION) | WITH(SPARE_BOOKIES))
#define PAYLOADS (WITH(BATCHES) | WITH(CHUNKS) | WITH(DEDUPLICATION) | WITH(KEY_SHARED))

// Draws `count` steps from `own`, the pair's acts and the faults. Each second one is a client's.
static void steps_draw(struct plan *plan, const struct act *own, unsigned own_count,
                       unsigned count) {
    struct choice clients = {.count = 0}, operators = {.count = 0};
    struct rt_random random;
    acts_choose(&clients, plan, own, own_count, ACT_PERCENT);
    // The last row fills a disk, on which no file could then be damaged.
    const bool damages = plan->traits & PRODUCTION && plan->seed % 7 < 4;
    acts_choose(&operators, plan, pair_act_rows, pair_act_row_count - damages, ACT_PERCENT);
    acts_choose(&operators, plan, fault_rows, fault_row_count, FAULT_PERCENT);
    if (damages)
        acts_choose(&operators, plan, replica_fault_rows, replica_fault_row_count, FAULT_PERCENT);
    rt_random_split(&random, plan->seed, "steps");
    for (plan->step_count = 0; plan->step_count < count; plan->step_count++) {
        struct step *step = &plan->steps[plan->step_count];
        *step = step_draw(plan->step_count % 2 ? &operators : &clients, &random);
        step->region = (unsigned)rt_random_below(&random, 2);
    }
    if (plan->seed % OUTAGE_SEEDS == 0) plan->steps[3].act = &pair_act_rows[PAIR_OUTAGE_ROW];
}

static void step_add(struct plan *plan, const struct act *act) {
    plan->steps[plan->step_count++] = (struct step){act, .number = (unsigned)(plan->seed % 1000)};
}

// PULSAR AND KAFKA

static void publish(const struct step *step) {
    producer_publish(EAST, step->topic, step->number, false);
}

static void consume(const struct step *step) {
    consumer_grant((struct audience_place){EAST, step->topic, step->number % 2 ? SHARED : ORDERED},
                   step->number / 2 % 2 ? 1 + step->number / 30 : ALL_MESSAGES);
}

static void transact(const struct step *step) {
    worker_transact(EAST, step->topic, step->number);
}

static const struct act client_acts[] = {
    {"publish", publish, .weight = 4, .is_usual = true},
    {"consume", consume, .weight = 4, .is_usual = true},
    {"work in a transaction", transact, WITH(TRANSACTIONS), .weight = 8, .is_usual = true},
    {"publish by Kafka", publish_by_kafka, WITH(KAFKA), .weight = 4, .is_usual = true},
    {"consume by Kafka", consume_by_kafka, WITH(KAFKA), .weight = 4, .is_usual = true},
    {"work in a transaction of Kafka", transact_by_kafka, WITH(KAFKA_TRANSACTIONS), .weight = 6,
     .is_usual = true}};

static void consumers_find_lack(struct lack *lack) {
    struct audience_place place;
    for (unsigned i = 0; audience_next(&place, &i);) {
        if (place.audience == READER) continue;
        consumer_grant(place, ALL_MESSAGES);
        const struct message *missing = oracle_find_owed(place);
        if (missing)
            lack_note(lack, "running consumers go on", "%s lacks %s; %s", audience_text(place),
                      message_text(missing), consumer_trouble(place));
    }
}

// The usual end of a run starts new consumers.
static void consumers_catch_up(const struct step *step) {
    (void)step;
    lack_await(consumers_find_lack);
}

// Idle time is most of the cost of a run, so an open transaction is ended, and nothing is deleted.
static void small_end(const struct step *step) {
    enum { COMMITS = 183 };
    if (uses(TRANSACTIONS)) worker_transact(EAST, 0, COMMITS);
    consumers_catch_up(step);
    ending_deliver();
    _exit(0);
}

static void small_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act end = {.name = "let the consumers catch up, and end", .run = small_end};
    plan_draw_features(plan, seed, 0);
    plan->features &= (SHAPES | PAYLOADS) & ~WITH(TWO_BROKERS);
    if (seed % 11 < 6) plan->features |= WITH(TWO_BROKERS);
    if (seed % 7 < 4) plan->features |= WITH(TRANSACTIONS);
    plan->traits = STANDBY | SURVIVORS;
    steps_draw(plan, client_acts, COUNT_OF(client_acts), SMALL_STEPS);
    for (struct step *step = plan->steps; step < plan->steps + plan->step_count; step++) {
        if (step->duration_ms > SMALL_FAULT_MS) step->duration_ms = 300;
        if (step->pause_ms > 2000) step->pause_ms = 600;
    }
    step_add(plan, seed % OUTAGE_SEEDS == OUTAGE_SEEDS / 2 ? &pair_rollback_act : &pair_end_act);
    step_add(plan, &end);
}

// The link between clusters with authentication needs TLS, which the simulator lacks.
static void large_features_draw(struct plan *plan, uint64_t seed, uint64_t given,
                                uint64_t allowed) {
    plan_draw_features(plan, seed, given);
    plan->features &= SHAPES | WITH(TWO_LOOPS) | given | allowed;
    plan->traits = (plan->traits & (PRODUCTION | THREE_REPLICAS)) | STANDBY | SURVIVORS;
    plan_draw_variants(plan);
}

static void kafka_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act end = {.name = "let the consumers catch up", .run = consumers_catch_up};
    large_features_draw(plan, seed, seed % 4 == 1 ? WITH(OFFLOAD) | WITH(RETENTION) : 0, PAYLOADS);
    plan->features |= WITH(KAFKA) | WITH(KAFKA_TRANSACTIONS);
    if (seed % 3) plan->features |= WITH(TRANSACTIONS);
    steps_draw(plan, client_acts, COUNT_OF(client_acts), LARGE_STEPS);
    step_add(plan, &pair_end_act);
    step_add(plan, &end);
}

// MQTT

static void devices_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act acts[] = {
        {"publish with QoS 2", survivors_publish, .weight = 12, .is_usual = true},
        {"withhold or send PUBREC", survivors_hold_acks, .weight = 6, .is_usual = true},
        {"close a connection", survivors_leave, .weight = 2}};
    static const struct act end = {.name = "let the devices catch up", .run = survivors_end};
    large_features_draw(plan, seed, WITH(MQTT) | WITH(LINKS),
                        WITH(MQTT_SHARDS) | WITH(MQTT_CHECKPOINTS) | WITH(MQTT_SMALL_CACHE));
    steps_draw(plan, acts, COUNT_OF(acts), LARGE_STEPS);
    plan->steps[1].act = &pair_end_act;  // so the sessions are in each cut that is promoted
    step_add(plan, &pair_end_act);
    step_add(plan, &end);
}

// AMQP AND ROCKETMQ. Their oracles know no client that outlives a cut, so the roles only switch.
// The last act of RocketMQ, a restore, is left out.

static void switching_plan_draw(struct plan *plan, uint64_t seed, uint64_t features,
                                unsigned traits, const struct act *acts, unsigned count) {
    large_features_draw(plan, seed, features | WITH(LINKS), 0);
    plan->features &= ~(WITH(PARTITIONS) | WITH(RETENTION));
    plan->traits = (plan->traits & ~(unsigned)SURVIVORS) | traits;
    steps_draw(plan, acts, count, LARGE_STEPS);
    step_add(plan, &pair_end_act);
}

// The usual acts with nearly all features, and switches. Backups and drains name sites as regions.
static void features_plan_draw(struct plan *plan, uint64_t seed) {
    static const enum feature lacking[] = {REPLICATION, OTHER_STORES, PROXY,        FETCHES,
                                           MACHINES,    KAFKA_LATER,  SPARE_BOOKIES};
    const struct act *backup = act_find("make a backup, or restore the one that exists");
    plan_draw_features(plan, seed, seed % 12 < 6 ? WITH(QUEUES) : WITH(KAFKA));
    for (unsigned i = 0; i < COUNT_OF(lacking); i++) plan_remove_feature(plan, lacking[i]);
    plan->traits = (plan->traits & (PRODUCTION | THREE_REPLICAS | SMALL_PAGES)) | STANDBY;
    steps_draw(plan, act_rows, act_row_count, LARGE_STEPS);
    for (struct step *step = plan->steps; step < plan->steps + plan->step_count; step++) {
        if (step->act == backup) step->act = &pair_act_rows[PAIR_SWITCH_ROW];
    }
    step_add(plan, &pair_end_act);
}

static void protocols_plan_draw(struct plan *plan, uint64_t seed) {
    switch (seed % 6) {
    case 5: return features_plan_draw(plan, seed);
    case 0: return devices_plan_draw(plan, seed);
    case 2:
        return switching_plan_draw(plan, seed, WITH(AMQP), 0, amqp_act_rows, amqp_act_row_count);
    case 4:
        return switching_plan_draw(plan, seed, 0, ROCKETMQ, rocketmq_act_rows,
                                   rocketmq_act_row_count - 1);
    default: kafka_plan_draw(plan, seed);
    }
}

// A broker misses a switch in the middle of the plan. It returns to a standby, where it has to
// close although it can store nothing.
static void switch_insist(const struct step *step) {
    (void)step;
    pairing.may_switch = true;
    pair_insist(site_of(EAST), "switch", "{}");
}

static void absent_broker_plan_draw(struct plan *plan, uint64_t seed) {
    enum { EXPIRY_MS = 8000, SWITCH_MS = 3000 };
    static const struct act switches = {.name = "switch", .run = switch_insist};
    protocols_plan_draw(plan, seed);
    plan->features |= WITH(TWO_BROKERS);
    struct step *at = &plan->steps[LARGE_STEPS / 2 - 1];
    at[0] = (struct step){&pair_end_act, .number = 0};  // which ends all faults
    const unsigned number = (unsigned)seed / 6 % 1000;  // a larger one would delay the cut too long
    at[2] = (struct step){act_find("cut a broker from the metadata"), .number = number,
                          .duration_ms = EXPIRY_MS + SWITCH_MS, .pause_ms = EXPIRY_MS};
    at[1].pause_ms = 0;
    at[4] = (struct step){&switches, .pause_ms = EXPIRY_MS};
    at[6] = at[0];
}

// TESTS

static void seeds_judge(void (*draw)(struct plan *plan, uint64_t seed), struct test_seeds seeds,
                        unsigned kinds_required) {
    static const char *const names[PAIR_REACHED_KINDS] = {"comparisons",
                                                          "switches",
                                                          "aborted switches",
                                                          "promotions",
                                                          "messages after the cut",
                                                          "fences",
                                                          "exported messages",
                                                          "discards",
                                                          "long outages",
                                                          "rollbacks"};
    unsigned reached[PAIR_REACHED_KINDS] = {0}, failures = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        draw(&plan, seed);
        plan_narrow(&plan);
        struct verdict verdict = plan_judge(&plan, 0, true);
        for (unsigned i = 0; i < PAIR_REACHED_KINDS; i++) reached[i] += verdict.standby_reached[i];
        failures += verdict.rule[0] != 0;
        if (verdict.rule[0] && !plan_report_failure(&plan, &verdict)) break;
    }
    for (unsigned i = 0; i < PAIR_REACHED_KINDS; i++) {
        fprintf(stderr, "%8u %s\n", reached[i], names[i]);
        cr_expect(reached[i] || i >= kinds_required || !seeds_must_cover(seeds.count), "no %s",
                  names[i]);
    }
    recoveries_print();
    cr_expect_eq(failures, 0, "%u seeds have broken a rule", failures);
}

Test(sim_system, standby_keeps_its_rules_in_small_clusters, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {
        20115,     // the export after a promotion at the cut of a handover
        300615,    // a transaction that began by a clock that is ahead
        703747,    // the leader restarts as it answers a promotion
        802825,    // a paused broker acknowledges a cut of the former epoch
        1100533};  // a paused leader learns late that it has stored a promotion
    seeds_judge(small_plan_draw, test_seeds_begin(SMALL_SEEDS, known, COUNT_OF(known)),
                PAIR_REACHED_KINDS);
}

Test(sim_system, standby_keeps_its_rules_with_all_protocols, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {
        211,          // two promotions within seconds, and leader epochs
        593,          // the objects of one intent are permitted in different sweeps
        505,          // both clusters adopt the objects at the cut of a handover
        1300394,      // a broker whose sessions have expired writes to the standby
        1400366,      // and that broker's cursors can store nothing as they close
        1400934,      // the promoted cluster restarts a broker during the export
        1410690,      // or its topics wait for a new ledger
        1601515,      // a transaction holds messages through two promotions
        1300475,      // pages are older than the root of topics, by the clock of the partner
        600320,       // a broker begins a switch before the leader does
        1300176,      // a doubtful packet id of MQTT is in flight at an interruption
        1300220,      // a broker that has two numbers restarts in order
        1300230,      // the same as 1300176, at a reset of the connection
        977021155992  // a switch begins while the leader creates its marker
    };
    seeds_judge(protocols_plan_draw, test_seeds_begin(PROTOCOL_SEEDS, known, COUNT_OF(known)),
                PAIR_NOT_SWITCHED);
}

Test(sim_system, standby_keeps_its_rules_if_a_broker_misses_a_switch, .timeout = 100000,
     .description = TEST_SEEDED) {
    // The counter of Kafka's producer ids is ahead of the promoted cluster's clock.
    static const uint64_t known[] = {1069560322245};
    seeds_judge(absent_broker_plan_draw, test_seeds_begin(ABSENT_SEEDS, known, COUNT_OF(known)),
                PAIR_NOT_SWITCHED);
}

Test(sim_system, standby_and_primary_can_be_promoted_at_the_same_cut) {
    enum { LOSES_HANDOVER = 526 };
    struct plan plan = {.seed = 2, .traits = STANDBY | SURVIVORS, .step_count = 3};
    plan.steps[0] = (struct step){&pair_act_rows[PAIR_SWITCH_ROW], .number = LOSES_HANDOVER,
                                  .duration_ms = 8000};
    plan.steps[1] = (struct step){&client_acts[0], .pause_ms = 3000};
    plan.steps[2] = (struct step){&pair_end_act, .number = 1};  // with the export
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s: %s", verdict.rule, verdict.text);
    cr_expect_eq(verdict.standby_reached[PAIR_PROMOTED], 2);
    cr_expect_gt(verdict.standby_reached[PAIR_EXPORTED], 0);
}

// Tries seeds from `first` on until the bug breaks a rule, in a run that passes without it.
static void expect_found(void (*draw)(struct plan *plan, uint64_t seed), uint64_t first,
                         unsigned bug, const char *rule) {
    for (uint64_t seed = first; seed < first + SEEDS_FOR_A_BUG; seed++) {
        struct plan plan;
        draw(&plan, seed);
        pair_planted_bugs = bug;
        const struct verdict verdict = plan_judge(&plan, 0, true);
        pair_planted_bugs = 0;
        if (verdict.rule[0])
            fprintf(stderr, "bug %u, run %u: %s\n", bug, (unsigned)seed, verdict.rule);
        if (strcmp(verdict.rule, rule) == 0 && !plan_judge(&plan, 0, true).rule[0]) return;
    }
    cr_expect_fail("bug %u does not break \"%s\"", bug, rule);
}

Test(sim_system, standby_bugs_are_found, .timeout = 900) {
    expect_found(small_plan_draw, 1, STANDBY_BUG_SKIPS_DELETIONS,
                 "the standby has the primary's data");
    expect_found(small_plan_draw, 1, STANDBY_BUG_REUSES_IDS, "a position names one message");
    expect_found(small_plan_draw, 1, STANDBY_BUG_EARLY_HANDOVER,
                 "one cluster serves during a switch");
    expect_found(small_plan_draw, 1, STANDBY_BUG_IGNORES_EPOCH, "a former primary is fenced");
    expect_found(small_plan_draw, OUTAGE_SEEDS, STANDBY_BUG_KEEPS_PIN,
                 "a dead standby fills no bookie");
}
