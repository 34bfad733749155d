// Probes (broker/service/offsets/uncommitted.h) of the partitions of a group that have no mirror.
// A partition without a commit so gets a lag. The partitions of a share group without members are
// only loaded, since a partition that has moved has no metrics before.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_PROBING_H
#define GEMINGA_BROKER_SERVICE_GROUPS_PROBING_H

#include "broker/service/groups/coordinator.h"

// Begins a round of probes if one is due. Returns the number of partitions that it has looked at.
size_t coord_probing_review(struct coord_group *group, uint64_t now_ms);
// Whether the group's last member has hung before a commit, and records wait.
bool coord_group_is_abandoned(const struct coord_group *group);
void coord_probing_end(struct coord_group *group);

#endif
