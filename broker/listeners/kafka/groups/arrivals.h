// Commits and removes offsets for other clusters, when a mirror asks for it
// (broker/service/mirrors/commits.h). A group that has members keeps its offsets.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_ARRIVALS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_ARRIVALS_H

#include "broker/listeners/kafka/groups/coordinator.h"

void kafka_arrivals_handler_add(struct kafka_server *server);
void kafka_arrivals_abandon(struct kafka_coordinator *coordinator);

#endif
