// The model of the whole system with a standby namespace. ../test_system.c names the environment
// variables.
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/system/standby/standby.h"

enum { SEEDS = 20, TOUR = 1 };

// In the place of the first seed, this plan reaches the situations that few seeds have.
static char tour[] =
    "seed 4:\n"
    "  features: a third region, a standby, transactions, retention, replication, replicated "
    "subscriptions\n"
    "1. east: publish, mostly in the active region (orders, number 11), wait 100\n"
    "2. east: switch the namespace (orders, number 191)\n"
    "3. east: switch the namespace (orders, number 183)\n"
    "4. east: reset the subscription that travels (orders, number 191)\n"
    "5. east: delete the topic in the standby, or in both regions (orders, number 1)\n"
    "6. east: install the standby anew (orders, number 1), wait 13000 ms\n"
    "7. east: lose the active region, and restore it (orders, number 17)\n";

// GEMINGA_PLAN names a file with a printed plan, which takes the place of each seed's.
static void plan_get(struct plan *plan, uint64_t seed) {
    const char *path = getenv("GEMINGA_PLAN");
    if (!path && seed != TOUR) return standby_plan_draw(plan, seed);
    FILE *text = path ? fopen(path, "re") : fmemopen(tour, strlen(tour), "r");
    cr_assert(text, "the plan cannot be read");
    standby_plan_read(plan, text);
    fclose(text);
}

// GEMINGA_ACT passes over the seeds that have no act, feature or trait with this text in its name.
static bool is_wanted(const struct plan *plan) {
    const char *text = getenv("GEMINGA_ACT");
    for (unsigned i = 0; text && i < plan->step_count; i++) {
        if (strstr(plan->steps[i].act->name, text)) return true;
    }
    for (unsigned f = 0; text && f < FEATURES; f++) {
        if (plan->features & WITH(f) && strstr(feature_rows[f].name, text)) return true;
    }
    for (unsigned t = 0; text && t < TRAIT_COUNT; t++) {
        if (plan->traits >> t & 1 && strstr(trait_names[t], text)) return true;
    }
    return !text;
}

Test(sim_system, standby_has_one_writer_over_switches_and_promotions, .timeout = 100000,
     .description = TEST_SEEDED) {
    static const char *const situations[STANDBY_REACHED_KINDS] = {
        [STANDBY_SWITCH] = "switches",
        [STANDBY_INTERRUPTED] = "switches that a fault has interrupted",
        [STANDBY_ABORTED_TXN] = "transactions that a switch has aborted",
        [STANDBY_POSITION] = "acknowledgements that a switch has taken along",
        [STANDBY_PROMOTION] = "promotions",
        [STANDBY_REFUSED] = "messages that a standby has refused",
        [STANDBY_UNSENT] = "unsent messages",
        [STANDBY_DEVICE] = "deliveries to devices",
        [STANDBY_JOB] = "jobs that were finished in the other region",
        [STANDBY_JOB_LETTER] = "dead letters of jobs",
        [STANDBY_RETRY] = "retries that a switch has taken along",
        [STANDBY_LOST_ACTIVE] = "restores of the active region",
        [STANDBY_SAFE_STATUS] = "of these after a status that counted no loss",
        [STANDBY_NEW] = "standbys that were installed anew",
        [STANDBY_RESET] = "resets of the subscription that travels",
        [STANDBY_DELETION] = "deleted topics",
        [STANDBY_BULLETIN] = "deliveries in the namespace of three regions",
        [STANDBY_HALF] = "delivered half messages",
        [STANDBY_OFFSET] = "offsets that were seen in both regions"};
    unsigned long long reached[STANDBY_REACHED_KINDS] = {0}, failures = 0;
    unsigned switched = 0, promoted = 0, backed_up = 0, restored = 0;
    static const uint64_t known[] = {
        9600814,   // the region with a dead letter is lost while it refills the one with the job
        10300514,  // a snapshot from a time without the standby starts after that one's promotion
        9200212,   // the regions are separated between a half message's copy and its record `moved`
        9200699,   // subscriptions reach a new standby before it has made its own
        9200738,   // the same in only one partition
        9600648,   // a former owner uploads an object after its deletion, and is killed
        9800542,   // a restored region offers expired messages, and the promoted one has later ones
        10500913,  // a backup has a dead letter that is read before the restore
        10800018,  // a promoted region stores retained messages of the other after it sent its own
        10800034,  // a promotion brings back messages that expired before their receipts came
        10800813,  // a broker without the configuration store is asked to create a deleted topic
        11200629,  // a bookie registers just before auto-recovery repeats a failed repair
        11800622,  // a promoted region has trimmed its log beyond the position of Kafka's group
        12000968,  // a deposed region has evicted messages and dead letters; both are refilled
    };
    struct test_seeds seeds = test_seeds_begin(SEEDS, known, COUNT_OF(known));
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        struct plan plan;
        plan_get(&plan, seed);
        plan_narrow(&plan);
        if (!is_wanted(&plan)) continue;
        struct verdict verdict = plan_judge(&plan, 0, true);
        for (unsigned r = 0; r < STANDBY_REACHED_KINDS; r++)
            reached[r] += verdict.standby_reached[r];
        switched += verdict.standby_reached[STANDBY_SWITCH] != 0;
        promoted += verdict.standby_reached[STANDBY_PROMOTION] != 0;
        backed_up += verdict.backups != 0;
        restored += verdict.restores != 0;
        if (!verdict.rule[0]) continue;
        failures++;
        if (!plan_report_failure(&plan, &verdict)) break;
    }
    for (unsigned r = 0; r < STANDBY_REACHED_KINDS; r++) {
        fprintf(stderr, "%8llu %s\n", reached[r], situations[r]);
        cr_expect(failures || !seeds_must_cover(seeds.count) || reached[r], "there were no %s",
                  situations[r]);
    }
    fprintf(stderr, "seeds with a switch: %u, a promotion: %u, a backup: %u, a restore: %u\n",
            switched, promoted, backed_up, restored);
    recoveries_print();
    cr_assert_eq(failures, 0, "%llu seeds have broken a rule", failures);
}
