// How a broker measures the work of its bundles (cluster.h), and where they could be split. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_WORK_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_WORK_H

#include "broker/cluster/placement/cluster.h"

static inline double broker_load_work(double messages, double bytes) {
    return messages + bytes / 1024;
}

// Follows a sum of work that only grows. It starts zeroed, and is read once in each measurement.
struct broker_load_meter {
    double before[2];  // the sum at the last two readings, the older one first
};
// Returns the work done in the last two measuring intervals.
double broker_load_meter_read(struct broker_load_meter *meter, double sum);

struct broker_load_spot {  // a topic or a coordinator that has work
    uint32_t bundle;       // index
    uint32_t hash;
    double work;  // per second
};
// Sets the work and the cuts (split points) of one broker's bundles, whose `stats` have neither
// yet. Reorders `spots`. A busy topic gets a cut on both sides. Bundles with a small part of the
// broker's work get few cuts or none, so there are fewer than 64 in total.
void broker_load_spots_sum(struct broker_load_spot *spots, size_t count,
                           struct broker_load_stats *stats);

#endif
