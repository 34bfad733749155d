#include "broker/cluster/placement/levelling.h"

#include <stdio.h>

#include "broker/cluster/placement/shedding.h"
#include "tests/unit/broker_placement/cluster.h"

enum { BUNDLES = 16 };

static struct rt_arena arena;
static struct broker_load_plan plan;
static struct broker_load_trend trend;
static char names[BUNDLES][64];
static const struct load none[] = {{0}};

// Reports bundles [first, last) of one namespace, each with some topics.
static void report_range(const char *id, unsigned first, unsigned last, double messages) {
    struct load loads[BUNDLES + 1] = {{0}};
    for (unsigned i = first; i < last; i++) {
        snprintf(names[i], sizeof(names[i]), "t/n/%x", i);
        loads[i - first] = (struct load){names[i], messages * (4 + i % 5),
                                         messages * (4 + i % 5) / 1e4, 4 + i % 5};
    }
    report(id, 0.1, loads);
}

static void level(void) {
    rt_arena_clear(&arena);
    plan = (struct broker_load_plan){.cluster = &cluster,
                                     .settings = &broker_load_defaults,
                                     .rules = &anywhere,
                                     .now_ns = 1,
                                     .arena = &arena};
    broker_load_plan_begin(&plan);
    broker_load_level_plan(&plan, &trend);
}

static void end(void) {
    rt_arena_fini(&arena);
    broker_load_cluster_fini(&cluster);
}

static void expect_even(unsigned brokers) {
    double topics[26] = {0}, sum = 0;
    for (size_t i = 0; i < plan.count; i++) broker_load_record_move(&plan.moves[i], 1);
    for (const struct broker_load_bundle *bundle = cluster.bundles; bundle;
         bundle = bundle->hh.next) {
        topics[bundle->at->id[0] - 'a'] += (double)bundle->stats.topics;
        sum += (double)bundle->stats.topics;
    }
    for (unsigned i = 0; i < brokers; i++)
        cr_expect_float_eq(topics[i], sum / brokers, 0.2 * sum / brokers, "%u has %.0f of %.0f", i,
                           topics[i], sum);
}

static void join(double messages) {
    report_range("a", 0, 6, messages);
    report_range("b", 6, 11, messages);
    report_range("c", 11, 16, messages);
    report("d", 0, none);
    report("e", 0, none);
    level();
    cr_expect_leq(plan.count, 8);
    expect_even(5);
    level();
    cr_expect_eq(plan.count, 0);
    end();
}

Test(broker_load_levelling, a_failed_move_to_a_new_broker_ends_only_its_own_hold) {
    const uint64_t second_ns = 1000000000;
    report_range("a", 0, 6, 10);
    report("b", 0, none);
    struct broker_load_member *a = broker_load_member_find(&cluster, "a");
    struct broker_load_member *b = broker_load_member_find(&cluster, "b");
    b->joined_ns = second_ns;
    level();
    struct broker_load_move moved = {.bundle = cluster.bundles, .from = a, .to = b};
    struct broker_load_move failed = {.bundle = moved.bundle->hh.next, .from = a, .to = b};
    broker_load_record_move(&moved, 2 * second_ns);
    broker_load_record_move(&failed, 2 * second_ns);
    broker_load_move_failed(failed.bundle, a, b, 3 * second_ns);
    moved.bundle->is_promised = false;  // b has reported it
    plan.now_ns = b->joined_ns + second_ns;
    broker_load_plan_begin(&plan);
    cr_expect(broker_load_may_move_to(&plan, failed.bundle, b));
    cr_expect_not(broker_load_may_move_to(&plan, moved.bundle, a));
    end();
}

Test(broker_load_levelling, brokers_that_join_an_idle_cluster_get_their_share) {
    join(0);
}

Test(broker_load_levelling, brokers_that_join_a_busy_cluster_get_their_share) {
    join(10);
}

// Each of the moves changes little.
Test(broker_load_levelling, broker_that_joins_a_cluster_with_many_bundles_gets_its_share) {
    static char many[2][200][16];
    for (int broker = 0; broker < 2; broker++) {
        struct load loads[201] = {{0}};
        for (int i = 0; i < 200; i++) {
            snprintf(many[broker][i], sizeof(many[broker][i]), "t/n%d/%x", broker, i);
            loads[i] = (struct load){many[broker][i], 10, 1, 4};
        }
        report(broker ? "b" : "a", 0.1, loads);
    }
    report("c", 0, none);
    for (int i = 0; i < 5; i++) {  // a plan moves a tenth of the bundles
        level();
        for (size_t k = 0; k < plan.count; k++) broker_load_record_move(&plan.moves[k], 1);
    }
    plan.count = 0;
    expect_even(3);
    end();
}

Test(broker_load_levelling, a_slight_imbalance_has_to_last) {
    report_range("a", 0, 10, 0);
    report_range("b", 10, 16, 0);
    for (unsigned i = 0; i < 2; i++) {
        level();
        cr_expect_eq(plan.count, 0);
    }
    level();
    cr_expect_gt(plan.count, 0);
    expect_even(2);
    end();
}

Test(broker_load_levelling, an_even_cluster_stays_as_it_is) {
    report_range("a", 0, 8, 1);
    report_range("b", 8, 16, 1);
    for (unsigned i = 0; i < 10; i++) {
        level();
        cr_expect_eq(plan.count, 0);
    }
    end();
}

Test(broker_load_levelling, a_broker_gets_no_bundles_before_its_first_report) {
    report_range("a", 0, 16, 1);
    broker_load_cluster_join(&cluster, "b");
    level();
    cr_expect_eq(plan.count, 0);
    report("b", 0, none);
    level();
    expect_even(2);
    end();
}

Test(broker_load_levelling, a_single_bundle_does_not_wander) {
    report("a", 0.1, (struct load[]){{"t/n/0", 1000, 1, 1}, {0}});
    report("b", 0.1, none);
    for (unsigned i = 0; i < 10; i++) {
        level();
        cr_expect_eq(plan.count, 0);
    }
    end();
}
