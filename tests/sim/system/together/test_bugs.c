// Plants bugs in a run with all protocols, to show that the rules of each part are in force there.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/http/search/query.h"
#include "broker/features/trends/series.h"
#include "tests/sim/system/amqp/probes.h"
#include "tests/sim/system/mqtt/bugs.h"
#include "tests/sim/system/together/together.h"

enum { SEEDS_FOR_A_BUG = 200 };
enum { BUG_MISSED_MATCHES = 1 << 12, BUG_LOST_SAMPLES = 1 << 13 };

WRAPPED(search_payload_matches);
WRAPPED(trend_table_add);

bool wrap_search_payload_matches(const struct search_query *query, struct rt_bytes payload) {
    const bool is_missed = run.planted_bugs & BUG_MISSED_MATCHES &&
                           rt_bytes_starts_with(payload, RT_BYTES_LITERAL("1"));
    return !is_missed && real_search_payload_matches(query, payload);
}

void wrap_trend_table_add(struct trend_table *table, struct rt_bytes name,
                          const struct trend_sample *sample) {
    if (!(run.planted_bugs & BUG_LOST_SAMPLES)) real_trend_table_add(table, name, sample);
}

// Tries seeds until the bug breaks the rule, in a run that passes without it.
static void expect_found(unsigned bug, const char *rule) {
    for (uint64_t seed = 1; seed <= SEEDS_FOR_A_BUG; seed++) {
        struct plan plan;
        together_plan_draw(&plan, seed);
        plan.traits = 0;  // they only cost time here
        const struct verdict verdict = plan_judge(&plan, bug, true);
        if (strcmp(verdict.rule, rule) == 0 && !plan_judge(&plan, 0, true).rule[0]) return;
    }
    cr_expect_fail("bug %#x does not break \"%s\"", bug, rule);
}

Test(sim_system, planted_bugs_are_found_among_all_protocols, .timeout = 900) {
    expect_found(BUG_MISSED_MATCHES, "a search misses no retained match");
    expect_found(BUG_LOST_SAMPLES, "charts count each message");
    expect_found(MQTT_BUG_NO_SCANS, "the last value is the retained one");
    expect_found(AMQP_BUG_WIDE_PREFETCH, "the prefetch limit holds");
}
