// What a coordinator does without requests: it notes when groups become empty, lets offsets and
// groups expire, and frees unused groups.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_UPKEEP_H
#define GEMINGA_BROKER_SERVICE_GROUPS_UPKEEP_H

#include "broker/service/groups/changes.h"

void coord_upkeep_init(struct coord_machine *coordinator);
void coord_upkeep_start(struct coord_machine *coordinator);
void coord_upkeep_stop(struct coord_machine *coordinator);

// Whether a member may need the offsets of this topic, so that they have to stay.
bool coord_group_reads_topic(struct coord_group *group, struct rt_bytes topic);

// Makes the group keep its offsets for at least `retention_ms`, until it has no offsets left.
void coord_retention_extend(struct coord_changes *changes, const struct coord_group *group,
                            int64_t retention_ms);

#endif
