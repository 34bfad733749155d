// Probes a group's partitions that have no mirror (broker/service/offsets/uncommitted.h), so that a
// partition without a commit also shows a lag. For a share group without members it only loads the
// partitions, since a moved partition has no metrics until it is loaded.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_PROBING_H
#define GEMINGA_BROKER_SERVICE_GROUPS_PROBING_H

#include "broker/service/groups/coordinator.h"

// Begins a round of probes if one is due. Returns the number of partitions that it has looked at.
size_t coord_probing_review(struct coord_group *group, uint64_t now_ms);
// Whether the group's last member stalled before it committed, and left unread records.
bool coord_group_is_abandoned(const struct coord_group *group);
void coord_probing_end(struct coord_group *group);

#endif
