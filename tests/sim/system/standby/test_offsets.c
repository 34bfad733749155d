// Fixed plans for Kafka's offsets in both regions.
#include <criterion/criterion.h>

#include "tests/sim/system/standby/standby.h"

// The time to live moves the replicator's cursor while the regions are apart. The switch at the end
// of the run then makes the standby give out the next offsets.
Test(sim_system, offsets_of_messages_that_expired_unsent_are_not_used_again) {
    struct plan plan = {
        .seed = 400058,
        .features = STANDBY_FEATURES | WITH(DEDUPLICATION) | WITH(TIME_TO_LIVE) | WITH(KAFKA),
        .traits = STANDBY,
        .steps = {{standby_act_find("promote the standby during an outage"), EAST, 0, 35,
                   .pause_ms = 300},
                  {standby_act_find("set a time to live"), WEST, 0, .number = 538},
                  {standby_act_find("publish by Kafka, mostly in the active region"), WEST, 0, 248,
                   .pause_ms = 3500}},
        .step_count = 3};
    const struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_not(verdict.rule[0], "%s: %s", verdict.rule, verdict.text);
    cr_expect(verdict.standby_reached[STANDBY_OFFSET]);
}
