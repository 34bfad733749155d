// The coordinators of groups, classic groups, and committed offsets.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_groups_module;

#endif
