// The model of the whole system with all protocols. test_system.c names the environment variables.
#include <criterion/criterion.h>

#include "tests/lib/seeds.h"
#include "tests/sim/system/together/together.h"

enum { SEEDS = 40 };

struct totals {
    unsigned long long failures, confirmed[PROTOCOLS], passed[PROTOCOLS][PROTOCOLS];
    unsigned long long console[CONSOLE_REACHED_KINDS];
};

static void totals_add(struct totals *totals, const struct verdict *verdict) {
    totals->failures += verdict->rule[0] != '\0';
    for (unsigned from = 0; from < PROTOCOLS; from++) {
        totals->confirmed[from] += verdict->confirmed[from];
        for (unsigned to = 0; to < PROTOCOLS; to++)
            totals->passed[from][to] += verdict->passed[from][to];
    }
    for (unsigned r = 0; r < CONSOLE_REACHED_KINDS; r++)
        totals->console[r] += verdict->console_reached[r];
}

// Returns whether no count is 0.
static bool totals_print(const struct totals *totals) {
    static const char *const protocols[PROTOCOLS] = {"Pulsar", "nng", "Kafka", "MQTT", "AMQP"};
    static const char *const situations[CONSOLE_REACHED_KINDS] = {
        [CONSOLE_MATCH] = "messages that a search had to find",
        [CONSOLE_CURSOR] = "found messages that had to stay in a backlog",
        [CONSOLE_CHARTED] = "messages that a chart had to count"};
    bool has_all = true;
    for (unsigned from = 0; from < PROTOCOLS; from++) {
        fprintf(stderr, "%8llu confirmed by %s; deliveries:", totals->confirmed[from],
                protocols[from]);
        has_all &= totals->confirmed[from] > 0;
        for (unsigned to = 0; to < PROTOCOLS; to++) {
            fprintf(stderr, " %s %llu", protocols[to], totals->passed[from][to]);
            has_all &= totals->passed[from][to] > 0;
        }
        fputc('\n', stderr);
    }
    for (unsigned r = 0; r < CONSOLE_REACHED_KINDS; r++) {
        fprintf(stderr, "%8llu %s\n", totals->console[r], situations[r]);
        has_all &= totals->console[r] > 0;
    }
    return has_all;
}

// A chart owes a message only if no fault or move comes near it, which few drawn plans allow.
static void calm_chart_judge(struct totals *totals) {
    struct plan plan = {.seed = 4,
                        .features = WITH(TOGETHER),
                        .traits = PRODUCTION | AUTHORIZATION,
                        .step_count = 2};
    plan.steps[0] = (struct step){act_find("publish"), .number = 1, .pause_ms = 1200};
    plan.steps[1] = (struct step){
        &(struct act){"look at the last hour", trends_inspect, .weight = 1}, .number = 1};
    struct verdict verdict = plan_judge(&plan, 0, true);
    cr_expect_str_empty(verdict.rule, "%s", verdict.text);
    totals_add(totals, &verdict);
}

Test(sim_system, all_protocols_keep_their_rules_in_one_system, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const uint64_t known[] = {
        112,       // a device of a restored region returns to a session that it has not used
        1002535,   // a batch of Kafka with a time to live is split only in the other region
        1026673,   // a higher priority is confirmed while a whole batch travels to the consumer
        1027642,   // a higher priority is confirmed while the consumer pauses within a batch
        1018559,   // the former owner of a Kafka partition names the log start that it last knew
        1025497,   // the link of an nng publisher to another broker is half-open
        2022777,   // a waiting retry moves to a broker whose clock is ahead
        2037679,   // a search waits at the former owner until that has a new metadata session
        2049512,   // a consumer subscribes to a new partition before its filter is copied there
        9200115,   // a region is installed anew while a queue has a backlog
        9201003,   // the same, and that backlog is sent again behind newer messages
        9400460,   // the load manager moves a shard of MQTT while a device publishes
        9600480,   // a chart shows the lag of a Kafka group across the leap of a restore
        10200606,  // a queue is purged, the other region is installed anew, and all is sent again
        10500843,  // the append of a report of positions fails for lack of bookies
        10603102,  // a dead letter of AMQP is repeated after its first copy has left the bookies
        11000421,  // Kafka deletes records while a shard of MQTT is unloaded
        11000969,  // another broker loads topics while their namespace is deleted
        11001459,  // the same, and it creates a record below the deleted topic
        1069560322126,  // Kafka's compaction overtakes a broadcast
    };
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, COUNT_OF(known));
    struct totals totals = {.failures = 0};
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        together_plan_draw(&plan, seed);
        if (!seed_is_known(seed, known, COUNT_OF(known))) plan_draw_variants(&plan);
        plan_narrow(&plan);
        struct verdict verdict = plan_judge(&plan, 0, true);
        totals_add(&totals, &verdict);
        if (verdict.rule[0] && !plan_report_failure(&plan, &verdict)) break;
    }
    calm_chart_judge(&totals);
    const bool has_all = totals_print(&totals);
    recoveries_print();
    cr_assert_eq(totals.failures, 0, "%llu seeds have broken a rule", totals.failures);
    cr_assert(!seeds_must_cover(seeds.count) || has_all, "a protocol or a rule had nothing to do");
}
