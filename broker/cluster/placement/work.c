#include "broker/cluster/placement/work.h"

#include <stdlib.h>

// Between two cuts there is a single topic, or at most 1/PART_OF_BUNDLE of the bundle's work or
// 1/PART_OF_BROKER of the broker's, whichever is more.
enum { PART_OF_BUNDLE = (BROKER_LOAD_CUTS + 1) / 2, PART_OF_BROKER = 32 };

double broker_load_meter_read(struct broker_load_meter *meter, double sum) {
    double work = sum - meter->before[0];
    *meter = (struct broker_load_meter){{meter->before[1], sum}};
    return work;
}

static int spot_compare(const void *a, const void *b) {
    const struct broker_load_spot *x = a, *y = b;
    if (x->bundle != y->bundle) return x->bundle < y->bundle ? -1 : 1;
    return (x->hash > y->hash) - (x->hash < y->hash);
}

// Sets the cuts of the first bundle in `spots`, and returns how many spots belong to it.
static size_t bundle_cut_points_find(const struct broker_load_spot *spots, size_t count,
                                     double least, struct broker_load_stats *stats) {
    double most = stats->work / PART_OF_BUNDLE > least ? stats->work / PART_OF_BUNDLE : least;
    double below = spots[0].work, slice = below;
    size_t i = 1;
    for (; i < count && spots[i].bundle == spots[0].bundle; i++) {
        uint32_t distance = spots[i].hash - spots[i - 1].hash;
        if (slice + spots[i].work > most && distance && stats->cut_count < BROKER_LOAD_CUTS) {
            stats->cuts[stats->cut_count++] = (struct broker_load_cut){
                spots[i].hash - distance / 2, (float)(below / stats->work)};
            slice = 0;
        }
        slice += spots[i].work;
        below += spots[i].work;
    }
    return i;
}

void broker_load_spots_sum(struct broker_load_spot *spots, size_t count,
                           struct broker_load_stats *stats) {
    double all = 0;
    for (size_t i = 0; i < count; i++) {
        stats[spots[i].bundle].work += spots[i].work;
        all += spots[i].work;
    }
    if (count) qsort(spots, count, sizeof(*spots), spot_compare);
    for (size_t i = 0; i < count;)
        i += bundle_cut_points_find(spots + i, count - i, all / (double)PART_OF_BROKER,
                                    &stats[spots[i].bundle]);
}
