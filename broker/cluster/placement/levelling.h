// Gives each broker its share of the load, even when no broker is overloaded. Otherwise a broker
// that joins a cluster with little traffic would stay empty, because ThresholdShedder moves nothing
// below 10 MB/s. Pure.
//
// A bundle's share is mainly its fraction of all work. Its topics count, too, so that idle bundles
// are spread. If moving whole bundles cannot even the load, the plan splits busy ones, and the next
// plan moves their parts.
//
// A plan is made if it narrows a wide gap between two brokers, and was possible in three rounds in
// a row. A new broker does not wait for that. Each move is clearly smaller than the gap that it
// narrows, so noise cannot reverse the gap.
//
// Noise sooner or later pushes a gap that is near the limit over it. So shares that needed no plan
// for three rounds are remembered as calm. While they stay about the same, a plan must be possible
// in 60 rounds in a row.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_LEVELLING_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_LEVELLING_H

#include "broker/cluster/placement/moves.h"

struct broker_load_trend {  // numbers of rounds in a row
    unsigned uneven;        // in which a plan would have helped
    unsigned calm;          // in which none would; stays at its limit until the shares change
    unsigned changed;       // in which the shares differed from the calm ones
};

// Updates `trend`, and `calm_share` of the brokers.
void broker_load_level_plan(struct broker_load_plan *plan, struct broker_load_trend *trend);

#endif
