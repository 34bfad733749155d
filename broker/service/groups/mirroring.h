// Sends committed offsets to their mirrors (broker/service/mirrors), in rounds. No commit waits for
// it. Each round ends before the next begins, so the moves of a mirror keep their order.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_MIRRORING_H
#define GEMINGA_BROKER_SERVICE_GROUPS_MIRRORING_H

#include "broker/service/groups/coordinator.h"

void coord_mirroring_start(struct coord_machine *coordinator);
// Begins the next round soon, because a move is awaited.
void coord_mirroring_hurry(struct coord_machine *coordinator);
void coord_mirroring_stop(struct coord_machine *coordinator);  // also without a start

#endif
