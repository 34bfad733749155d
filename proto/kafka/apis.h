// All APIs that have tables.
#ifndef GEMINGA_PROTO_KAFKA_APIS_H
#define GEMINGA_PROTO_KAFKA_APIS_H

#include "proto/kafka/codec.h"

extern const struct proto_kafka_api *const proto_kafka_apis[];  // by ascending key, then NULL

#endif
