#include "broker/cluster/placement/rules.h"

#include <string.h>

#include "broker/cluster/placement/placement.h"
#include "broker/cluster/placement/shedding.h"
#include "tests/unit/broker_placement/cluster.h"

static const struct load none[] = {{0}};
static struct broker_load_rules rules;

static void isolate(const char *text) {
    json_t *record = json_loads(text, 0, NULL);
    cr_assert(record);
    broker_load_rules_set_isolation(&rules, &cluster, broker_isolation_open(record));
    json_decref(record);
}

static const char *place(const char *name) {
    const struct broker_load_member *member = broker_load_place(
        &cluster, &broker_load_defaults, &rules, broker_load_bundle_get(&cluster, name));
    return member ? member->id : "";
}

static void end(void) {
    broker_load_cluster_fini(&cluster);
    broker_load_rules_fini(&rules);
}

#define POLICY(min)                                                                              \
    "{\"p\":{\"namespaces\":[\"gold/.*\"],\"primary\":[\"a[12]\"],\"secondary\":[\"b\"],"        \
    "\"auto_failover_policy\":{\"policy_type\":\"min_available\",\"parameters\":{\"min_limit\":" \
    "\"" min "\",\"usage_threshold\":\"80\"}}}}"

Test(broker_load_rules, namespaces_with_a_policy_stay_on_primaries_while_enough_are_there) {
    isolate(POLICY("2"));
    report("a1:8080", 0.5, none);
    report("a2:8080", 0.5, none);
    report("b:8080", 0, none);
    report("c:8080", 0, none);
    cr_expect_eq(place("gold/n/0")[0], 'a');
    broker_load_cluster_leave(&cluster, "a1:8080", 1);
    cr_expect_str_eq(place("gold/n/0"), "b:8080");  // one primary is less than min_limit
    isolate(POLICY("1"));
    cr_expect_str_eq(place("gold/n/0"), "a2:8080");
    broker_load_cluster_leave(&cluster, "a2:8080", 1);
    cr_expect_str_eq(place("gold/n/0"), "b:8080");
    broker_load_cluster_leave(&cluster, "b:8080", 1);
    cr_expect_str_eq(place("gold/n/0"), "");  // c may never have it
    end();
}

Test(broker_load_rules, other_namespaces_stay_away_from_primaries_only) {
    isolate(POLICY("1"));
    report("a1:8080", 0, none);
    cr_expect_str_eq(place("t/n/0"), "");
    report("b:8080", 0.5, none);
    cr_expect_str_eq(place("t/n/0"), "b:8080");
    isolate("{}");
    report("b:8080", 0.5, (struct load[]){{"t/n/1", 10, 0, 1}, {0}});
    cr_expect_str_eq(place("t/n/0"), "a1:8080");
    end();
}

Test(broker_load_rules, a_new_policy_cancels_promises_that_break_it) {
    report("a1:8080", 0, none);
    report("c:8080", 0, none);
    struct broker_load_bundle *bundle = broker_load_bundle_get(&cluster, "gold/n/0");
    broker_load_bundle_promise(bundle, broker_load_member_find(&cluster, "c:8080"), 1);
    cr_expect_str_eq(place("gold/n/0"), "c:8080");
    isolate(POLICY("1"));
    cr_expect_str_eq(place("gold/n/0"), "a1:8080");
    end();
}

static void group(const char *bundle, const char *name) {
    broker_load_space_set_group(broker_load_bundle_get(&cluster, bundle)->space, name);
}

Test(broker_load_rules, namespaces_of_a_group_are_placed_apart) {
    report("a", 0, (struct load[]){{"t/one/0", 1, 0, 1}, {0}});
    report("b", 0, (struct load[]){{"t/x/1", 500, 0, 1}, {"t/x/2", 500, 0, 1}, {0}});
    group("t/one/0", "Zone");
    group("t/two/0", "zone");
    cr_expect_str_eq(place("t/two/0"), "b");  // although it is busier
    group("t/two/0", "other");
    cr_expect_str_eq(place("t/two/0"), "a");
    end();
}

// The example in the documentation of Pulsar's filter: domains with 3, 3 and 4 namespaces.
Test(broker_load_rules, domains_with_few_namespaces_of_the_group_come_first) {
    report("b1", 0, (struct load[]){{"t/a/0", 1, 0, 1}, {"t/b/0", 1, 0, 1}, {0}});
    report("b2", 0, (struct load[]){{"t/c/0", 1, 0, 1}, {0}});
    report("b3", 0, (struct load[]){{"t/d/0", 1, 0, 1}, {"t/e/0", 1, 0, 1}, {0}});
    report("b4", 0, (struct load[]){{"t/f/0", 1, 0, 1}, {0}});
    report("b5", 0, (struct load[]){{"t/g/0", 1, 0, 1}, {"t/h/0", 1, 0, 1}, {0}});
    report("b6", 0, (struct load[]){{"t/i/0", 1, 0, 1}, {"t/j/0", 1, 0, 1}, {0}});
    char name[] = "t/a/0";
    for (; name[2] <= 'j'; name[2]++) group(name, "g");
    group("t/new/0", "g");
    rules.domains = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "b1", "d1", "b2", "d1", "b3", "d2",
                              "b4", "d2", "b5", "d3", "b6", "d3");
    const char *chosen = place("t/new/0");
    cr_expect(strcmp(chosen, "b2") == 0 || strcmp(chosen, "b4") == 0, "%s", chosen);
    report("b7", 0, (struct load[]){{"t/x/0", 900, 0, 1}, {0}});  // in no domain
    cr_expect_str_eq(place("t/new/0"), "b7");
    end();
}

// SHEDDING: the overloaded broker "a" has one bundle that is worth moving.

static struct rt_arena arena;

static const char *destination(const char *bundle) {
    struct broker_load_plan plan = {.cluster = &cluster,
                                    .settings = &broker_load_defaults,
                                    .rules = &rules,
                                    .now_ns = 1,
                                    .arena = &arena};
    broker_load_smooth_usage(&cluster, &broker_load_defaults);
    broker_load_plan_begin(&plan);
    broker_load_shed(&plan);
    for (size_t i = 0; i < plan.count; i++) {
        if (strcmp(plan.moves[i].bundle->name, bundle) == 0) return plan.moves[i].to->id;
    }
    return "";
}

static void overload(void) {
    report("a1:80", 0.9, (struct load[]){{"gold/n/0", 9, 60, 1}, {"gold/m/0", 9, 90, 1}, {0}});
    report("a2:80", 0.15, none);
    report("c:80", 0.1, none);
}

Test(broker_load_rules, an_overloaded_broker_gives_bundles_only_to_permitted_brokers) {
    overload();
    cr_expect_str_eq(destination("gold/n/0"), "c:80");
    isolate(POLICY("1"));
    cr_expect_str_eq(destination("gold/n/0"), "a2:80");
    rt_arena_fini(&arena);
    end();
}

Test(broker_load_rules, an_overloaded_broker_keeps_a_group_apart) {
    overload();
    report("c:80", 0.1, (struct load[]){{"gold/o/0", 1, 1, 1}, {0}});
    report("a2:80", 0.1, (struct load[]){{"gold/p/0", 1, 1, 1}, {0}});
    group("gold/n/0", "g");
    group("gold/o/0", "g");
    cr_expect_str_eq(destination("gold/n/0"), "a2:80");
    group("gold/p/0", "g");
    cr_expect_str_eq(destination("gold/n/0"), "");
    rt_arena_fini(&arena);
    end();
}
