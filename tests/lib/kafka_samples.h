// Fills any struct of Kafka's protocol with random values, by its table.
#ifndef GEMINGA_TESTS_LIB_KAFKA_SAMPLES_H
#define GEMINGA_TESTS_LIB_KAFKA_SAMPLES_H

#include "proto/kafka/table.h"
#include "runtime/random.h"

struct kafka_sampler {
    struct rt_arena *arena;
    struct rt_random random;
    int16_t version;  // fields that it lacks keep their defaults
    // May replace each value that is no struct. May be NULL.
    void (*adjust)(struct kafka_sampler *sampler, const struct proto_kafka_field *field,
                   void *item);
};

void *kafka_sample(struct kafka_sampler *sampler, const struct proto_kafka_table *table);
// The items of a field of any shape within `value`. They are NULL for null.
struct proto_kafka_array kafka_field_items(const struct proto_kafka_field *field, void *value);
bool kafka_structs_equal(const struct proto_kafka_table *table, void *a, void *b);

#endif
