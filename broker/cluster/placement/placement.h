// Chooses the broker for a bundle without an owner, as the leader: the steps and the strategy
// LeastLongTermMessageRate of Pulsar (docs/protocols/pulsar-load-balancing.md, 4). Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_PLACEMENT_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_PLACEMENT_H

#include "broker/cluster/placement/rules.h"

// Sets the sums `has` of each broker, leaving out the bundle `placed`, which may be NULL.
void broker_load_members_count(struct broker_load_cluster *cluster,
                               const struct broker_load_bundle *placed);
// Returns the broker that the bundle was promised to, or the best one. Returns NULL if no broker
// may have it. Between equal brokers the names of bundle and broker decide, so that all brokers
// come to the same result.
struct broker_load_member *broker_load_place(struct broker_load_cluster *cluster,
                                             const struct broker_load_settings *settings,
                                             const struct broker_load_rules *rules,
                                             struct broker_load_bundle *bundle);

#endif
