#include "tests/unit/broker_placement/model.h"

#include <stdio.h>
#include <string.h>

#include "broker/cluster/placement/shedding.h"
#include "broker/cluster/placement/weights.h"
#include "runtime/loop.h"

enum { MEASURED_S = 5, IDLE_TOPICS = 29 };

struct model model;

unsigned model_below(unsigned limit) {
    return (unsigned)rt_random_below(&model.random, limit);
}

static uint64_t now_ns(void) {
    return model.now_s * RT_NS_PER_S;
}

// BUNDLES

static unsigned bundle_of(const struct model_topic *topic) {
    unsigned at = MODEL_IDLE_BUNDLES;
    while (topic->hash < model.bundles[at].low || topic->hash >= model.bundles[at].high) at++;
    return at;
}

static struct model_bundle *bundle_named(const char *name) {
    for (unsigned i = 0; i < model.bundle_count; i++) {
        if (strcmp(model.bundles[i].name, name) == 0) return &model.bundles[i];
    }
    cr_assert_fail("seed %llu: %s is no bundle", model.seed, name);
    return NULL;
}

static void bundle_bound(struct model_bundle *bundle, uint32_t low, uint32_t high) {
    bundle->low = low;
    bundle->high = high;
    bundle->stats = (struct broker_load_stats){.topics = 0};
    snprintf(bundle->name, sizeof(bundle->name), "%s/0x%08x_0x%08x",
             bundle < model.bundles + MODEL_IDLE_BUNDLES ? "t/idle" : "t/busy", low, high);
}

static void report_later(unsigned broker) {
    if (!model.brokers[broker].report_s) model.brokers[broker].report_s = model.now_s + 1;
}

static unsigned broker_of(const struct broker_load_member *member) {
    unsigned at = 0;
    while (strcmp(model.brokers[at].id, member->id) != 0) at++;
    return at;
}

static void bundle_give(struct model_bundle *bundle, unsigned to) {
    bundle->owner = to;
    bundle->open_s = model.now_s + 1 + model_below(3);
    bundle->stats = (struct broker_load_stats){.topics = 0};
    for (struct model_topic *topic = model.topics; topic < model.topics + model.topic_count;
         topic++) {
        if (&model.bundles[bundle_of(topic)] == bundle)
            *topic = (struct model_topic){.hash = topic->hash, .rate = topic->rate};
    }
    report_later(to);
}

static void bundle_place(struct model_bundle *bundle) {
    struct broker_load_cluster *cluster = &model.views[model.leader].cluster;
    struct broker_load_bundle *known = broker_load_bundle_get(cluster, bundle->name);
    struct broker_load_member *to =
        broker_load_place(cluster, &model.settings, &model.rules, known);
    broker_load_bundle_promise(known, to, now_ns());
    bundle_give(bundle, broker_of(to));
}

double model_work(unsigned broker) {
    double work = 0;
    for (unsigned i = 0; i < model.topic_count; i++) {
        if (model.bundles[bundle_of(&model.topics[i])].owner == broker)
            work += model.topics[i].rate;
    }
    return work;
}

// BROKERS

static struct broker_load_totals totals_of(unsigned broker) {
    struct broker_load_totals totals = {.at_ns = now_ns(), .work = model.brokers[broker].pinned};
    for (unsigned i = 0; i < model.bundle_count; i++) {
        if (model.bundles[i].owner == broker)
            broker_load_totals_add(&totals, &model.bundles[i].stats);
    }
    return totals;
}

static void measure(unsigned broker) {
    static struct broker_load_stats stats[MODEL_BUNDLES];
    struct broker_load_spot spots[MODEL_TOPICS];
    size_t count = 0;
    memset(stats, 0, model.bundle_count * sizeof(*stats));
    for (unsigned i = 0; i < MODEL_IDLE_BUNDLES; i++) stats[i].topics = IDLE_TOPICS;
    for (struct model_topic *topic = model.topics; topic < model.topics + model.topic_count;
         topic++) {
        unsigned at = bundle_of(topic), open_s = model.bundles[at].open_s;
        if (model.bundles[at].owner != broker || model.now_s < open_s) continue;
        unsigned seconds = model.now_s - open_s < MEASURED_S ? model.now_s - open_s : MEASURED_S;
        topic->sum += seconds * topic->rate * (1 + model.noise * (model_below(2001) / 1000.0 - 1));
        double work = broker_load_meter_read(&topic->meter, topic->sum) / (2 * MEASURED_S);
        if (work > 0) spots[count++] = (struct broker_load_spot){at, topic->hash, work};
        stats[at].topics++;
    }
    broker_load_spots_sum(spots, count, stats);
    for (unsigned i = 0; i < model.bundle_count; i++) {
        struct model_bundle *bundle = &model.bundles[i];
        if (bundle->owner == broker && model.now_s >= bundle->open_s) bundle->stats = stats[i];
    }
    const struct broker_load_totals totals = totals_of(broker);
    if (broker_load_report_is_due(&model.settings, &model.brokers[broker].reported, &totals))
        report_later(broker);
}

static void report(unsigned index) {
    static const struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    static struct broker_load_stats stats[MODEL_BUNDLES];
    struct model_broker *broker = &model.brokers[index];
    const char *names[MODEL_BUNDLES];
    json_t *list = json_array();
    json_t *record = json_pack("{s:o, s:i, s:f}", "bundles", list, "lastUpdate", (int)model.now_s,
                               BROKER_LOAD_PINNED_FIELD, broker->pinned);
    for (unsigned i = 0; i < model.bundle_count; i++) {
        if (model.bundles[i].owner != index) continue;
        names[json_array_size(list)] = model.bundles[i].name;
        stats[json_array_size(list)] = model.bundles[i].stats;
        json_array_append_new(list, json_string(model.bundles[i].name));
    }
    broker_load_report_add(record, usage, names, stats, json_array_size(list));
    for (unsigned i = model.leader; i < 2; i++)
        broker_load_cluster_apply_report(&model.views[i].cluster, broker->id, record, now_ns());
    json_decref(record);
    broker->reported = totals_of(index);
    broker->report_s = 0;
}

void model_start(unsigned broker) {
    model.brokers[broker].is_running = true;
    model.brokers[broker].started_s = model.now_s;
    report(broker);
}

void model_stop(unsigned broker) {
    model.brokers[broker].is_running = false;
    for (unsigned i = model.leader; i < 2; i++)
        broker_load_cluster_leave(&model.views[i].cluster, model.brokers[broker].id, now_ns());
    for (unsigned i = 0; i < model.bundle_count; i++) {
        if (model.bundles[i].owner == broker) bundle_place(&model.bundles[i]);
    }
}

// THE LEADER

static void move_carry_out(struct broker_load_move *move) {
    struct model_bundle *bundle = bundle_named(move->bundle->name);
    unsigned to = broker_of(move->to);
    cr_assert_eq(broker_of(move->from), bundle->owner, "seed %llu: %s is elsewhere", model.seed,
                 bundle->name);
    broker_load_record_move(move, now_ns());
    model.moves++;
    if (model.now_s < model.brokers[to].refuses_until_s)
        return broker_load_move_failed(move->bundle, move->from, move->to, now_ns());
    report_later(bundle->owner);
    bundle_give(bundle, to);
}

static void split_carry_out(const struct broker_load_split *split) {
    struct model_bundle *whole = bundle_named(split->bundle->name);
    broker_load_split_begin(&model.views[model.leader].cluster, split, now_ns());
    for (unsigned i = split->cut_count; i--;) {
        uint32_t at = split->cuts[i].at;
        cr_assert(at > whole->low && at < whole->high && model.bundle_count < MODEL_BUNDLES);
        model.bundles[model.bundle_count] = *whole;
        bundle_bound(&model.bundles[model.bundle_count++], at, whole->high);
        bundle_bound(whole, whole->low, at);
    }
    model.splits++;
    report_later(whole->owner);
}

static void view_step(unsigned index) {
    struct broker_load_rounds *rounds = &model.views[index].rounds;
    struct rt_arena arena = {0};
    struct broker_load_plan plan = {.cluster = &model.views[index].cluster,
                                    .settings = &model.settings,
                                    .rules = &model.rules,
                                    .now_ns = now_ns(),
                                    .arena = &arena};
    if (!broker_load_rounds_tick(rounds, plan.cluster, index == model.leader, plan.now_ns)) return;
    broker_load_rounds_begin(rounds, plan.cluster, plan.settings, plan.now_ns);
    broker_load_rounds_plan(rounds, &plan);
    for (size_t i = 0; i < plan.count; i++) move_carry_out(&plan.moves[i]);
    for (size_t i = 0; i < plan.split_count; i++) split_carry_out(&plan.splits[i]);
    rt_arena_fini(&arena);
}

void model_change_leader(void) {
    model.leader = 1;
}

void model_live(unsigned seconds) {
    for (; seconds; seconds--) {
        model.now_s++;
        for (unsigned i = 0; i < MODEL_BROKERS; i++) {
            const struct model_broker *broker = &model.brokers[i];
            if (!broker->is_running) continue;
            if (broker->report_s == model.now_s) report(i);
            if ((model.now_s - broker->started_s) % MEASURED_S == 0) measure(i);
        }
        for (unsigned i = model.leader; i < 2; i++) view_step(i);
    }
}

// OPENING AND CLOSING

void model_open(uint64_t seed, unsigned brokers, unsigned topics) {
    model = (struct model){.seed = seed,
                           .settings = broker_load_defaults,
                           .topic_count = topics,
                           .bundle_count = 2 * MODEL_IDLE_BUNDLES,
                           .now_s = 1};
    rt_random_seed(&model.random, seed);
    for (unsigned i = 0; i < topics; i++) model.topics[i].hash = model_below(UINT32_MAX);
    for (uint32_t i = 0; i < model.bundle_count; i++) {
        bundle_bound(&model.bundles[i], i << 30, i % 4 == 3 ? UINT32_MAX : (i + 1) << 30);
        model.bundles[i].owner = MODEL_BROKERS;
    }
    for (unsigned i = 0; i < MODEL_BROKERS; i++) {
        snprintf(model.brokers[i].id, sizeof(model.brokers[i].id), "b%u:8080", i);
        if (i < brokers) model_start(i);
    }
    for (unsigned i = 0; i < model.bundle_count; i++) bundle_place(&model.bundles[i]);
}

void model_close(void) {
    for (unsigned i = 0; i < 2; i++) broker_load_cluster_fini(&model.views[i].cluster);
    broker_load_rules_fini(&model.rules);
}
