// The modules, which answer Kafka's APIs. Those of a folder are defined in its module.c.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_MODULES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_MODULES_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_versions_module;
extern const struct kafka_module kafka_security_module;
extern const struct kafka_module kafka_quotas_module;
extern const struct kafka_module kafka_topics_module;
extern const struct kafka_module kafka_fetch_module;
extern const struct kafka_module kafka_groups_module;
extern const struct kafka_module kafka_assigned_module;
extern const struct kafka_module kafka_shares_module;
extern const struct kafka_module kafka_transactions_module;
extern const struct kafka_module kafka_produce_module;
extern const struct kafka_module kafka_operating_module;

#endif
