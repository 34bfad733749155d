// Sends committed offsets to their mirrors (broker/service/mirrors), in rounds. No commit waits for
// it. Each round ends before the next begins, so the moves of a mirror keep their order.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_MIRRORING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_MIRRORING_H

#include "broker/listeners/kafka/groups/coordinator.h"

void kafka_mirroring_start(struct kafka_coordinator *coordinator);
// The next round begins soon, because a move is waited for.
void kafka_mirroring_hurry(struct kafka_coordinator *coordinator);
void kafka_mirroring_stop(struct kafka_coordinator *coordinator);  // also without a start

#endif
