// The module for SASL, the users of SCRAM, and ACLs.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_security_module;

#endif
