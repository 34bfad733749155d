// The life of connections: accepting, reading and starting requests, backpressure, and the end.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVING_H

#include "broker/listeners/kafka/core/conn.h"

// The ports and connections of all loops. Each loop's `owner` is to be its struct kafka_server.
struct broker_net *kafka_net_new(const struct broker_listener *listener);

#endif
