// Consumer groups whose partitions the broker assigns (KIP-848), and the configs of groups.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_assigned_module;

#endif
