#include "broker/cluster/placement/splitting.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/cluster/placement/weights.h"

#define TIMEOUT_NS (UINT64_C(600) * 1000000000)
#define AWAITED_NS (UINT64_C(15) * 1000000000)
#define MIB (1024.0 * 1024)

// LIMITS OF A BUNDLE

// Returns why the bundle has to be split; NULL: it is small enough. A single topic cannot be split.
static const char *split_reason_of(const struct broker_load_bundle *bundle,
                                   const struct broker_load_settings *settings,
                                   struct rt_arena *arena) {
    const struct broker_load_stats *stats = &bundle->stats;
    uint64_t sessions = stats->producers + stats->consumers;
    double rate = broker_load_messages(&bundle->usual.traffic);
    double bytes = broker_load_bytes(&bundle->usual.traffic);
    if (stats->topics < 2) return NULL;
    if (stats->topics > settings->bundle_topics_max)
        return rt_arena_print(arena, "%llu topics", (unsigned long long)stats->topics);
    if (settings->bundle_sessions_max && sessions > settings->bundle_sessions_max)
        return rt_arena_print(arena, "%llu producers and consumers", (unsigned long long)sessions);
    if (rate > settings->bundle_rate_max) return rt_arena_print(arena, "%.0f messages/s", rate);
    if (bytes > settings->bundle_bytes_max) return rt_arena_print(arena, "%.0f MB/s", bytes / MIB);
    return NULL;
}

size_t broker_load_space_bundle_count(const struct broker_load_space *space) {
    size_t count = 0;
    rt_list_each (node, &space->bundles)
        count += rt_container_of(node, struct broker_load_bundle, sibling)->at != NULL;
    return count;
}

size_t broker_load_find_splits(const struct broker_load_cluster *cluster,
                               const struct broker_load_settings *settings, uint64_t now_ns,
                               struct rt_arena *arena, struct broker_load_split *splits,
                               size_t count_max) {
    size_t count = 0;
    for (struct broker_load_bundle *bundle = cluster->bundles; bundle && count < count_max;
         bundle = bundle->hh.next) {
        bool is_recent = bundle->split_ns && now_ns - bundle->split_ns < TIMEOUT_NS;
        bool is_known = bundle->at && bundle->is_reported && !bundle->is_promised && !is_recent;
        const char *reason = is_known ? split_reason_of(bundle, settings, arena) : NULL;
        for (size_t i = 0; i < count && reason; i++) {
            if (splits[i].bundle->space == bundle->space) reason = NULL;
        }
        if (!reason ||
            broker_load_space_bundle_count(bundle->space) >= settings->namespace_bundles_max)
            continue;
        splits[count++] = (struct broker_load_split){.bundle = bundle, .reason = reason};
    }
    return count;
}

// CUTS

// Returns the fraction of the work below cut `index`. The index after the last cut stands for the
// end of the bundle.
static double work_fraction_below_cut(const struct broker_load_cut *cuts, unsigned count,
                                      unsigned index) {
    return index < count ? (double)cuts[index].below : 1;
}

// Makes no cut that leaves a piece with almost no work, because bundles are never merged again.
bool broker_load_cuts_choose(struct broker_load_split *split, struct broker_load_grain grain,
                             size_t count_max) {
    const struct broker_load_stats *stats = &split->bundle->stats;
    double begin = 0;
    bool is_of_use = false;
    split->cut_count = 0;
    for (unsigned i = 0; i < stats->cut_count && split->cut_count < count_max; i++) {
        double end = (double)stats->cuts[i].below;
        if (work_fraction_below_cut(stats->cuts, stats->cut_count, i + 1) - begin <= grain.wanted)
            continue;
        if (end - begin < grain.least || 1 - end < grain.least) continue;
        split->cuts[split->cut_count++] = stats->cuts[i];
        is_of_use |= end - begin <= grain.most;
        begin = end;
    }
    return split->cut_count && (is_of_use || 1 - begin <= grain.most);
}

// SPLITS UNDER WAY

// Adds one of the new bundles of a split. The topics stay open, so its weight counts as settled
// from its first measurement, but not before the parent bundle's would have.
static void split_child_bundle_add(struct broker_load_cluster *cluster,
                                   const struct broker_load_bundle *whole, const uint32_t range[2],
                                   double width, double fraction, uint64_t now_ns) {
    struct rt_arena arena = {0};
    struct broker_load_bundle *part =
        broker_load_bundle_get(cluster, rt_arena_print(&arena, "%s/0x%08" PRIx32 "_0x%08" PRIx32,
                                                       whole->space->name, range[0], range[1]));
    rt_arena_fini(&arena);
    if (part->at) return;
    part->weight = (struct broker_load_weight){
        whole->weight.now * fraction, whole->weight.lasting * fraction, whole->weight.samples};
    part->topics = whole->topics * width;
    part->stats = (struct broker_load_stats){.topics = 0};
    part->is_reported = part->is_expected = true;
    broker_load_bundle_promise(part, whole->at, now_ns);
    uint64_t settled_ns = now_ns > BROKER_LOAD_SETTLING_NS ? now_ns - BROKER_LOAD_SETTLING_NS : 1;
    part->arrived_ns = whole->arrived_ns > settled_ns ? whole->arrived_ns : settled_ns;
}

void broker_load_split_begin(struct broker_load_cluster *cluster,
                             const struct broker_load_split *split, uint64_t now_ns) {
    struct broker_load_bundle *whole = split->bundle;
    const char *text = strrchr(whole->name, '/'), *high_text = text ? strchr(text, '_') : NULL;
    whole->split_ns = now_ns;
    if (!high_text) return;
    uint32_t low = (uint32_t)strtoul(text + 1, NULL, 16);
    uint32_t high = (uint32_t)strtoul(high_text + 1, NULL, 16);
    if (high <= low) return;
    const struct broker_load_cut middle = {low + (high - low) / 2, 0.5F};
    const struct broker_load_cut *cuts = split->cut_count ? split->cuts : &middle;
    unsigned count = split->cut_count ? split->cut_count : 1;
    for (unsigned i = 0; i <= count; i++) {
        const uint32_t range[2] = {i ? cuts[i - 1].at : low, i < count ? cuts[i].at : high};
        double begin = i ? (double)cuts[i - 1].below : 0;
        split_child_bundle_add(cluster, whole, range, (double)(range[1] - range[0]) / (high - low),
                               work_fraction_below_cut(cuts, count, i) - begin, now_ns);
    }
}

bool broker_load_splits_pending(struct broker_load_cluster *cluster, uint64_t now_ns) {
    bool waits = false;
    for (struct broker_load_bundle *bundle = cluster->bundles; bundle; bundle = bundle->hh.next) {
        if (!bundle->at) continue;
        bool is_overdue = bundle->is_expected && now_ns - bundle->promised_ns >= AWAITED_NS;
        if (is_overdue) {
            bundle->is_expected = false;
            broker_load_bundle_unassign(bundle, now_ns);
        }
        waits |=
            bundle->is_expected || (bundle->split_ns && now_ns - bundle->split_ns < AWAITED_NS);
    }
    return waits;
}
