// A broker that is cut off steps aside (broker/service/reach): it deletes its registration, gives
// up the leadership and all bundles, and takes none. Brokers of any release then treat it as
// stopped. A lookup names the bundle's owner if that is known, and is otherwise referred to another
// broker.
//
// Loop: the owners'.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_ASIDE_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_ASIDE_H

#include "broker/cluster/owners/owners.h"

bool broker_owners_have_stepped_aside(const struct broker_owners *owners);
// Both are called between broker_owners_start and broker_owners_leave.
void broker_owners_step_aside(struct broker_owners *owners);
void broker_owners_rejoin(struct broker_owners *owners);

#endif
