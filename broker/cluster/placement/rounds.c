#include "broker/cluster/placement/rounds.h"

#include "broker/cluster/placement/restarts.h"
#include "broker/cluster/placement/shedding.h"
#include "broker/cluster/placement/weights.h"
#include "runtime/loop.h"

enum {
    JOINED_MS = 5000,  // after a broker has joined, so that others that start with it are there
    // A new leader waits for reports that show the last moves of the former one. Otherwise it
    // would move those bundles again.
    ELECTED_MS = 20000,
    QUICK_MS = 5000,
    SAMPLE_MS = 60000,
    FORGET_MS = 3600000,
};

bool broker_load_rounds_tick(struct broker_load_rounds *rounds, struct broker_load_cluster *cluster,
                             bool leads, uint64_t now_ns) {
    broker_load_restarts_tick(cluster, now_ns);
    uint64_t joined_ns = broker_load_last_join(cluster);
    if (joined_ns > rounds->joined_ns)
        rounds->next_ns = rounds->quick_ns = joined_ns + JOINED_MS * RT_NS_PER_MS;
    rounds->joined_ns = joined_ns;
    if (now_ns >= rounds->weigh_ns) {
        broker_load_weights_sample(cluster, now_ns);
        rounds->weigh_ns = now_ns + BROKER_LOAD_SAMPLE_NS;
    }
    if (now_ns >= rounds->sample_ns) {
        uint64_t kept_ns = FORGET_MS * RT_NS_PER_MS;
        broker_load_cluster_sample(cluster);
        if (now_ns > kept_ns) broker_load_cluster_forget_unowned(cluster, now_ns - kept_ns);
        rounds->sample_ns = now_ns + SAMPLE_MS * RT_NS_PER_MS;
    }
    if (!leads) rounds->waits_until_ns = now_ns + ELECTED_MS * RT_NS_PER_MS;
    bool is_quick = rounds->goes_on || broker_load_is_spreading(joined_ns, now_ns);
    bool is_due = now_ns >= rounds->next_ns || (is_quick && now_ns >= rounds->quick_ns);
    return is_due && now_ns >= rounds->waits_until_ns &&
           !broker_load_splits_pending(cluster, now_ns);
}

void broker_load_rounds_begin(struct broker_load_rounds *rounds,
                              struct broker_load_cluster *cluster,
                              const struct broker_load_settings *settings, uint64_t now_ns) {
    rounds->quick_ns = now_ns + QUICK_MS * RT_NS_PER_MS;
    rounds->is_quick = now_ns < rounds->next_ns;
    rounds->goes_on = false;
    if (rounds->is_quick) return;
    rounds->next_ns = now_ns + settings->shedding_ns;
    broker_load_smooth_usage(cluster, settings);
}

void broker_load_rounds_plan(struct broker_load_rounds *rounds, struct broker_load_plan *plan) {
    broker_load_plan_begin(plan);
    if (!rounds->is_quick) broker_load_shed(plan);
    if (plan->count) return;
    broker_load_level_plan(plan, &rounds->trend);
    rounds->goes_on = plan->count || plan->split_count;
}
