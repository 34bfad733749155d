#include "broker/cluster/placement/levelling.h"

#include "runtime/backoff.h"

// Shares are scaled so that the mean share of a broker is 1.
#define UNEVEN 0.4   // gap between two brokers for which a plan is made
#define EVEN 0.2     // gap that a plan leaves
#define STARVED 0.5  // share of a new broker that is helped at once
#define EMPTY 0.25
#define PART_OF_GAP 0.7  // the most that one move may have
#define WORTHWHILE 0.1   // the least that a plan moves, and that a split cuts off
#define GRAIN 0.55       // of the parts of a split
#define LEAST_GAIN 0.01  // smaller improvements are not worth a move
#define CHANGE 0.2       // of a share, which is more than noise
#define LEAST_GAP 0.1    // enough for the average bundle, however small it is

// Work per second. Bundles and topics count as a little work, so that idle ones are spread.
#define BROKER_WORK 2.0  // for each broker; single messages in an idle cluster change little
#define TOPIC_WORK 0.1
#define BUSY 10.0  // mean of the brokers from which bundles are split

// Thresholds for the trend's `uneven` counter: a plan needs ROUNDS, or CALM_ROUNDS if the shares
// are calm (levelling.h). UNFINISHED is set after a plan that could not hold all moves.
enum { ROUNDS = 3, CALM_ROUNDS = 60, UNFINISHED = CALM_ROUNDS + 1, SPLITS_MAX = 10 };

struct levelling {
    struct broker_load_plan *plan;
    double brokers, work;  // their number, and all their work
    double uneven;         // the gap for which a plan is made
    double helped;         // shares that the plan moves over such gaps
    bool is_spreading, is_urgent;
    bool is_hindered;  // by a hold, a rule or a setting, which can end while the shares stay
    bool is_partial;   // more bundles could move than one plan may have
};

// SHARES

static double smaller(double a, double b) {
    return a < b ? a : b;
}

static double work_of(const struct levelling *self, const struct broker_load_weight *weight) {
    return self->is_spreading ? weight->now : weight->lasting;
}

// Sets the share of each bundle and each broker.
static void load_shares_compute(struct levelling *self) {
    struct broker_load_member *member, *members = self->plan->cluster->members;
    struct broker_load_bundle *bundle, *bundles = self->plan->cluster->bundles;
    double topics = 0, count = 0;
    for (member = members; member; member = member->hh.next)
        self->work += work_of(self, &member->pinned);
    for (bundle = bundles; bundle; bundle = bundle->hh.next) {
        if (!bundle->at) continue;
        self->work += work_of(self, &bundle->weight);
        topics += bundle->topics;
        count++;
    }
    double per_work =
        self->brokers / (self->work + BROKER_WORK * self->brokers + TOPIC_WORK * topics);
    double rest = self->brokers - per_work * self->work;
    for (member = members; member; member = member->hh.next)
        member->has = (struct broker_load_has){.share = per_work * work_of(self, &member->pinned)};
    for (bundle = bundles; bundle; bundle = bundle->hh.next) {
        if (!bundle->at) continue;
        double number = topics > 0 ? 0.75 * bundle->topics / topics + 0.25 / count : 1 / count;
        bundle->share = per_work * work_of(self, &bundle->weight) + rest * number;
        bundle->at->has.share += bundle->share;
    }
    for (member = members; member; member = member->hh.next)
        member->has.is_empty = member->has.share < EMPTY;
}

// Returns whether the two brokers' shares differ by at least `least`. The threshold is scaled up
// for brokers that isolation policies keep far above the mean, because they have more noise.
static bool has_load_gap(const struct broker_load_member *from, const struct broker_load_member *to,
                         double least) {
    double level = (from->has.share + to->has.share) / 2;
    return from->has.share - to->has.share >= least * (level > 1 ? level : 1);
}

static bool is_uneven(const struct levelling *self) {
    const struct broker_load_member *member = self->plan->cluster->members;
    const struct broker_load_member *most = member, *least = member;
    for (; member; member = member->hh.next) {
        if (member->has.share > most->has.share) most = member;
        if (member->has.share < least->has.share) least = member;
    }
    return has_load_gap(most, least, self->uneven);
}

static void move_benefit_add(struct levelling *self, const struct broker_load_member *from,
                             const struct broker_load_member *to, double share) {
    if (!has_load_gap(from, to, self->uneven)) return;
    self->helped += share;
    self->is_urgent |= self->is_spreading && to->has.share < STARVED;
}

static const char *reason_of(const struct broker_load_plan *plan,
                             const struct broker_load_member *from,
                             const struct broker_load_member *to) {
    double percent = 100.0 / HASH_COUNT(plan->cluster->members);
    return rt_arena_print(plan->arena, "has %.0f%% of the load, %s has %.0f%%",
                          percent * from->has.share, to->id, percent * to->has.share);
}

// MOVES

static struct broker_load_member *least_loaded(const struct broker_load_plan *plan) {
    struct broker_load_member *best = NULL, *member = plan->cluster->members;
    for (; member; member = member->hh.next) {
        if (member->has.is_settled) continue;
        if (!best || member->has.share < best->has.share) best = member;
    }
    return best;
}

static bool may_move(struct levelling *self, const struct broker_load_bundle *bundle,
                     const struct broker_load_member *from, struct broker_load_member *to) {
    bool may = broker_load_may_move_to(self->plan, bundle, to) &&
               (to == bundle->at || broker_load_target_accepts(self->plan, bundle, to));
    self->is_hindered |= !may && !bundle->is_planned && has_load_gap(from, to, UNEVEN);
    return may;
}

// Returns the bundle whose move to this broker brings the shares nearest to each other.
static struct broker_load_bundle *best_bundle_for(struct levelling *self,
                                                  struct broker_load_member *to, double least) {
    const struct broker_load_plan *plan = self->plan;
    struct broker_load_bundle *best = NULL, *bundle = plan->cluster->bundles;
    double most = least;
    for (; bundle; bundle = bundle->hh.next) {
        if (!bundle->at) continue;
        double gap = bundle->at->has.share - to->has.share;
        double gain = bundle->share * (gap - bundle->share);
        if (gain <= most || bundle->share > PART_OF_GAP * gap) continue;
        if (!has_load_gap(bundle->at, to, EVEN) || !may_move(self, bundle, bundle->at, to))
            continue;
        most = gain;
        best = bundle;
    }
    return best;
}

static void moves_plan(struct levelling *self) {
    struct broker_load_plan *plan = self->plan;
    double average = self->brokers / HASH_COUNT(plan->cluster->bundles);
    double least = smaller(LEAST_GAIN, LEAST_GAP * average);
    struct broker_load_member *to;
    while (plan->count < plan->count_max && (to = least_loaded(plan))) {
        struct broker_load_bundle *bundle = best_bundle_for(self, to, least);
        if (!bundle) {
            to->has.is_settled = true;
            continue;
        }
        broker_load_plan_add(plan, bundle, to, reason_of(plan, bundle->at, to));
        move_benefit_add(self, bundle->at, to, bundle->share);
        self->is_partial |= bundle->space->group || plan->count == plan->count_max;
        bundle->at->has.share -= bundle->share;
        to->has.share += bundle->share;
    }
}

// SPLITS narrow the gaps that the planned moves would leave.

// Returns the broker that would have the bundle after `moves`, which were dropped from the plan.
static struct broker_load_member *owner_after_moves(const struct broker_load_bundle *bundle,
                                                    const struct broker_load_move *moves,
                                                    size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (moves[i].bundle == bundle) return moves[i].to;
    }
    return bundle->at;
}

// Returns the least loaded broker that is far below `from` and may have a piece of the bundle.
static struct broker_load_member *recipient_of(struct levelling *self,
                                               const struct broker_load_bundle *bundle,
                                               const struct broker_load_member *from) {
    const struct broker_load_plan *plan = self->plan;
    struct broker_load_member *best = NULL, *to = plan->cluster->members;
    for (; to; to = to->hh.next) {
        if (!has_load_gap(from, to, UNEVEN) || (best && to->has.share >= best->has.share)) continue;
        if (may_move(self, bundle, from, to)) best = to;
    }
    return best;
}

// How many more bundles the namespace may get.
static size_t splits_left(const struct broker_load_plan *plan,
                          const struct broker_load_space *space) {
    size_t count = broker_load_space_bundle_count(space);
    size_t stored = plan->bundles_of ? plan->bundles_of(plan->context, space->name) : 0;
    if (stored > count) count = stored;
    for (size_t i = 0; i < plan->split_count; i++) {
        if (plan->splits[i].bundle->space == space) count += plan->splits[i].cut_count;
    }
    size_t most = plan->settings->namespace_bundles_max;
    return count < most ? most - count : 0;
}

// Plans a split of the bundle if that helps. At most one of a broker's small bundles is split.
static void split_plan(struct levelling *self, struct broker_load_bundle *bundle,
                       struct broker_load_member *from) {
    struct broker_load_plan *plan = self->plan;
    if (bundle->share <= GRAIN && (self->is_partial || from->has.is_settled)) return;
    const struct broker_load_member *to = recipient_of(self, bundle, from);
    if (!to) return;
    double gap = from->has.share - to->has.share;
    const struct broker_load_grain grain = {.wanted = smaller(GRAIN, gap / 2) / bundle->share,
                                            .least = WORTHWHILE / bundle->share,
                                            .most = PART_OF_GAP * gap / bundle->share};
    struct broker_load_split split = {.bundle = bundle};
    size_t room = splits_left(plan, bundle->space);
    self->is_hindered |= room < bundle->stats.cut_count;
    if (!broker_load_cuts_choose(&split, grain, room)) return;
    split.reason = reason_of(plan, from, to);
    plan->splits[plan->split_count++] = split;
    from->has.is_settled = true;
    move_benefit_add(self, from, to, WORTHWHILE);
}

// Plans splits in place of the moves, because smaller bundles can be spread better.
static void splits_plan(struct levelling *self) {
    struct broker_load_plan *plan = self->plan;
    struct broker_load_bundle *bundle = plan->cluster->bundles;
    size_t move_count = plan->count;
    for (; plan->count; plan->count--) plan->moves[plan->count - 1].bundle->is_planned = false;
    for (struct broker_load_member *item = plan->cluster->members; item; item = item->hh.next)
        item->has.is_settled = false;
    plan->splits = rt_arena_zero(plan->arena, SPLITS_MAX, sizeof(*plan->splits));
    for (; bundle && plan->split_count < SPLITS_MAX; bundle = bundle->hh.next) {
        bool has_failed = bundle->split_ns &&
                          plan->now_ns - bundle->split_ns < RT_RETRY_RARE.first_ms * RT_NS_PER_MS;
        if (bundle->at && bundle->stats.cut_count && bundle->share > 2 * WORTHWHILE && !has_failed)
            split_plan(self, bundle, owner_after_moves(bundle, plan->moves, move_count));
    }
    if (!plan->split_count) plan->count = move_count;
}

// CALM SHARES

static bool has_load_share_changed(const struct broker_load_member *member) {
    double most = CHANGE * (member->calm_share > 1 ? member->calm_share : 1);
    double change = member->has.share - member->calm_share;
    return change > most || change < -most;
}

// Returns whether the shares are calm (levelling.h). Call it before a plan changes them.
static bool stability_update(const struct levelling *self, struct broker_load_trend *trend) {
    struct broker_load_member *member = self->plan->cluster->members;
    bool is_changed = false;
    if (self->is_spreading) trend->calm = 0;
    for (; member; member = member->hh.next) {
        if (trend->calm < ROUNDS)
            member->calm_share += (member->has.share - member->calm_share) / (trend->calm + 1);
        else
            is_changed |= has_load_share_changed(member);
    }
    trend->changed = is_changed ? trend->changed + 1 : 0;
    return trend->calm == ROUNDS && trend->changed < ROUNDS;
}

void broker_load_level_plan(struct broker_load_plan *plan, struct broker_load_trend *trend) {
    struct levelling self = {.plan = plan,
                             .brokers = HASH_COUNT(plan->cluster->members),
                             .uneven = trend->uneven == UNFINISHED ? EVEN : UNEVEN,
                             .is_spreading =
                                 broker_load_is_spreading(plan->joined_ns, plan->now_ns)};
    bool is_calm = false;
    if (self.brokers >= 2 && plan->cluster->bundles) {
        load_shares_compute(&self);
        is_calm = stability_update(&self, trend);
        bool may_split = plan->settings->splits && self.work >= BUSY * self.brokers;
        if (is_uneven(&self)) moves_plan(&self);
        if (may_split) splits_plan(&self);
        self.is_hindered |= !may_split && is_uneven(&self);
    }
    bool helps = self.helped >= WORTHWHILE || (self.helped > 0 && self.is_partial);
    trend->uneven = helps ? trend->uneven + 1 : 0;
    if (!is_calm) trend->calm = helps || self.is_hindered || trend->changed ? 0 : trend->calm + 1;
    if (helps && (self.is_urgent || trend->uneven >= (is_calm ? CALM_ROUNDS : ROUNDS)))
        *trend = (struct broker_load_trend){
            .uneven = self.is_partial || plan->split_count ? UNFINISHED : ROUNDS};
    else
        plan->count = plan->split_count = 0;
}
