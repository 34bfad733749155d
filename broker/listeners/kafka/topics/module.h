// The module of topics: Metadata, and the administration of topics and their configs.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_topics_module;

#endif
