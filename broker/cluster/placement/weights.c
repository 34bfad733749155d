#include "broker/cluster/placement/weights.h"

#define LOADING_NS (UINT64_C(120) * 1000000000)  // the longest wait for the topics of a bundle
enum { LASTING_SAMPLES = 12, MANY_TOPICS = 100 };

void broker_load_weight_set(struct broker_load_weight *weight, double work) {
    weight->now = work;
    if (!weight->samples) weight->lasting = work;
}

static bool is_settling(const struct broker_load_bundle *bundle, uint64_t now_ns) {
    const struct broker_load_stats *stats = &bundle->stats;
    bool is_loading = (!stats->topics && stats->work <= 0) ||
                      (bundle->topics >= MANY_TOPICS && (double)stats->topics < bundle->topics / 2);
    return bundle->arrived_ns &&
           now_ns - bundle->arrived_ns < (is_loading ? LOADING_NS : BROKER_LOAD_SETTLING_NS);
}

void broker_load_bundle_weigh(struct broker_load_bundle *bundle, uint64_t now_ns) {
    if (is_settling(bundle, now_ns)) return;
    bundle->topics = (double)bundle->stats.topics;
    broker_load_weight_set(&bundle->weight, bundle->stats.work);
}

static void weight_sample(struct broker_load_weight *weight) {
    if (weight->samples < LASTING_SAMPLES) weight->samples++;
    weight->lasting += (weight->now - weight->lasting) / weight->samples;
}

void broker_load_weights_sample(struct broker_load_cluster *cluster, uint64_t now_ns) {
    for (struct broker_load_member *member = cluster->members; member; member = member->hh.next)
        weight_sample(&member->pinned);
    for (struct broker_load_bundle *bundle = cluster->bundles; bundle; bundle = bundle->hh.next) {
        if (!bundle->at || !bundle->is_reported) continue;
        broker_load_bundle_weigh(bundle, now_ns);
        weight_sample(&bundle->weight);
    }
}
