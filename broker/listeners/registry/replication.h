// The records of a registry as definitions that are replicated to the other clusters of its
// namespace.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_REPLICATION_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_REPLICATION_H

#include "broker/service/definitions/definitions.h"

// Its context is the listener's struct registry_stores.
extern const struct broker_definition_kind registry_definitions;

#endif
