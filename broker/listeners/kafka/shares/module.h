// Share groups (KIP-932).
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_shares_module;

#endif
