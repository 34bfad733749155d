// The distance between regions. Without the trait they are as close as the servers of one region.
#include "tests/sim/system/standby/standby.h"

enum { JITTER_PERCENT = 20 };

// The shortest time from one region to another. All pairs of a run have the same.
static uint64_t latency_ns(void) {
    static const unsigned latencies_ms[] = {5, 10, 20, 40, 70, 100};
    struct rt_random random;
    if (!has_trait(DISTANCE)) return 0;
    rt_random_split(&random, run.plan->seed, "latency");
    return MILLISECONDS(latencies_ms[rt_random_below(&random, COUNT_OF(latencies_ms))]);
}

static uint64_t longest_latency_ns(void) {
    return latency_ns() * (100 + JITTER_PERCENT) / 100;
}

uint64_t round_trips_ns(unsigned count) {
    return 2 * longest_latency_ns() * count;
}

// A link keeps its latency through cuts, crashes and new disks.
void distance_set(unsigned a, unsigned b) {
    const struct rt_sim_link link = {.latency_min_ns = latency_ns(),
                                     .latency_max_ns = longest_latency_ns()};
    struct rt_sim_node *here[SERVERS_MAX], *there[SERVERS_MAX];
    if (!has_trait(DISTANCE)) return;
    const unsigned here_count = region_servers(a, here), there_count = region_servers(b, there);
    trace("%s is %llu ms from %s", region_names[a],
          (unsigned long long)(latency_ns() / RT_NS_PER_MS), region_names[b]);
    for (unsigned i = 0; i < here_count; i++) {
        for (unsigned k = 0; k < there_count; k++) {
            rt_sim_link_set(run.sim, here[i], there[k], &link);
            rt_sim_link_set(run.sim, there[k], here[i], &link);
        }
    }
}
