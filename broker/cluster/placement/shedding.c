#include "broker/cluster/placement/shedding.h"

#include "runtime/backoff.h"

#define MARGIN 0.05  // a broker is relieved to this much below the limit
enum { RETRIES_MAX = 5 };

void broker_load_smooth_usage(struct broker_load_cluster *cluster,
                              const struct broker_load_settings *settings) {
    for (struct broker_load_member *member = cluster->members; member; member = member->hh.next) {
        double usage = broker_load_usage(member, settings);
        member->remembered = member->is_remembered ? settings->history * member->remembered +
                                                         (1 - settings->history) * usage
                                                   : usage;
        member->is_remembered = true;
    }
}

static double average_usage(const struct broker_load_cluster *cluster) {
    double sum = 0;
    for (const struct broker_load_member *member = cluster->members; member;
         member = member->hh.next)
        sum += member->remembered;
    return cluster->members ? sum / HASH_COUNT(cluster->members) : 0;
}

static double bytes_of(const struct broker_load_bundle *bundle) {
    return broker_load_bytes(&bundle->stats.traffic);
}

// The usage that a bundle causes at its broker, by its share of the traffic.
static double usage_of(const struct broker_load_bundle *bundle) {
    double all = broker_load_bytes(&bundle->at->traffic);
    double share = all > 0 ? bytes_of(bundle) / all : 0;
    return bundle->at->remembered * (share < 1 ? share : 1);
}

// Returns the least used broker that may have the bundle and stays below the source.
static struct broker_load_member *destination_choose(const struct broker_load_plan *plan,
                                                     const struct broker_load_bundle *bundle) {
    const struct broker_load_member *from = bundle->at;
    struct broker_load_member *best = NULL, *member = plan->cluster->members;
    double usage = usage_of(bundle);
    for (; member; member = member->hh.next) {
        if (member->planned + usage > from->planned - usage) continue;
        if (best && member->planned >= best->planned) continue;
        if (broker_load_target_accepts(plan, bundle, member)) best = member;
    }
    return best;
}

// Returns the bundle of a broker with the most traffic that can be moved, and its destination.
static struct broker_load_bundle *largest_movable(const struct broker_load_plan *plan,
                                                  const struct broker_load_member *from,
                                                  struct broker_load_member **to) {
    struct broker_load_bundle *best = NULL, *bundle = plan->cluster->bundles;
    for (; bundle; bundle = bundle->hh.next) {
        if (bundle->at != from || !broker_load_may_move(plan, bundle)) continue;
        if (best && bytes_of(bundle) <= bytes_of(best)) continue;
        struct broker_load_member *found = destination_choose(plan, bundle);
        if (!found) continue;
        best = bundle;
        *to = found;
    }
    return best;
}

static void member_shed(struct broker_load_plan *plan, struct broker_load_member *from,
                        double mean) {
    double limit = mean + plan->settings->threshold;
    double amount = broker_load_bytes(&from->traffic) * (from->remembered - limit + MARGIN);
    struct broker_load_member *to = NULL;
    if (from->remembered < limit || amount < plan->settings->bytes_min) return;
    while (amount > 0 && plan->count < plan->count_max) {
        struct broker_load_bundle *bundle = largest_movable(plan, from, &to);
        if (!bundle) return;
        double usage = usage_of(bundle);
        amount -= bytes_of(bundle);
        from->planned -= usage;
        to->planned += usage;
        broker_load_plan_add(
            plan, bundle, to,
            rt_arena_print(plan->arena, "usage %.0f%% is above the average %.0f%% + %.0f%%",
                           100 * from->remembered, 100 * mean, 100 * plan->settings->threshold));
    }
}

void broker_load_shed(struct broker_load_plan *plan) {
    struct broker_load_member *member = plan->cluster->members;
    double mean = average_usage(plan->cluster);
    for (; member; member = member->hh.next) member->planned = member->remembered;
    for (member = plan->cluster->members; member; member = member->hh.next)
        member_shed(plan, member, mean);
}

void broker_load_record_move(struct broker_load_move *move, uint64_t now_ns) {
    double usage = usage_of(move->bundle);
    move->from->remembered -= usage;
    move->to->remembered += usage;
    move->bundle->moved_ns = now_ns;
    move->bundle->holder = move->to;
    broker_load_bundle_promise(move->bundle, move->to, now_ns);
}

// Undoes a failed move. A new broker may not be reachable yet, for example before its name
// resolves. Its join time is then postponed a little, so that the bundles may move to it again
// despite their grace period.
void broker_load_move_failed(struct broker_load_bundle *bundle, struct broker_load_member *from,
                             struct broker_load_member *to, uint64_t now_ns) {
    bundle->is_promised = false;
    bundle->at = from;
    if (!to || to->joined_ns > now_ns || to->retries == RETRIES_MAX) return;
    if (broker_load_is_spreading(to->joined_ns, now_ns)) {
        const uint64_t later_ns = now_ns + rt_backoff_max_ns(RT_RETRY_NORMAL, to->retries + 2);
        to->put_off_ns += later_ns - to->joined_ns;
        to->joined_ns = later_ns;
    }
    to->retries++;
}
