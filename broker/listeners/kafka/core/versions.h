// ApiVersions: tells a client the APIs and versions of all modules.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_VERSIONS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_VERSIONS_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_versions_module;

#endif
