// Fetch, ListOffsets and DeleteRecords.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_fetch_module;

#endif
