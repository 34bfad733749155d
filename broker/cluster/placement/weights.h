// The work that the load manager assumes for a bundle. It follows the reports, except after a move:
// the new broker reports too little until the clients are back, and too much while topics read
// their logs and clients catch up. The bundle keeps its weight until the measurements no longer
// show these effects. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_WEIGHTS_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_WEIGHTS_H

#include "broker/cluster/placement/cluster.h"

#define BROKER_LOAD_SETTLING_NS (UINT64_C(20) * 1000000000)  // that time
#define BROKER_LOAD_SAMPLE_NS (UINT64_C(5) * 1000000000)

// Our additions to load reports. Apache's brokers neither write nor read them.
#define BROKER_LOAD_WORK_FIELD "gemingaWork"      // of a bundle
#define BROKER_LOAD_CUTS_FIELD "gemingaCuts"      // of a bundle: [[hash, thousandths below], ...]
#define BROKER_LOAD_PINNED_FIELD "gemingaPinned"  // of a broker

void broker_load_weight_set(struct broker_load_weight *weight, double work);
// Updates the weight from the bundle's `stats`.
void broker_load_bundle_weigh(struct broker_load_bundle *bundle, uint64_t now_ns);
// Updates all weights and their means. Call it every BROKER_LOAD_SAMPLE_NS.
void broker_load_weights_sample(struct broker_load_cluster *cluster, uint64_t now_ns);

#endif
