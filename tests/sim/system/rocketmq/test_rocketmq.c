// The model of the whole system with RocketMQ's clients. test_system.c names the environment
// variables.
#include <criterion/criterion.h>

#include "tests/lib/seeds.h"
#include "tests/sim/system/rocketmq/acts.h"

enum { SEEDS = 100 };

Test(sim_system, rocketmq_keeps_its_rules_where_features_meet, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const char *const situations[ROCKETMQ_REACHED_KINDS] = {
        [ROCKETMQ_RECEIPT] = "receipts at the first attempt",
        [ROCKETMQ_RESENT] = "receipts at a later attempt",
        [ROCKETMQ_DELAYED] = "deliveries after a timer",
        [ROCKETMQ_COMMITTED] = "deliveries of transactions",
        [ROCKETMQ_CHECK] = "checks",
        [ROCKETMQ_RETRY] = "retries",
        [ROCKETMQ_DEAD_LETTER] = "dead letters",
        [ROCKETMQ_OFFSET] = "offsets that were read after a commit",
        [ROCKETMQ_LOCK_REFUSED] = "refused locks",
        [ROCKETMQ_MEMBER] = "members in lists",
        [ROCKETMQ_ACKNOWLEDGED] = "acknowledgements of POP",
        [ROCKETMQ_RESTORE] = "restores"};
    unsigned long long reached[ROCKETMQ_REACHED_KINDS] = {0}, failures = 0;
    static const uint64_t known[] = {
        6,         // a new group starts in a queue whose offsets have leapt
        35,        // the region loses power just after the first pop
        530504,    // the first pop cannot store the cursor, and the second one is answered
        531991,    // a bookie rebuilds its index while its only ledger file has no extent
        10500162,  // a restored bookie loses power between its cookie and the copy
        10800385,  // a commit comes by a broker whose clock is behind that of the former one
    };
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, COUNT_OF(known));
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        rocketmq_plan_draw(&plan, seed);
        plan_narrow(&plan);
        struct verdict verdict = plan_judge(&plan, 0, true);
        for (unsigned r = 0; r < ROCKETMQ_REACHED_KINDS; r++)
            reached[r] += verdict.rocketmq_reached[r];
        if (!verdict.rule[0]) continue;
        failures++;
        if (!plan_report_failure(&plan, &verdict)) break;
    }
    for (unsigned r = 0; r < ROCKETMQ_REACHED_KINDS; r++) {
        fprintf(stderr, "%8llu %s\n", reached[r], situations[r]);
        cr_expect(failures || !seeds_must_cover(seeds.count) || reached[r], "there were no %s",
                  situations[r]);
    }
    recoveries_print();
    cr_assert_eq(failures, 0, "%llu seeds have broken a rule", failures);
}
