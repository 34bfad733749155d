// Producer ids and transactions.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_MODULE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_MODULE_H

#include "broker/listeners/kafka/core/server.h"

extern const struct kafka_module kafka_transactions_module;

#endif
