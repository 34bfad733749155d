// Records of long-term averages, in the format of Pulsar's BundleData and TimeAverageBrokerData:
// docs/protocols/pulsar-load-balancing.md, 3. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_AVERAGES_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_AVERAGES_H

#include "broker/cluster/placement/cluster.h"

void broker_load_averages_print(const struct broker_load_bundle *bundle, struct rt_buf *out);
// Takes over the averages of a record if they have more samples than those of the bundle. Adds the
// bundle to the cluster if it is not known. Does nothing if the record is invalid.
void broker_load_averages_restore(struct broker_load_cluster *cluster, const char *bundle,
                                  const json_t *record, uint64_t now_ns);
// Prints the sums over the bundles of a broker.
void broker_load_averages_sum(const struct broker_load_cluster *cluster,
                              const struct broker_load_member *member, struct rt_buf *out);

#endif
