// Client quotas.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_quotas_module;

#endif
