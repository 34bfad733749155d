// Draws plans from seeds, and prints them. A seed uses only some of the features and acts, so that
// those which it has meet often.
#include <assert.h>
#include <string.h>

#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/mqtt/acts.h"

enum { STEPS_MIN = 8, PRODUCTION_PERCENT = 55, THREE_REPLICAS_PERCENT = 35 };
enum { THIRD_REGION_PERCENT = 20 };  // of the seeds with replication
enum { SMALL_PAGES_PERCENT = 60 };
enum { SPLITS_PERCENT = 25, ZONES_PERCENT = 25, FULL_PERCENT = 35, TIERS_PERCENT = 45 };
enum { THIRD_BROKER_PERCENT = 25, CUMULATIVE_PERCENT = 30, COMPRESSION_PERCENT = 30 };
enum { REBALANCES_PERCENT = 45 };
static_assert(FEATURES <= 64, "a plan has one bit for each feature");

const char *const trait_names[TRAIT_COUNT] = {"production's shape",
                                              "three replicas",
                                              "authorization",
                                              "a third region",
                                              "small pages",
                                              "bundle splits",
                                              "zones",
                                              "full bookies",
                                              "Kafka's tiers",
                                              "RocketMQ",
                                              "a third broker",
                                              "cumulative acknowledgements",
                                              "compression",
                                              "rebalances",
                                              "clients that outlive restores",
                                              "a standby"};

static const struct act *row_find(const struct act *rows, unsigned count, const char *name) {
    for (const struct act *act = rows; act < rows + count; act++) {
        if (strcmp(act->name, name) == 0) return act;
    }
    return NULL;
}

const struct act *act_find(const char *name) {
    const struct act *act = row_find(act_rows, act_row_count, name);
    if (!act) act = row_find(fault_rows, fault_row_count, name);
    if (!act) act = row_find(replica_fault_rows, replica_fault_row_count, name);
    if (!act) act = row_find(mqtt_act_rows, mqtt_act_row_count, name);
    if (!act) act = row_find(amqp_act_rows, amqp_act_row_count, name);
    assert(act);
    return act;
}

uint64_t act_listener(const struct act *act) {
    if (row_find(mqtt_act_rows, mqtt_act_row_count, act->name) == act) return WITH(MQTT);
    return row_find(amqp_act_rows, amqp_act_row_count, act->name) == act ? WITH(AMQP) : 0;
}

static unsigned below(struct rt_random *random, unsigned bound) {
    return (unsigned)rt_random_below(random, bound);
}

// Each row has a generator of its own, so a new row changes little in what old seeds do.
static bool is_chosen(uint64_t seed, const char *name, unsigned percent) {
    struct rt_random random;
    rt_random_split(&random, seed, name);
    return below(&random, 100) < percent;
}

void acts_choose(struct choice *choice, const struct plan *plan, const struct act *rows,
                 unsigned count, unsigned percent) {
    for (const struct act *act = rows; act < rows + count; act++) {
        if ((act->needs & ~plan->features) || (act->traits & ~plan->traits)) continue;
        if (!act->is_usual && !is_chosen(plan->seed, act->name, percent)) continue;
        assert(choice->count < CHOICE_MAX);
        choice->acts[choice->count++] = act;
        choice->weight += act->weight;
    }
}

void faults_choose(struct choice *choice, const struct plan *plan) {
    acts_choose(choice, plan, fault_rows, fault_row_count, FAULT_PERCENT);
    acts_choose(choice, plan, replica_fault_rows, replica_fault_row_count, FAULT_PERCENT);
}

struct step step_draw(const struct choice *choice, struct rt_random *random) {
    static const unsigned pauses_ms[] = {0, 0, 1, 3, 10, 30, 100, 300, 1200, 3500};
    static const unsigned durations_ms[] = {1, 100, 1000, 3000, 8000, 30000};
    const struct act *const *act = choice->acts;
    for (unsigned left = below(random, choice->weight); left >= (*act)->weight; act++)
        left -= (*act)->weight;
    struct step step = {.act = *act};
    step.region = below(random, 3) == 0;
    step.topic = below(random, 4) == 0;
    step.number = below(random, 1000);
    step.duration_ms = durations_ms[below(random, COUNT_OF(durations_ms))];
    step.pause_ms = pauses_ms[below(random, COUNT_OF(pauses_ms))];
    return step;
}

void plan_draw_features(struct plan *plan, uint64_t seed, uint64_t given_features) {
    *plan = (struct plan){.seed = seed, .features = given_features};
    if (is_chosen(seed, trait_names[0], PRODUCTION_PERCENT)) {
        plan->traits = PRODUCTION | AUTHORIZATION;
        plan->traits |=
            is_chosen(seed, trait_names[1], THREE_REPLICAS_PERCENT) ? THREE_REPLICAS : 0;
        plan->features |= WITH(TWO_BROKERS);
    }
    for (unsigned f = 0; f < FEATURES; f++) {
        const struct feature_row *row = &feature_rows[f];
        if (row->excludes & plan->features) continue;
        if (!(row->needs & ~plan->features) && is_chosen(seed, row->name, row->percent))
            plan->features |= WITH(f);
    }
    if (plan->features & WITH(OFFLOAD) && is_chosen(seed, trait_names[4], SMALL_PAGES_PERCENT))
        plan->traits |= SMALL_PAGES;
    bool may_have_third = !(plan->features & (WITH(MQTT) | WITH(AMQP)));
    if (may_have_third && plan->features & WITH(REPLICATION) &&
        is_chosen(seed, trait_names[3], THIRD_REGION_PERCENT))
        plan->traits |= THIRD_REGION;
}

// Kafka refuses remote storage for compacted topics.
void plan_draw_elasticity(struct plan *plan) {
    const uint64_t seed = plan->seed, kafka = plan->features & (WITH(KAFKA) | WITH(KAFKA_COMPACTS));
    if (is_chosen(seed, trait_names[5], SPLITS_PERCENT)) plan->traits |= BUNDLE_SPLITS;
    if (plan->traits & PRODUCTION && is_chosen(seed, trait_names[6], ZONES_PERCENT))
        plan->traits |= ZONES;
    if (!(plan->features & WITH(OFFLOAD))) return;
    if (kafka == WITH(KAFKA) && is_chosen(seed, trait_names[8], TIERS_PERCENT))
        plan->traits |= KAFKA_TIERS;
    else if (is_chosen(seed, trait_names[7], FULL_PERCENT))
        plan->traits |= FULL_BOOKIES;
}

void plan_draw_variants(struct plan *plan) {
    static const struct {
        enum trait trait;
        unsigned percent;
        uint64_t needs;
    } rows[] = {{THIRD_BROKER, THIRD_BROKER_PERCENT, WITH(TWO_BROKERS)},
                {CUMULATIVE_ACKS, CUMULATIVE_PERCENT, 0},
                {COMPRESSION, COMPRESSION_PERCENT, 0},
                {KAFKA_REBALANCES, REBALANCES_PERCENT, WITH(KAFKA)}};
    for (unsigned i = 0; i < COUNT_OF(rows); i++) {
        const char *name = trait_names[__builtin_ctz(rows[i].trait)];
        if (!(rows[i].needs & ~plan->features) && is_chosen(plan->seed, name, rows[i].percent))
            plan->traits |= rows[i].trait;
    }
}

unsigned plan_regions(const struct plan *plan) {
    if (!(plan->features & WITH(REPLICATION))) return 1;
    return plan->traits & THIRD_REGION ? 3 : 2;
}

// Only faults hit a standby.
unsigned step_region(const struct plan *plan, const struct step *step) {
    return step->region % (plan->traits & STANDBY && step->act->repair ? 2 : plan_regions(plan));
}

void plan_draw_steps(struct plan *plan, const struct act *own, unsigned own_count) {
    struct choice choice = {.count = 0};
    struct rt_random random;
    if (own) acts_choose(&choice, plan, own, own_count, ACT_PERCENT);
    for (const struct act *act = act_rows; act < act_rows + act_row_count; act++) {
        if (!own || act->is_general) acts_choose(&choice, plan, act, 1, ACT_PERCENT);
    }
    faults_choose(&choice, plan);
    rt_random_split(&random, plan->seed, "steps");
    plan->step_count = STEPS_MIN + below(&random, STEPS_MAX - STEPS_MIN + 1);
    for (unsigned i = 0; i < plan->step_count; i++) plan->steps[i] = step_draw(&choice, &random);
    for (unsigned i = 0; plan->traits & THIRD_REGION && i < plan->step_count; i++) {
        if (!below(&random, 4)) plan->steps[i].region = NORTH;
    }
}

void plan_draw(struct plan *plan, uint64_t seed, uint64_t given_features) {
    plan_draw_features(plan, seed, given_features);
    plan_draw_steps(plan, NULL, 0);
}

void plan_remove_feature(struct plan *plan, enum feature feature) {
    plan->features &= ~WITH(feature);
    for (unsigned f = 0; f < FEATURES; f++) {
        if (feature_rows[f].needs & ~plan->features) plan->features &= ~WITH(f);
    }
}

void plan_remove_trait(struct plan *plan, unsigned trait) {
    plan->traits &= ~(trait == PRODUCTION ? PRODUCTION | THREE_REPLICAS : trait);
}

void plan_print(const struct plan *plan, FILE *out) {
    const char *separator = "";
    fprintf(out, "  features: %s", plan->features || plan->traits ? "" : "none");
    for (unsigned t = 0; t < TRAIT_COUNT; t++) {
        if (!(plan->traits >> t & 1)) continue;
        fprintf(out, "%s%s", separator, trait_names[t]);
        separator = ", ";
    }
    for (unsigned f = 0; f < FEATURES; f++) {
        if (!(plan->features & WITH(f))) continue;
        fprintf(out, "%s%s", separator, feature_rows[f].name);
        separator = ", ";
    }
    fputc('\n', out);
    for (unsigned i = 0; i < plan->step_count; i++) {
        const struct step *step = &plan->steps[i];
        const unsigned region = step_region(plan, step);
        const char *name = !(plan->traits & STANDBY) ? region_names[region]
                           : region                  ? "standby"
                                                     : "primary";
        fprintf(out, "  %2u. %s: %s (", i + 1, name, step->act->name);
        if (step->act->repair)
            fprintf(out, "for %u ms", step->duration_ms);
        else if (act_listener(step->act) == WITH(AMQP))
            fprintf(out, "flow %u", step->topic);
        else
            fprintf(out, "%s", act_listener(step->act) ? "mqtt" : topic_names[step->topic]);
        fprintf(out, ", number %u)", step->number);
        // Some acts of RocketMQ begin a fault.
        if (step->act->traits & ROCKETMQ) fprintf(out, ", faults for %u ms", step->duration_ms);
        if (step->pause_ms) fprintf(out, ", wait %u ms", step->pause_ms);
        fputc('\n', out);
    }
}
