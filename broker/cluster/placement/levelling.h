// Gives each broker its share of the load, also when no broker is overloaded. Without this a broker
// that joins a cluster with little traffic would stay empty, because ThresholdShedder moves nothing
// below 10 MB/s. Pure.
//
// The share of a bundle is mainly its part of all work. Its topics count, too, so that idle bundles
// are spread. If whole bundles cannot even the load, the plan splits busy ones, and the next plan
// moves their parts.
//
// A plan is made if it narrows a wide gap between two brokers, and has been possible in three
// rounds in a row. A new broker does not wait for that. Each move is clearly smaller than the gap
// that it narrows, so noise cannot turn it round.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_LEVELLING_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_LEVELLING_H

#include "broker/cluster/placement/moves.h"

// `rounds`: number of rounds in a row in which the load was uneven; updated.
void broker_load_level(struct broker_load_plan *plan, unsigned *rounds);

#endif
