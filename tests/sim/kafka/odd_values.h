// Draws well-formed requests. Most values are ones that a client would send, or that a response has
// named, so that the odd ones among them get past the first checks.
#ifndef GEMINGA_TESTS_SIM_KAFKA_ODD_VALUES_H
#define GEMINGA_TESTS_SIM_KAFKA_ODD_VALUES_H

#include "tests/lib/kafka_samples.h"

void odd_values_begin(uint64_t seed, struct rt_arena *arena);
void *odd_request(const struct proto_kafka_api *api, int16_t version);
void odd_values_learn(const struct proto_kafka_table *table, void *response);

#endif
