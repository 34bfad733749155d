#include "broker/cluster/placement/shedding.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/broker_placement/cluster.h"

static struct rt_arena arena;
static struct broker_load_plan plan;
static const struct load none[] = {{0}};

static void shed(uint64_t now_ns) {
    rt_arena_clear(&arena);
    plan = (struct broker_load_plan){.cluster = &cluster,
                                     .settings = &broker_load_defaults,
                                     .rules = &anywhere,
                                     .now_ns = now_ns,
                                     .arena = &arena};
    broker_load_smooth_usage(&cluster, &broker_load_defaults);
    broker_load_plan_begin(&plan);
    broker_load_shed(&plan);
}

static void end(void) {
    rt_arena_fini(&arena);
    broker_load_cluster_fini(&cluster);
}

static const struct load busy[] = {{"t/n/0", 0, 30, 1}, {"t/n/1", 0, 25, 1}, {"t/n/2", 0, 20, 1},
                                   {"t/n/3", 0, 15, 1}, {"t/n/4", 0, 10, 1}, {0}};

// The test vector of docs/protocols/pulsar-load-balancing.md, 5.2: 35 MB/s have to go.
Test(broker_load_shedding, a_busy_broker_gives_its_largest_bundles_to_the_others) {
    report("a", 0.8, busy);
    report("b", 0.2, none);
    report("c", 0.2, none);
    shed(1);
    cr_assert_eq(plan.count, 2);
    cr_expect_str_eq(plan.moves[0].bundle->name, "t/n/0");
    cr_expect_str_eq(plan.moves[1].bundle->name, "t/n/2");
    cr_expect_neq(plan.moves[0].to, plan.moves[1].to);
    cr_expect_str_eq(plan.moves[0].reason, "usage 80% is above the average 40% + 10%");
    end();
}

Test(broker_load_shedding, a_relieved_broker_is_not_relieved_again_on_old_reports) {
    report("a", 0.8, busy);
    report("b", 0.2, none);
    report("c", 0.2, none);
    shed(1);
    for (size_t i = 0; i < plan.count; i++) broker_load_record_move(&plan.moves[i], 2);
    for (unsigned round = 0; round < 30; round++) {
        shed(3 + round);
        cr_expect_eq(plan.count, 0);
        if (round == 5) {
            report("a", 0.4, busy + 2);
            report("b", 0.4, (struct load[]){busy[0], {0}});
            report("c", 0.4, (struct load[]){busy[1], {0}});
        }
        if (round < 5) {  // the usage that was measured is that of before
            broker_load_member_find(&cluster, "a")->usage[BROKER_LOAD_CPU].used = 160;
        }
    }
    end();
}

Test(broker_load_shedding, a_bundle_that_would_only_swap_the_roles_stays) {
    report("a", 0.8, (struct load[]){{"t/n/0", 0, 90, 1}, {"t/n/1", 0, 10, 1}, {0}});
    report("b", 0.1, none);
    shed(1);
    cr_assert_eq(plan.count, 1);
    cr_expect_str_eq(plan.moves[0].bundle->name, "t/n/1");
    end();
}

Test(broker_load_shedding, little_traffic_and_small_differences_move_nothing) {
    report("a", 0.8, (struct load[]){{"t/n/0", 0, 9, 1}, {"t/n/1", 0, 1, 1}, {0}});
    report("b", 0.1, none);
    shed(1);
    cr_expect_eq(plan.count, 0);
    report("a", 0.5, busy);
    report("b", 0.4, none);
    broker_load_member_find(&cluster, "a")->is_remembered = false;
    broker_load_member_find(&cluster, "b")->is_remembered = false;
    shed(1);
    cr_expect_eq(plan.count, 0);
    end();
}

Test(broker_load_shedding, recently_moved_excluded_and_private_bundles_stay) {
    struct broker_load_settings own = broker_load_defaults;
    own.excluded = "t/a, t/n";
    report("a", 0.8, busy);
    shed(1);
    struct broker_load_bundle *bundle = broker_load_bundle_get(&cluster, "t/n/0");
    cr_expect(broker_load_may_move(&plan, bundle));
    bundle->moved_ns = 5;
    plan.now_ns = 4 + broker_load_defaults.hold_ns;
    cr_expect(!broker_load_may_move(&plan, bundle));
    plan.now_ns++;
    cr_expect(broker_load_may_move(&plan, bundle));
    plan.settings = &own;
    cr_expect(!broker_load_may_move(&plan, bundle));
    own.excluded = "t/nn,t";
    cr_expect(broker_load_may_move(&plan, bundle));
    report("a", 0.8, (struct load[]){{"pulsar/c/b1:8080/0x0_0xf", 0, 1, 1}, {0}});
    cr_expect(
        !broker_load_may_move(&plan, broker_load_bundle_get(&cluster, "pulsar/c/b1:8080/0x0_0xf")));
    end();
}
