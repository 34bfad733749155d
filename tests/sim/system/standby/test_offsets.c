// Fixed plans for Kafka's offsets in both regions.
#include <criterion/criterion.h>

#include "tests/sim/system/standby/standby.h"

static struct step step_of(const char *act, unsigned region, unsigned number, unsigned pause_ms) {
    return (struct step){standby_act_find(act), region, 0, number, .pause_ms = pause_ms};
}

static void plan_check(uint64_t seed, uint64_t features, const struct step *steps, unsigned count) {
    struct plan plan = {.seed = seed,
                        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(KAFKA) | features,
                        .traits = STANDBY,
                        .step_count = count};
    memcpy(plan.steps, steps, count * sizeof(*steps));
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_OFFSET]);
}

// The time to live moves the replicator's cursor while the regions are apart. The switch at the end
// of the run then makes the standby give out the next offsets.
Test(sim_system, offsets_of_messages_that_expired_unsent_are_not_used_again) {
    const struct step steps[] = {
        step_of("promote the standby during an outage", EAST, 35, 300),
        step_of("set a time to live", WEST, 538, 0),
        step_of("publish by Kafka, mostly in the active region", WEST, 248, 3500)};
    plan_check(400058, WITH(TIME_TO_LIVE), steps, COUNT_OF(steps));
}

// The new standby knows of the first promotion, but has none of the messages behind its leap.
Test(sim_system, offsets_of_a_promotion_during_a_refill_lie_behind_earlier_leaps) {
    struct step steps[] = {step_of("lose the active region, and restore it", EAST, 565, 0),
                           step_of("install the standby anew", EAST, 649, 0),
                           step_of("promote the standby during an outage", EAST, 861, 0),
                           step_of("publish, mostly in the active region", WEST, 88, 0)};
    steps[2].topic = 1;
    plan_check(400175, 0, steps, COUNT_OF(steps));
}

// East's open transaction times out when east is the standby, between two of west's messages.
Test(sim_system, offsets_stay_equal_when_a_transaction_ends_in_the_standby) {
    const struct act *publish = standby_act_find("publish by Kafka, mostly in the active region");
    struct plan plan = {
        .seed = 8,
        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(TRANSACTIONS) | WITH(KAFKA),
        .traits = STANDBY,
        .steps = {{standby_act_find("transact, mostly in the active region"), EAST, .number = 1},
                  {standby_act_find("promote the region"), WEST, .number = 1},
                  {publish, WEST, .number = 248, .pause_ms = 6000},
                  {publish, WEST, .number = 248, .pause_ms = 300}},
        .step_count = 4};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_OFFSET]);
}
