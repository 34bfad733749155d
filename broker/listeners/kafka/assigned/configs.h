// Describes and alters the configs of groups. Clients ask any broker, which asks the coordinator.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONFIGS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONFIGS_H

#include "broker/listeners/kafka/core/server.h"

void kafka_group_configs_open(struct kafka_server *server);

#endif
