// The decisions of the load manager over hours, for ten brokers with shifting load. Brokers are a
// model here, which writes real load reports, so a seed takes milliseconds. test_load.c has the
// same decisions with real brokers and metadata.
//
// A seed draws the bundles and their load, when the load shifts, when brokers join and die (the
// leader too), which moves fail and how late reports arrive. Then the load stays as it is.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/cluster/placement/rounds.h"
#include "broker/cluster/placement/shedding.h"
#include "runtime/loop.h"
#include "runtime/random.h"
#include "tests/lib/seeds.h"

enum {
    BROKERS = 10,
    BUNDLES_MAX = 128,
    VIEWS = 2,  // the first leader and its successor: brokers 0 and 1
    STEP_S = 5,
    HOLD_S = 1800,
    SPREADING_S = 60,  // after a join, holds yield
    RETRY_S = 32,      // by which a failed move may put off the join of its destination
    SHIFTING_S = 2 * 3600,
    STILL_S = HOLD_S + 600,  // without a move: no bundle is held any more, and none has to move
    SETTLING_S = 3 * STILL_S,
};

struct broker {
    char id[16];
    bool is_running;
    unsigned starts_s;  // if it is not running
    unsigned new_until_s;
    unsigned report_s;  // when its next report arrives; 0: none is due
    struct broker_load_totals reported;
};

struct bundle {
    char name[48];
    unsigned owner, reporter;  // reporter: the last broker that had it in its report
    unsigned moved_s;          // 0: never
    double rate;
};

struct view {
    struct broker_load_cluster cluster;
    struct broker_load_rounds rounds;
};

struct model {
    unsigned long long seed;
    struct rt_random random;
    struct broker brokers[BROKERS];
    struct bundle bundles[BUNDLES_MAX];
    struct view views[VIEWS];
    struct broker_load_rules rules;
    unsigned bundle_count, leader, now_s, shift_s, death_s, moved_s;
    double message_bytes, cpu_per_message;
};

static unsigned below(struct model *model, unsigned limit) {
    return (unsigned)rt_random_below(&model->random, limit);
}

static uint64_t now_ns(const struct model *model) {
    return model->now_s * RT_NS_PER_S;
}

static unsigned broker_of(const struct model *model, const struct broker_load_member *member) {
    unsigned at = 0;
    while (strcmp(model->brokers[at].id, member->id) != 0) at++;
    return at;
}

// BROKERS

struct measurement {
    const char *names[BUNDLES_MAX];
    struct broker_load_stats stats[BUNDLES_MAX];
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    struct broker_load_totals totals;
    size_t count;
};

static void measure(struct model *model, unsigned broker, struct measurement *taken) {
    double noise = model->now_s < SHIFTING_S ? 0.94 + 0.12 * below(model, 1000) / 1000 : 1;
    taken->totals = (struct broker_load_totals){.at_ns = now_ns(model)};
    taken->count = 0;
    for (unsigned i = 0; i < model->bundle_count; i++) {
        if (model->bundles[i].owner != broker) continue;
        double rate = model->bundles[i].rate * noise;
        taken->names[taken->count] = model->bundles[i].name;
        taken->stats[taken->count] = (struct broker_load_stats){
            .traffic = {.messages_in = rate, .bytes_in = rate * model->message_bytes},
            .topics = 6,
            .work = rate};
        broker_load_totals_add(&taken->totals, &taken->stats[taken->count++]);
    }
    double cpu = 5 + taken->totals.messages * model->cpu_per_message;
    memset(taken->usage, 0, sizeof(taken->usage));
    taken->usage[BROKER_LOAD_CPU] = (struct broker_load_usage){cpu < 100 ? cpu : 100, 100};
    taken->totals.usage = broker_load_usage_of(taken->usage, &broker_load_defaults);
}

static void report(struct model *model, unsigned index, const struct measurement *taken) {
    struct broker *broker = &model->brokers[index];
    json_t *names = json_array();
    json_t *record = json_pack("{s:o, s:i}", "bundles", names, "lastUpdate", (int)model->now_s);
    for (size_t i = 0; i < taken->count; i++)
        json_array_append_new(names, json_string(taken->names[i]));
    broker_load_report_add(record, taken->usage, taken->names, taken->stats, taken->count);
    for (unsigned i = model->leader; i < VIEWS; i++)
        broker_load_cluster_apply_report(&model->views[i].cluster, broker->id, record,
                                         now_ns(model));
    json_decref(record);
    broker->reported = taken->totals;
    broker->report_s = 0;
    for (unsigned i = 0; i < model->bundle_count; i++) {
        if (model->bundles[i].owner == index) model->bundles[i].reporter = index;
    }
}

static void report_later(struct model *model, unsigned index) {
    struct broker *broker = &model->brokers[index];
    if (!broker->report_s) broker->report_s = model->now_s + STEP_S * (1 + below(model, 3));
}

static void broker_step(struct model *model, unsigned index) {
    struct broker *broker = &model->brokers[index];
    struct measurement taken;
    if (!broker->is_running && model->now_s < broker->starts_s) return;
    bool has_to_report = !broker->is_running || broker->report_s == model->now_s;
    if (!broker->is_running) broker->new_until_s = model->now_s + SPREADING_S;
    broker->is_running = true;
    if (!has_to_report && model->now_s % 30 >= STEP_S) return;
    measure(model, index, &taken);
    if (has_to_report)
        report(model, index, &taken);
    else if (broker_load_report_is_due(&broker_load_defaults, &broker->reported, &taken.totals))
        report_later(model, index);
}

static void bundle_place(struct model *model, struct bundle *bundle) {
    struct broker_load_cluster *cluster = &model->views[model->leader].cluster;
    struct broker_load_bundle *known = broker_load_bundle_get(cluster, bundle->name);
    struct broker_load_member *to =
        broker_load_place(cluster, &broker_load_defaults, &model->rules, known);
    broker_load_bundle_promise(known, to, now_ns(model));
    bundle->owner = broker_of(model, to);
    report_later(model, bundle->owner);
}

// The successor of the first leader never dies: a later leader would know no earlier moves.
static void broker_kill(struct model *model) {
    unsigned index = below(model, 3) ? 2 + below(model, BROKERS - 2) : 0;
    struct broker *broker = &model->brokers[index];
    if (index == 0) model->leader = 1;
    broker->is_running = false;
    broker->report_s = 0;
    broker->starts_s = model->now_s + 10 + below(model, 600);
    for (unsigned i = model->leader; i < VIEWS; i++)
        broker_load_cluster_leave(&model->views[i].cluster, broker->id, now_ns(model));
    for (unsigned i = 0; i < model->bundle_count; i++) {
        struct bundle *bundle = &model->bundles[i];
        // A hold ends with its broker. If the source dies before a report shows a move, other
        // brokers see a fail-over, and do not hold the bundle.
        if (bundle->reporter == index || bundle->owner == index) bundle->moved_s = 0;
        if (bundle->owner == index) bundle_place(model, bundle);
    }
}

// THE LEADER

static bool is_spreading(const struct model *model) {
    for (unsigned i = 0; i < BROKERS; i++) {
        if (model->now_s < model->brokers[i].new_until_s) return true;
    }
    return false;
}

static void move_carry_out(struct model *model, struct broker_load_move *move) {
    struct bundle *bundle = model->bundles;
    while (strcmp(bundle->name, move->bundle->name) != 0) bundle++;
    broker_load_record_move(move, now_ns(model));
    if (model->now_s < SHIFTING_S && below(model, 20) == 0) {
        struct broker *to = &model->brokers[broker_of(model, move->to)];
        if (model->now_s < to->new_until_s) to->new_until_s = model->now_s + RETRY_S + SPREADING_S;
        return broker_load_move_failed(move->bundle, move->from, move->to, now_ns(model));
    }
    cr_assert_eq(broker_of(model, move->from), bundle->owner, "seed %llu: %s is elsewhere",
                 model->seed, bundle->name);
    cr_assert(!bundle->moved_s || model->now_s - bundle->moved_s >= HOLD_S || is_spreading(model) ||
                  move->to->has.is_empty,
              "seed %llu: %s moved at %u s and at %u s", model->seed, bundle->name, bundle->moved_s,
              model->now_s);
    report_later(model, bundle->owner);
    bundle->owner = broker_of(model, move->to);
    bundle->moved_s = model->moved_s = model->now_s;
    report_later(model, bundle->owner);
}

static void view_step(struct model *model, unsigned index) {
    struct view *view = &model->views[index];
    struct rt_arena arena = {0};
    bool leads = index == model->leader;
    if (!broker_load_rounds_tick(&view->rounds, &view->cluster, leads, now_ns(model))) return;
    struct broker_load_plan plan = {.cluster = &view->cluster,
                                    .settings = &broker_load_defaults,
                                    .rules = &model->rules,
                                    .now_ns = now_ns(model),
                                    .arena = &arena};
    broker_load_rounds_begin(&view->rounds, &view->cluster, plan.settings, plan.now_ns);
    broker_load_rounds_plan(&view->rounds, &plan);
    for (size_t i = 0; i < plan.count; i++) move_carry_out(model, &plan.moves[i]);
    rt_arena_fini(&arena);
}

// THE HOURS

// The busiest bundle has twenty times the load of the idlest one.
static void load_shift(struct model *model, unsigned percent) {
    for (unsigned i = 0; i < model->bundle_count; i++) {
        if (below(model, 100) < percent) model->bundles[i].rate = 100 + below(model, 1900);
    }
    model->shift_s = model->now_s + 300 + below(model, 3600);
}

static void live(struct model *model, unsigned seconds, bool has_changes) {
    for (unsigned end_s = model->now_s + seconds; model->now_s < end_s; model->now_s += STEP_S) {
        if (has_changes && model->now_s >= model->shift_s) load_shift(model, 20 + below(model, 80));
        for (unsigned i = 0; i < BROKERS; i++) broker_step(model, i);
        for (unsigned i = model->leader; i < VIEWS; i++) view_step(model, i);
        if (has_changes && model->now_s >= model->death_s) {
            broker_kill(model);
            model->death_s = model->now_s + 700 + below(model, SHIFTING_S);
        }
    }
}

// Large messages and busy processors make ThresholdShedder act. Otherwise the load is levelled.
static void model_open(struct model *model, uint64_t seed) {
    *model = (struct model){.seed = seed, .now_s = STEP_S};
    rt_random_seed(&model->random, seed);
    model->bundle_count = 64 + below(model, BUNDLES_MAX - 64 + 1);
    model->message_bytes = below(model, 2) ? 200 : 50000;
    model->cpu_per_message = (5.0 + below(model, 60)) * BROKERS / (1050.0 * model->bundle_count);
    model->death_s = 60 + below(model, SHIFTING_S);
    for (unsigned i = 0; i < BROKERS; i++) {
        snprintf(model->brokers[i].id, sizeof(model->brokers[i].id), "b%u:8080", i);
        if (i >= 3 && below(model, 4) == 0) model->brokers[i].starts_s = below(model, 3600);
    }
    for (unsigned i = 0; i < model->bundle_count; i++) {
        struct bundle *bundle = &model->bundles[i];
        snprintf(bundle->name, sizeof(bundle->name), "t/n%u/0x%08x_0x%08x", i % 3, i, i + 1);
        bundle->owner = BROKERS;
    }
    load_shift(model, 100);
    live(model, STEP_S, false);
    for (unsigned i = 0; i < model->bundle_count; i++) bundle_place(model, &model->bundles[i]);
}

static void expect_even(const struct model *model, double part) {
    double loads[BROKERS] = {0}, mean = 0;
    for (unsigned i = 0; i < model->bundle_count; i++) {
        loads[model->bundles[i].owner] += model->bundles[i].rate;
        mean += model->bundles[i].rate / BROKERS;
    }
    for (unsigned i = 0; i < BROKERS; i++)
        cr_expect_float_eq(loads[i], mean, part * mean, "seed %llu: b%u has %.0f, the mean is %.0f",
                           model->seed, i, loads[i], mean);
}

Test(sim_load_decisions, ten_brokers_converge_and_holds_yield_only_to_new_and_empty_brokers,
     .description = TEST_SEEDED) {
    static struct model model;
    static const uint64_t known[] = {849, 11779, 20760, 31012};
    struct test_seeds seeds = test_seeds_begin(500, known, sizeof(known) / sizeof(known[0]));
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        model_open(&model, seed);
        live(&model, SHIFTING_S, true);
        for (model.moved_s = SHIFTING_S; model.now_s - model.moved_s < STILL_S;) {
            cr_assert_lt(model.now_s, SHIFTING_S + SETTLING_S, "seed %llu: bundles keep moving",
                         model.seed);
            live(&model, 60, false);
        }
        expect_even(&model, 0.4);
        for (unsigned i = 0; i < VIEWS; i++) broker_load_cluster_fini(&model.views[i].cluster);
    }
}
