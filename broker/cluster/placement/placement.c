#include "broker/cluster/placement/placement.h"

#include <math.h>
#include <string.h>

void broker_load_members_count(struct broker_load_cluster *cluster,
                               const struct broker_load_bundle *placed) {
    struct broker_load_member *member = cluster->members;
    for (; member; member = member->hh.next) member->has = (struct broker_load_has){0};
    for (const struct broker_load_bundle *bundle = cluster->bundles; bundle;
         bundle = bundle->hh.next) {
        if (!bundle->at || bundle == placed) continue;
        struct broker_load_has *has = &bundle->at->has;
        has->bundles++;
        has->rate += broker_load_bundle_rate(bundle);
        has->siblings += placed && bundle->space == placed->space;
    }
}

struct order {
    const struct broker_load_settings *settings;
    const struct broker_load_rules *rules;
    const struct broker_load_bundle *bundle;
    double least_usage;  // of the brokers that may have the bundle
    bool spreads;        // counts bundles of the namespace before the rate
    uint32_t seed;
};

static int double_compare(double a, double b) {
    return (a > b) - (a < b);
}

// If all brokers are about equally busy, for example on one computer, none counts as overloaded.
// Otherwise all bundles would gather at the broker that happened to measure the least.
static bool is_overloaded(const struct order *order, const struct broker_load_member *member) {
    double usage = broker_load_usage(member, order->settings);
    return usage > order->settings->overloaded &&
           usage > order->least_usage + order->settings->threshold;
}

// Compares two brokers for the bundle. The result is negative if `a` is the better one.
static int member_compare(const struct order *order, const struct broker_load_member *a,
                          const struct broker_load_member *b) {
    const struct broker_load_settings *settings = order->settings;
    bool is_full_a = is_overloaded(order, a), is_full_b = is_overloaded(order, b);
    bool is_crowded_a = a->topics > settings->topics_max;
    bool is_crowded_b = b->topics > settings->topics_max;
    int result = broker_load_suits(order->rules, order->bundle, b) -
                 broker_load_suits(order->rules, order->bundle, a);
    if (!result) result = a->is_waiting - b->is_waiting;
    if (!result) result = is_crowded_a - is_crowded_b;
    if (!result) result = is_full_a - is_full_b;
    if (!result) result = broker_load_anti_affinity_compare(a, b);
    if (!result && order->spreads) result = double_compare(a->has.siblings, b->has.siblings);
    if (!result) result = double_compare(a->has.rate, b->has.rate);
    if (!result) result = double_compare(a->has.bundles, b->has.bundles);
    if (!result)
        result = double_compare(rt_hash(a->id, strlen(a->id)) ^ order->seed,
                                rt_hash(b->id, strlen(b->id)) ^ order->seed);
    return result;
}

struct broker_load_member *broker_load_place(struct broker_load_cluster *cluster,
                                             const struct broker_load_settings *settings,
                                             const struct broker_load_rules *rules,
                                             struct broker_load_bundle *bundle) {
    static const char system[] = "pulsar/system/";
    struct order order = {.settings = settings,
                          .rules = rules,
                          .bundle = bundle,
                          .least_usage = HUGE_VAL,
                          .spreads = settings->spreads_namespaces ||
                                     strncmp(bundle->name, system, strlen(system)) == 0,
                          .seed = rt_hash(bundle->name, strlen(bundle->name))};
    struct broker_load_member *best = NULL, *member = cluster->members;
    if (bundle->is_promised && bundle->at &&
        (!rules->permits || rules->permits(rules, bundle, bundle->at)))
        return bundle->at;
    broker_load_members_count(cluster, bundle);
    broker_load_anti_affinity_count(rules, cluster, bundle);
    for (; member; member = member->hh.next) {
        double usage = broker_load_usage(member, settings);
        if (broker_load_permits(rules, cluster, bundle, member) && usage < order.least_usage)
            order.least_usage = usage;
    }
    for (member = cluster->members; member; member = member->hh.next) {
        if (!broker_load_permits(rules, cluster, bundle, member)) continue;
        if (!best || member_compare(&order, member, best) < 0) best = member;
    }
    return best;
}
