// What the load manager needs from the records of bundle ranges, beside broker_owners_know_groups.
//
// Loop: the owners'.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_GROUPS_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_GROUPS_H

#include "broker/cluster/owners/owners.h"

// Returns the number of bundles of "tenant/namespace"; 0: its record has not been read.
size_t broker_owners_bundle_count(const struct broker_owners *owners, const char *space);

#endif
