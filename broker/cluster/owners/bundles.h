// Bundles of a namespace: ranges of topic hashes that are assigned to brokers. The record is
// {"boundaries":["0x00000000",...,"0xffffffff"],"numBundles":n}. See
// docs/protocols/pulsar-broker.md, 16.1. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_BUNDLES_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_BUNDLES_H

#include "runtime/json/json.h"

struct broker_range {
    uint32_t low, high;  // `high` is excluded, except when it is 0xffffffff
};

enum { BROKER_RANGE_TEXT_SIZE = 24 };

uint32_t broker_bundle_hash(struct rt_bytes full_name);
bool broker_range_has(const struct broker_range *range, struct rt_bytes full_name);
void broker_range_print(const struct broker_range *range, char text[BROKER_RANGE_TEXT_SIZE]);
bool broker_range_parse(const char *text, struct broker_range *range);

json_t *broker_bundles_new(uint32_t count);
// Validates and completes bundles from a client or a record. `standard` is the number of bundles if
// `given` has none. Returns NULL if they are invalid.
json_t *broker_bundles_normalize(const json_t *given, int64_t standard);
size_t broker_bundles_count(const json_t *bundles);
// Return false if the boundaries are invalid.
bool broker_bundle_at(const json_t *bundles, size_t at, struct broker_range *range);
bool broker_bundle_of(const json_t *bundles, uint32_t hash, struct broker_range *range);
bool broker_bundles_have(const json_t *bundles, const struct broker_range *range);
// Splits the bundle that contains the hash `at`. Returns false if a bundle already begins there.
bool broker_bundles_split(json_t *bundles, uint32_t at);

#endif
