// Finds a request of Kafka's protocol by its key; NULL: unknown.
#ifndef GEMINGA_TESTS_LIB_KAFKA_APIS_H
#define GEMINGA_TESTS_LIB_KAFKA_APIS_H

#include "proto/kafka/apis.h"

static inline const struct proto_kafka_api *test_kafka_api_find(int16_t key) {
    const struct proto_kafka_api *const *api = proto_kafka_apis;
    while (*api && (*api)->key != key) api++;
    return *api;
}

#endif
