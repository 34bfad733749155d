// Plans for the last values of keys that several regions write.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/last_values.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/scripts/script.h"

enum { KEY_A, KEY_B };

static void plan_expect(struct plan plan) {
    plan.features |= WITH(COMPACTION) | WITH(REPLICATION);
    while (plan.steps[plan.step_count].act) plan.step_count++;
    for (plan.seed = 1; plan.seed <= 2; plan.seed++) {
        struct verdict verdict = plan_judge(&plan, 0, true);
        cr_expect_str_empty(verdict.rule, "seed %u: %s: %s", (unsigned)plan.seed, verdict.rule,
                            verdict.text);
    }
}

static struct step write_in(unsigned region, unsigned number) {
    return (struct step){act_find("write a last value"), region, .number = number, .pause_ms = 500};
}

static struct step compaction_in(unsigned region) {
    return (struct step){act_find("compact the last values"), region, .pause_ms = 4000};
}

static struct step outage_of(unsigned region, unsigned duration_ms) {
    return (struct step){act_find("cut the regions apart"), region, .number = 1,
                         .duration_ms = duration_ms, .pause_ms = 10};
}

Test(sim_system, a_late_value_replaces_neither_a_newer_one_nor_a_compacted_deletion) {
    plan_expect(
        (struct plan){.steps = {write_in(EAST, KEY_A), outage_of(EAST, 20000),
                                write_in(EAST, KEY_A), write_in(EAST, KEY_B), write_in(WEST, KEY_A),
                                write_in(WEST, LAST_VALUE_DELETES + KEY_B), compaction_in(WEST),
                                compaction_in(EAST)}});
}

Test(sim_system, a_deletion_outlasts_compactions_while_a_third_region_is_away) {
    plan_expect((struct plan){
        .traits = THIRD_REGION,
        .steps = {write_in(EAST, KEY_A), outage_of(NORTH, 20000), write_in(NORTH, KEY_A),
                  write_in(WEST, LAST_VALUE_DELETES + KEY_A), compaction_in(EAST),
                  write_in(EAST, KEY_B), compaction_in(EAST), compaction_in(WEST)}});
}

static void clock_set_back(const struct step *step) {
    rt_sim_clock_jump(region_broker(step->region, 0), -(int64_t)SECONDS(60));
}

static void topic_unload(const struct step *step) {
    rest_insist(step->region, "PUT", NULL, LAST_VALUES_PATH "/unload");
}

Test(sim_system, a_later_value_wins_though_the_clock_of_its_region_is_a_minute_behind) {
    static const struct act sets_back = {"set the clock back", clock_set_back, .weight = 1};
    static const struct act unloads = {"unload the last values", topic_unload, .weight = 1};
    plan_expect((struct plan){.steps = {{.act = &sets_back, .region = WEST},
                                        write_in(EAST, KEY_A),
                                        write_in(EAST, KEY_B),
                                        compaction_in(WEST),
                                        {&unloads, WEST, .pause_ms = 500},
                                        write_in(WEST, KEY_A),
                                        outage_of(EAST, 8000),
                                        write_in(EAST, KEY_B),
                                        {&sets_back, WEST, .pause_ms = 6000},
                                        write_in(WEST, KEY_B)}});
}

// A split unloads the topic before the bookie fails. Without the last step, west's value is newer.
Test(sim_system, the_newest_value_wins_though_the_last_entry_could_not_be_read) {
    char text[] =
        "seed 9000224:\n"
        "  features: bundle splits, compaction, replication\n"
        "   1. east: write a last value (orders, number 117), wait 100 ms\n"
        "   2. east: cut a broker from the metadata (for 100 ms, number 108)\n"
        "   3. east: a bookie loses power (for 30000 ms, number 387), wait 3500 ms\n"
        "   4. east: write a last value (orders, number 802), wait 1200 ms\n"
        "   5. west: write a last value (orders, number 342), wait 1200 ms\n"
        "   6. east: write a last value (orders, number 134)\n";
    text_judge(text);
    *strstr(text, "   6.") = '\0';
    text_judge(text);
}
