// Relieves brokers whose resource usage is far above the average, as Pulsar's ThresholdShedder:
// docs/protocols/pulsar-load-balancing.md, 5.2. Differences: the destination is chosen together
// with the bundle, no move makes the destination busier than the source, and what has moved is
// subtracted from the usage that is remembered. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_SHEDDING_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_SHEDDING_H

#include "broker/cluster/placement/moves.h"

// Adds each broker's current usage to its remembered usage. Call it once a round.
void broker_load_smooth_usage(struct broker_load_cluster *cluster,
                              const struct broker_load_settings *settings);
void broker_load_shed(struct broker_load_plan *plan);
// Called when a planned move is carried out. Corrects the remembered usage of both brokers.
void broker_load_record_move(struct broker_load_move *move, uint64_t now_ns);
// Called when the request for a move has failed, so the bundle is most likely still at its former
// broker. `from` and `to` are NULL if these brokers have left.
void broker_load_move_failed(struct broker_load_bundle *bundle, struct broker_load_member *from,
                             struct broker_load_member *to, uint64_t now_ns);

#endif
