// Clients that keep running across restores (docs/backup.md, "Clients after a restore").
#include <criterion/criterion.h>
#include <string.h>

#include "broker/features/recovery/recovery.h"
#include "tests/lib/seeds.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/mqtt/survivors.h"

enum { SEEDS = 24, DEVICE_SEEDS = 12, SEEDS_FOR_A_BUG = 60, ROUND_STEPS = 5 };
enum { BUG_UNNOTICED_RESTORE = 1 << 11 };  // brokers overlook the recovery record

#define SHAPES (WITH(TWO_BROKERS) | WITH(TWO_LOOPS) | WITH(PARTITIONS) | WITH(RETENTION))

WRAPPED(broker_recovery_of);
struct broker_recovery wrap_broker_recovery_of(const struct broker_topics *topics) {
    if (run.planted_bugs & BUG_UNNOTICED_RESTORE) return (struct broker_recovery){0};
    return real_broker_recovery_of(topics);
}

// Puts backups and restores among the drawn steps, each behind a step of `work`, so that clients
// are ahead of the restored region. The last step is `end`.
static void rounds_insert(struct plan *plan, const struct act *work, const struct act *backup,
                          const struct act *loss, const struct act *end) {
    const struct act *const rounds[] = {backup, loss, loss, backup, loss};
    for (unsigned i = 0; i < COUNT_OF(rounds) && (i + 1) * ROUND_STEPS < plan->step_count; i++) {
        struct step *steps = &plan->steps[(i + 1) * ROUND_STEPS - 2];
        steps[0].act = work;
        steps[0].topic = 0;
        steps[1].act = rounds[i];
    }
    plan->steps[plan->step_count - 1].act = end;
}

// PULSAR AND KAFKA

static void publish(const struct step *step) {
    producer_publish(step->region, step->topic, step->number, false);
}

static void consume(const struct step *step) {
    consumer_grant(
        (struct audience_place){step->region, step->topic, step->number % 2 ? SHARED : ORDERED},
        step->number / 2 % 2 ? 1 + step->number / 30 : ALL_MESSAGES);
}

static void transact(const struct step *step) {
    worker_transact(step->region, step->topic, step->number);
}

// The last digit of the number leaves the transactions open.
static void all_work(const struct step *step) {
    struct step open = *step;
    open.number -= step->number % 2 ? step->number % 10 : 0;
    if (uses(KAFKA)) publish_by_kafka(step);
    if (uses(KAFKA)) consume_by_kafka(step);
    if (uses(KAFKA_TRANSACTIONS)) transact_by_kafka(&open);
    if (uses(TRANSACTIONS)) transact(&open);
    publish(step);
}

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
    faults_repair_all();
    lack_await(consumers_find_lack);
}

static const struct act backup = {.name = "back up the running region", .run = back_up_running};
static const struct act loss = {.name = "lose all disks, and restore beside running clients",
                                .run = restore_beside_clients};
static const struct act end = {.name = "let the consumers catch up", .run = consumers_catch_up};

static void clients_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act acts[] = {
        {"publish", publish, .weight = 4, .is_usual = true},
        {"consume", consume, .weight = 4, .is_usual = true},
        {"work in a transaction", transact, WITH(TRANSACTIONS), .weight = 6, .is_usual = true},
        {"publish by Kafka", publish_by_kafka, WITH(KAFKA), .weight = 4, .is_usual = true},
        {"consume by Kafka", consume_by_kafka, WITH(KAFKA), .weight = 4, .is_usual = true},
        {"work in a transaction of Kafka", transact_by_kafka, WITH(KAFKA_TRANSACTIONS), .weight = 6,
         .is_usual = true}};
    static const struct act work = {.name = "let all clients work", .run = all_work};
    plan_draw_features(plan, seed, 0);
    plan->features &=
        SHAPES | WITH(BATCHES) | WITH(CHUNKS) | WITH(DEDUPLICATION) | WITH(KEY_SHARED);
    if (seed % 3 != 1) plan->features |= WITH(KAFKA) | WITH(KAFKA_TRANSACTIONS);
    if (seed % 3 != 2) plan->features |= WITH(TRANSACTIONS);
    plan->traits = (plan->traits & (PRODUCTION | AUTHORIZATION | THREE_REPLICAS)) | SURVIVORS;
    plan_draw_variants(plan);
    plan_draw_steps(plan, acts, COUNT_OF(acts));
    rounds_insert(plan, &work, &backup, &loss, &end);
}

// MQTT

static void devices_plan_draw(struct plan *plan, uint64_t seed) {
    static const struct act acts[] = {
        {"publish with QoS 2", survivors_publish, .weight = 12, .is_usual = true},
        {"withhold or send PUBREC", survivors_hold_acks, .weight = 6, .is_usual = true},
        {"close a connection", survivors_leave, .weight = 2}};
    static const struct act device_backup = {.name = "back up beside devices",
                                             .run = survivors_back_up};
    static const struct act device_loss = {.name = "restore beside devices",
                                           .run = survivors_restore};
    static const struct act device_end = {.name = "let the devices catch up", .run = survivors_end};
    plan_draw_features(plan, seed, WITH(MQTT) | WITH(LINKS));
    plan->features &= SHAPES | WITH(MQTT) | WITH(LINKS) | WITH(MQTT_SHARDS) |
                      WITH(MQTT_CHECKPOINTS) | WITH(MQTT_SMALL_CACHE);
    plan->traits &= PRODUCTION | AUTHORIZATION | THREE_REPLICAS;
    plan_draw_variants(plan);
    plan_draw_steps(plan, acts, COUNT_OF(acts));
    rounds_insert(plan, &acts[0], &device_backup, &device_loss, &device_end);
}

// TESTS

// Returns the number of transactions that a restore has ended.
static unsigned seeds_judge(void (*draw)(struct plan *plan, uint64_t seed),
                            struct test_seeds seeds) {
    unsigned restores = 0, deliveries = 0, cut = 0, failures = 0;
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        draw(&plan, seed);
        plan_narrow(&plan);
        struct verdict verdict = plan_judge(&plan, 0, true);
        restores += verdict.restores;
        deliveries += verdict.deliveries;
        cut += verdict.cut_transactions;
        failures += verdict.rule[0] != 0;
        if (verdict.rule[0] && !plan_report_failure(&plan, &verdict)) break;
    }
    fprintf(stderr, "%u restores, %u deliveries, %u transactions refused\n", restores, deliveries,
            cut);
    cr_expect(!seeds_must_cover(seeds.count) || (restores && deliveries));
    cr_expect_eq(failures, 0, "%u seeds have broken a rule", failures);
    return cut;
}

Test(sim_system, restored_regions_serve_clients_that_have_kept_running, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {30};  // a topic without offsets is restored twice
    const struct test_seeds seeds = test_seeds_begin(SEEDS, known, COUNT_OF(known));
    const unsigned cut = seeds_judge(clients_plan_draw, seeds);
    cr_expect(!seeds_must_cover(seeds.count) || cut, "no transaction has met a restore");
}

Test(sim_system, restored_regions_serve_devices_that_have_kept_running, .timeout = 100000,
     .description = TEST_SEEDED) {
    (void)seeds_judge(devices_plan_draw, test_seeds_begin(DEVICE_SEEDS, NULL, 0));
}

// The backup has the topic without offsets, since Kafka's clients first use it later.
static void late_offsets_judge(struct plan plan, const char *const *names) {
    plan.features |= WITH(KAFKA) | WITH(RETENTION);
    plan.traits = SURVIVORS;
    for (; *names; names++) {
        const struct act *act = strcmp(*names, "restore") == 0   ? &loss
                                : strcmp(*names, "back up") == 0 ? &backup
                                                                 : act_find(*names);
        // With this number Kafka's group fetches twice, and then pauses.
        plan.steps[plan.step_count++] = (struct step){act, .number = 103, .pause_ms = 3500};
    }
    plan.steps[plan.step_count++] = (struct step){.act = &end};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s: %s", verdict.rule, verdict.text);
    cr_expect_gt(verdict.restores, 0);
}

Test(sim_system, a_topic_that_gets_offsets_after_its_backup_reuses_none) {
    static const char *const counted[] = {"publish", "back up", "publish", "consume by Kafka",
                                          "restore", "publish", NULL};
    static const char *const twice[] = {"publish", "back up", "publish", "consume by Kafka",
                                        "restore", "publish", "back up", "restore",
                                        "publish", NULL};
    static const char *const counted_back[] = {
        "publish", "compact", "back up", "publish by Kafka", "restore", "publish by Kafka", NULL};
    late_offsets_judge((struct plan){.seed = 1}, twice);
    late_offsets_judge((struct plan){.seed = 1}, twice + 1);
    late_offsets_judge((struct plan){.seed = 1}, counted);
    late_offsets_judge((struct plan){.seed = 1}, counted + 1);
    late_offsets_judge((struct plan){.seed = 1, .features = WITH(COMPACTION)}, counted_back);
}

// Tries seeds until the bug breaks the rule, in a run without these features that passes without
// it.
static void expect_found(void (*draw)(struct plan *plan, uint64_t seed), uint64_t without,
                         const char *rule) {
    for (uint64_t seed = 1; seed <= SEEDS_FOR_A_BUG; seed++) {
        struct plan plan;
        draw(&plan, seed);
        if (plan.features & without) continue;
        plan.traits &= SURVIVORS;  // the others only cost time here
        const struct verdict verdict = plan_judge(&plan, BUG_UNNOTICED_RESTORE, true);
        if (verdict.rule[0]) fprintf(stderr, "run %u: %s\n", (unsigned)seed, verdict.rule);
        if (strcmp(verdict.rule, rule) == 0 && !plan_judge(&plan, 0, true).rule[0]) return;
    }
    cr_expect_fail("an unnoticed restore does not break \"%s\"", rule);
}

Test(sim_system, brokers_that_overlook_a_restore_are_found, .timeout = 900) {
    expect_found(clients_plan_draw, WITH(KAFKA), "a restore aborts open transactions");
    expect_found(clients_plan_draw, WITH(TRANSACTIONS), "a restore aborts open transactions");
    expect_found(devices_plan_draw, 0, "an id in flight names one message");
}
