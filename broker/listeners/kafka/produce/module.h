// Produce and DescribeProducers. The module's state on a loop is a struct broker_form_scratch.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_produce_module;

#endif
