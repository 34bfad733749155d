#include "broker/cluster/placement/moves.h"

#include <string.h>

#include "broker/cluster/placement/weights.h"

// The search for each move looks at all bundles. LOOKS_MAX limits planning, which blocks the loop,
// to about a second.
enum { MOVES_MIN = 8, PART_OF_ALL = 10, LOOKS_MAX = 4000000 };

uint64_t broker_load_last_join(const struct broker_load_cluster *cluster) {
    uint64_t last_ns = 0;
    for (const struct broker_load_member *member = cluster->members; member;
         member = member->hh.next) {
        if (member->joined_ns > last_ns) last_ns = member->joined_ns;
    }
    return last_ns;
}

void broker_load_plan_begin(struct broker_load_plan *plan) {
    struct broker_load_bundle *bundle = plan->cluster->bundles;
    size_t count = HASH_COUNT(bundle), most = count / PART_OF_ALL;
    if (count && most > LOOKS_MAX / count) most = LOOKS_MAX / count;
    for (; bundle; bundle = bundle->hh.next) bundle->is_planned = false;
    plan->count = plan->split_count = 0;
    plan->joined_ns = broker_load_last_join(plan->cluster);
    plan->started_ns = 0;
    for (const struct broker_load_member *member = plan->cluster->members; member;
         member = member->hh.next) {
        const uint64_t started_ns = member->joined_ns - member->put_off_ns;
        if (started_ns > plan->started_ns) plan->started_ns = started_ns;
    }
    plan->count_max = most > MOVES_MIN ? most : MOVES_MIN;
    plan->moves = rt_arena_zero(plan->arena, plan->count_max, sizeof(*plan->moves));
}

void broker_load_plan_add(struct broker_load_plan *plan, struct broker_load_bundle *bundle,
                          struct broker_load_member *to, const char *reason) {
    bundle->is_planned = true;
    plan->moves[plan->count++] =
        (struct broker_load_move){.bundle = bundle, .from = bundle->at, .to = to, .reason = reason};
}

// Whether the namespace of the bundle is in a list of names with commas.
static bool is_namespace_listed(const char *list, const struct broker_load_bundle *bundle) {
    while (list && *list) {
        list += strspn(list, ", ");
        size_t size = strcspn(list, ", ");
        if (size && size == bundle->namespace_size && memcmp(list, bundle->name, size) == 0)
            return true;
        list += size;
    }
    return false;
}

// Returns whether the bundle is in a broker's own namespace for health checks:
// pulsar/CLUSTER/HOST:PORT or pulsar/HOST:PORT.
static bool is_health_check_bundle(const struct broker_load_bundle *bundle) {
    static const char tenant[] = "pulsar/";
    return strncmp(bundle->name, tenant, strlen(tenant)) == 0 &&
           memchr(bundle->name, ':', bundle->namespace_size);
}

// Returns whether the plan already moves a bundle of the same anti-affinity group. Such bundles
// move one at a time, since the plan does not count where they will be.
static bool is_group_planned(const struct broker_load_plan *plan,
                             const struct broker_load_bundle *bundle) {
    const char *group = bundle->space->group;
    for (size_t i = 0; group && i < plan->count; i++) {
        const char *other = plan->moves[i].bundle->space->group;
        if (other && strcasecmp(other, group) == 0) return true;
    }
    return false;
}

static bool is_in_hold_after_move(const struct broker_load_plan *plan,
                                  const struct broker_load_bundle *bundle) {
    return bundle->moved_ns && plan->now_ns - bundle->moved_ns < plan->settings->hold_ns;
}

static bool is_movable(const struct broker_load_plan *plan,
                       const struct broker_load_bundle *bundle) {
    return bundle->at && bundle->is_reported && !bundle->is_promised && !bundle->is_planned &&
           !is_health_check_bundle(bundle) && !is_group_planned(plan, bundle) &&
           !is_namespace_listed(plan->settings->excluded, bundle);
}

bool broker_load_may_move(const struct broker_load_plan *plan,
                          const struct broker_load_bundle *bundle) {
    return !is_in_hold_after_move(plan, bundle) && is_movable(plan, bundle);
}

// Returns whether a recently moved bundle may move again, to a new or empty broker. It may if a
// broker has joined since the last move, or that move's effect has been measured. A broker that is
// empty because moves to it fail does not count.
static bool may_override_hold(const struct broker_load_plan *plan,
                              const struct broker_load_bundle *bundle,
                              const struct broker_load_member *to) {
    bool is_waiting = to->has.is_empty && !to->retries;
    const bool has_failed = bundle->at != bundle->holder;
    return plan->settings->holds_yield &&
           (is_waiting || broker_load_is_spreading(plan->joined_ns, plan->now_ns)) &&
           (bundle->moved_ns < (has_failed ? plan->joined_ns : plan->started_ns) ||
            plan->now_ns - bundle->moved_ns >= BROKER_LOAD_SETTLING_NS);
}

bool broker_load_may_move_to(const struct broker_load_plan *plan,
                             const struct broker_load_bundle *bundle,
                             const struct broker_load_member *to) {
    return (!is_in_hold_after_move(plan, bundle) || may_override_hold(plan, bundle, to)) &&
           is_movable(plan, bundle);
}

// Whether a move leaves the namespaces of the bundle's anti-affinity group as well separated as
// they are.
static bool move_keeps_anti_affinity(const struct broker_load_plan *plan,
                                     const struct broker_load_bundle *bundle,
                                     const struct broker_load_member *to) {
    if (!bundle->space->group) return true;
    broker_load_anti_affinity_count(plan->rules, plan->cluster, bundle);
    return broker_load_anti_affinity_compare(to, bundle->at) <= 0;
}

// Returns whether the bundle may move to this broker. With Pulsar's extensible load manager a
// broker can take bundles only after its first load report, some time after it registers.
bool broker_load_target_accepts(const struct broker_load_plan *plan,
                                const struct broker_load_bundle *bundle,
                                struct broker_load_member *to) {
    double usage = broker_load_usage(to, plan->settings);
    bool has_room =
        usage <= plan->settings->overloaded ||
        usage <= broker_load_usage(bundle->at, plan->settings) + plan->settings->threshold;
    bool suits = broker_load_suits(plan->rules, bundle, to) ||
                 !broker_load_suits(plan->rules, bundle, bundle->at);
    return to != bundle->at && to->reported_ms && !to->is_waiting &&
           plan->now_ns >= to->joined_ns && has_room && suits &&
           to->topics + bundle->stats.topics <= plan->settings->topics_max &&
           broker_load_permits(plan->rules, plan->cluster, bundle, to) &&
           move_keeps_anti_affinity(plan, bundle, to);
}
